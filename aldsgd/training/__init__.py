"""One run, from its settings over the training loop to its checkpoints."""
