"""Gossip in Lightning, Hugging Face and Accelerate: the scripts of docs/training_loop.md.

Nobody averages gradients, each worker gets samples of its own, and after a test or a restart has its own model.
"""

from importlib.util import find_spec
from types import SimpleNamespace

import numpy as np
import pytest
import torch

from aldsgd import ALDSGD, DPSGD
from aldsgd.graphs import ring
from aldsgd.graphs.links import AllReduce
from aldsgd.method.iteration import advance, started
from aldsgd.network.one_process import LocalNetwork
from aldsgd.own_loop.frameworks import ToldOptimizer, check_processes, go_on, keep
from aldsgd.support.errors import ConfigError
from tests.helpers.launched import launch
from tests.helpers.listings import listing

SHARED = """
import aldsgd
import torch

digits = aldsgd.load("digits").subset(256, 10)
aldsgd.load = lambda name: digits


def everyone(model):
    row = torch.cat([p.detach().reshape(-1) for p in model.parameters()])
    rows = [torch.empty_like(row) for _ in range(4)]
    torch.distributed.all_gather(rows, row)
    assert torch.pdist(torch.stack(rows)).min() > 0
    return torch.stack(rows)
"""
#: Framework -> (what stands before the script of the page, what follows it, module to import once, steps).
SCRIPTS = {
    "lightning": (
        """
from pathlib import Path

import lightning
from lightning.pytorch.plugins import LayerSync, MixedPrecision

STEPS = 4


class Sync(LayerSync):
    def apply(self, model):
        model.synced = True
        return model

    def revert(self, model):
        return model


class Kept(lightning.Callback):  # as those that thaw a backbone, which then restore the groups of an optimizer
    found = None

    def state_dict(self):
        return {"kept": True}

    def load_state_dict(self, state):
        self.found = state

    def on_fit_start(self, trainer, model):
        assert model.synced and self.found == (trainer.ckpt_path and {"kept": True})


class Trainer(lightning.Trainer):
    def __init__(self, max_epochs, **named):
        half = MixedPrecision("16-mixed", "cpu", torch.amp.GradScaler("cpu", init_scale=8.0))
        quiet = dict(logger=False, enable_checkpointing=False, enable_progress_bar=False, enable_model_summary=False)
        more = dict(accumulate_grad_batches=2, gradient_clip_val=1.0, plugins=[half, Sync()])
        super().__init__(max_steps=STEPS, callbacks=[Kept()], **named, **quiet, **more)
        trainers.append(self)

    def fit(self, model, *given, **named):
        self.fitted = model
        super().fit(model, *given, **named)


lightning.Trainer, trainers = Trainer, []
""",
        """
(trainer,), STEPS = trainers, 6
trained = everyone(trainer.fitted)
Digits.test_step = Digits.training_step
trainer.test(trainer.fitted, loader, verbose=False)
assert torch.equal(everyone(trainer.fitted), trained)
trainer.save_checkpoint(f"kept-{trainer.global_rank}.ckpt")  # as where a metric is part of the name
again, averages = Digits(), []


def average(self):
    with self.optimizers().averaged() as model:
        averages.append(model.scores[1].weight.flatten().clone())
        self.best = 1.0


Digits.on_train_start, Digits.on_train_end = lambda self: setattr(self, "begun", everyone(self)), average
strategy = GossipStrategy(ALDSGD(DPSGD(graphs.ring(4))))
lightning.Trainer(strategy=strategy, devices=4, max_epochs=3).fit(again, loader, ckpt_path="kept-0.ckpt")
assert torch.equal(again.begun, trained)
torch.testing.assert_close(averages[0], everyone(again).mean(0)[:640])
assert again.best == 1.0
kept = everyone(again)
Digits.on_train_end = lambda self: None
lightning.Trainer(strategy=GossipStrategy(ALDSGD(DPSGD(graphs.ring(4)))), devices=4, max_epochs=1).fit(again, loader)
assert torch.equal(again.begun, kept), "the next stage goes on with each worker's own"
assert len(list(Path().glob("kept-*"))) == 4
trainer.strategy.barrier()
trainer.strategy.remove_checkpoint(f"kept-{trainer.global_rank}.ckpt")
trainer.strategy.on_train_end()
trainer.strategy.barrier()
assert not list(Path().glob("kept-*"))
""",
        "lightning.pytorch",
        12,
    ),
    "hugging_face": (
        """
from pathlib import Path

import transformers

Arguments = transformers.TrainingArguments


def short(folder, max_steps=4, **named):
    more = dict(save_steps=4, gradient_accumulation_steps=2, per_device_train_batch_size=2, report_to=[])
    return Arguments(folder, max_steps=max_steps, lr_scheduler_type="cosine", **named, **more)


transformers.TrainingArguments = short
""",
        """
class Look(transformers.TrainerCallback):
    saved = 0

    def on_train_begin(self, *_, **__):
        self.begun = everyone(model)

    def on_save(self, _, state, *__, **___):
        self.saved = len([*Path(f"runs/checkpoint-{state.global_step}").glob("worker-*.pt")])


trained, look = everyone(model), Look()
arguments = TrainingArguments("runs", max_steps=6, learning_rate=0.003, use_cpu=True)
trainer = GossipTrainer(model, arguments, train_dataset=windows, algorithm=method, callbacks=[look])
trainer.train(resume_from_checkpoint=True)
assert torch.equal(look.begun, trained)
assert look.saved == 4  # nobody is left who writes where rank 0 may delete
trainer.state.best_model_checkpoint = "runs/checkpoint-4"
trainer._load_best_model()  # as at the end with load_best_model_at_end
assert torch.equal(everyone(model), trained)
trainer = GossipTrainer(model, arguments, train_dataset=windows, algorithm=method, callbacks=[look := Look()])
trainer.create_optimizer()
assert torch.equal(everyone(model), trained), "the next stage goes on with each worker's own"
given = aldsgd.DecentralizedOptimizer(torch.optim.SGD(model.parameters()), model, method)
trainer = GossipTrainer(model, arguments, train_dataset=windows, algorithm=method, optimizers=(given, None))
assert trainer.create_optimizer() is given and trainer.accelerator.prepare(model) is model, "nobody averages gradients"
""",
        "transformers.trainer",
        6,
    ),
    "accelerate": (
        "import numpy as np\n",
        """
if accelerator.is_main_process:
    accelerator.save_state("alone")  # as many scripts do
for inputs, targets in loader:
    accelerator.backward(torch.nn.functional.cross_entropy(model(inputs), targets))
    accelerator.clip_grad_norm_(model.parameters(), 1.0)
    optimizer.step()
    optimizer.zero_grad()
trained = everyone(model)
smooth = torch.optim.swa_utils.AveragedModel(model)


class Seen:  # as what a process counts of its own samples
    def state_dict(self):
        return vars(self)

    def load_state_dict(self, state):
        vars(self).update(state)


seen = Seen()
seen.count = np.full(1, accelerator.process_index)
accelerator.register_for_checkpointing(seen, smooth)
plateau = accelerator.prepare(torch.optim.lr_scheduler.ReduceLROnPlateau(optimizer.optimizer)).scheduler
plateau.step(accelerator.process_index)
accelerator.save_state("kept")
seen.count = None
for p in (*model.parameters(), *smooth.parameters()):
    p.data.zero_()
accelerator.load_state("kept")
assert torch.equal(everyone(model), trained) and torch.equal(everyone(smooth), trained)
assert seen.count == plateau.best == accelerator.process_index
again = accelerator.prepare(torch.optim.Adam(model.parameters()))
assert torch.equal(everyone(model), trained), "the next stage goes on with each worker's own"
with optimizer.optimizer.averaged() as averaged:
    torch.testing.assert_close(averaged[1].weight.flatten(), trained.mean(0)[:640])
parts = [torch.nn.Linear(2, 2), torch.nn.Linear(2, 2)]
parts[1].register_buffer("drawn", torch.rand(3) + accelerator.process_index)
accelerator.prepare(*parts, torch.optim.SGD([*parts[0].parameters(), *parts[1].parameters()], lr=0.1))
assert len(set(accelerator.gather(parts[1].drawn).tolist())) == 3  # alike everywhere
""",
        "accelerate",
        8,
    ),
}


