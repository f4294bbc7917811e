"""Acknowledged saves of 500 bytes on each state store, in runs of a second: 6 minutes.

The stores are below TMPDIR, or /var/tmp. QUERN_NATS_SERVER names the nats-server, which syncs each write from version 2.10 on.
The best peer is that of the last `./dev bench saves-peers` on this machine. Those rows are met only if it has all peers.
"""

import argparse
import os
import pathlib

from measure_peers import PEERS
from save_loads import Run, row_of

import earlier
import fingerprint
import programs
import results as results_module
from results import Results, WrongUsage
from row import Figure, Row, Table, at_least

PARTS = ("sqlite", "nats", "nats-3", "postgres", "distant", "large")
STORES = ("SQLite", "NATS", "NATS, 3 servers", "PostgreSQL")
HELD = "1 grain, 256 callers, held"
STATEMENT = "Quern's statement, batches of 128 rows, 2 connections"
PGBENCH = "`pgbench`, batches of 128 rows, 2 connections"
METHOD = "Each store syncs before it acknowledges."


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("parts", nargs="*", metavar="PART", help=f"{', '.join(PARTS)}; by default all but the last. nats-3 has three servers, "
                        "distant a store 80 ms away, and large ten million stored grains, which take ten minutes and 20 GiB of disk")
    parser.add_argument("--one-node", action="store_true", help="no runs with three nodes")


def check(arguments: argparse.Namespace) -> None:
    if unknown := set(arguments.parts) - set(PARTS):
        raise WrongUsage(f"no such part: {', '.join(sorted(unknown))}. There are: {', '.join(PARTS)}")


def _beside_peers(grains: str, own: Figure, peers: dict[str, Figure]) -> Row:
    row = Row(f"PostgreSQL beside other runtimes: {grains}", "saves/s", own, at_least(3)).against_best(peers)
    earlier.require(row, f"saves of {grains}", [title for title, _ in PEERS.values() if not peers.get(title, Figure()).values])
    return row


def _targets(runs: programs.Runs, peers: list[Row]) -> list[Row]:
    def rate(store: str, load: str, nodes: int = 1) -> Figure:
        return runs.figure(f"{store}; {nodes}; {load}", "per_second")

    rows = []
    for store in STORES:
        rows += [Row(f"1 caller, held saves over `Save()`: {store}", "x", runs.figure(f"{store}: held against waiting", "ratio"), at_least(1),
                     is_small_cost=True),
                 Row(f"{HELD}: {store}", "saves/s", rate(store, HELD), at_least(50), "1 caller", rate(store, "1 grain, 1 caller"))]
    for grains in ("1,000 grains", "10,000 grains"):
        load = f"{grains}, 256 callers"
        own = rate("PostgreSQL", load)
        of_peers = {row.name.partition(": ")[0]: row.figure for row in peers if row.name.endswith(f": {load}")}
        rows += [Row(f"PostgreSQL beside its bare statement: {grains}", "saves/s", own, at_least(0.4), "no runtime", rate("PostgreSQL", STATEMENT, 0)),
                 Row(f"PostgreSQL beside `pgbench`: {grains}", "saves/s", own, at_least(0.4), "`pgbench`", rate("PostgreSQL", PGBENCH, 0)),
                 Row(f"PostgreSQL beside NATS: {grains}", "saves/s", own, at_least(10), "NATS", rate("NATS", load)),
                 _beside_peers(grains, own, of_peers)]
    rows += [Row("PostgreSQL, a new grain per call", "saves/s", rate("PostgreSQL", "a new grain per call"), at_least(0.33), "10,000 active grains",
                 rate("PostgreSQL", "10,000 grains, 256 callers")),
             Row("a global grain 80 ms away, 256 callers, held", "saves/s", rate("NATS, 80 ms away", HELD), at_least(1200))]
    return [row for row in rows if row.figure.values]


def _load_row(runs: programs.Runs, name: str) -> Row:
    store, nodes, load = name.split("; ")
    if nodes == "0":
        return Row(f"{store}, without Quern: {load}", "saves/s", runs.figure(name, "per_second"))
    columns = (runs.figure(name, key).values for key in ("per_second", "p50_ms", "p99_ms", "syncs_per_call", "failed"))
    measured = [Run(rate, p50, p99, syncs if syncs >= 0 else None, int(failed)) for rate, p50, p99, syncs, failed in zip(*columns, strict=True)]
    return row_of(f"{store}{'' if nodes == '1' else f', {nodes} nodes'}: {load}", measured)


def tables_from(runs: programs.Runs, peers: list[Row]) -> list[Table]:
    loads = [_load_row(runs, name) for name in runs.names if "; " in name]
    large = [Row(f"{name}: {what}", unit, runs.figure(name, key)) for name in runs.names if "million" in name and "; " not in name
             for what, key, unit in (("peak memory of the node", "node_mib", "MiB"), ("peak memory of a backup", "backup_mib", "MiB"),
                                     ("time of a backup", "backup_seconds", "s"))]
    found = (Table("Targets of one node", f"{METHOD} The peers have a run of their own.", _targets(runs, peers)),
             Table("Quern and the bare stores", f"{METHOD} There is one node, unless a row says otherwise.", [row for row in loads if "million" not in row.name]),
             Table("Ten million stored grains", "10,000 active grains are spread over the table. Both sizes run in one process, so the second peak "
                   "includes what the first has left.", [row for row in loads if "million" in row.name] + large))
    return [table for table in found if table.rows]


def _peer_rows(path: pathlib.Path, results: Results) -> list[Row]:
    peers = results_module.load(path) if path.exists() else None
    return peers.rows() if peers and fingerprint.machine_of(peers.machine) == fingerprint.machine_of(results.machine) else []


def measure(arguments: argparse.Namespace, results: Results) -> None:
    peers = _peer_rows(arguments.out / "saves-peers.json", results)
    if current := os.environ.pop("QUERN_CURRENT_NATS_SERVER", ""):  # Debian 12's nats-server cannot sync each write
        os.environ.setdefault("QUERN_NATS_SERVER", current)
    words = [*arguments.parts, *["--quick"] * arguments.quick, *["--one-node"] * arguments.one_node]
    results.tables = tables_from(programs.Runs(programs.read_lines([arguments.build / "bench/saves/quern_saves_bench", *words])), peers)
