"""``python every_way.py NAME`` trains a paper script's preset smoke in three ways, and reports each of them.

It uses the ``aldsgd`` on ``PYTHONPATH``. The commands share this process, so that torch is imported only once.
"""

import sys
from pathlib import Path

from aldsgd.support import console


def aldsgd(*words):
    sys.argv = ["aldsgd", *map(str, words)]
    try:
        console.main()
    except SystemExit as ended:
        assert not ended.code, words


def main(name):
    aldsgd(name, "--preset", "smoke", "--results", "script", "--quiet")
    aldsgd("all", "--paper", "--only", name, "--preset", "smoke", "--results", "all")

    from experiments.running.configuration import DEFAULTS
    from experiments.study.catalogue import study_named
    from experiments.study.overrides import as_flags

    study = study_named(name)
    for trial, seeds in study.plan("smoke"):
        fields = {field: value for field in DEFAULTS if (value := getattr(trial.config, field)) != DEFAULTS[field]}
        words = as_flags(fields | trial.config.options)
        aldsgd("run", *words, "--seeds", *seeds, "--results", "run", "--quiet")

    for results in ("script", "all", "run"):
        out = Path("reports", results)
        if results == "script":
            aldsgd(name, "--results", results, "--out", out / "script")
        else:
            aldsgd("figures", "--only", study.output, "--results", results, "--out", out / "general")
            aldsgd("tables", "--table", study.output, "--results", results, "--out", out / "general" / "table.tex")


if __name__ == "__main__":
    main(sys.argv[1])
