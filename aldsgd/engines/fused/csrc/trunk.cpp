// The functions that Python calls: the passes through a list of units, on one core.
//
// In training, the second half of one unit (layer.h) runs together with the first half of the next, a chunk of pixels
// at a time, while this chunk is in the cache.
#include <memory>

#include "general_layer.h"
#include "inference_layer.h"
#include "widening_layer.h"

static thread_local Workspace workspaces[2];

static std::unique_ptr<Layer> make_layer(const Unit* units, const Parameters* parameters, int index, int batch) {
    Workspace& workspace = workspaces[index % 2];
    if (units[index].z) return std::make_unique<GeneralLayer>(units[index], parameters[index], batch, workspace);
    return std::make_unique<WideningLayer>(units[index], parameters[index], batch, workspace);
}

template <class Visit>
static void for_each_chunk(long count, long chunk, Visit visit) {
    for (long begin = 0; begin < count; begin += chunk) visit(begin, std::min(begin + chunk, count));
}

// The output pixel of the unit before `unit` that lies as far into the batch as `pixel` does in the output of `unit`.
static long pixel_before(const Unit* unit, long pixel) { return pixel * unit[-1].out_pixels() / unit->out_pixels(); }

// Announces what train_forward will touch for a chunk of `unit`.
static void expect_forward(const Unit* unit, bool has_previous, long begin, long end) {
    lookahead.clear();
    if (has_previous) {
        const Unit& previous = unit[-1];
        const long from = pixel_before(unit, begin), to = pixel_before(unit, end);
        if (!previous.z) lookahead.expect_input(previous, previous.x, from, to);
        lookahead.expect_output(previous, previous.skip, from, to);
        lookahead.expect_output(previous, previous.y, from, to);
        lookahead.expect_output(previous, previous.z, from, to);
    }
    lookahead.expect_output(*unit, unit->z, begin, end);
    lookahead.expect_input(*unit, unit->x, begin, end);
}

// The same for train_backward. What was written longest ago comes first, since time may not suffice for everything.
static void expect_backward(const Unit* unit, bool has_previous, long begin, long end) {
    lookahead.clear();
    lookahead.expect_output(*unit, unit->z, begin, end);
    lookahead.expect_input(*unit, unit->x, begin, end);
    if (has_previous) {
        const Unit& previous = unit[-1];
        const long from = pixel_before(unit, begin), to = pixel_before(unit, end);
        if (!previous.z) lookahead.expect_input(previous, previous.x, from, to);
        lookahead.expect_output(previous, previous.z, from, to);
        if (previous.has_relu) lookahead.expect_output(previous, previous.y, from, to);
        lookahead.expect_output(previous, previous.dy, from, to);
    }
    lookahead.expect_output(*unit, unit->dy, begin, end);
    lookahead.expect_input(*unit, unit->dx, begin, end);
}

extern "C" int vector_lanes() { return LANES; }

// The forward pass of training. The input is in units[0].x.
extern "C" void train_forward(const Unit* units, const Parameters* parameters, int count, int batch) {
    [[maybe_unused]] const FlushDenormals flush;
    std::unique_ptr<Layer> previous;
    for (int index = 0; index < count; index++) {
        std::unique_ptr<Layer> layer = make_layer(units, parameters, index, batch);
        layer->start_forward();
        const Unit* unit = units + index;
        const long pixels = batch * unit->out_pixels(), chunk = layer->pixels_per_chunk();
        for_each_chunk(pixels, chunk, [&](long begin, long end) {
            expect_forward(unit, index > 0, end, std::min(end + chunk, pixels));
            if (previous) previous->compute_output(pixel_before(unit, begin), pixel_before(unit, end));
            layer->collect_statistics(begin, end);
        });
        layer->finish_statistics();
        previous = std::move(layer);
    }
    const Unit& last = units[count - 1];
    for_each_chunk(batch * last.out_pixels(), last.out_pixels(),
                   [&](long begin, long end) { previous->compute_output(begin, end); });
}

// The backward pass that belongs to the last train_forward on these units. It overwrites the parameters' gradients.
extern "C" void train_backward(const Unit* units, const Parameters* parameters, int count, int batch) {
    [[maybe_unused]] const FlushDenormals flush;
    std::unique_ptr<Layer> layer = make_layer(units, parameters, count - 1, batch);
    layer->start_backward();
    const Unit& last = units[count - 1];
    for_each_chunk(batch * last.out_pixels(), last.out_pixels(),
                   [&](long begin, long end) { layer->collect_gradient_sums(begin, end); });
    for (int index = count - 1; index >= 0; index--) {
        layer->finish_gradient_sums();
        std::unique_ptr<Layer> previous = index > 0 ? make_layer(units, parameters, index - 1, batch) : nullptr;
        if (previous) previous->start_backward();
        const Unit* unit = units + index;
        const long pixels = batch * unit->out_pixels(), chunk = layer->pixels_per_chunk();
        for_each_chunk(pixels, chunk, [&](long begin, long end) {
            expect_backward(unit, index > 0, end, std::min(end + chunk, pixels));
            layer->compute_input_gradient(begin, end);
            if (previous) previous->collect_gradient_sums(pixel_before(unit, begin), pixel_before(unit, end));
        });
        layer->finish_backward();
        layer = std::move(previous);
    }
}

// The outputs of any number of channels-last images in evaluation mode. `chunk` images at a time are copied to
// `input`, which is units[0].x, and go through all units.
extern "C" void infer(Unit* units, const Parameters* parameters, int count, int chunk, float* input,
                      const float* images, int image_count, float* outputs) {
    [[maybe_unused]] const FlushDenormals flush;
    long floats = 0;
    for (int index = 0; index < count; index++) floats += InferenceLayer::floats_needed(units[index]);
    float* memory = workspaces[0].weights.reserve(floats);
    std::vector<InferenceLayer> layers;
    layers.reserve(count);
    for (int index = 0; index < count; index++) {
        layers.emplace_back(units[index], parameters[index], memory);
        memory += InferenceLayer::floats_needed(units[index]);
    }
    Unit &first = units[0], &last = units[count - 1];
    for_each_chunk(image_count, chunk, [&](long begin, long end) {
        std::copy(images + begin * first.in_floats(), images + end * first.in_floats(), input);
        last.y = outputs + begin * last.out_floats();
        for (const InferenceLayer& layer : layers) layer.compute_output(end - begin);
    });
}
