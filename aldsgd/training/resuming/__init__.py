"""Checkpoints: when they are written, which run they belong to, and how a run resumes from one."""
