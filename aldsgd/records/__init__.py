"""The store of runs: one record for every trained configuration, and the lists that experiments make of them."""
