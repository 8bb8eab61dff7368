"""Prints the rows of the wide benchmark, the worst first."""

import statistics
from dataclasses import dataclass, field

from lib.redis_table import markdown
from lib.wide_loads.load import Load

GROWTH_MAX = 2
MEAN_RATIO_MAX = 1.2


@dataclass
class Row:
    """Its lists have the microseconds per call, for the small input and for the large one."""

    load: Load
    ours: list[float] = field(default_factory=list)
    theirs: list[float] = field(default_factory=list)

    def ratios(self) -> list[float]:
        return [our / max(their, 0.01) for our, their in zip(self.ours, self.theirs, strict=False)]

    def growth(self) -> float:
        return self.ours[-1] / max(self.ours[0], 0.01)

    def excess(self) -> float:
        """Returns the factor by which it is furthest from one of its targets. Above 1, it misses that."""
        factors = [] if self.load.is_whole else [self.growth() / GROWTH_MAX]
        if self.load.ratio_max:
            factors += [ratio / self.load.ratio_max for ratio in self.ratios()]
        return max(factors, default=0)

    def cells(self) -> list[str]:
        def pair(figures: list[float]) -> str:
            return " / ".join(f"{figure:,.1f}" if figure < 100 else f"{figure:,.0f}" for figure in figures)

        growth = "" if self.load.is_whole or len(self.ours) == 1 else f"{self.growth():.1f}"
        figures = pair(self.ours), pair(self.theirs), pair(self.ratios())
        return [f"`{self.load.text}`", *figures, growth, "missed" if self.excess() > 1 else ""]


def report(interface: str, rows: list[Row], shown: int | None) -> bool:
    """Returns whether all targets are met."""
    rows = sorted(rows, key=lambda row: (row.excess(), max(row.ratios(), default=0), row.ours[-1]), reverse=True)
    head = [interface, "µs of CPU, small / large", "Valkey", "ratio", "growth", "target"]
    print(markdown(head, [row.cells() for row in rows[:shown]]))
    missed = sum(row.excess() > 1 for row in rows)
    print(f"\n{missed} of {len(rows)} rows miss a target.")
    ratios = [row.ratios() for row in rows if row.theirs]
    if interface != "redis" or not ratios:
        print()
        return missed == 0
    means = [statistics.geometric_mean(max(ratio, 0.01) for ratio in of_size) for of_size in zip(*ratios, strict=True)]
    print(f"The geometric mean of the ratios is {' / '.join(f'{mean:.2f}' for mean in means)}.\n")
    return missed == 0 and max(means) <= MEAN_RATIO_MAX
