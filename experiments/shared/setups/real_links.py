"""The methods and link speeds that ``real_links`` measures."""

from pathlib import Path

from experiments.running.configuration import RunConfig

HOSTS, REPEATS, TAU = 4, 5, 16
#: As ``experiments.run`` calls it.
MODEL = "resnet_small"
#: Seconds that a message takes beside its bytes.
LATENCY = 2e-4
#: Workers that exchange nothing.
ALONE = "no exchange"
BASE = RunConfig(workers=HOSTS, graph="ring")
#: Method -> its run, and over how many steps it is timed: whole periods.
METHODS = {
    ALONE: (BASE.but(method="single"), 4),
    "D-PSGD": (BASE.but(method="dpsgd"), 2),
    "AL-DSGD": (BASE.but(method="aldsgd", core="dpsgd"), 2),
    "AL-DSGD, three graphs": (BASE.but(method="aldsgd", core="dpsgd", graphs=3), 3),
    "MATCHA": (BASE.but(method="matcha"), 8),
    "all-reduce": (BASE.but(method="allreduce"), 2),
    "CHOCO-SGD": (BASE.but(method="choco"), 4),
    f"DiLoCo, every {TAU} steps": (BASE.but(method="diloco", tau=TAU), TAU),
}
#: Links -> megabits a second of each host, at first and in the second half of the repetitions.
SPEEDS = {
    "1000 Mb/s": ((1000,) * HOSTS,),
    "100 Mb/s": ((100,) * HOSTS,),
    "10 Mb/s": ((10,) * HOSTS,),
    "100 Mb/s, one of 10": ((100, 100, 10, 100),),
    "100 Mb/s, then 10": ((100,) * HOSTS, (10,) * HOSTS),
}
#: The recorded measurement, below a folder of results.
CSV = Path("bench", "real_links.csv")
