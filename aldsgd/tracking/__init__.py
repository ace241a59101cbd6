"""Finds the code that a process runs, which of it is the user's or edited, and what it reads. Imports no torch."""
