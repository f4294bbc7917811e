"""Measures two datacenters against their targets, and prints a table. README.md explains each row.

    ./dev bench datacenters [--write] [MEASUREMENT..]

The exit status is 1 if a measurement fails. A missed target is marked in the table.
"""

from __future__ import annotations

import argparse
import pathlib
import signal
import sys
import time

import datacenter_rows
from dev_cluster import ROUND_TRIP_MS, Programs
from measure_targets import HEADER, describe_machine
from processes import Failure, find_nats_server

import written

RESULTS = pathlib.Path(__file__).parents[1] / "RESULTS.md"
ORIGIN = (f"Written by `./dev bench datacenters --write`, with a round trip of {ROUND_TRIP_MS} ms. "
          "[datacenter/README.md](datacenter/README.md) explains each row.")
MEASUREMENTS = {measure.__name__: measure for measure in (
    datacenter_rows.calls, datacenter_rows.killed_datacenter, datacenter_rows.silent_datacenter, datacenter_rows.failover,
    datacenter_rows.mirror)}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=pathlib.Path, required=True, help="the folder with the built programs")
    parser.add_argument("--write", action="store_true", help="replace the section in bench/RESULTS.md")
    parser.add_argument("names", nargs="*", metavar="MEASUREMENT", help=", ".join(MEASUREMENTS))
    options = parser.parse_args()
    if unknown := set(options.names) - set(MEASUREMENTS):
        parser.error(f"no such measurement: {', '.join(sorted(unknown))} (--help names them)")
    if options.write and options.names:
        parser.error("--write needs all measurements")
    if (nats_server := find_nats_server()) is None:
        parser.error("no nats-server was found: apt-get install nats-server, or set QUERN_NATS_SERVER")
    build = options.build.resolve()
    programs = Programs(build / "tools/quern", build / "bench/datacenter/quern_datacenter_bench_node")

    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the clusters end
    began = time.monotonic()
    lines = [describe_machine(options.build, nats_server), "", HEADER]
    print(*lines, sep="\n", flush=True)
    for name in options.names or MEASUREMENTS:
        try:
            rows = [str(row) for row in MEASUREMENTS[name](programs)]
        except Failure as failure:
            print(f"{name}: BROKEN: {failure}", *failure.shown, sep="\n")
            return 1
        print(*rows, sep="\n", flush=True)
        lines += rows
    if options.write:
        RESULTS.write_text(written.with_datacenters(RESULTS.read_text(), "\n".join([ORIGIN, *lines])))
    print(f"\nThis took {time.monotonic() - began:.0f} s.")
    return 0


if __name__ == "__main__":
    sys.exit(main())
