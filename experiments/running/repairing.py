"""Train a complete run again for its final state, if that is missing or damaged. Its record does not change."""

from dataclasses import replace

from aldsgd.engines.threaded import torch_threads
from aldsgd.records.store import RunStore
from aldsgd.support.errors import ConfigError
from experiments.running.arithmetic import Arithmetic
from experiments.running.configuration import RunConfig
from experiments.running.extending import keep_state, state_folder
from experiments.running.one_run import checkpoints_of, prepare, without_trace
from experiments.running.options import Execution


def repair_state(store: RunStore, config: RunConfig, execution: Execution) -> None:
    """Write the final state of a complete run, resuming from a checkpoint if one is left.

    Raises:
        ConfigError: This machine does not repeat the run's numbers, so the state would not be that of its log.
    """
    run, folder = store.load(config.record()), state_folder(store, config)
    assert run is not None
    recorded = Arithmetic.of(run)
    advice = f"{'remove that folder' if folder.exists() else 'leave out --keep-state'}, or retrain with --results DIR"
    failure = ConfigError(f"{folder} cannot be made again, since {run.stem} does not repeat exactly here; {advice}")
    if recorded.layout is None or recorded.layout.processes > 1 or bool(recorded.gpu) != (execution.device != "cpu"):
        raise failure
    print(f"{run.stem} has no whole final state, so it is trained again to make one", flush=True)
    with torch_threads(recorded.layout.threads), without_trace(config, execution):
        trainer = prepare(config, replace(execution, engine=recorded.engine or "auto", **recorded.layout._asdict()))
        checkpoints = checkpoints_of(store, config).folder
        result = trainer.run(checkpoints=checkpoints, checkpoint_every=execution.checkpoint_every)
        if any(repr(result.final.get(name)) != repr(run.final.get(name)) for name in ("train_loss", "averaged_loss")):
            raise failure
        keep_state(store, config, result)
