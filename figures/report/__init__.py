"""The figures that combine several experiments: those of docs/report.md, and that of a tuned comparison."""
