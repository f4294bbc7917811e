"""A row of the table of targets, and what the measurements share."""

from __future__ import annotations

import collections.abc
import contextlib
import dataclasses
import math
import pathlib
import statistics
import tempfile

from stage import Stage

PATIENCE = 60.0


@dataclasses.dataclass(frozen=True)
class Row:
    measure: str
    figure: str
    target: str = ""
    met: bool | None = None  # None: the row has no target, or was not measured

    def __str__(self) -> str:
        verdict = {True: "met", False: "**missed**", None: ""}[self.met]
        return f"| {self.measure} | {self.figure} | {self.target} | {verdict} |"


@dataclasses.dataclass(frozen=True)
class Programs:
    faults: pathlib.Path  # the nodes and the client of tests/integration
    old_faults: str  # the same, built with the first version of Quern; may be empty
    target_node: pathlib.Path
    nats_server: str
    current_nats_server: str  # for replicas, which need version 2.12

    @contextlib.contextmanager
    def stage(self) -> collections.abc.Iterator[Stage]:
        """Returns a stage whose processes and machines end with the block."""
        with tempfile.TemporaryDirectory(prefix="quern-bench-") as folder:
            stage = Stage(self.faults, self.nats_server, pathlib.Path(folder), lambda _: None)
            try:
                yield stage
            finally:
                stage.clear()


def percentile(values: collections.abc.Sequence[float], percent: int) -> float:
    """Returns the smallest value that so many percent of the values do not exceed."""
    return sorted(values)[math.ceil(len(values) * percent / 100) - 1]


def spread(values: collections.abc.Sequence[float], unit: str, digits: int = 0) -> str:
    """Returns a text like "12 ms (9 to 31, 5 runs)", which begins with the median."""
    middle, low, high = (f"{value:,.{digits}f}" for value in (statistics.median(values), min(values), max(values)))
    return f"{middle}{unit} ({low} to {high}, {len(values)} runs)"
