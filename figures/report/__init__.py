"""The figures of docs/report.md that combine the runs of several experiments."""
