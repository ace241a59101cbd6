"""Run definitions that several scripts use. Most of those of our own studies are in ``experiments/studies/common``."""
