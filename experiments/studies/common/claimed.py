"""What papers claim (``claimed.toml``), and the numbers of the rule that judges them (``referee``)."""

import tomllib
from collections.abc import Mapping
from pathlib import Path
from typing import Any, NamedTuple

from aldsgd.records.listings import lists
from aldsgd.support.errors import ConfigError
from aldsgd.support.paths import user_path
from experiments.report.runs import Experiment, experiment
from experiments.study.listed import listed_results
from experiments.study.results import Results

#: Holm's corrected p below which a difference counts, the least difference that does (share of accuracy), and how many
#: seeds there must be before anything is said.
MARGIN, SEEDS = 0.005, 10
#: Configurations of every search, and how often the whole is done.
BUDGET, SEARCHES = 18, 3
#: The same numbers where what was confirmed is tried again on CIFAR-10: learning rates alone, and seeds.
RATES, AGAIN = 8, 5


class Condition(NamedTuple):
    """What a condition changes in a run, which model is tested, "averaged" or the "mean" worker, and whether methods of
    one's own are judged under it."""

    changes: Mapping[str, Any]
    tested: str
    common: bool = True


#: Those that most claims are made for.
CONDITIONS = {
    "equal workers": Condition({}, "averaged"),
    "label skew": Condition({"split": "dirichlet", "dirichlet_alpha": 0.1, "min_shard": 4}, "mean"),
    "slow links": Condition({"virtual": True, "stragglers": 1, "slowdown": 2.0}, "averaged"),
    "slow links alone": Condition({"virtual": True, "graph": "paper:100"}, "averaged", common=False),
}


class Claim(NamedTuple):
    """One claim; the fields are explained in the head of ``claimed.toml``."""

    method: str
    baseline: str
    condition: str
    measure: str = "epochs"
    says: str = ""
    paper: str = ""
    place: str = ""
    scale: str = ""
    chosen_here: bool = False
    needs: str = ""
    unlike: str = ""
    first: str = ""
    doubt: str = ""

    @property
    def trained(self) -> bool:
        """Whether there are runs for it."""
        return self.condition in CONDITIONS and not self.needs

    @property
    def judged(self) -> bool:
        """Whether these are of what was published."""
        return self.trained and not self.unlike

    @property
    def name(self) -> str:
        """What is compared, and under which condition."""
        return f"{self.method} against {self.baseline} ({self.condition})"


def search_of(label: str, condition: str) -> str:
    """The condition under which the runs of a search are listed."""
    return f"{condition}, search of {label}"


with open(Path(__file__).parents[2] / "shared" / "claimed.toml", "rb") as _file:
    _found = tomllib.load(_file)
CLAIMS = tuple(Claim(**claim) for claim in _found["claim"])
#: Label -> its most important parameter and that one's values.
SEARCH: dict[str, dict[str, list]] = _found["search"]
#: Label -> fields of a run, of forms of methods that the registry does not name.
FORMS: dict[str, dict[str, Any]] = _found["forms"]
#: Condition -> labels of what stands beside the gains that are confirmed under it.
BESIDE: dict[str, list[str]] = _found["beside"]
#: Label -> where its rule is from, of methods whose rule could not be read.
UNREAD: dict[str, str] = _found["unread"]


def looks(root: Path, name: str) -> tuple[Results, Results]:
    """The runs that judge claims, and those that try again on CIFAR-10 what they confirmed."""
    script, _, preset = name.partition(".")
    larger = experiment(root, f"{script}.mid") if preset in ("", "cpu", "mid") else Results("", [])
    return experiment(root, f"{script}.cpu" if larger else name), larger


def folder_of(root: Path | str, search: int) -> Path:
    """Where the runs of a search are kept: those of the first with all others, each further one in its own folder."""
    return user_path(root) / "searches" / str(search) if search > 1 else user_path(root)


def repeated(root: Path) -> list[Results]:
    """Return the judged runs of each further search that has any. Its many tuning runs are not read."""
    folders = [folder_of(root, search) for search in range(2, SEARCHES + 1)]
    listed = [folder for folder in folders if "cpu" in lists(folder, "referee")]
    return list(filter(None, (listed_results(folder, "referee.cpu", comparisons=CONDITIONS) for folder in listed)))


def entries(root: Path) -> dict[str, Results]:
    """Name -> the runs that judge a method which somebody entered (see the referee's docstring)."""
    folders = sorted((root / "entries").glob("*/"))
    for folder in folders:
        if "cpu" not in lists(folder, "referee"):
            raise ConfigError(
                f"{folder} has no experiments/referee.cpu.csv and .jsonl: an entry is a whole search of preset cpu, "
                "packed (see the referee's --help)"
            )
    return {folder.name: Experiment(folder, "referee.cpu") for folder in folders}


def claims_of(runs: Results) -> list[Claim]:
    """The published claims, or, where methods of one's own were judged, that each is better than their baseline under
    each condition. Several are there where folders were joined; raises ConfigError where their baselines differ."""
    known = {label for claim in CLAIMS for label in (claim.method, claim.baseline)}
    found = []
    for condition in CONDITIONS:
        rows = runs.under(condition).rows
        methods = {row.label.removesuffix(f", {condition}"): row.record["method"] for row in rows}
        labels = [*methods]
        own = [label for label, method in methods.items() if ":" in method]
        if len(labels) == 2 and labels[0] not in known:
            own = labels[:1]
        baselines = [label for label in labels if label not in own]
        if own and len(baselines) != 1:
            raise ConfigError(
                f"beside {', '.join(own)} there are several baselines, {', '.join(baselines)}: keep the runs of each "
                "in a folder of its own"
            )
        found += [Claim(label, baselines[0], condition) for label in own]
    return found or list(CLAIMS)
