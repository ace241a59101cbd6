"""What studies share: presets, learning rates, and the comparisons of the paper's scripts."""
