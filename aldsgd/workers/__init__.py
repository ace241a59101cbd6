"""The models of the workers, as rows of one tensor: gradients, local optimizers, evaluation."""
