"""The fan-out of a topic."""

import argparse

import programs
from results import Results
from row import Row, Table


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Adds nothing."""


def table_of(runs: programs.Runs) -> Table:
    method = "One publisher sends 64 bytes to `kBlock` subscribers. All members share one process, and use loopback without TLS."
    return Table("Fan-out", method, [Row(name, "messages/s", runs.figure(name, "rate")) for name in runs.names])


def measure(arguments: argparse.Namespace, results: Results) -> None:
    results.tables = [table_of(programs.Runs(programs.read_lines([arguments.build / "bench/topics/quern_topic_bench"])))]
