"""Measures real clusters against their targets, and prints a table. RESULTS.md explains each row.

    ./dev bench cluster [--write] [MEASUREMENT..]

The exit status is 1 if a measurement fails. A missed target is marked in the table.
"""

from __future__ import annotations

import os
import pathlib
import sys

import failover_rows
import lock_rows
import node_rows
import target_table
from rows import Programs

MEASUREMENTS = (failover_rows.kill_on_one_machine, failover_rows.kill_between_machines, failover_rows.silent_partition,
                node_rows.eager_grains, failover_rows.planned_leave, node_rows.asks, node_rows.activations,
                lock_rows.locks_on_one_server, lock_rows.locks_on_three_servers)


def programs(build: pathlib.Path, nats_server: str) -> Programs:
    return Programs(build / "tests/integration/quern_faults", os.environ.pop("QUERN_OLD_NODE", ""),
                    build / "bench/cluster/quern_target_node", nats_server, os.environ.pop("QUERN_CURRENT_NATS_SERVER", nats_server))


if __name__ == "__main__":
    sys.exit(target_table.main(__doc__, MEASUREMENTS, programs, pathlib.Path(__file__).with_name("RESULTS.md")))
