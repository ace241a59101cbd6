"""Studies of asynchronous training: stragglers, stale models and lost messages."""
