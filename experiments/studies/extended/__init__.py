"""The extended study of each of the paper's scripts, which that script trains too and prints with ``--details``."""
