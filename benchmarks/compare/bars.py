"""The wanted ratios, and how measured rounds compare with them."""

import statistics
from collections.abc import Sequence
from dataclasses import dataclass


@dataclass(frozen=True)
class Bar:
    """A ratio of Keel's figure to a baseline that is wanted."""

    figure: str
    at_least: float = 0
    at_most: float = 0

    def is_met(self, ratio: float) -> bool:
        return ratio >= self.at_least if self.at_least else ratio <= self.at_most

    def __str__(self) -> str:
        return f"at least {self.at_least:.3g}x" if self.at_least else f"at most {self.at_most:.2g}x"


@dataclass(frozen=True)
class Comparison:
    bar: Bar
    baseline_name: str
    pairs: Sequence[tuple[float, float]]  # Keel's figure and the baseline's, of the same round. Not empty.

    @property
    def baseline(self) -> float:
        return statistics.median(baseline for _, baseline in self.pairs)

    @property
    def ratio(self) -> float:
        return statistics.median(keel for keel, _ in self.pairs) / self.baseline

    @property
    def rounds_met(self) -> int:
        return sum(self.bar.is_met(keel / baseline) for keel, baseline in self.pairs)
