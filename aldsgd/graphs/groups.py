"""Find and name the groups of workers that a set of directed edges connects."""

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


def find_groups(n: int, arcs: Iterable[Arc]) -> Groups:
    """Group the workers 0..n-1 by the arcs (sender, receiver). Other nodes, such as a server, may relay."""
    import networkx as nx  # here, so that commands start without it

    graph, workers = nx.from_edgelist(arcs, nx.DiGraph), set(range(n))
    graph.add_nodes_from(workers)
    members = sorted(sorted(nodes & workers) for nodes in nx.strongly_connected_components(graph) if nodes & workers)
    return Groups(members, [group for group in members if nx.ancestors(graph, group[0]) & workers <= set(group)])
