"""Four texts that come with the installation, one for each worker, and a small pretrained model for them.

Python's language reference, Python code of the standard library, C++ headers of torch, and docstrings of SciPy. They
differ between versions of these; a record holds the hash of its samples. The source of this file is part of the keys of
the runs that name it: an edit makes them other runs.
"""

import inspect
from collections.abc import Iterable
from functools import cache, partial
from importlib import import_module
from pathlib import Path
from typing import Any

import numpy as np
import torch
from torch import Tensor, nn

from aldsgd.data.datasets import Data
from aldsgd.support.errors import package
from aldsgd.support.streams import FIXED_SEED, rng

#: Biderman et al. 2023, arXiv 2304.01373; Apache 2.0. Such texts were among those that it was trained on.
PRETRAINED = "EleutherAI/pythia-14m"
#: Characters of each text, and tokens of a window.
LENGTH, CONTEXT = 150_000, 32
#: Windows of each text for training, for validation and for the test.
WINDOWS = {"characters": (192, 64, 64), "tokens": (128, 24, 24)}


def joined(parts: Iterable[str]) -> str:
    """One text of printable ASCII in which no line stands twice, so that the test repeats none of the training."""
    lines = dict.fromkeys(" ".join(line.split()) for part in parts for line in part.splitlines())
    return "\n".join(line for line in lines if line.isascii() and line.isprintable())[:LENGTH]


@cache
def texts() -> list[str]:
    """The four, in the order of the workers."""
    headers = sorted((Path(torch.__file__).parent / "include" / "c10" / "core").glob("*.h"))
    science = [import_module(f"scipy.{name}") for name in ("signal", "linalg")]
    return [
        joined(import_module("pydoc_data.topics").topics.values()),
        joined(inspect.getsource(import_module(name)) for name in ("argparse", "tarfile", "zipfile", "pickle")),
        joined(path.read_text(encoding="utf-8") for path in headers),
        joined(inspect.getdoc(getattr(module, name)) or "" for module in science for name in module.__all__),
    ]


def hub(kind: str, **options: Any) -> Any:
    """The tokenizer or the model, from the model hub."""
    transformers = package("transformers", PRETRAINED)
    transformers.logging.disable_progress_bar()
    return getattr(transformers, kind).from_pretrained(PRETRAINED, **options)


@cache
def windows(unit: str) -> tuple[np.ndarray, np.ndarray]:
    """(texts, windows, CONTEXT + 1) of "characters" or "tokens", each text's in a fixed random order, numbered by their
    place in the second: the numbers of all that occur."""
    encode = hub("AutoTokenizer").encode if unit == "tokens" else lambda text: [*text.encode()]
    found = []
    for codes in map(encode, texts()):
        every = np.array(codes[: len(codes) - len(codes) % (CONTEXT + 1)]).reshape(-1, CONTEXT + 1)
        found.append(rng("fixed choice", FIXED_SEED).permutation(every)[: sum(WINDOWS[unit])])
    known, numbered = np.unique(found, return_inverse=True)
    return numbered.reshape(len(found), -1, CONTEXT + 1), known


def data(unit: str, validation: bool = False) -> Data:
    """Text after text, for the split "contiguous"; tested on all four, with ``validation`` on other windows."""
    every, known = windows(unit)
    train, held, test = (part.reshape(-1, CONTEXT + 1) for part in np.split(every, np.cumsum(WINDOWS[unit][:2]), 1))
    test = held if validation else test
    found = Data.from_arrays(train[:, :-1], train[:, 1:], test[:, :-1], test[:, 1:], len(known), name="four texts")
    found.vocabulary = len(known)
    return found


characters, characters_validation = partial(data, "characters"), partial(data, "characters", True)
tokens, tokens_validation = partial(data, "tokens"), partial(data, "tokens", True)


class Pretrained(nn.Module):
    """The pretrained model for ``tokens``: (B, T) -> (B, T, outputs).

    Its embeddings are cut to the tokens that occur, and frozen: they would be nine tenths of it, and of a step's time.
    """

    def __init__(self, _: Data):
        super().__init__()
        model, known = hub("AutoModelForCausalLM").float().train(), torch.from_numpy(windows("tokens")[1])
        self.body = model.base_model
        self.body.set_input_embeddings(nn.Embedding.from_pretrained(model.get_input_embeddings().weight[known]))
        self.scores = nn.Parameter(model.get_output_embeddings().weight[known], requires_grad=False)

    def forward(self, x: Tensor) -> Tensor:
        return self.body(input_ids=x, use_cache=False)[0] @ self.scores.T
