"""What a benchmark leaves behind, and its file of JSON: the machine, the tables and, for workloads, every single run.

Format 1 had only runs, of `local` or `remote`. The tables of a file with runs are made anew when it is read.
"""

import dataclasses
import json
import pathlib
from dataclasses import dataclass, field
from typing import Any

import catalog
import fingerprint
from measure import Run
from row import Figure, Row, Table

FORMAT = 2
QUICK_RUN = " The run had --quick."


class WrongUsage(Exception):
    """Why a command or its file cannot be used, in a sentence."""


class Failed(Exception):
    """Why a benchmark has no results."""


def value_of(key: str, line: dict[str, Any]) -> float | None:
    """Returns a figure of a run: its "rate" per second, its "cpu_rate" per CPU second, its "cost" in nanoseconds per message, or a key of its line."""
    if key == "rate":
        return float(line["messages"] / line["seconds"])
    if key == "cpu_rate":
        return float(line["messages"] / line["cpu_seconds"]) if line.get("cpu_seconds") else None
    if key == "cost":
        return float(line["seconds"] / line["messages"] * 1e9)
    return line.get(key)


@dataclass
class Results:
    machine: dict[str, Any]
    systems: list[dict[str, Any]] = field(default_factory=list)  # {"name", "title", "version", "missing", "workers"}
    runs: list[Run] = field(default_factory=list)
    started: str = ""
    quick: bool = False
    seconds: float = 0.0
    micro: list[dict[str, Any]] = field(default_factory=list)  # results of Google Benchmark
    group: str = "local"
    divide: int = 1  # of the sizes of the workloads
    tables: list[Table] = field(default_factory=list)

    def figure(self, system: str, workload: str, key: str = "rate") -> Figure:
        """Returns the quiet runs, or all runs if too few were quiet."""
        runs = [run for run in self.runs if run.system == system and run.workload == workload]
        good = [(run.kept, value) for run in runs if not run.trouble and (value := value_of(key, run.line)) is not None]
        quiet = [value for kept, value in good if kept]
        disturbed = len(quiet) < min(catalog.KEPT_MIN, len(good))
        return Figure([value for _, value in good] if disturbed else quiet, disturbed, next((run.trouble for run in runs if run.trouble), ""))

    def workloads_of(self, system: str) -> list[str]:
        return list(dict.fromkeys(run.workload for run in self.runs if run.system == system))

    def title_of(self, name: str) -> str:
        return next((str(system["title"]) for system in self.systems if system["name"] == name), name)

    def is_sweep(self) -> bool:
        """Returns whether the systems are Quern with different numbers of workers."""
        return bool(self.systems) and self.systems[0]["name"] != "quern"

    def file_name(self, suffix: str) -> str:
        if self.is_sweep():
            return f"{self.group}-workers{suffix}"
        return {".json": "results.json", ".html": "report.html"}[suffix] if self.group == "local" else self.group + suffix

    def rows(self) -> list[Row]:
        return [row for table in self.tables for row in table.rows]

    def measured_on(self) -> str:
        changed = " with changes" if self.machine.get("changed") else ""
        return f"Commit {self.machine.get('commit', '')[:8] or 'unknown'}{changed}, on {fingerprint.in_words(self.machine)}"

    def origin(self) -> str:
        return f"{self.measured_on()}, {self.started[:10]}. A range is that of five runs, unless it gives their number.{QUICK_RUN * self.quick}"


def save(results: Results, path: pathlib.Path) -> None:
    data = {"format": FORMAT, **dataclasses.asdict(results)}
    for row, stored in zip(results.rows(), (row for table in data["tables"] for row in table["rows"]), strict=True):
        stored |= {"median": row.figure.median, "verdict": row.verdict}  # for other readers of the file
    path.parent.mkdir(parents=True, exist_ok=True)
    beside = path.with_suffix(".tmp")
    beside.write_text(json.dumps(data, indent=1) + "\n")
    beside.rename(path)


def load(path: pathlib.Path) -> Results:
    try:
        data = json.loads(path.read_text())
        if (version := data.pop("format")) not in (1, FORMAT):
            raise WrongUsage(f"{path}: written by another version of ./dev bench (format {version}, not {FORMAT})")
        data["runs"] = [Run(**run) for run in data["runs"]]
        if version == 1:
            data["group"] = "remote" if any(catalog.is_remote(run.workload) for run in data["runs"]) else "local"
            data["divide"] = catalog.QUICK_DIVIDES if data["quick"] else 1
        else:
            data["tables"] = [Table(**{**table, "rows": [Row.from_json(row) for row in table["rows"]]}) for table in data["tables"]]
        return Results(**data)
    except OSError as error:
        raise WrongUsage(f"{path}: {error.strerror}") from error
    except (ValueError, KeyError, TypeError, AttributeError) as error:
        raise WrongUsage(f"{path}: damaged, or not written by ./dev bench ({type(error).__name__}: {error})") from error
