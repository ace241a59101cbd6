"""Forwarders for names that released versions offered. Only ``aldsgd.compat`` refers to them."""
