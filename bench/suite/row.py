"""The row of every benchmark: a figure of Quern, what it is compared with, one target and the verdict."""

from __future__ import annotations

import statistics
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Any

MET, MISSED, TOO_NOISY, NOT_MEASURED = VERDICTS = ("met", "missed", "too noisy", "not measured")
# A few runs that differ by more than this factor, and lie on both sides of the target, have no reliable median.
NOISY_FACTOR = 2
NOISY_RUNS_MAX = 9


@dataclass
class Figure:
    """The results of the runs of one system."""

    values: list[float] = field(default_factory=list)
    disturbed: bool = False  # other processes used the cores during most runs
    trouble: str = ""  # why a run has failed

    @property
    def median(self) -> float | None:
        return statistics.median(self.values) if self.values else None


def of(values: Iterable[float]) -> Figure:
    return Figure(list(values))


@dataclass(frozen=True)
class Target:
    """A bound in the unit of the row or, if the row has a comparison, on the ratio to it."""

    bound: float
    is_minimum: bool

    def holds(self, value: float) -> bool:
        return value >= self.bound if self.is_minimum else value <= self.bound


def at_least(bound: float) -> Target:
    return Target(bound, is_minimum=True)


def at_most(bound: float) -> Target:
    return Target(bound, is_minimum=False)


@dataclass(frozen=True)
class EarlierRatio:
    """Quern's ratio to a peer that this run lacks."""

    ratio: float
    peer: str
    source: str  # the version, the date and the figures


@dataclass
class Row:
    name: str
    unit: str  # a rate ends with "/s"; times are "ns", "µs", "ms" or "s"; a ratio is "x"
    figure: Figure
    target: Target | None = None
    against: str = ""  # the name of the comparison, if there is one
    other: Figure = field(default_factory=Figure)  # and its figure
    note: str = ""
    peers: dict[str, Figure] = field(default_factory=dict)
    charted: bool = False
    earlier: EarlierRatio | None = None  # decides in place of `other`
    objection: str = ""  # why the comparison may flatter Quern; such a row can be missed, but not met
    is_small_cost: bool = False  # the target allows less than runs may differ, so it is met only if every run reaches it

    @property
    def more_is_better(self) -> bool:
        return self.target.is_minimum if self.target else self.unit.endswith("/s")

    @property
    def reached(self) -> float | None:
        """Returns the number that the target bounds."""
        return self.earlier.ratio if self.earlier else self.measured

    @property
    def measured(self) -> float | None:
        """Returns the median, or its ratio to the comparison of the same run."""
        if self.figure.median is None or not self.against:
            return self.figure.median
        return self.figure.median / self.other.median if self.other.median else None

    @property
    def misses(self) -> bool:
        """Returns whether the median misses the target, however noisy it is."""
        return self.target is not None and self.reached is not None and not self.target.holds(self.reached)

    @property
    def noise(self) -> str:
        """Returns why the median cannot be trusted, or nothing."""
        if self.figure.disturbed or self.other.disturbed:
            return "other processes used the cores"
        values = self.figure.values
        if self.target is None or self.measured is None:
            return ""
        low, high = (value / (self.other.median or 1) for value in (min(values), max(values)))
        if self.is_small_cost and not self.misses and self.target.holds(low) != self.target.holds(high):
            return "the median reaches the target, but the runs lie on both sides of it"
        is_wide = len(values) <= NOISY_RUNS_MAX and high > NOISY_FACTOR * low > 0
        return "the runs lie far apart, on both sides of the target" if is_wide and self.target.holds(low) != self.target.holds(high) else ""

    @property
    def verdict(self) -> str:
        """Returns one of VERDICTS, or nothing for a measured row without a target."""
        if self.figure.trouble:
            return MISSED
        if self.figure.median is None or (self.target and self.reached is None):
            return NOT_MEASURED
        if self.noise:
            return TOO_NOISY
        return "" if self.target is None else MISSED if self.misses else NOT_MEASURED if self.objection else MET

    def best_of(self, figures: dict[str, Figure]) -> tuple[str, Figure] | None:
        """Returns the best of the figures that have a median."""
        sign = 1 if self.more_is_better else -1
        measured = [(name, figure) for name, figure in figures.items() if figure.values]
        return max(measured, key=lambda pair: sign * (pair[1].median or 0), default=None)

    def against_best(self, figures: dict[str, Figure]) -> Row:
        """Makes the best of these peers the comparison, and returns the row."""
        self.against, self.other = self.best_of(figures) or ("no peer", Figure())
        if sum(bool(figure.values) for figure in figures.values()) > 1:
            self.against += ", the best peer"
        return self

    @staticmethod
    def from_json(data: dict[str, Any]) -> Row:
        target = data["target"] and Target(**data["target"])
        peers = {name: Figure(**figure) for name, figure in data["peers"].items()}
        earlier = EarlierRatio(**data["earlier"]) if data.get("earlier") else None
        return Row(data["name"], data["unit"], Figure(**data["figure"]), target, data["against"], Figure(**data["other"]),
                   data["note"], peers, data["charted"], earlier, data.get("objection", ""), data.get("is_small_cost", False))


@dataclass
class Table:
    title: str
    method: str
    rows: list[Row]
    subject: str = "Quern"  # the system whose figures these are
