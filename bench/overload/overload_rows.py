"""Asks at twice and at ten times the capacity of a slowed NATS and PostgreSQL: about 30 minutes, with little CPU.

    ./dev bench overload --quick --store nats      each load once: 2 minutes

--write replaces only the tables that were measured.
"""

import argparse
import os
import pathlib
import tempfile
from typing import Any

import programs
from console import say
from results import Failed, Results, WrongUsage
from row import Figure, Row, Table, at_least, at_most, of

STORES = {"nats": "NATS", "postgres": "PostgreSQL"}
GRAINS = {"active": "5,000 active grains", "new": "a new grain per call"}
LOADS = {"2": "twice", "10": "ten times"}


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--store", choices=STORES, help="only this store")
    parser.add_argument("--grains", choices=GRAINS, help="only the calls to active grains, or to new ones")
    parser.add_argument("--seconds", type=int, help="of each overload: 30, with --short or --quick 16")
    parser.add_argument("--trials", type=int, help="runs per table: 5, with --quick 1")


def check(arguments: argparse.Namespace) -> None:
    """Also fills in the defaults that depend on --quick and --short."""
    for name, default in (("seconds", 16 if arguments.quick or arguments.short else 30), ("trials", 1 if arguments.quick else 5)):
        if getattr(arguments, name) is None:
            setattr(arguments, name, default)
        if not 1 <= getattr(arguments, name) <= 200:
            raise WrongUsage(f"--{name} takes a number from 1 to 200")


def _run_once(program: pathlib.Path, store: str, grains: str, seconds: int) -> list[dict[str, Any]]:
    with tempfile.TemporaryDirectory(prefix="quern-overload-", ignore_cleanup_errors=True) as folder:
        os.chmod(folder, 0o711)  # for root, PostgreSQL runs as another user
        return programs.read_lines([program, store, grains, str(seconds), folder])


def _rows(load: str, lines: list[dict[str, Any]]) -> list[Row]:
    def figure(key: str) -> Figure:
        return of(line[key] for line in lines)

    rate = figure("rate")
    for key, trouble in (("fenced", "has lost its lease"), ("refused_but_ran", "has run a refused call")):
        if any(figure(key).values):
            rate.trouble = trouble
    return [Row(f"{load}: answered", "calls/s", rate, at_least(0.8), "the capacity", figure("capacity")),
            Row(f"{load}: unknown outcomes", "%", figure("unknown"), at_most(1)),
            Row(f"{load}: memory at the end", "MiB", figure("end_mib"), at_most(1.1), "at half time", figure("half_mib")),
            Row(f"{load}: mean time until a refusal", "ms", figure("refusal_ms"))]


def measure(arguments: argparse.Namespace, results: Results) -> None:
    program = arguments.build / "bench/overload/quern_overload_bench"
    if not program.exists():
        raise Failed(f"{program} is missing; ./dev build {program.name}")
    for store in [arguments.store] if arguments.store else STORES:
        for grains in [arguments.grains] if arguments.grains else GRAINS:
            title = f"{STORES[store]}, {GRAINS[grains]}"
            lines: list[dict[str, Any]] = []
            for trial in range(arguments.trials):
                say(f"{title}: run {trial + 1} of {arguments.trials}")
                lines += _run_once(program, store, grains, arguments.seconds)
            rows = [row for name, load in LOADS.items() for row in _rows(load, [line for line in lines if line["name"] == name])]
            results.tables.append(Table(title, f"Each overload lasts {arguments.seconds} s.", rows))
