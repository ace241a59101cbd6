"""Worker-stacked layers: the n models of a process as one network, so that a layer of all workers is one kernel.

With the workers' channels side by side, a layer of all workers is the plain one on n times the channels, and with n
times the groups (``Layer.wide``). A layout of the activations says where it has something faster. Weights are views of
the flat (n, P) parameters; BatchNorm's statistics lie stacked, and the buffers of each worker's own module become views
of them, so that the modules stay what they are.
"""

import copy
from collections import Counter
from collections.abc import Sequence

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from aldsgd.engines.layers import STATISTICS, Unsupported, join_buffers, require_no_hooks
from aldsgd.workers.flat_models import trainable
from aldsgd.workers.models import BasicBlock, Bottleneck, WideBlock

# Act on each element alone and have no parameters: they run on any layout, as they are.
ELEMENTWISE = (nn.ReLU, nn.Tanh, nn.Sigmoid, nn.GELU, nn.SiLU, nn.ELU, nn.LeakyReLU, nn.Softplus, nn.Identity)
POOLS = (nn.MaxPool2d, nn.AvgPool2d, nn.AdaptiveAvgPool2d)
NORMS = (nn.BatchNorm1d, nn.BatchNorm2d)
LAYERS = (nn.Linear, nn.Conv2d, nn.GroupNorm, nn.Flatten, *NORMS, *POOLS)
#: Containers whose ``forward`` only chains their children and combines the outputs element by element. A class of
#: one's own joins them with a class attribute ``elementwise = True``.
CONTAINERS = (nn.Sequential, Bottleneck, WideBlock, BasicBlock)


def require_stackable(model: nn.Module, also: tuple[type, ...] = ()) -> None:
    """Raise Unsupported unless ``model`` can be stacked: every module must be known by its exact class.

    ``also`` lists further classes to accept.
    """
    for module in model.modules():
        kind, name = type(module), type(module).__name__
        if kind in CONTAINERS or kind.__dict__.get("elementwise"):
            if module._parameters or module._buffers:
                raise Unsupported(f"a {name} with parameters of its own")
        elif kind in NORMS:
            if module.track_running_stats and module.momentum is None:
                raise Unsupported(f"a {name} without momentum")
        elif kind is nn.Conv2d:
            if module.padding_mode != "zeros":
                raise Unsupported(f"a {name} with padding mode {module.padding_mode}")
        elif kind is nn.Flatten:
            if (module.start_dim, module.end_dim) != (1, -1):
                raise Unsupported(f"a {name} of some dimensions only")
        elif kind not in (*LAYERS, *ELEMENTWISE, *also):
            raise Unsupported(f"a {name}")
    require_no_hooks(model)
    if not all(p.requires_grad for p in model.parameters()):
        raise Unsupported("a parameter that is not trained")


class Stack:
    """The models of ``modules`` as one network, called with the parameters (n, P) of all.

    Activations are (n, channels, samples, height, width), worker first and samples inside channels. Then a 1x1
    convolution and a linear layer are one batched matrix product, and BatchNorm is one over n x channels contiguous
    rows. The modules' BatchNorm buffers become views of stacked ones, with the values they had.
    ``networks``: modules with the same layers that run in their place.

    Attributes:
        weights: (n, ...) of each parameter, during a call. places: ``id`` of a parameter of the first module -> where
        it stands there. normalised: ``num_batches_tracked`` (n,) of each BatchNorm that has seen this training batch.
    """

    def __init__(self, modules: Sequence[nn.Module], networks: Sequence[nn.Module] = ()):
        own = trainable(modules[0])
        self.n = len(modules)
        self.shapes, self.sizes = [p.shape for p in own], [p.numel() for p in own]
        self.weights: list[Tensor] = []
        self.normalised: list[Tensor] = []
        self.places = {id(p): place for place, p in enumerate(own)}
        self.network = self._build(networks or modules, {})

    def _build(self, modules: Sequence[nn.Module], known: dict[int, nn.Module]) -> nn.Module:
        """The stacked form of modules that stand at one place of each model, and may be ``known`` from another."""
        first = modules[0]
        if id(first) in known:
            return known[id(first)]
        if isinstance(first, LAYERS):
            return known.setdefault(id(first), Layer(self, modules))
        whole = copy.copy(first)
        whole._modules = {name: self._build([m._modules[name] for m in modules], known) for name in first._modules}
        return whole

    def __call__(self, parameters: Tensor, inputs: Tensor) -> Tensor:
        """Outputs (n, b, ...) on ``inputs`` (n, b, ...), in the mode (training or not) of the first module."""
        columns = parameters.split(self.sizes, dim=1)
        self.weights[:] = [c.view(self.n, *shape) for c, shape in zip(columns, self.shapes, strict=True)]
        try:
            return self.run(inputs)
        finally:
            # One kernel for all layers; a layer that stands at two places counts twice.
            if uses := Counter(self.normalised):
                torch._foreach_add_([*uses], [*uses.values()])
            self.normalised.clear()
            self.weights.clear()

    def run(self, inputs: Tensor) -> Tensor:
        """The same with the weights in place."""
        return self.network(inputs.transpose(1, 2)).transpose(1, 2)

    def through(self, layer: "Layer", x: Tensor) -> Tensor:
        """The activations after a layer."""
        first, (weight, bias) = layer.first, layer.own()
        if isinstance(first, nn.Linear):  # on the last dimension of a worker's own layout
            x = x.transpose(1, 2)
            rows, weight = x.reshape(self.n, -1, x.shape[-1]), weight.transpose(1, 2)
            rows = torch.bmm(rows, weight) if bias is None else torch.baddbmm(bias[:, None], rows, weight)
            return rows.view(*x.shape[:-1], -1).transpose(1, 2)
        if isinstance(first, nn.Flatten):  # features in the order of a worker's own layout
            return x.transpose(1, 2).flatten(2).transpose(1, 2)
        if isinstance(first, POOLS):
            return first(x.flatten(0, 1)).unflatten(0, x.shape[:2])
        if isinstance(first, NORMS):
            return layer.wide(x.reshape(1, x.shape[0] * x.shape[1], -1)).view(x.shape)
        pointwise = isinstance(first, nn.Conv2d) and first.kernel_size == (1, 1) and first.groups == 1
        if pointwise and first.padding in ((0, 0), "valid", "same"):  # a product over the channels at every pixel
            x = x[..., :: first.stride[0], :: first.stride[1]]
            columns, weight = x.reshape(*x.shape[:2], -1), weight.flatten(2)
            out = torch.bmm(weight, columns) if bias is None else torch.baddbmm(bias[:, :, None], weight, columns)
            return out.view(self.n, -1, *x.shape[2:])
        side_by_side = x.movedim(2, 0).flatten(1, 2)
        return layer.wide(side_by_side).unflatten(1, (self.n, -1)).movedim(0, 2).contiguous()


