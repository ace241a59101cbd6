"""Which messages are lost on their way in virtual time (``message_loss``). torch is never imported.

A synchronous method sends a lost message again until it arrives (``aldsgd.network.clocks``); an asynchronous one
goes on without it, unless it asked for another try (``aldsgd.asynchronous.events``).
"""

from aldsgd.support.streams import uniform


class LostMessages:
    """Whether the k-th message of a sender is lost: each by a coin of its own, which follows from the seed."""

    def __init__(self, probability: float, seed: int):
        self.probability, self.coin = probability, uniform("lost messages", seed)

    def __call__(self, sender: int, k: int) -> bool:
        return self.probability > 0 and self.coin(sender, k) < self.probability
