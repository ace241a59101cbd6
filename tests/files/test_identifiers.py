"""The rows of one patient stay on one side of the test and validation splits, and the identifier is no input."""

from dataclasses import replace

import numpy as np
import pandas as pd
import pytest

from aldsgd import ALDSGD, DPSGD, Settings, compare, load, train
from aldsgd.data.shards import shards_of
from aldsgd.graphs import ring
from aldsgd.records.store import RunStore
from experiments import run
from tests.helpers.calling import call

PATIENTS = np.random.default_rng(0).permutation(np.repeat(np.arange(40), 5))


def read(tmp_path, columns, **options):
    """The column "mark" has the patient's number, and so tells whose a row is."""
    frame = pd.DataFrame({"mark": PATIENTS + 0.5, "x": np.arange(200) ** 0.5, **columns, "sick": PATIENTS % 2})
    frame.to_csv(tmp_path / "visits.csv", index=False)
    return load(f"table:{tmp_path / 'visits.csv'}", **options)


def are_apart(data, per_group=1):
    mark = data.table.columns[0]
    sides = [(inputs[:, 0] * mark.std[0] + mark.mean[0]).long() for inputs in (data.train_inputs, data.test_inputs)]
    return {*(sides[0] // per_group).tolist()}.isdisjoint((sides[1] // per_group).tolist())


@pytest.mark.parametrize("name", ["patient_id", "PatientID", "patientid", "Subject No.", "id_person", "uuid"])
@pytest.mark.parametrize("values", [PATIENTS, [f"P{number:03}" for number in PATIENTS]])
def test_the_rows_of_a_patient_stay_together(tmp_path, name, values):
    data = read(tmp_path, {name: values})
    assert data.shape == (2,) and len(data.test_inputs) == 40 and are_apart(data)
    assert f"{name} left out (an identifier)" in repr(data) and f"rows with the same {name} stay" in repr(data)
    rest = data.held_out(18)
    assert (len(rest.train_inputs), len(rest.test_inputs)) == (140, 18) and are_apart(rest)


@pytest.mark.parametrize("name", ["paid", "humid", "key", "site"])
def test_other_repeating_columns_are_inputs(tmp_path, name):
    assert read(tmp_path, {name: PATIENTS}).shape == (3,)


def test_validation_knows_the_patients_of_rows_that_were_sorted_selected_or_scaled(tmp_path):
    data = read(tmp_path, {"patient_id": PATIENTS})
    order = data.train_inputs[:, 1].argsort(descending=True)
    moved = replace(data, train_inputs=data.train_inputs[order], train_targets=data.train_targets[order])
    scaled = replace(data, train_inputs=data.train_inputs * data.train_inputs.new_tensor([1, 2]))
    assert all(are_apart(each.held_out(20)) for each in (moved, scaled, data.subset(100), data.held_out(20)))


def test_several_identifiers_all_hold_unless_they_link_nearly_all_rows(tmp_path):
    assert are_apart(read(tmp_path, {"patient_id": PATIENTS, "family_id": PATIENTS // 4}), per_group=4)
    crossed = read(tmp_path, {"doctor_id": np.arange(200) % 7, "patient_id": PATIENTS})
    assert are_apart(crossed) and "rows with the same patient_id stay" in repr(crossed)


def test_rows_without_an_identifier_and_a_constant_one_link_nothing(tmp_path):
    columns = {"patient_id": np.where(PATIENTS < 36, np.nan, PATIENTS), "study_id": 7}
    data = read(tmp_path, columns)
    assert data.shape == (2,) and 30 <= len(data.test_inputs) <= 55


def test_the_table_of_an_earlier_model_keeps_its_identifier_as_an_input(tmp_path):
    table = read(tmp_path, {"patient": PATIENTS}).table
    earlier = replace(table, columns=(*table.columns[:2], replace(table.columns[2], name="patient_id")))
    data = read(tmp_path, {"patient_id": PATIENTS}, table=earlier, classes=["0", "1"])
    assert data.shape == (3,) and are_apart(data)


@pytest.mark.parametrize("others", [{}, {"patient_id": PATIENTS}])
def test_the_identifier_of_a_split_names_the_workers_and_makes_no_groups(tmp_path, others):
    data = read(tmp_path, {"site_id": 8 + PATIENTS // 10, **others}).for_split("column:site_id")
    assert "same site_id" not in repr(data) and data.for_split("column:site_id") is data
    for each in (data, data.held_out(10), data.subset(100)):
        mark = each.table.columns[0]
        sites = (each.train_inputs[:, 0] * mark.std[0] + mark.mean[0]).long() // 10
        shards = shards_of(each, 4, Settings(split="column:site_id"))
        assert [{*sites[shard].tolist()} for shard in shards] == [{0}, {1}, {2}, {3}]
        assert are_apart(each) == bool(others)
    assert data.identifiers("test")["site_id"].value_counts().tolist() == [10] * 4


@pytest.mark.long
def test_the_library_and_the_command_split_by_an_identifier_alike(tmp_path):
    data = read(tmp_path, {"site_id": [f"S{number % 3}" for number in PATIENTS], "patient_id": PATIENTS})
    settings = dict(split="column:site_id", epochs=1)
    alone = train(DPSGD(ring(3)), "logistic", data, lr=0.1, **settings)
    search = dict(graph=ring(3), lr=[0.1, 0.2], tuning_seeds=[7], seeds=[0])
    found = compare([DPSGD, ALDSGD], "logistic", data, **search, **settings)
    options = "--model logistic --split column:site_id --graph ring --workers 3 --epochs 1 --lr 0.1 0.2 --jobs 1"
    options += " --methods dpsgd aldsgd --tuning-seeds 7 --seeds 0"
    ended = call(run, *options.split(), "--data", data.name, "--results", tmp_path / "results")
    assert ended.code == 0 and "rows with the same patient_id stay" in ended.out + ended.err, ended.err
    losses = {each.final["train_loss"] for each in RunStore(tmp_path / "results").runs()}
    assert {alone.final["train_loss"], *(runs[0].final["train_loss"] for runs in found.runs.values())} <= losses
