"""The fused CPU engine: the convolutional trunk of a model runs in C++, its head and loss in torch.

The trunk is a list of units ``y = relu(batch_norm(conv(x)) + skip)`` followed by global average pooling. The head is
whatever comes after the pooling.

- ``structure`` reads the units and the head from a model, or says why the engine cannot run it.
- ``pooling`` recognises the ways to write global average pooling.
- ``compiler`` builds the C++ sources in ``csrc/`` and caches the library.
- ``memory`` places the activations.
- ``trunk`` calls the library.
- ``check`` compares a training step with torch.
- ``runner`` puts these together for the models of several workers.
- ``trial`` tries the engine in another process, where a crash does no harm.
"""
