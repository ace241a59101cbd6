"""Comparisons with other distributed training methods."""
