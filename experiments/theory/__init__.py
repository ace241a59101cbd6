"""Numerical checks of the theory. ``theory_report.py`` turns their results into THEORY.md."""
