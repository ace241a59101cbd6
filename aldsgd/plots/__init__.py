"""The style of figures, and how they are saved. The package ``figures`` draws those of the experiments with it."""
