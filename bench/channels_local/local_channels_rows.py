"""Channels in one process, beside those of Go if that is installed."""

import argparse

import programs
import systems
from console import say
from results import Results
from row import Row, Table, at_most

PLACEMENTS = {"one worker": "two fibers of one worker", "two workers": "two workers", "workers apart": "two dispatchers",
              "plain threads": "plain threads"}
LOCKED = "locked threads"


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("messages", nargs="?", type=int, default=300_000)
    parser.add_argument("part", nargs="?", default="", help="a part of the names of the rows, such as rendezvous")


def table_of(own: programs.Runs, go: programs.Runs, version: str) -> Table:
    rows = []
    for name in own.names:
        placement, _, workload = name.partition(", ")
        row = Row(f"{PLACEMENTS[placement]}: {workload}", "ns", own.figure(name, "ns"))
        is_apart = placement not in ("one worker", "two workers")
        if placement == "one worker" and "buffer" in workload:
            row.target = at_most(100)
            row.peers = {"Go": go.figure(name, "ns")} if name in go.names else {}
        elif not workload.startswith("named"):
            row.against, row.other = f"Go, {LOCKED}" if is_apart else "Go", go.figure(f"{LOCKED}, {workload}" if is_apart else name, "ns")
            row.target = at_most(1) if placement == "two workers" else None
        rows.append(row)
    return Table("Time per message", f"Values have 8 bytes. {version}", rows)


def measure(arguments: argparse.Namespace, results: Results) -> None:
    try:
        command, version = systems.build_go(systems.Workshop(arguments.out.parent / "peers"), "go_channels")
        go, about = programs.read_lines(command), f"The peer is {version}."
    except systems.Missing as missing:
        say(f"Go is left out: {missing}")
        go, about = [], "Go was not measured."
    own = programs.read_lines([arguments.build / "bench/channels_local/quern_channels_local", str(arguments.messages), arguments.part])
    results.tables = [table_of(programs.Runs(own), programs.Runs(go), about)]
