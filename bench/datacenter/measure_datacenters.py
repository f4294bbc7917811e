"""Measures two datacenters against their targets, and prints a table. README.md explains each row.

    ./dev bench datacenters [--write] [MEASUREMENT..]

The exit status is 1 if a measurement fails. A missed target is marked in the table.
"""

from __future__ import annotations

import pathlib
import sys

import datacenter_rows
import target_table
from dev_cluster import ROUND_TRIP_MS, Programs

import written

RESULTS = pathlib.Path(__file__).parents[1] / "RESULTS.md"
ORIGIN = (f"Written by `./dev bench datacenters --write`, with a round trip of {ROUND_TRIP_MS} ms. "
          "[datacenter/README.md](datacenter/README.md) explains each row.")
MEASUREMENTS = (datacenter_rows.calls, datacenter_rows.killed_datacenter, datacenter_rows.silent_datacenter, datacenter_rows.failover,
                datacenter_rows.mirror)


def programs(build: pathlib.Path, _nats_server: str) -> Programs:
    return Programs(build / "tools/quern", build / "bench/datacenter/quern_datacenter_bench_node")


if __name__ == "__main__":
    sys.exit(target_table.main(__doc__, MEASUREMENTS, programs, RESULTS,
                               lambda page, table: written.with_datacenters(page, f"{ORIGIN}\n{table}")))
