"""Nodes that vanish, restart or reach no peer, with default settings: the cluster recovers by itself, or by one command."""

from __future__ import annotations

import os
import pathlib
import shutil
import signal
import time

from cases import case
from default_cluster import CRITICAL, FIRST, RECOVERY, SINGLETON, STORE, DefaultCluster
from machines import both_ways
from owner_cases import OVERLAP, SLACK, around_majority
from stage import START, Stage, expect, let_pass

NEW = ("n4", "n5", "n6")
WRITABLE = "QUERN_ADMIN_WRITABLE=yes"
RESTART = 2.0  # seconds from kill -9 until everything is back, if the node restarts in place
STEADY = 3  # leases for which a partition lasts after the cluster has settled
NO_WAY_IN = """
    chain incoming { type filter hook input priority 0; iifname cable tcp flags & (syn | ack) == syn drop; iifname cable meta l4proto udp drop; }
"""
JOINS = 'event="joined"'
EVICTIONS_WAITING = "quern_cluster_evictions_waiting"


@case(quick=False)
def most_vanish(stage: Stage) -> None:
    """Two of three machines vanish, and two new nodes join under other names."""
    cluster = DefaultCluster(stage, spare=NEW[:2])
    cluster.start()
    cluster.vanish("n1", "n2")
    begin = time.monotonic()
    for machine in NEW[:2]:
        cluster.launch(machine)
    cluster.wait(lambda: all("their eviction" in str(cluster.get(machine, "/ready")) for machine in ("n3", *NEW[:2])), 3 * cluster.lease,
                 "no node is ready while most grains wait")
    cluster.await_back(["n3", *NEW[:2]], begin)
    cluster.judge()


@case(quick=False)
def all_replaced(stage: Stage) -> None:
    """All three machines vanish, and three new nodes start under other names."""
    cluster = DefaultCluster(stage, spare=NEW)
    cluster.start()
    cluster.vanish(*FIRST)
    begin = time.monotonic()
    for machine in NEW:
        cluster.launch(machine)
    cluster.await_back(NEW, begin)
    cluster.judge("n4")


@case(quick=False)
def backup_on_new_machines(stage: Stage) -> None:
    """The store's folder is copied while three nodes are members; a new store and three new nodes start from the copy."""
    cluster = DefaultCluster(stage, spare=[*NEW, "new-store"])
    cluster.start()
    cluster.rest()  # the history has no writes that the backup lacks
    cluster.broker.stop()
    shutil.copytree(stage.folder / STORE, stage.folder / "new-store")
    cluster.vanish(*FIRST)
    begin = time.monotonic()
    cluster.start_store("new-store")
    for machine in NEW:
        cluster.launch(machine)
    cluster.await_back(NEW, begin)
    cluster.judge("n4")


# ---- Partitions between nodes that all reach the store


def stay_steady(cluster: DefaultCluster, serving: list[str], outside: str) -> None:
    """Checks that the nodes which serve are not disturbed while the partition lasts."""
    since = time.monotonic()
    joins = cluster.metric("n3", JOINS)
    cluster.keep(lambda: not cluster.is_ready(outside) and all(map(cluster.is_ready, serving)), STEADY * cluster.lease,
                 f"{outside} is not ready, and {', '.join(serving)} are")
    failed = [ask for ask in cluster.asked_by(serving, since) if ask.code != "OK" or ask.node == outside]
    expect(f"no ask fails, and {outside} gets no grain", not failed, failed[:3])
    expect(f"{outside} does not become active again and again", cluster.metric("n3", JOINS) == joins, joins)
    expect("no other node is evicted", not cluster.evictions(serving), cluster.evictions(serving))


def await_return(cluster: DefaultCluster, machine: str) -> None:
    begin = time.monotonic()
    cluster.wait(lambda: cluster.is_ready(machine), RECOVERY, f"{machine} is ready after the partition")
    cluster.await_back(list(cluster.nodes), begin)
    cluster.await_grain_on(machine)
    cluster.judge()


