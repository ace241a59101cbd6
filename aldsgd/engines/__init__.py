"""The engines, which are ways to compute the gradients of all workers of a process."""
