"""The figures of our own studies, which go beyond the paper."""
