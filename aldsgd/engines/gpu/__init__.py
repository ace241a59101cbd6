"""The engine "triton": convolutions, BatchNorm and ReLU of all workers together, in Triton kernels."""
