"""The fused CPU engine: the stretches of a model that consist of convolutions run in C++, and all else in torch.

A stretch is a list of units ``y = relu(batch_norm(conv(x)) + skip)`` with one input and one output. The BatchNorm, the
skip connection and the ReLU are optional.

- ``structure`` finds the stretches in a traced model.
- ``compiler`` builds the C++ sources in ``csrc/`` and caches the library.
- ``memory`` places the activations.
- ``trunk`` calls the library.
- ``runner`` puts these together into a forward pass that autograd can differentiate.
- ``trial`` tries a new library in another process, where a crash does no harm.
"""
