"""The instructions that each feature adds to a message: about a minute. It needs one free core, because a stall of 100 ms passivates some actors.

`./dev bench features` times the same workloads, without verdicts.
"""

import argparse
import functools

import catalog
import instructions
import systems
from results import Results
from row import Figure, Row, Table, of

METHOD = instructions.Method()


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Adds nothing: the benchmark has only the common options."""


def measure(arguments: argparse.Namespace, results: Results) -> None:
    @functools.cache
    def count(workload: str) -> Figure:
        return of([METHOD.per_message(arguments.build / "bench" / systems.LOCAL.quern, workload)])

    rows = [Row(pair.title, "instructions", count(pair.workload), pair.target, pair.against, count(pair.plain)) for pair in catalog.FEATURES]
    small, big = METHOD.sizes
    method = (f"The same actors run on one worker, with and without a feature. Callgrind counts the instructions per message, as the difference of "
              f"{small:,} and {big:,} messages. The compiler is {instructions.compiler_of(results)}.")
    results.tables = [Table("Instructions per message", method, rows)]
