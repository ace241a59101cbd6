"""The extended study of each of the paper's scripts, which that script trains and shows only with ``--details``."""
