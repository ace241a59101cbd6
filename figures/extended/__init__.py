"""The figures of the extended studies of the paper's scripts."""
