"""Compare methods fairly: each gets the same number of trials on validation samples, and is then retrained.

``experiments.run --methods`` and ``aldsgd.compare`` share everything here, and differ only in how they train a run.
"""
