"""What a command says about ``--download`` if it trains nothing. Importing this loads no torch."""

from collections.abc import Iterable

from aldsgd.data.catalogue import DATASETS
from aldsgd.support.commands import call
from experiments.running.configuration import RunConfig
from experiments.running.options import Execution


def print_download_hint(configs: Iterable[RunConfig], execution: Execution) -> None:
    """If ``--download`` was given, print the command that fetches the datasets of these runs."""
    used = {config.dataset for config in configs}
    names = [name for name, info in DATASETS.items() if name in used and info.kind != "bundled"]
    if execution.download and names:
        print("note: nothing is downloaded, because nothing is trained. To fetch only the data, run:")
        print(f"  {call('download', '--dataset', *names, *(['--data', execution.data] if execution.data else []))}")
