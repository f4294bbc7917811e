"""The rows of locks: a free lock and a handover, on one nats-server and on three."""

from __future__ import annotations

import os

from replica_cases import start_replicas
from stage import Stage
from stages import PATIENCE, Programs

from row import Row, at_least, at_most, of


def measure(programs: Programs, stage: Stage, url: str, replicas: int) -> dict[str, list[float]]:
    """Returns the figures of the rounds of lock_bench.cc, by name."""
    bench = stage.start("locks", [os.fspath(programs.target_node.with_name("quern_lock_bench")), url, str(replicas)])
    bench.wait_for("measured", 5 * PATIENCE, "locks are measured")
    rounds = [dict(word.split("=") for word in line.split()) for line in bench.said("floor=")]
    return {name: [float(one[name]) for one in rounds] for name in rounds[0]}


def rows_of(where: str, figures: dict[str, list[float]], pair_target: float) -> list[Row]:
    return [Row(f"a free lock, acquired and released, {where}", "µs", of(figures["pair"]), at_most(pair_target)),
            Row(f"two bare writes, {where}", "µs", of(figures["floor"])),
            Row(f"a free lock with a new name each time, {where}", "µs", of(figures["fresh"]), at_most(pair_target)),
            Row(f"handover of a lock among 100 waiters, {where}", "µs", of(figures["handover"]), at_most(5000)),
            Row(f"writes per handover in the worst run, {where}", "", of([max(figures["attempts"])]), at_most(3)),
            Row(f"waiters that get the lock out of order, {where}", "", of([sum(figures["out_of_order"])]), at_most(0))]


def locks_on_one_server(programs: Programs) -> list[Row]:
    with programs.stage() as stage:
        broker = stage.broker()
        broker.start()
        figures = measure(programs, stage, broker.url(), 1)
    return [*rows_of("one server", figures, 1500),
            Row("free locks of one thread, one server", "locks/s", of(figures["pairs_per_s"]), at_least(2000))]


def locks_on_three_servers(programs: Programs) -> list[Row]:
    with programs.stage() as stage:
        stage.nats_server = programs.current_nats_server
        url = ",".join(broker.url() for broker in start_replicas(stage).values())
        return rows_of("three servers", measure(programs, stage, url, 3), 2500)
