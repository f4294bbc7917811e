"""The rows of locks: a free lock and a handover, on one nats-server and on three."""

from __future__ import annotations

import os
import statistics

from replica_cases import start_replicas
from rows import PATIENCE, Programs, Row, spread
from stage import Stage


def measure(programs: Programs, stage: Stage, url: str, replicas: int) -> dict[str, list[float]]:
    """Returns the figures of the rounds of lock_bench.cc, by name."""
    bench = stage.start("locks", [os.fspath(programs.target_node.with_name("quern_lock_bench")), url, str(replicas)])
    bench.wait_for("measured", 5 * PATIENCE, "locks are measured")
    rounds = [dict(word.split("=") for word in line.split()) for line in bench.said("floor=")]
    return {name: [float(one[name]) for one in rounds] for name in rounds[0]}


def rows_of(where: str, figures: dict[str, list[float]], pair_target: float) -> list[Row]:
    def milliseconds(name: str) -> list[float]:
        return [value / 1000 for value in figures[name]]

    def timed(what: str, name: str, target: float, remark: str = "") -> Row:
        return Row(f"{what}, {where}", spread(milliseconds(name), " ms", 2) + remark, f"{target:g} ms",
                   statistics.median(milliseconds(name)) <= target)

    ratio = statistics.median(pair / floor for pair, floor in zip(figures["pair"], figures["floor"], strict=True))
    attempts, disorder = max(figures["attempts"]), sum(figures["out_of_order"])
    return [timed("a free lock, acquired and released", "pair", pair_target, f": {ratio:.2f} x two bare writes"),
            timed("the same with a new name each time", "fresh", pair_target),
            timed("handover among 100 waiters", "handover", 5),
            Row(f"its writes, {where}", f"{attempts:.2f} per release; {disorder:.0f} waiters out of order", "3; 0",
                attempts <= 3 and disorder == 0)]


def locks_on_one_server(programs: Programs) -> list[Row]:
    with programs.stage() as stage:
        broker = stage.broker()
        broker.start()
        figures = measure(programs, stage, broker.url(), 1)
    rates = figures["pairs_per_s"]
    return [*rows_of("one server", figures, 1.5),
            Row("pairs of one thread, one server", spread(rates, "/s"), "2,000/s", statistics.median(rates) >= 2000)]


def locks_on_three_servers(programs: Programs) -> list[Row]:
    with programs.stage() as stage:
        stage.nats_server = programs.current_nats_server
        url = ",".join(broker.url() for broker in start_replicas(stage).values())
        return rows_of("three servers", measure(programs, stage, url, 3), 2.5)
