"""Networks that make a live node look dead, with default settings: no grain, singleton or lock gets a second owner."""

from __future__ import annotations

import signal
import time

from cases import case
from default_cluster import FIRST, STORE, DefaultCluster
from machines import Link, both_ways
from stage import Stage, let_pass

TRUST = "QUERN_TRUST_CONNECTION_RESETS=yes"
SLACK = 5.0  # seconds beyond a lease: the eviction, the activations, and the pause between two asks
OVERLAP = 5.0  # seconds that a fault lasts after the failover, in which an old owner would show
REJECT_ALL = """
    chain incoming { type filter hook input priority 0; iifname cable meta l4proto tcp reject with tcp reset; iifname cable drop; }
    chain outgoing {
        type filter hook output priority 0; tcp flags rst accept; oifname cable meta l4proto tcp reject with tcp reset; oifname cable drop;
    }
"""


def resets_for(cluster: DefaultCluster, *machines: str) -> str:
    """Returns the firewall of a machine whose connections to these are reset."""
    addresses = ", ".join(map(cluster.machines.address, machines))
    return f"chain outgoing {{ type filter hook output priority 0; ip daddr {{ {addresses} }} meta l4proto tcp reject with tcp reset; }}"


def around_majority(cluster: DefaultCluster) -> list[Link]:
    """Returns the links that connect n1 and n2 with all other machines."""
    others = set(cluster.machines.names) - {"n1", "n2"}
    return both_ways("n1", others) + both_ways("n2", others)


def fail_over_from_n1(cluster: DefaultCluster, begin: float) -> None:
    cluster.await_back(["n2", "n3"], begin, cluster.lease + SLACK)
    let_pass(cluster.stage, OVERLAP, "n1 still runs")


@case(quick=False)
def cut_reject(stage: Stage) -> None:
    """A firewall cuts off a live node, and answers with TCP resets in its place."""
    cluster = DefaultCluster(stage)
    cluster.start()
    cluster.machines.set_firewall("n1", REJECT_ALL)
    fail_over_from_n1(cluster, time.monotonic())
    cluster.machines.set_firewall("n1", "")
    cluster.await_back(FIRST, time.monotonic())
    cluster.judge()


@case(quick=False)
def sidecar_ends(stage: Stage) -> None:
    """The proxy that carries all TCP connections of a live node is killed, and returns later."""
    cluster = DefaultCluster(stage)
    proxy = cluster.start_sidecar("n1")
    cluster.start()
    proxy.kill()
    fail_over_from_n1(cluster, time.monotonic())
    cluster.start_sidecar("n1")
    cluster.await_back(FIRST, time.monotonic())
    cluster.judge()


@case(quick=False)
def pod_with_sidecar_deleted(stage: Stage) -> None:
    """A node gets SIGTERM and serves through its stop pause of 5 s, but its proxy ends just before that is over."""
    cluster = DefaultCluster(stage, "QUERN_STOP_PAUSE=5s", "QUERN_STOP_TIMEOUT=45s")
    proxy = cluster.start_sidecar("n1")
    cluster.start()
    cluster.nodes["n1"].signal(signal.SIGTERM)
    let_pass(stage, 4.5, "the sidecar drains")
    proxy.kill()
    fail_over_from_n1(cluster, time.monotonic())
    cluster.nodes["n1"].kill()
    cluster.judge()


def reset_majority(stage: Stage, *variables: str) -> None:
    cluster = DefaultCluster(stage, *variables)
    cluster.start()
    cluster.machines.set_firewall("n3", resets_for(cluster, "n1", "n2"))
    cluster.machines.cut(around_majority(cluster))
    cluster.await_back(["n3"], time.monotonic())
    let_pass(stage, OVERLAP, "n1 and n2 still run")
    cluster.machines.set_firewall("n3", "")
    cluster.machines.heal(around_majority(cluster))
    cluster.await_back(FIRST, time.monotonic())
    cluster.judge()


@case(quick=False)
def majority_behind_resets(stage: Stage) -> None:
    """Two of three nodes reach only each other and serve on a peer lease, while the third gets TCP resets from them."""
    reset_majority(stage)


@case(quick=False)
def majority_behind_trusted_resets(stage: Stage) -> None:
    """The same with trust in resets, which never overrides a peer lease."""
    reset_majority(stage, TRUST)


@case(quick=False)
def pods_deleted_by_force(stage: Stage) -> None:
    """Two of three nodes reach only each other, and are replaced elsewhere under the same names of node and host."""
    cluster = DefaultCluster(stage, spare=["n4", "n5"])
    cluster.start()
    cluster.machines.cut(around_majority(cluster))
    begin = time.monotonic()
    cluster.launch("n4", name="n1")
    cluster.launch("n5", name="n2")
    cluster.await_back(["n3", "n4", "n5"], begin)
    let_pass(stage, OVERLAP, "the old pods still run")
    cluster.judge()


def reset_for_a_moment(stage: Stage, *variables: str) -> None:
    cluster = DefaultCluster(stage, *variables)
    cluster.start()
    cluster.store.signal(signal.SIGSTOP)
    for machine in ("n2", "n3"):
        cluster.machines.set_firewall(machine, resets_for(cluster, "n1"))
    let_pass(stage, 3, f"connections to n1 are reset, and the {STORE} is paused")
    for machine in ("n2", "n3"):
        cluster.machines.set_firewall(machine, "")
    let_pass(stage, 27, f"the network is healthy, and the {STORE} is still paused")
    cluster.store.signal(signal.SIGCONT)
    cluster.await_back(FIRST, time.monotonic())
    cluster.keep(lambda: not cluster.evictions(FIRST), cluster.lease, "a node that has been reached again is not evicted")
    cluster.judge()


@case(quick=False)
def resets_long_ago(stage: Stage) -> None:
    """The connections to one node are reset for the first 3 s of 30 in which the store is paused."""
    reset_for_a_moment(stage)


@case(quick=False)
def trusted_resets_long_ago(stage: Stage) -> None:
    """The same with trust in resets, whose evidence a new session withdraws."""
    reset_for_a_moment(stage, TRUST)


@case(quick=False)
def trusted_resets_shorten_the_lease(stage: Stage) -> None:
    """With trust in resets, the grains of a killed node move at once, although no successor proves its exit."""
    cluster = DefaultCluster(stage, TRUST)
    cluster.start()
    cluster.nodes["n1"].kill()
    cluster.await_back(["n2", "n3"], time.monotonic(), SLACK)
    cluster.judge()
