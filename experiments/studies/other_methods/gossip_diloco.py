"""Is averaging with one neighbour after many local steps as good as DiLoCo's averaging over all workers?

    python -m experiments.studies.other_methods.gossip_diloco
    python -m experiments.studies.other_methods.gossip_diloco --preset cpu --results DIR

The first command prints the recorded results, and the second retrains. Four workers, each with a
different text (``experiments/shared/four_texts.py``), start from one model and use AdamW with a
cosine schedule. Twelve times per run, DiLoCo and local SGD average over all workers, and NoLoCo and
GASLoC average with one random neighbour. All-reduce, D-PSGD with one random neighbour, and DeMo
(which uses SGD) communicate at every step. Every method gets the same number of tuning trials on
validation text (``gossip_diloco_rates``).

There are two models, each with three seeds. The loss is measured on held-out windows of all four
texts.
- A small character-level GPT is trained from scratch for 192 steps, with communication every 16
  steps. Preset smoke trains this model for a few steps.
- pythia-14m is fine-tuned with frozen embeddings for 96 steps, with communication every 8 steps.
  This needs transformers and access to the model hub.

Time is modelled for "equal" links of 0.1 Gb/s, and for "one slow" link of 0.01 Gb/s at one worker,
with 10 ms per message and 10 ms of computation per step. In all these methods every worker takes
part in every round, so the slowest link sets the pace.

Pre-registered rule (fixed even before tuning): each claim is judged for each model by the 95 %
interval of a difference in the averaged model's test loss, paired by seed. A claim holds if the
whole interval lies below its limit. It is refuted if the interval lies above the limit or a run of
the first method diverges, and is open otherwise. With only three seeds, we draw no conclusions
beyond these rules. The differences for the mean worker are shown but decide nothing. The claims
are:
- After the same number of steps, (a) NoLoCo and (b) GASLoC end less than 0.02 nats (2 % of
  perplexity) above DiLoCo.
- With one slow link, (c) NoLoCo and (d) GASLoC have a lower loss than DiLoCo at the time when the
  first of the two runs ends. The other run is interpolated linearly between two evaluations.
- (e) DiLoCo ends below local SGD, that is, its outer step helps.
- (f) DeMo ends less than 0.02 nats above all-reduce.

The table prints "not seen at this scale" where the rule says refuted, because 192 steps of a small
model cannot refute a claim about long runs of large models. This wording was chosen after the runs.
The rule did not change.

Cost: one CPU core; 42 runs of about 40 s.
"""

from experiments.report.tables.gossip_diloco import table
from experiments.running.script import script
from experiments.shared.rates import chosen
from experiments.shared.scales import Entry
from experiments.shared.setups.gossip_diloco import MODELS, SEEDS, compared

#: Not among the runs of ``experiments.all``: it needs transformers and the model hub.
APART = True


def configurations(preset: str, seed: int) -> list[Entry]:
    """Every method on each model at its own rates, labelled "DiLoCo, fine-tuned". Raises NoRate without these."""
    return [
        (
            f"{label}, {model}",
            config if preset == "smoke" else config.but(**chosen("gossip_diloco_rates", model, label)),
            model,
        )
        for model, base in MODELS[preset].items()
        for label, config in compared(base.but(seed=seed)).items()
    ]


if __name__ == "__main__":
    script(__file__, __doc__, configurations, SEEDS, table=table)
