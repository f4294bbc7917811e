"""Runs the cells of the benchmark in turns, each in a process and a database of its own."""

import os
import pathlib
import tempfile
import time
from dataclasses import dataclass
from typing import Any

import figures
import programs
from console import say
from results import Failed
from row import Figure


@dataclass(frozen=True)
class Cell:
    """The arguments of quern_service_bench."""

    load: str
    store: str
    size: int
    seconds: float
    nodes: int = 1
    connections: int = 16  # of plain SQL to PostgreSQL

    def __str__(self) -> str:
        nodes = f", {self.nodes} nodes" if self.nodes > 1 else ""
        connections = f", {self.connections} connections" if self.connections != Cell.connections else ""
        return f"{self.load} {self.size} on {self.store}{nodes}{connections}"


class CellRuns:
    """The figures of each cell. A cell is measured if figure() has been asked for it before run()."""

    def __init__(self) -> None:
        self._figures: dict[Cell, dict[str, Figure]] = {}

    def figure(self, cell: Cell, key: str) -> Figure:
        """Returns a figure that run() will fill."""
        return self._figures.setdefault(cell, {}).setdefault(key, Figure())

    def run(self, program: pathlib.Path, trials: int) -> None:
        """Measures all cells. A run that fails marks its figures, and the others continue."""
        turns = list(self._figures) * trials
        began = time.monotonic()
        for done, cell in enumerate(turns):
            left = f", about {figures.duration((time.monotonic() - began) / done * (len(turns) - done))} left" if done else ""
            say(f"{done + 1} of {len(turns)}{left}: {cell}")
            try:
                line = _run_once(program, cell)
            except Failed as failure:
                say(f"    {failure}")
                for figure in self._figures[cell].values():
                    figure.trouble = "has failed"
                continue
            say("    " + ", ".join(f"{key} {figures.readable(value)}" for key, value in line.items() if key != "name"))
            for key, figure in self._figures[cell].items():
                figure.values.append(line[key])


def _run_once(program: pathlib.Path, cell: Cell) -> dict[str, Any]:
    # /tmp may be in memory, where a sync costs nothing.
    with tempfile.TemporaryDirectory(prefix="quern-service-", dir=os.environ.get("TMPDIR", "/var/tmp"), ignore_cleanup_errors=True) as folder:
        os.chmod(folder, 0o711)  # for root, PostgreSQL runs as another user
        numbers = (cell.nodes, cell.size, round(cell.seconds * 1000))
        return programs.read_lines([program, cell.load, cell.store, *map(str, numbers), folder, str(cell.connections)])[0]
