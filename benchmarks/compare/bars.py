"""The wanted ratios, and how measured rounds compare with them."""

import random
import statistics
from collections.abc import Sequence
from dataclasses import dataclass, replace

CLUSTERS_MIN = 8  # Resampling fewer gives intervals that are too narrow.
_RESAMPLES = 2000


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
    pairs: Sequence[tuple[float, float]]  # A system's figure and the baseline's, of the same round. Not empty.

    @property
    def baseline(self) -> float:
        return statistics.median(baseline for _, baseline in self.pairs)

    @property
    def ratio(self) -> float:
        return statistics.median(value for value, _ in self.pairs) / self.baseline

    @property
    def rounds_met(self) -> int:
        return sum(self.bar.is_met(value / baseline) for value, baseline in self.pairs)

    def interval(self, rounds_per_cluster: int) -> tuple[float, float] | None:
        """The ratio's 95 % bootstrap interval; None with too few clusters. The rounds on one cluster are not
        independent, so whole clusters are resampled."""
        clusters = [self.pairs[i:i + rounds_per_cluster] for i in range(0, len(self.pairs), rounds_per_cluster)]
        if len(clusters) < CLUSTERS_MIN:
            return None
        rng = random.Random(0)  # The same runs give the same report.
        samples = (rng.choices(clusters, k=len(clusters)) for _ in range(_RESAMPLES))
        ratios = [replace(self, pairs=[pair for cluster in sample for pair in cluster]).ratio for sample in samples]
        cuts = statistics.quantiles(ratios, n=40)
        return cuts[0], cuts[-1]
