"""The limits on the size of a graph, which are checked before anything of that size is built."""

from aldsgd.support.errors import ConfigError, brief, whole

# What graphs are meant for: dense n x n matrices and their spectra, and every pair of a thousand workers.
MOST_WORKERS, MOST_EDGES = 4096, 2**19


def worker_count(n: int) -> int:
    """n as an int, before anything of its size is built; ConfigError unless 1 <= n <= MOST_WORKERS."""
    n = whole(n, "the number of workers")
    if n < 1:
        raise ConfigError(f"a graph needs at least one worker, not {brief(n)}")
    if n > MOST_WORKERS:
        raise ConfigError(
            f"{brief(n)} workers are too many: the limit is {MOST_WORKERS}, whose n x n matrices take "
            f"{8 * MOST_WORKERS**2 // 2**20} MB each; use fewer"
        )
    return n


def edge_count(count: float) -> None:
    """Raise ConfigError for more edges than a graph may have, before they are built."""
    if count > MOST_EDGES:
        raise ConfigError(f"a graph of {count:.0f} edges is too large: up to {MOST_EDGES} are supported; use fewer")


def is_number(word: str) -> bool:
    """Whether a word of a file or of the command line is a plain non-negative whole number, of up to 30 digits."""
    return word.isascii() and word.isdigit() and len(word) <= 30
