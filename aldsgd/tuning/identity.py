"""The fields by which a results folder recognises a run of ``compare`` before it is trained."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any

import torch
from torch import nn

from aldsgd.data.datasets import Data, content_hash
from aldsgd.data.tasks import Loss
from aldsgd.method.algorithm import Algorithm
from aldsgd.method.catalogue import Method
from aldsgd.records.keys import canonical
from aldsgd.support.as_python import digest, plain
from aldsgd.support.errors import ConfigError
from aldsgd.tracking import module_state
from aldsgd.tracking.certified import edits
from aldsgd.training.fingerprint import Reach, method_reach
from aldsgd.training.rehearsal import FIRST, rehearse
from aldsgd.training.resuming.identity import ADDRESS
from aldsgd.training.settings import Settings
from aldsgd.training.users_code import CodeWatch
from aldsgd.workers.virtual_workers import initial_model


@dataclass
class Identities:
    """Makes the fields of the runs of one comparison.

    Attributes:
        files: The path and the hash of each file that these fields account for.
        unknown: What could not be hashed.
    """

    files: set[tuple[str, str]] = field(default_factory=set)
    unknown: list[str] = field(default_factory=list)

    def _hash(self, reach: Reach) -> str:
        self.files |= reach.files.items()
        self.unknown += reach.unknown
        return reach.exact()

    def of_values(self, values: Mapping[str, Any]) -> dict[str, Any]:
        """Return values as a record holds them. A function, an object or a partition becomes a name and a hash."""
        found = {}
        for name, value in values.items():
            try:
                canonical({name: value})
                is_plain = name != "split" or isinstance(value, str)
            except ConfigError:
                is_plain = False
            found[name] = value if is_plain else getattr(value, "__name__", "custom")
            found |= {} if is_plain else {f"{name}_source": self._hash(Reach(value).finish())}
        return found

    def of_problem(self, build: Callable[[], nn.Module] | str, data: Data, loss: Loss | None) -> dict[str, Any]:
        """Return the fields of the data, the loss and the model. Its first weights count, wherever they come from."""
        identifiers = data.identified and digest(data.identifiers().to_csv(index=False))
        read = [
            data.mean,
            data.std,
            data.task,
            data.outputs,
            data.scale,
            identifiers,
            data.recorded_order(),
        ]
        found = {"dataset": data.name, "data_content": digest(repr([content_hash(data), plain(read)]))}
        found |= self.of_values({"loss": loss} if loss is not None else {})
        found |= {} if torch.get_default_dtype() == torch.float32 else {"default_dtype": str(torch.get_default_dtype())}
        if isinstance(build, str):
            return found | {"model": build}
        reach, model = Reach(build), initial_model(build, 0, 0, loss)
        tensors = model.state_dict(keep_vars=True).values()
        weights = [(f"{each.detach().double().cumsum(-1).norm():.5g}", each.requires_grad) for each in tensors]
        classes = self._hash(Reach(*dict.fromkeys(map(type, model.modules()))).finish())
        hashes = self._hash(reach.finish()), classes, ADDRESS.sub("", repr(model)), weights
        return found | {"model": type(model).__name__, "model_source": digest(repr(hashes))}

    def of_method(self, entry: Method, method: Algorithm) -> dict[str, str]:
        """Return the fields of a method. A rehearsal shows what it reads and to what it logs."""
        reach = method_reach(method)
        if not reach.is_built_in:
            with module_state.preserved(method), CodeWatch(method, {"method": reach}):
                rehearse(method, Settings(), FIRST, range(FIRST))
        hashes = entry.name, "" if reach.is_built_in else self._hash(reach), edits()
        # No command has a method of this name, so none can take the run for one of its own.
        return {"method": f"python:{entry.label}", "method_source": digest(repr(hashes))}
