"""How rows meet: within one process or between several, with faulty workers and defences against them."""
