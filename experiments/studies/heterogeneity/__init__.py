"""Studies with workers that differ in their data, learning rates or reliability."""
