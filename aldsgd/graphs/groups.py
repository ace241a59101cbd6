"""Find and name the groups of workers that a set of directed edges connects."""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from aldsgd.graphs.links import Arc
from aldsgd.support.errors import join_first, plain


class Groups(NamedTuple):
    """The strongly connected components: within a group, every worker's model reaches every other worker.

    Attributes:
        members: the groups, in the order of their first workers.
        sources: the groups that receive from no other group. Consensus is impossible if there are several.
    """

    members: list[list[int]]
    sources: list[list[int]]

    @property
    def connected(self) -> bool:
        return len(self.members) == 1

    @property
    def has_one_way_edges(self) -> bool:
        return len(self.sources) < len(self.members)

    def describe(self, names: Sequence[str] = (), *, most: int = 256) -> str:
        """Name the groups, with at most ``most`` groups and as many workers in each."""

        def name_all(groups: list[list[int]]) -> str:
            labels = ([plain(names[i]) if names else str(i) for i in group] for group in groups)
            return join_first([f"{{{join_first(group, most)}}}" for group in labels], most)

        text = f"{len(self.members)} groups: {name_all(self.members)}"
        return (
            f"{text}; nothing from another group reaches {name_all(self.sources)}" if self.has_one_way_edges else text
        )


def _reachable(start: int, neighbours: defaultdict[int, set[int]]) -> set[int]:
    reached, waiting = {start}, [start]
    while waiting:
        new = neighbours[waiting.pop()] - reached
        reached |= new
        waiting += new
    return reached


def find_groups(n: int, arcs: Iterable[Arc]) -> Groups:
    """Group the workers 0..n-1 by the arcs (sender, receiver). Other nodes, such as a server, may relay.

    This does not use networkx or SciPy, because training must run with torch and NumPy alone.
    """
    receivers, senders = defaultdict(set), defaultdict(set)
    for sender, receiver in arcs:
        receivers[sender].add(receiver)
        senders[receiver].add(sender)
    groups, workers, unassigned = Groups([], []), set(range(n)), set(range(n))
    for worker in range(n):
        if worker in unassigned:
            upstream = _reachable(worker, senders) & workers
            group = _reachable(worker, receivers) & upstream
            unassigned -= group
            groups.members.append(sorted(group))
            if group == upstream:
                groups.sources.append(sorted(group))
    return groups