@case(quick=False)
def cut_drop_peers(stage: Stage) -> None:
    """A node reaches the store and no peer. It loses its grains within two leases, is not ready, and returns after the heal."""
    cluster = DefaultCluster(stage)
    cluster.start()
    links = both_ways("n1", FIRST)
    cluster.machines.cut(links)
    begin = time.monotonic()
    cluster.wait(lambda: "but no other node" in str(cluster.get("n1", "/ready")), cluster.lease, "a node without peers is not ready")
    cluster.await_back(["n2", "n3"], begin, 2 * cluster.lease)
    stay_steady(cluster, ["n2", "n3"], "n1")
    cluster.machines.heal(links)
    await_return(cluster, "n1")


@case(quick=False)
def joiner_unreachable(stage: Stage) -> None:
    """A new node reaches the store and its peers, but its firewall lets no peer reach it. It gets no grain until that is opened."""
    cluster = DefaultCluster(stage, spare=["n4"])
    cluster.start()
    cluster.machines.set_firewall("n4", NO_WAY_IN)
    cluster.launch("n4")
    stay_steady(cluster, list(FIRST), "n4")
    cluster.machines.set_firewall("n4", "")
    await_return(cluster, "n4")


@case(quick=False)
def one_way_partition(stage: Stage) -> None:
    """The packets from n1 to n2 are lost, and n3 reaches both. Only one of the two is removed, and it stays outside."""
    cluster = DefaultCluster(stage)
    cluster.start()
    cluster.machines.cut([("n1", "n2")])
    begin = time.monotonic()
    cluster.wait(lambda: cluster.metric("n1", "quern_cluster_members_unreachable") == 1, 2 * cluster.lease, "a metric shows the partition")
    code, said = cluster.quern("n3", "check", "--timeout", "2s")
    expect("quern check shows a partition between two other nodes", code == 5 and "n1: it cannot reach n2" in said, said)
    cluster.wait(lambda: bool(cluster.evictions(FIRST)), RECOVERY, "one of two nodes that cannot talk is removed")
    outside, stays = ("n1", "n2") if cluster.evictions(["n1"]) else ("n2", "n1")
    cluster.await_back([stays, "n3"], begin)
    cluster.await_back([stays, "n3"], time.monotonic(), cluster.lease + SLACK)
    stay_steady(cluster, [stays, "n3"], outside)
    cluster.machines.heal([("n1", "n2")])
    await_return(cluster, outside)


# ---- A restart in place


def children_of(pid: int) -> list[int]:
    return [int(child) for child in pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]


@case(quick=False)
def container_restarts_in_place(stage: Stage) -> None:
    """A node on 0.0.0.0 gets kill -9, and restarts in a new container with its data folder. Everything is back within 2 s."""
    cluster = DefaultCluster(stage, listen="0.0.0.0", light=False)
    cluster.start()
    cluster.nodes["n1"].kill()
    begin = time.monotonic()
    cluster.launch("n1")
    cluster.await_back(["n2", "n3"], begin, RESTART)
    cluster.await_back(FIRST, begin, SLACK)
    cluster.judge()


@case(quick=False)
def process_restarts_in_place(stage: Stage) -> None:
    """The same for a process without a data folder, which its supervisor restarts among the same process ids."""
    cluster = DefaultCluster(stage, "QUERN_DATA=", listen="0.0.0.0", light=False)
    cluster.start(supervisor=["sh", "-c", '"$@"; echo "it was killed"; "$@" spawns=no; exit', "sh"])
    [supervisor] = children_of(cluster.nodes["n1"].pid)
    os.kill(children_of(supervisor)[0], signal.SIGKILL)
    cluster.nodes["n1"].wait_for("it was killed", START, "the supervisor notices the exit")
    begin = time.monotonic()
    cluster.await_back(["n2", "n3"], begin, RESTART)
    cluster.await_back(FIRST, begin, SLACK)
    cluster.judge()


# ---- quern down


def down(cluster: DefaultCluster, *arguments: str) -> str:
    code, said = cluster.quern("n3", "down", *arguments)
    cluster.stage.say(f"quern down {' '.join(arguments)}: {said}")
    expect("quern down removes a node", code == 0, said)
    return said


