"""The models of the workers as rows of one tensor, with their optimizers and their evaluation."""
