"""Find the first step at which your implementation differs from a reference trajectory. It needs only NumPy.

python docs/examples/check_trajectory.py FILE results/reference/diloco.json
"""

import json
import sys
from pathlib import Path

import numpy as np


def quantities(path: str) -> dict[str, list]:
    file = json.loads(Path(path).read_text(encoding="utf-8"))
    return {"models": file["models"], **file.get("sent", {})}


own, right = map(quantities, sys.argv[1:])
for t in range(len(right["models"])):
    for name, steps in own.items():
        if steps[t] is not None and right[name][t] is not None:
            gaps = abs(np.subtract(steps[t], right[name][t])).max(axis=1)
            if not gaps.max() < 1e-4:
                sys.exit(f"step {t}: {name} of worker {gaps.argmax()} differs by {gaps.max():.2g}")
print("the same")
