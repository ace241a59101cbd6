"""The figures of the theory checks in experiments/theory/."""