PRETRAINED = (
    """
from types import SimpleNamespace

import torch
from transformers import GPT2Config, GPT2LMHeadModel

import transformers  # which is another module since then


def tiny(name, dtype):
    return GPT2LMHeadModel(GPT2Config(vocab_size=256, n_positions=64, n_embd=8, n_layer=1, n_head=2)).eval()


def letters(text, return_tensors):
    return SimpleNamespace(input_ids=torch.tensor([list(text.encode())]))


transformers.AutoModelForCausalLM = SimpleNamespace(from_pretrained=tiny)
transformers.AutoTokenizer = SimpleNamespace(from_pretrained=lambda name: letters)
""",
    """
saved = GPT2LMHeadModel.from_pretrained("tuned") if rank == 0 else model
assert saved.lm_head.weight is saved.transformer.wte.weight
for own, average in zip(model.parameters(), saved.parameters(), strict=True):
    both = [torch.empty_like(own) for _ in range(n)]
    torch.distributed.all_gather(both, own.detach().contiguous())
    assert not torch.equal(*both)
    if rank == 0:
        torch.testing.assert_close(average, sum(both) / 2)
""",
)


@pytest.mark.long
def test_a_pretrained_model_is_tuned_saved_and_opened_again(tmp_path):
    if find_spec("transformers") is None:
        pytest.skip("transformers is not installed; docs/training_loop.md says how")
    before, after = PRETRAINED
    (tmp_path / "mine.txt").write_text("to be or not to be, " * 260)
    done = launch(tmp_path, before + listing("pretrained") + after, 2, "transformers.models.gpt2.modeling_gpt2")
    assert done.returncode == 0, done.stderr


