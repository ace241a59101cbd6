"""Studies with workers that differ in their data or learning rates."""