class ChannelsLast(Stack):
    """The layout that is fastest for convolutions on a CPU: activations are (samples, n x channels, height, width),
    with the channels last in memory."""

    def run(self, inputs: Tensor) -> Tensor:
        side_by_side = inputs.transpose(0, 1).flatten(1, 2).contiguous(memory_format=torch.channels_last)
        return self.network(side_by_side).unflatten(1, (self.n, -1)).transpose(0, 1)

    def through(self, layer: "Layer", x: Tensor) -> Tensor:
        if not isinstance(layer.first, nn.Linear):
            return layer.wide(x)
        weight, bias = layer.own()
        x = x.unflatten(1, (self.n, -1)).transpose(0, 1)
        rows = torch.bmm(x.reshape(self.n, -1, x.shape[-1]), weight.transpose(1, 2))
        rows = rows if bias is None else rows + bias[:, None]
        return rows.view(*x.shape[:-1], -1).transpose(0, 1).flatten(1, 2)


class Layer(nn.Module):
    """One of ``LAYERS``, of all workers. ``first``: the first worker's own, which knows the options and the mode."""

    def __init__(self, stack: Stack, modules: Sequence[nn.Module]):
        super().__init__()
        # Not registered as a child: this layer owns nothing of it.
        self.__dict__["first"], self.stack = modules[0], stack
        self.places = [stack.places.get(id(getattr(self.first, name, None))) for name in ("weight", "bias")]
        self.statistics: tuple[Tensor | None, ...] = None, None
        if getattr(self.first, "track_running_stats", False):
            mean, variance, self.counter = (join_buffers([[each] for each in modules], name) for name in STATISTICS)
            self.statistics = mean.view(-1), variance.view(-1)

    def forward(self, x: Tensor) -> Tensor:
        return self.stack.through(self, x)

    def own(self) -> list[Tensor | None]:
        """Stacked weight (n, ...) and bias (n, ...), None where the layer has none."""
        return [None if place is None else self.stack.weights[place] for place in self.places]

    def wide(self, x: Tensor) -> Tensor:
        """Any layer but a linear one on (samples, n x channels, ...), the workers' channels side by side."""
        first, n = self.first, self.stack.n
        # With one channel these are strided views, which BatchNorm's backward pass would read as if they were not.
        weight, bias = [None if part is None else part.flatten(0, 1).contiguous() for part in self.own()]
        if isinstance(first, nn.Conv2d):
            stride = first.stride
            if x.device.type == "cpu" and first.kernel_size == (1, 1) and not any(first.padding):
                # Its backward pass takes several times as long over pixels that it skips.
                x, stride = x[:, :, :: stride[0], :: stride[1]], 1
            return F.conv2d(x, weight, bias, stride, first.padding, first.dilation, n * first.groups)
        if isinstance(first, nn.GroupNorm):
            return F.group_norm(x, n * first.num_groups, weight, bias, first.eps)
        if isinstance(first, NORMS):
            mean, var = self.statistics
            if first.training and mean is not None:
                self.stack.normalised.append(self.counter)
            by_batch, momentum = first.training or mean is None, first.momentum or 0.0
            return F.batch_norm(x, mean, var, weight, bias, by_batch, momentum, first.eps)
        return first(x)
