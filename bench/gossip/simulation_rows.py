"""Gossip in virtual time, with up to 1,000 members. RESULTS.md names the scenarios. The exit code is 1 if a target is missed."""

import argparse
from typing import Any

import programs
from results import Results
from row import Figure, Row, Table, at_most


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("scenarios", nargs="*", help="such as join, crash or partition")
    parser.add_argument("--sizes", default="5,32,100,1000", help="some of 5,32,100,1000")
    parser.add_argument("--seed", default="1")
    parser.add_argument("--scale", help="multiplies the number of trials and the length of long runs (default: 1)")


def tables_by_size(lines: list[dict[str, Any]], method: str) -> list[Table]:
    by_size: dict[int, list[Row]] = {}
    for line in lines:
        figure = Figure(trouble="has not ended") if line["value"] is None else Figure([line["value"]])
        trials = f" ({line['runs']:,} trials)" if line["runs"] > 1 else ""
        target = None if line["limit"] is None else at_most(line["limit"])
        by_size.setdefault(line["members"], []).append(Row(f"`{line['row']}`: {line['what']}{trials}", "", figure, target))
    return [Table(f"{size:,} members", method, rows) for size, rows in sorted(by_size.items())]


def measure(arguments: argparse.Namespace, results: Results) -> None:
    scale = arguments.scale or f"{1 / results.divide:g}"
    command = [arguments.build / "bench/gossip/quern_gossip_sim", "--json", "--sizes", arguments.sizes, "--seed", arguments.seed, "--scale", scale]
    lines = programs.read_lines([*command, *arguments.scenarios], good_codes=(0, 1))
    results.tables = tables_by_size(lines, f"The seed is {arguments.seed}, and the scale {scale}.")
