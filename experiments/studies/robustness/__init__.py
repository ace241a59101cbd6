"""Studies of whether the results depend on seeds, normalization, the optimizer and other settings."""
