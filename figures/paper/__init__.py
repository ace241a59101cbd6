"""The figures of the paper's experiments: one module per script, and what they share."""
