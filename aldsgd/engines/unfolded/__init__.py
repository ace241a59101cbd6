"""The engine "unfolded": small convolutional networks on a CPU as matrix products, differentiated by hand.

Activations have the shape (height, channels, width, samples); features are the channels of a 1 x 1 image. With the
samples innermost, every operation works on long runs of memory however few channels there are, whereas torch's own
convolutions put the channels into vectors. In such a network, autograd, views and allocations take longer than the
arithmetic, so the operations of a pass are recorded once, on fixed memory, and replayed for every worker.

- ``structure`` reads a model as a list of blocks and other layers.
- ``tape`` records operations.
- ``products`` and ``steps`` record those of each layer, and ``program`` those of a whole pass.
- ``engine`` runs the programs for the workers.
"""
