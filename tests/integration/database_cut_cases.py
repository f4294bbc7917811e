"""Nodes with default settings cannot reach PostgreSQL: their work moves if others reach it, and only then."""

from __future__ import annotations

import time

from cases import case
from default_cluster import CRITICAL, FIRST, MOVES_WITHIN, RECOVERY, SINGLETON
from machines import both_ways
from postgres_cluster import PostgresCluster
from stage import Stage, expect, let_pass
from two_datacenters import DATABASE, DATACENTERS, TwoDatacenters, links_between, nodes_of

CUT = 120.0  # seconds
CHANGES = "quern_cluster_changes_total"
STORE_FAILS = "its store of grain state fails"
DRAINS = 'event="drained"'


@case(quick=False)
def node_cut_from_the_database(stage: Stage) -> None:
    """One node cannot reach the database for two minutes, and reaches all else."""
    cluster = PostgresCluster(stage)
    cluster.keep_writing_new_grains(3)
    links = both_ways("n1", [cluster.primary.machine])
    cluster.machines.cut(links)
    begin = time.monotonic()

    cluster.keep(lambda: cluster.is_ready("n2") and cluster.is_ready("n3"), CUT, "the other nodes stay ready")
    cluster.expect_work_has_left("n1", begin)
    expect("a node that cannot save is not ready", not cluster.is_ready("n1"), "n1")
    cluster.await_check(CRITICAL, f"n1: {STORE_FAILS}", "quern check names the node")

    cluster.machines.heal(links)
    cluster.wait(lambda: cluster.is_ready("n1"), RECOVERY, "the node is ready again after the cut")
    cluster.await_grain_on("n1")
    cluster.await_back(FIRST, time.monotonic())
    drains = cluster.metric("n3", DRAINS)
    expect("the node is drained once", drains == 1, f"{drains:.0f} drains")
    cluster.judge_without_loss()


@case(quick=False)
def database_away_for_all_nodes(stage: Stage) -> None:
    """The database has no power for four leases."""
    cluster = PostgresCluster(stage)
    changes = cluster.metric("n1", CHANGES)
    expect("the joins were counted as changes", changes > 0, CHANGES)

    def nothing_moves() -> bool:
        return cluster.metric("n1", CHANGES) == changes

    cluster.primary.power_off()
    begin = time.monotonic()
    cluster.keep(nothing_moves, (MOVES_WITHIN + 1) * cluster.lease, "no node is drained or evicted")
    expect("no node is ready", not any(map(cluster.is_ready, FIRST)), [cluster.get(machine, "/ready") for machine in FIRST])
    cluster.await_check(CRITICAL, STORE_FAILS, "quern check reports the outage")

    cluster.primary.start()
    cluster.await_back(FIRST, time.monotonic(), cluster.lease)
    cluster.keep(nothing_moves, 2 * cluster.lease, "the first node to reach the database again takes no work from the others")
    asks = [ask for ask in cluster.asked_by(FIRST, begin) if ask.grain == SINGLETON]
    cluster.expect_none("the singleton is not interrupted", (ask for ask in asks if ask.code != "OK" or ask.epoch != asks[0].epoch))
    cluster.judge_without_loss()


def with_global_database(stage: Stage) -> TwoDatacenters:
    return TwoDatacenters(stage, lease=None, timeout_ms=5000, postgres=True, pause_ms=100)


def expect_reported(both: TwoDatacenters, datacenter: str) -> None:
    for name in nodes_of(datacenter, 2):
        code, said = both.quern(name, "check", "--timeout", "20s")
        expect("quern check reports a global database that fails", code == CRITICAL and "database of global grains fails" in said, said)
        expect("a node without the global database is not ready", not both.is_ready(name), name)


@case(quick=False)
def datacenter_cut_from_the_database(stage: Stage) -> None:
    """One of two datacenters cannot reach the global database for two minutes, and reaches all else."""
    both = with_global_database(stage)
    links = links_between("eu", DATABASE)
    both.machines.cut(links)
    begin = time.monotonic()

    both.await_holder("us", "eu", "us", "a datacenter that cannot save gives up its home")
    for datacenter in DATACENTERS:
        both.check(datacenter, "all", "its grains save at the successor")
    took = time.monotonic() - begin
    stage.say(f"all grains have saved {took:.1f} s after the cut")
    expect(f"the grains move within {MOVES_WITHIN} leases", took <= MOVES_WITHIN * both.lease, f"{took:.1f} s")
    let_pass(stage, CUT - took, "the home stays away")
    failed = [str(ask) for ask in both.asks_so_far() if ask.sent > (begin + took) * 1e6 and ask.code != "OK"]
    expect("no ask fails after the move", not failed, failed[:3])
    expect_reported(both, "eu")
    both.expect_own_grains_to_work(*DATACENTERS)

    both.machines.heal(links)
    generation = both.await_holder("us", "eu", "eu", "a datacenter takes its home back when it can save")
    expect("the home moves away once, and back once", generation == 3, f"generation {generation}")
    both.judge()


@case(quick=False)
def database_away_for_all_datacenters(stage: Stage) -> None:
    """No datacenter reaches the global database for four leases."""
    both = with_global_database(stage)
    links = links_between(DATABASE, *DATACENTERS)
    both.machines.cut(links)
    let_pass(stage, (MOVES_WITHIN + 1) * both.lease, "a home would move")
    expect_reported(both, "eu")
    both.expect_own_grains_to_work(*DATACENTERS)

    both.machines.heal(links)
    both.serves()
    let_pass(stage, 2 * both.lease, "a home would move to the first datacenter that is back")
    generations = [both.await_holder("us", home, home, "no home moves") for home in DATACENTERS]
    expect("no home moves", generations == [1, 1], f"generations {generations}")
    both.judge()
