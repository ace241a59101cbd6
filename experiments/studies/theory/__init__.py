"""Derivations and simulations that only the theory's side studies use."""