@case(quick=False)
def down_exited(stage: Stage) -> None:
    """Two of three machines vanish. `quern check` names the command that ends the wait, and that command does."""
    cluster = DefaultCluster(stage, WRITABLE)
    cluster.start()
    code, said = cluster.quern("n3", "down", "n1", "--exited")
    expect("--exited is refused for a node that answers", code != 0 and "it has not exited, because it answers" in said, said)
    cluster.vanish("n1", "n2")
    cluster.wait(lambda: cluster.metric("n3", EVICTIONS_WAITING) == 2, 3 * cluster.lease, "a metric counts the evictions that wait")
    code, said = cluster.quern("n3", "check")
    expect("an eviction that waits is critical, with the command that ends it",
           code == 5 and all(f"quern down {name} --exited" in said for name in ("n1", "n2")), said)
    expect("a node whose cluster waits for an eviction is not ready", not cluster.is_ready("n3"), cluster.get("n3", "/ready"))
    begin = time.monotonic()
    down(cluster, "n1", "--exited")
    down(cluster, "n2", "--exited")
    cluster.await_back(["n3"], begin, 2 * SLACK)
    cluster.wait(lambda: cluster.quern("n3", "check")[0] == 0, SLACK, "the problem ends with the eviction")
    expect("the metric ends with the eviction", cluster.metric("n3", EVICTIONS_WAITING) == 0, EVICTIONS_WAITING)
    cluster.judge()


@case(quick=False)
def down_live_node(stage: Stage) -> None:
    """`quern down` removes a node that runs, without a second owner. The node then joins again."""
    cluster = DefaultCluster(stage, WRITABLE)
    cluster.start()
    begin = time.monotonic()
    down(cluster, "n1")
    cluster.nodes["n1"].wait_for("joined the cluster again", RECOVERY, "a node that was removed joins again")
    cluster.await_back(FIRST, time.monotonic(), begin + 2 * cluster.lease + SLACK - time.monotonic())
    cluster.judge()


@case(quick=False)
def down_waits_for_peer_lease(stage: Stage) -> None:
    """Two of three nodes reach only each other. `quern down` without --exited waits until their peer lease has ended."""
    cluster = DefaultCluster(stage, WRITABLE)
    cluster.start()
    cluster.machines.cut(around_majority(cluster))
    begin = time.monotonic()
    code, said = cluster.quern("n3", "down", "n2", "--timeout", "2s")
    expect("a timeout says that the removal continues", code == 4 and "continues" in said, said)
    said = down(cluster, "n1")
    expect("the command shows how long it may wait", "at most" in said, said)
    cluster.await_back(["n3"], begin)
    let_pass(stage, OVERLAP, "n1 and n2 still run")
    cluster.judge()


@case(quick=False)
def node_mostly_stands_still(stage: Stage) -> None:
    """The node of the singleton is stopped for nine seconds of every ten."""
    cluster = DefaultCluster(stage, arguments=["singleton=anywhere"])
    cluster.start()
    let_pass(stage, 5, "the singleton moves to the node that its name chooses")
    victim = [ask.node for ask in cluster.asked_by(FIRST, 0) if ask.grain == SINGLETON and ask.code == "OK"][-1]

    stage.say(f"{victim} runs for one second of every ten")
    begin = time.monotonic()
    verdicts = []
    while time.monotonic() < begin + 6 * cluster.lease:
        cluster.nodes[victim].signal(signal.SIGSTOP)
        resumes = time.monotonic() + 9
        verdicts.append(cluster.quern("n2" if victim == "n1" else "n1", "check"))
        time.sleep(max(0, resumes - time.monotonic()))
        cluster.nodes[victim].signal(signal.SIGCONT)
        time.sleep(1)
    cluster.expect_work_has_left(victim, begin)
    # The node may also lose its lease, and only members are checked.
    expect("quern check names the pauses", any(code == CRITICAL and "stands_still" in said for code, said in verdicts), verdicts[-1])

    cluster.wait(lambda: cluster.is_ready(victim), RECOVERY, "a node that runs steadily is ready again")
    cluster.await_grain_on(victim)
    cluster.await_back(FIRST, time.monotonic())
    cluster.judge()
    evictions = cluster.evictions([victim])
    expect("no eviction blames the network", not any("network partition" in line for line in evictions), evictions)
