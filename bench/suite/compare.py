"""Two results of one machine: what has changed, and whether that is more than noise."""

import pathlib
from dataclasses import dataclass

import figures
import fingerprint
from results import Results, WrongUsage
from row import Row

SIGNIFICANT = 0.02   # two-sided; needs at least four runs per side
CHANGE_MIN = 0.05    # smaller changes are ignored, however significant


@dataclass
class Change:
    name: str
    unit: str
    old: float
    new: float
    better: float      # relative change; > 0 is better, < 0 is worse
    probability: float
    enough: bool       # true if there are enough runs for a verdict

    @property
    def verdict(self) -> str:
        if not self.enough:
            return "too few runs"
        if self.probability >= SIGNIFICANT or abs(self.better) < CHANGE_MIN:
            return "noise"
        return "better" if self.better > 0 else "WORSE"


def can_tell(old: int, new: int) -> bool:
    """Returns whether samples of these sizes could differ significantly at all."""
    return figures.mann_whitney(list(range(old)), list(range(old, old + new))) < SIGNIFICANT


def check_comparable(old: Results, new: Results, path: pathlib.Path) -> None:
    if fingerprint.machine_of(old.machine) != fingerprint.machine_of(new.machine):
        raise WrongUsage(f"{path}: from another machine ({fingerprint.in_words(old.machine)}; this one is "
                         f"{fingerprint.in_words(new.machine)}): figures of two machines cannot be compared")
    if old.group != new.group:
        raise WrongUsage(f"{path}: has results of {old.group}, and these are of {new.group}")
    if (old.quick, old.divide) != (new.quick, new.divide):
        then, now = ("quick" if one.quick else "short" if one.divide > 1 else "whole" for one in (old, new))
        raise WrongUsage(f"{path}: a {then} run, and this is a {now} one: their sizes differ")


def _pairs(old: Results, new: Results) -> list[tuple[Row, Row]]:
    before = {(table.title, row.name): row for table in old.tables for row in table.rows}
    return [(before[table.title, row.name], row) for table in new.tables for row in table.rows if (table.title, row.name) in before]


def changes(old: Results, new: Results) -> list[Change]:
    found = []
    for before, after in _pairs(old, new):
        then, now = before.figure, after.figure
        if then.median and now.median:
            growth = now.median / then.median - 1
            found.append(Change(after.name, after.unit, then.median, now.median, growth if after.more_is_better else -growth,
                                figures.mann_whitney(then.values, now.values), can_tell(len(then.values), len(now.values))))
    return found


def lost(old: Results, new: Results) -> list[str]:
    """Returns the rows that had a figure and now have a failed run."""
    return [f"{after.name}: {after.figure.trouble}" for before, after in _pairs(old, new) if before.figure.values and after.figure.trouble]
