"""Failover, planned leave, asks, activations and locks of real nodes: 6 minutes, as root. RESULTS.md explains each row.

--short has fewer kills and asks.
"""

import argparse
import os

import failover_rows
import lock_rows
import node_rows
import real_nodes
from stages import Programs

from results import Results
from row import Table

MEASUREMENTS = (failover_rows.kill_on_one_machine, failover_rows.kill_between_machines, failover_rows.silent_partition,
                node_rows.eager_grains, failover_rows.planned_leave, node_rows.asks, node_rows.ask_instructions, node_rows.activations,
                lock_rows.locks_on_one_server, lock_rows.locks_on_three_servers)
check = real_nodes.check


def add_arguments(parser: argparse.ArgumentParser) -> None:
    real_nodes.add_arguments(parser, MEASUREMENTS)


def measure(arguments: argparse.Namespace, results: Results) -> None:
    build, server = arguments.build.resolve(), real_nodes.nats_server()
    # The nodes would refuse a variable that they do not know.
    current = os.environ.pop("QUERN_CURRENT_NATS_SERVER", "")
    programs = Programs(build / "tests/integration/quern_faults", build / "bench/cluster/quern_target_node", server,
                        current or server, results.divide)
    results.tables = [Table("Targets of a cluster", real_nodes.describe(server), real_nodes.measure(MEASUREMENTS, arguments.names, programs))]
