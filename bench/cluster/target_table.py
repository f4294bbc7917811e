"""The command line and the table of results of the benchmarks that measure real nodes against targets."""

import argparse
import pathlib
import signal
import subprocess
import time
import typing
from collections.abc import Callable, Sequence

from processes import Failure, Skipped, find_nats_server
from rows import Row

import fingerprint

HEADER = "| Measure | Median (range) | Target | |\n| --- | --- | --- | --- |"
Setup = typing.TypeVar("Setup")


def describe_machine(build: pathlib.Path, nats_server: str) -> str:
    machine = fingerprint.take(build)
    server = subprocess.run([nats_server, "--version"], check=True, capture_output=True, text=True).stdout.split()[-1]
    return (f"{fingerprint.in_words(machine)}; nats-server {server}.\n"
            f"Commit {machine['commit'][:8]}{' with changes' if machine['changed'] else ''}. "
            f"The load average was {machine['load'][0]:.1f} at the start.")


def with_results(page: str, table: str) -> str:
    """Returns the page with a new text of its last section."""
    return page.partition("## Results\n")[0] + f"## Results\n\n{table}\n"


def main(description: str, measurements: Sequence[Callable[[Setup], list[Row]]], prepare: Callable[[pathlib.Path, str], Setup],
         page: pathlib.Path, rewrite: Callable[[str, str], str] = with_results) -> int:
    """Runs the chosen measurements and returns the exit status. `prepare` makes their argument from the build folder and the server."""
    by_name = {measure.__name__: measure for measure in measurements}
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=pathlib.Path, required=True, help="the folder with the built programs")
    parser.add_argument("--write", action="store_true", help=f"replace the table in {page.name}")
    parser.add_argument("names", nargs="*", metavar="MEASUREMENT", help=", ".join(by_name))
    options = parser.parse_args()
    if unknown := set(options.names) - set(by_name):
        parser.error(f"no such measurement: {', '.join(sorted(unknown))} (--help names them)")
    if options.write and options.names:
        parser.error("--write needs all measurements")
    if (nats_server := find_nats_server()) is None:
        parser.error("no nats-server was found: apt-get install nats-server, or set QUERN_NATS_SERVER")
    setup = prepare(options.build.resolve(), nats_server)

    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that processes and namespaces are removed
    began = time.monotonic()
    lines = [describe_machine(options.build, nats_server), "", HEADER]
    print(*lines, sep="\n", flush=True)
    for name in options.names or by_name:
        try:
            rows = by_name[name](setup)
        except Skipped as missing:
            rows = [Row(name.replace("_", " "), f"not measured: {missing}")]
        except Failure as failure:
            print(f"{name}: BROKEN: {failure}", *failure.shown, sep="\n")
            return 1
        print(*rows, sep="\n", flush=True)
        lines += map(str, rows)
    if options.write:
        page.write_text(rewrite(page.read_text(), "\n".join(lines)))
    print(f"\nThis took {time.monotonic() - began:.0f} s.")
    return 0
