"""Tune a variant that weighs its neighbours by a softmax and lets the pull decay, against AL-DSGD and D-PSGD."""

from typing import Annotated

from aldsgd import ALDSGD, DPSGD, Range, compare, graphs, load

Temperature, Steps = Annotated[float, Range(0.01, 10, log=True)], Annotated[float, Range(10, 1000, log=True)]


class Softmax(ALDSGD):
    def __init__(self, core, temperature: Temperature = 0.1, half_life: Steps = 100.0, **others):
        super().__init__(core, **others)
        self.temperature, self.half_life = temperature, half_life

    def loss_leader(self, table):
        return (-table.losses / self.temperature).softmax(dim=1)

    def coefficients_at(self, t):
        c1, c2, p1, p2 = super().coefficients_at(t)
        return c1, c2, p1 * 0.5 ** (t / self.half_life), p2 * 0.5 ** (t / self.half_life)


if __name__ == "__main__":
    setting = dict(graph=graphs.ring(8), dirichlet_alpha=0.3)
    compare([DPSGD, ALDSGD, Softmax], "mlp", load("digits"), **setting).save("softmax", width=3.15)  # .tex and .pdf
