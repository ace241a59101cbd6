"""Load a study as ``Results``, for the tables and figures that do not read a log yet."""

from dataclasses import replace
from inspect import signature

from aldsgd.records.listings import MissingRuns, lists, shown
from aldsgd.support.commands import call
from aldsgd.support.paths import user_path
from experiments.study.listed import listed_results
from experiments.study.lookup import load_rows, remembered
from experiments.study.results import Results, describe_missing


def takes_log(function) -> bool:
    return next(iter(signature(function).parameters)) == "log"


class OldLoading:
    def load(self, folder, preset=None, **selection):
        if self.is_listed:
            name, stored = f"{self.output}.{preset}" if preset else self.output, lists(folder, self.output)
            if preset in stored or (stored and not preset):
                return remembered((name, str(folder)), lambda: listed_results(folder, name))
            return Results(preset or "cpu", [], folder=user_path(folder), name=name)
        return self.load_planned([folder], preset or self.default_preset(folder, **selection), **selection)

    def load_planned(self, folders, preset, further_seeds=(), **selection):
        folder, plan = folders[0], self.plan(preset, **selection)
        extra_seeds = [] if selection.get("seeds") else self.extra_seeds(folder, preset)
        rows = load_rows(plan, folders, [*extra_seeds, *further_seeds])
        listed = preset in lists(folder, self.output)
        return Results(preset, rows, folder=user_path(folder), name=f"{self.output}.{preset}", listed=listed)

    def load_stored_as(self, name, folder, preset):
        return replace(replace(self, output=name).load(folder, preset), name=shown(folder, name, preset))

    def presets_shown_with(self, folder, default):
        return self.shown_presets(folder, default)

    def make_table(self, results):
        if takes_log(self.table):
            if not results.has_runs:
                command = call(self.name, "--preset", results.preset, results=results.folder)
                raise MissingRuns(f"no run of {self.name} is recorded in {results.folder}: train them with {command}")
            return self.table(results.log)
        takes_results = len(signature(self.table).parameters) == 1
        table = self.table(results) if takes_results else self.table(results.folder, results.name)
        missing = describe_missing(results.rows)
        return table._replace(caption=f"{table.caption} {missing}") if missing else table
