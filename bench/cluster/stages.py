"""The programs of a cluster's measurements, and the stages on which they run."""

from __future__ import annotations

import collections.abc
import contextlib
import dataclasses
import math
import pathlib
import tempfile

from stage import Stage

PATIENCE = 60.0


@dataclasses.dataclass(frozen=True)
class Programs:
    faults: pathlib.Path  # the nodes and the client of tests/integration
    target_node: pathlib.Path
    nats_server: str
    current_nats_server: str  # for replicas, which need version 2.12
    divide: int = 1  # of the numbers of repetitions that are far above five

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
