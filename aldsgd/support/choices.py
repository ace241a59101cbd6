"""The names by which options choose, apart from what they stand for, so that ``--help`` loads no torch."""

#: Of ``aldsgd.workers``: local rules, schedules of the rate, initial models, BatchNorm policies, arithmetic.
OPTIMIZERS = ("sgd", "adam", "adamw", "muon")
SCHEDULES = ("steps", "cosine", "constant")
STARTS = ("different", "same", "mean")
POLICIES = ("own", "averaged", "augmented", "reestimated", "fresh")
PRECISIONS = ("float32", "float64", "tf32", "bf16")
MODELS = (
    "resnet50_narrow", "wrn28_10", "wrn28_10_authors", "vgg16_bn", "resnet_small", "resnet_small_gn", "cnn", "mlp",
    "mlp_narrow", "logistic", "gru", "gpt",
)  # fmt: skip
#: Those of them that have BatchNorm.
NORMALISED = ("resnet50_narrow", "wrn28_10", "wrn28_10_authors", "vgg16_bn", "resnet_small", "cnn")
#: The others, and fields of a run that change no number of theirs.
UNNORMALISED = frozenset(MODELS).difference(NORMALISED)
OF_BATCHNORM = frozenset({"batchnorm", "bn_images", "also"})
#: Of ``aldsgd.network``: what is wrong with a worker, and how the others defend themselves.
FAULTS = ("honest", "random", "scaled", "flipped", "nan", "growing", "noise", "sign", "stopped", "old")
DEFENCES = ("none", "clip", "trimmed", "median")
#: Of ``aldsgd.network.clocks``: the distributions of a gradient's time, and the fields of a ``Clock``.
TIMES = ("constant", "exponential", "lognormal", "pareto")
OF_CLOCK = ("times", "time_shape", "stragglers", "slowdown", "message_loss", "faults")
#: Of ``aldsgd.data``: how samples are dealt to the workers, and what a table can ask for.
SPLITS = ("iid", "dirichlet", "label", "unequal", "contiguous")
#: What a split by the values of a column begins with.
BY_COLUMN = "column:"
OF_TABLES = ("classification", "regression")
#: Of the tables: how they are printed, and what a comparison makes equal.
FORMATS = ("markdown", "latex", "csv")
AXES = ("epochs", "bytes", "time")
