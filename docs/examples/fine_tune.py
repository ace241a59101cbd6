"""Train and save a model, load it to predict, and fine-tune a new head on its frozen body.

python docs/examples/fine_tune.py
"""

from torch import nn

from aldsgd import ALDSGD, DPSGD, Topology, load, load_model, train
from aldsgd.workers.saved_models import fitted, load_state

ring = Topology.from_edges(4, [(0, 1), (1, 2), (2, 3), (3, 0)])
data = load("digits")


def net():
    return nn.Sequential(nn.Flatten(), nn.Linear(64, 64), nn.BatchNorm1d(64), nn.ReLU(), nn.Linear(64, 10))


result = train(ALDSGD(DPSGD(ring)), net, data, epochs=5, lr=0.1)
folder = result.save("my_models/digits")
saved = load_model(folder, build=net)  # the averaged model, saved.model; load_model(folder, 2, net) loads worker 2
right = saved(data.test_inputs).argmax(dim=1) == data.test_targets
print(
    "accuracy of the averaged model:", right.double().mean().item(), "as recorded:", result.final["averaged_accuracy"]
)

body = {name: value for name, value in load_state(folder / "averaged.safetensors").items() if not name.startswith("4.")}


def tuned():
    """Return a model with the trained body, frozen, and a new head."""
    model = net()
    for name, parameter in model.named_parameters():
        if not name.startswith("4."):
            parameter.requires_grad_(False)
    head = {name: value for name, value in model.state_dict().items() if name.startswith("4.")}
    return fitted(model, body | head, folder)


result = train(ALDSGD(DPSGD(ring)), tuned, data, epochs=2, lr=0.1)
print("with a new head:", result.final["averaged_accuracy"])
