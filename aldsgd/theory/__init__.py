"""The theory of the method, checked numerically: spectra, bounds, leaders' matrices, and problems with known constants.

torch is imported only by the modules that run a method or a network.
"""
