"""Measures real clusters against their targets, and prints a table. RESULTS.md explains each row.

    ./dev bench cluster [--write] [MEASUREMENT..]

The exit status is 1 if a measurement fails. A missed target is marked in the table.
"""

from __future__ import annotations

import argparse
import os
import pathlib
import signal
import subprocess
import sys

import failover_rows
import lock_rows
import node_rows
from processes import Failure, Skipped, find_nats_server
from rows import Programs, Row

import fingerprint

RESULTS = pathlib.Path(__file__).with_name("RESULTS.md")
HEADING = "## Results\n"
HEADER = "| Measure | Median (range) | Target | |\n| --- | --- | --- | --- |"
MEASUREMENTS = {measure.__name__: measure for measure in (
    failover_rows.kill_on_one_machine, failover_rows.kill_between_machines, failover_rows.silent_partition, node_rows.eager_grains,
    failover_rows.planned_leave, node_rows.asks, node_rows.activations, lock_rows.locks_on_one_server,
    lock_rows.locks_on_three_servers)}


def describe_machine(build: pathlib.Path, nats_server: str) -> str:
    machine = fingerprint.take(build)
    server = subprocess.run([nats_server, "--version"], check=True, capture_output=True, text=True).stdout.split()[-1]
    return (f"{fingerprint.in_words(machine)}; nats-server {server}.\n"
            f"Commit {machine['commit'][:8]}{' with changes' if machine['changed'] else ''}. "
            f"The load average was {machine['load'][0]:.1f} at the start.")


def write_results(machine: str, rows: list[Row]) -> None:
    """Replaces the last section of RESULTS.md."""
    method = RESULTS.read_text().partition(HEADING)[0]
    RESULTS.write_text("\n".join([method + HEADING, machine, "", HEADER, *map(str, rows), ""]))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=pathlib.Path, required=True, help="the folder with the built programs")
    parser.add_argument("--write", action="store_true", help="replace the table in RESULTS.md")
    parser.add_argument("names", nargs="*", metavar="MEASUREMENT", help=", ".join(MEASUREMENTS))
    options = parser.parse_args()
    if unknown := set(options.names) - set(MEASUREMENTS):
        parser.error(f"no such measurement: {', '.join(sorted(unknown))} (--help names them)")
    if options.write and options.names:
        parser.error("--write needs all measurements")
    if (nats_server := find_nats_server()) is None:
        parser.error("no nats-server was found: apt-get install nats-server, or set QUERN_NATS_SERVER")
    programs = Programs(options.build / "tests/integration/quern_faults", os.environ.pop("QUERN_OLD_NODE", ""),
                        options.build / "bench/cluster/quern_target_node", nats_server,
                        os.environ.pop("QUERN_CURRENT_NATS_SERVER", nats_server))

    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the namespaces are removed
    machine = describe_machine(options.build, nats_server)
    print(machine, "", HEADER, sep="\n", flush=True)
    rows = []
    for name in options.names or MEASUREMENTS:
        try:
            measured = MEASUREMENTS[name](programs)
        except Skipped as missing:
            measured = [Row(name.replace("_", " "), f"not measured: {missing}")]
        except Failure as failure:
            print(f"{name}: BROKEN: {failure}", *failure.shown, sep="\n")
            return 1
        print(*measured, sep="\n", flush=True)
        rows += measured
    if options.write:
        write_results(machine, rows)
    return 0


if __name__ == "__main__":
    sys.exit(main())
