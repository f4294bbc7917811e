"""Reliable delivery and work pulling, beside plain tells and asks."""

import argparse

import programs
from results import Results
from row import Row, Table


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Adds nothing."""


def table_of(runs: programs.Runs, is_small: bool = False) -> Table:
    rows = [Row(name, "messages/s", runs.figure(name, "rate")) for name in runs.names]
    return Table("Ways of sending", "Tells are followed by an ask after every 10,000." + " The runs had a tenth of their usual sizes." * is_small, rows)


def measure(arguments: argparse.Namespace, results: Results) -> None:
    is_small = arguments.quick or arguments.short
    lines = programs.read_lines([arguments.build / "bench/delivery/quern_delivery_bench", *["--quick"] * is_small])
    results.tables = [table_of(programs.Runs(lines), is_small)]
