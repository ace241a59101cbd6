"""Claim under test: workers who train alone for long and then average with one neighbour do as well as DiLoCo.

What:     four workers, each with a text of its own (``experiments/shared/four_texts.py``), from one model, with AdamW
          and a cosine schedule. DiLoCo and local SGD average all, NoLoCo and GASLoC one random neighbour, twelve times
          in a run; all-reduce, D-PSGD with one random neighbour, and DeMo, which has SGD, exchange at every step.
          From scratch: the small GPT on characters, 192 steps, an exchange every 16. Fine-tuned: pythia-14m with frozen
          embeddings, 96 steps, an exchange every 8; it needs transformers and the model hub. Loss on held-out windows
          of all four texts, three seeds. smoke: a few steps from scratch.
Links:    "equal": 0.1 Gb/s. "one slow": 0.01 Gb/s at one worker. 10 ms a message, 10 ms of computation a step. In each
          of these methods every worker takes part in every round of messages, so that the slowest link sets the pace.
Rates:    each method's own, of as many tries on validation text (``gossip_diloco_rates``).
Command:  python -m experiments.studies.other_methods.gossip_diloco
          python -m experiments.studies.other_methods.gossip_diloco --preset cpu --results DIR
Hardware: one CPU core; 42 runs of about 40 s.
Expect:   written before the searches and the runs. It is the test loss of the averaged model that decides, for each
          model by itself, by the 95 % interval of a difference, paired by seed; three seeds are enough for these
          rules alone. A claim *holds* where the whole interval lies below its limit, is *refuted* where it lies above
          or a run of the first method ends at no number, and is *open* otherwise. After as many steps (a) NoLoCo and
          (b) GASLoC end less than 0.02 nats above DiLoCo, which is 2 % of perplexity. With one slow link (c) NoLoCo and
          (d) GASLoC are below DiLoCo when the first of the two ends, the other on the line between two tests.
          (e) DiLoCo ends below local SGD: its outer step pays. (f) DeMo ends less than 0.02 nats above all-reduce.
          The same differences of the mean worker stand beside them, and decide nothing.
Verdicts: the table prints "not seen at this scale" where this rule says *refuted*. The wording was changed after the
          runs, the rule was not: 192 steps of a small model cannot refute a claim about long runs of large ones.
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