def test_processes_that_a_framework_takes_for_one_are_refused(monkeypatch):
    check_processes(1, "cpu=True")
    monkeypatch.setenv("WORLD_SIZE", "4")
    check_processes(4, "cpu=True")
    with pytest.raises(
        ConfigError, match="4 processes were started, but the framework knows of 1; on CPUs, set cpu=True"
    ):
        check_processes(1, "cpu=True")


def test_who_lacks_a_state_takes_that_of_rank_0_or_of_a_plain_run(tmp_path, recwarn):
    go_on(tmp_path, 0, [])  # whose model a framework has loaded already
    assert not recwarn
    models = [torch.nn.Linear(2, 1), torch.nn.Linear(2, 1)]
    first, other = (ToldOptimizer(torch.optim.Adam(m.parameters()), m, AllReduce(1)) for m in models)
    models[0](torch.ones(2)).backward()
    first.step()
    keep(tmp_path, 0, [models[0].state_dict(), first.state_dict()])
    with pytest.warns(UserWarning, match=r"worker-1.pt is not there: worker 1 resumes from the model of rank 0"):
        go_on(tmp_path, 1, [models[1], other])
    assert other.taken == 1 and torch.equal(models[1].weight, models[0].weight)
    other.load_state_dict(torch.optim.Adam(models[1].parameters(), lr=0.5).state_dict())
    assert other.taken == 1 and other.optimizer.param_groups[0]["lr"] == 0.5


class Still(SimpleNamespace):
    """A local rule that has moved the workers already."""

    def __call__(self, direction):
        pass


@pytest.mark.long
@pytest.mark.parametrize("name", SCRIPTS)
def test_workers_see_their_own_samples_and_average_with_their_neighbours(name, tmp_path):
    before, after, package, steps = SCRIPTS[name]
    if find_spec(package.partition(".")[0]) is None:  # to import them here would take as long as the test
        pytest.skip(f"{package.partition('.')[0]} is not installed; docs/training_loop.md says how")
    done = launch(tmp_path, SHARED + before + listing(f"with_{name}") + after, 4, package)
    assert done.returncode == 0, done.stderr
    found = [np.load(tmp_path / f"{rank}.npz") for rank in range(4)]
    moved, mixed, losses = (
        torch.tensor(np.stack([own[part] for own in found])) for part in ("moved", "mixed", "losses")
    )
    assert moved.shape[1] == steps
    assert torch.pdist(moved[:, 0]).min() > 1e-4  # they began with one model, and see samples of their own
    algorithm, network = ALDSGD(DPSGD(ring(4))), LocalNetwork(4)
    for t in range(steps):
        state = started(algorithm, moved[:, t].clone(), [moved.shape[2]])
        advance(algorithm, algorithm.step(t), network, state, state.x, Still(lr=0.1), losses[:, t])
        torch.testing.assert_close(state.x, mixed[:, t], rtol=0, atol=1e-5)
