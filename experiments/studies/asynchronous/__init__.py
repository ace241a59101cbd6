"""The study of asynchronous training with slow workers."""
