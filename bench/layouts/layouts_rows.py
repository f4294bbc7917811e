"""What the layout of a struct costs a remote tell."""

import argparse

import programs
from results import Results
from row import Row, Table, at_least


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("pairs", nargs="?", type=int, default=201)
    parser.add_argument("tells", nargs="?", type=int, default=50_000, help="per run")


def measure(arguments: argparse.Namespace, results: Results) -> None:
    pairs = max(1, arguments.pairs // results.divide)
    runs = programs.Runs(programs.read_lines([arguments.build / "bench/layouts/quern_layouts_bench", str(pairs), str(arguments.tells)]))
    row = Row("rate of tells with a layout, over that without one", "x", runs.figure("layout", "ratio"), at_least(0.97))
    results.tables = [Table("Cost of a layout", f"Two nodes of one process exchange {arguments.tells:,} tells of each kind in turns.", [row])]
