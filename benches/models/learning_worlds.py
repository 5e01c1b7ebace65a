"""Simulated customers for benches/models/acceptance, whose true probabilities of accepting are known.

The seed also chooses the shape of a world: the number of offers, how tags are distributed, and which of them matter to which offer.
"""

import dataclasses
from collections.abc import Callable
from typing import Any, TypeAlias

import numpy as np  # type: ignore[import-not-found, unused-ignore]
from numpy.typing import NDArray  # type: ignore[import-not-found, unused-ignore]
from sklearn.linear_model import LassoCV  # type: ignore[import-not-found, import-untyped, unused-ignore]

Numbers: TypeAlias = NDArray[np.float64]


@dataclasses.dataclass
class World:
    tags: Numbers
    """By customer and tag."""
    truth: Numbers
    """By customer and offer: the probability of accepting."""
    random: np.random.Generator
    judged_from: float = 0.5
    """The part of the run after which it is judged."""
    changes_at: int = 0
    flags: int = 0
    """So many of the first tags are flags."""

    def __post_init__(self) -> None:
        self.accepts = self.random.random(self.truth.shape) < self.truth

    def rows(self) -> list[Any]:
        names = [f"t{number}" for number in range(self.tags.shape[1])]
        return [
            {"x": dict(zip(names, [*map(bool, tags[:self.flags]), *tags[self.flags:]])), "r": accepts}
            for tags, accepts in zip(self.tags.round(3).tolist(), self.accepts.astype(int).tolist())
        ]

    def share(self, offers: NDArray[np.int64], first: int) -> float:
        """0 for the best single offer and 1 for the oracle, from customer `first` on."""
        truth = self.truth[first:]
        single, possible = truth.mean(axis=0).max(), truth.max(axis=1).mean()
        reached = truth[np.arange(len(truth)), offers].mean()
        return float((reached - single) / (possible - single)) if possible - single > 1e-9 else float("nan")

    def lasso(self, shown: NDArray[np.int64], first: int) -> NDArray[np.int64]:
        """The choices of one lasso for each offer, trained on the node's own impressions before `first`. It never explores, and is
        told when tastes changed."""
        tags = (self.tags - self.tags.mean(axis=0)) / self.tags.std(axis=0)
        predicted = []
        for offer in range(self.truth.shape[1]):
            own = self.changes_at + np.flatnonzero(shown[self.changes_at:first] == offer)
            accepts = self.accepts[own, offer]
            if min(accepts.sum(), (~accepts).sum()) < 3:
                predicted.append(np.full(len(tags) - first, accepts.sum() / (len(own) + 1)))
                continue
            predicted.append(LassoCV(alphas=15, eps=0.03, cv=3, tol=1e-3).fit(tags[own], accepts.astype(float)).predict(tags[first:]))
        return np.asarray(np.argmax(predicted, axis=0))

    def judge(self, offers: list[int], propensities: list[float]) -> dict[str, float]:
        shown, first = np.array(offers), int(len(offers) * self.judged_from)
        predicted, accepted = np.array(propensities)[first:], self.accepts[np.arange(len(shown)), shown][first:]
        bands = (predicted * 10).astype(int)
        return {
            "share": self.share(shown[first:], first),
            "lasso": self.share(self.lasso(shown, first), first),
            "share of the whole run": self.share(shown, 0),
            "calibration error": float(np.abs(np.bincount(bands, predicted - accepted)).sum() / len(bands)),
        }


def numbers(random: np.random.Generator, seed: int, customers: int, tags: int) -> tuple[Numbers, Numbers]:
    """Tags as they are stored, and with mean 0 and variance 1 as they act: normal, uniform or log-normal."""
    if seed % 3 == 1:
        uniform = random.random((customers, tags))
        return 100 * uniform, (uniform - 0.5) * 12**0.5
    normal = random.normal(size=(customers, tags))
    return (np.exp(normal) if seed % 3 == 2 else normal), normal


def tastes(random: np.random.Generator, seed: int, acting: Numbers, relevant: int, rate: float, spread: float = 1.0) -> Numbers:
    """Offers of about this mean rate. The log-odds of each vary by `spread` with all, half or a third of the relevant tags."""
    offers, read = (4, 6, 5)[seed % 3], max(2, relevant // (1, 3, 2)[seed % 3])
    chosen = random.choice(acting.shape[1], relevant, replace=False)
    weights = np.zeros((acting.shape[1], offers))
    for offer in range(offers):
        own = random.normal(size=read)
        weights[random.choice(chosen, read, replace=False), offer] = spread * own / np.linalg.norm(own)
    odds = np.exp(acting @ weights + random.normal(0, 0.2, offers))
    for _ in range(20):
        odds *= rate / (odds / (1 + odds)).mean()
    return np.asarray(odds / (1 + odds))


def linear(customers: int, tags: int, relevant: int, rate: float) -> Callable[[np.random.Generator, int], World]:
    def world(random: np.random.Generator, seed: int) -> World:
        stored, acting = numbers(random, seed, customers, tags)
        return World(stored, tastes(random, seed, acting, relevant, rate), random)

    return world


def rare_flag(random: np.random.Generator, seed: int) -> World:
    """A flag that 8 % have lifts one offer from 4 to 60 %, beside 40 numbers of noise."""
    flag = random.random(8_000) < 0.08
    truth = np.tile([0.04, *np.linspace(0.15, 0.08, (3, 5, 2)[seed % 3])], (len(flag), 1))
    truth[flag, 0] = 0.6
    return World(np.column_stack([flag, numbers(random, seed, len(flag), 40)[0]]), random.permutation(truth, axis=1), random, flags=1)


def change(random: np.random.Generator, seed: int) -> World:
    """After 4,000 of 8,000 customers, tastes are drawn anew, or the offers swap theirs."""
    stored, acting = numbers(random, seed, 8_000, 20)
    truth = tastes(random, seed, acting, 6, 0.2)
    truth[4_000:] = (tastes(random, seed, acting, 6, 0.2) if seed % 2 else np.roll(truth, 1, axis=1))[4_000:]
    return World(stored, truth, random, judged_from=0.75, changes_at=4_000)


def no_effect(offers: int, lowest: float) -> Callable[[np.random.Generator, int], World]:
    def world(random: np.random.Generator, seed: int) -> World:
        rates = random.permutation(np.linspace(lowest, 0.4, offers))
        return World(numbers(random, seed, 7_043, 16)[0], np.tile(rates, (7_043, 1)), random)

    return world


def one_of_26(random: np.random.Generator, seed: int) -> World:
    """16 numbers tell which one of 26 offers is taken."""
    stored, acting = numbers(random, seed, 7_043, 16)
    weights = random.normal(size=(16, 26))
    return World(stored, np.eye(26)[np.argmax(acting @ (weights / np.linalg.norm(weights, axis=0)), axis=1)], random)


WORLDS = {
    "600-tags": linear(8_000, 600, 10, 0.2),
    "rare-flag": rare_flag,
    "change": change,
    "low-rate": linear(30_000, 10, 4, 0.015),
    "calibration": linear(25_000, 30, 10, 0.2),
    "one-of-26": one_of_26,
    "no-effect-2": no_effect(2, 0.3),
    "no-effect-6": no_effect(6, 0.1),
    "no-effect-26": no_effect(26, 0.1),
}


def make(name: str, seed: int) -> World:
    if name not in WORLDS:
        raise SystemExit(f"{name} is neither a file nor one of the worlds {', '.join(WORLDS)}")
    return WORLDS[name](np.random.default_rng(seed), seed)
