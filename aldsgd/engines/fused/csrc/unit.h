// What Python tells the kernels about one unit  y = relu(batch_norm(conv(x)) + skip).  trunk.py mirrors both structs.
#pragma once

// The shape of a unit and its activations, which all workers share. Activations are channels-last.
struct Unit {
    int in_channels, out_channels, kernel_size, stride, padding;
    int in_height, in_width, out_height, out_width;
    int has_relu;
    int accumulates_dx;  // dx already holds the gradient from another use of x
    const float* x;
    const float* skip;  // null without a skip connection
    float* z;           // conv(x) without its bias; null if it is not stored (widening_layer.h), y without BatchNorm
    float* y;
    float* dx;     // null if x needs no gradient
    float* dy;     // the backward pass overwrites it with the gradient of the skip connection
    float* saved;  // what the forward pass keeps for the backward pass: (in_channels + 5) * out_channels floats

    int taps() const { return kernel_size * kernel_size; }
    long out_pixels() const { return long(out_height) * out_width; }
    long in_floats() const { return long(in_height) * in_width * in_channels; }  // of one image
    long out_floats() const { return out_pixels() * out_channels; }

    // Where the chunk that begins at this output pixel of the batch begins in x.
    long in_offset(long pixel) const { return pixel * in_floats() / out_pixels(); }
};

// One worker's tensors of a unit, in torch's layout.
struct Parameters {
    const float* weight;
    const float* bias;   // may be null
    const float* gamma;  // null if the unit has no BatchNorm
    const float* beta;
    float* running_mean;
    float* running_var;
    float* weight_gradient;
    float* gamma_gradient;
    float* beta_gradient;  // without BatchNorm, the gradient of the bias, or null
    double eps, momentum;
};
