"""Graphs and texts for property-based tests, and the check of a decomposition into matchings."""

from hypothesis import strategies as st

from aldsgd.graphs import Topology


def shortened(value) -> str:
    return value[:20] if isinstance(value, str) else ""


WORDS = st.sampled_from(
    ["paper", "matcha", "ring", "line", "star", "complete", "exponential", "torus", "erdos_renyi", "geometric", "file"]
    + [
        ":",
        "x",
        "#",
        " ",
        "\n",
        "A",
        "100",
        "53.8",
        "0.4",
        "4",
        "4x4",
        "0",
        "-1",
        "nan",
        "inf",
        "1e9",
        "9" * 20,
        "n",
        "\0",
    ]
)


LEVELS = ("100", "84.6", "69.2", "53.8", "38.5")


@st.composite
def simple_graphs(draw, most=12):
    """(n, edges): any simple graph, edges in any order and direction."""
    n = draw(st.integers(1, most))
    pairs = [(i, j) for i in range(n) for j in range(i)]
    edges = draw(st.lists(st.sampled_from(pairs), unique=True)) if pairs else []
    flips = draw(st.lists(st.booleans(), min_size=len(edges), max_size=len(edges)))
    return n, [edge[::-1] if flip else edge for edge, flip in zip(edges, flips, strict=True)]


def normal(edges):
    return sorted(tuple(sorted(edge)) for edge in edges)


def assert_matchings(matchings, edges):
    """Each matching touches a worker once at most, and together they hold every edge exactly once."""
    for matching in matchings:
        touched = [worker for edge in matching for worker in edge]
        assert len(touched) == len(set(touched)) > 0
    assert normal(edge for matching in matchings for edge in matching) == normal(edges)


TWO_ISLANDS = Topology.from_edges(5, [(0, 1), (1, 2), (3, 4)], "islands")
