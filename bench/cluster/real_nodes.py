"""What the benchmarks share that start real nodes: their command line, and a table of named measurements."""

import argparse
import subprocess
from collections.abc import Callable, Sequence

from processes import Failure, Skipped, find_nats_server

from console import say
from results import Failed, WrongUsage
from row import Figure, Row


def add_arguments[Setup](parser: argparse.ArgumentParser, measurements: Sequence[Callable[[Setup], list[Row]]]) -> None:
    known = [measure.__name__ for measure in measurements]
    parser.add_argument("names", nargs="*", metavar="MEASUREMENT", help=", ".join(known))
    parser.set_defaults(known=known)


def check(arguments: argparse.Namespace) -> None:
    if unknown := set(arguments.names) - set(arguments.known):
        raise WrongUsage(f"no such measurement: {', '.join(sorted(unknown))}. There are: {', '.join(arguments.known)}")
    if arguments.write and arguments.names:
        raise WrongUsage("--write needs all measurements")


def nats_server() -> str:
    if (server := find_nats_server()) is None:
        raise WrongUsage("no nats-server was found: apt-get install nats-server, or set QUERN_NATS_SERVER")
    return server


def version_of(server: str) -> str:
    return subprocess.run([server, "--version"], check=True, capture_output=True, text=True).stdout.split()[-1]


def describe(server: str) -> str:
    return f"All processes share the cores. The control plane is nats-server {version_of(server)}, which does not sync its writes here."


def measure[Setup](measurements: Sequence[Callable[[Setup], list[Row]]], names: Sequence[str], setup: Setup) -> list[Row]:
    """Runs the named measurements, or all of them."""
    rows = []
    for one in (one for one in measurements if not names or one.__name__ in names):
        say(f"==> {one.__name__}")
        try:
            rows += one(setup)
        except Skipped as missing:
            rows.append(Row(one.__name__.replace("_", " "), "", Figure(), note=str(missing)))
        except Failure as failure:
            raise Failed("\n".join([f"{one.__name__}: {failure}", *failure.shown])) from failure
    return rows
