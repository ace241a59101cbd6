"""Find the parts of a model that are mixed by different matrices, such as layers, or even and odd coordinates.

The first run of the user's code assumes one matrix for the whole model. If that does not explain the results, a second
run gives all coordinates of a rank the same number: those that come back equal at every step form a part. A third run
puts a test vector into each part. These two runs use a longer vector, so that every part has room for one.
"""

from collections.abc import Callable
from dataclasses import replace

import numpy as np

from aldsgd.theory.probe.vectors import NOT_LINEAR, TOLERANCE, WIDTH, Inputs, keeps_zeros, read_matrices, vector_length
from aldsgd.theory.sequence import ProbeResult

MOST_PARTS = 16
#: The limit on the numbers that a run with the longer vector records. Large probes have room for fewer parts.
_MOST_NUMBERS = 2**25


def observe(run: Callable[[Inputs], np.ndarray], workers: int) -> ProbeResult:
    """Return what the user's code does. ``run`` starts it anew, and returns its results (steps, workers, length)."""
    length = vector_length(workers)
    outputs = run(Inputs(workers, length, WIDTH, (np.arange(length),)))
    whole = read_matrices(outputs)
    if not (whole.fault.startswith(NOT_LINEAR) and keeps_zeros(outputs)):
        return whole

    inputs = Inputs(workers, length * min(max(_MOST_NUMBERS // outputs.size, 2), MOST_PARTS), bias=length)
    parts = _equal_coordinates(run(inputs))
    if len(parts) == 1:
        return whole
    if len(parts) > MOST_PARTS:
        return whole._replace(
            fault=f"the averaging treats the coordinates in more than {MOST_PARTS} different ways, as with random "
            "sparsification or quantisation"
        )

    inputs = replace(inputs, parts=tuple(part for part in parts if len(part) >= length))
    outputs = run(inputs)
    results = [_read_part(inputs, outputs, part) for part in parts]
    faulty = [(len(part), result) for part, result in zip(parts, results, strict=True) if result.fault]
    if faulty:  # the largest part names the cause, since the small ones may result from it
        return max(faulty, key=lambda item: item[0])[1]
    return min(results, key=_merit)._replace(parts=tuple(results))


def _equal_coordinates(outputs: np.ndarray) -> list[np.ndarray]:
    """Group the coordinates whose results agree on all ranks at all steps. Stop once there are too many groups."""
    parts: list[np.ndarray] = []
    left = np.arange(outputs.shape[2])
    while len(left) and len(parts) <= MOST_PARTS:
        rest = outputs[:, :, left]
        is_equal = np.isclose(rest, rest[:, :, :1], rtol=TOLERANCE, atol=TOLERANCE, equal_nan=True).all(axis=(0, 1))
        parts.append(left[is_equal])
        left = left[~is_equal]
    return parts


def _read_part(inputs: Inputs, outputs: np.ndarray, part: np.ndarray) -> ProbeResult:
    name = _describe(part, inputs.length)
    if len(part) >= vector_length(inputs.workers):
        return read_matrices(outputs[:, :, part])._replace(name=name)
    is_unchanged = all(np.array_equal(result[:, part], inputs.at(step)[:, part]) for step, result in enumerate(outputs))
    fault = f"parts of the model are mixed differently, and one is too small to read its matrix ({name})"
    return ProbeResult(np.tile(np.eye(inputs.workers), (len(outputs), 1, 1)), "" if is_unchanged else fault, name=name)


def _describe(part: np.ndarray, length: int) -> str:
    listed = map(str, part if len(part) <= 4 else [*part[:3], "...", part[-1]])
    return f"coordinate{'s' * (len(part) > 1)} {', '.join(listed)} of {length}"


def _merit(result: ProbeResult) -> tuple[float, ...]:
    """Order parts from the worst: by consensus, connectivity, the mean, and then speed. NO comes before unknown."""
    from aldsgd.theory.assumptions import check_assumptions  # here, because every rank imports this module
    from aldsgd.theory.setting import Setting

    checks = check_assumptions(Setting(matrix=result), leaders=False)
    verdicts = [{False: 0, None: 1, True: 2}[checks[key].holds] for key in ("base_rate", "connected", "w_columns")]
    return min(verdicts[:2]), *verdicts, -np.nan_to_num(checks["base_rate"].low)
