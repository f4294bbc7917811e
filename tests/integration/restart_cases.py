"""Members that crash again and again or all at once, and clusters that share their broker."""

from __future__ import annotations

import signal

from cases import case
from processes import Process
from spread_cluster import SpreadCluster
from stage import DIVIDE, START, STARTS, Stage, expect
from state_cases import tell


@case(quick=True)
def member_crashes_again_and_again(stage: Stage) -> None:
    """A member is killed, returns under its name and is killed again: while it serves, and as soon as it has joined."""
    broker = stage.broker()
    broker.start()
    crashing, _ = stage.nodes(broker.url(), 2)
    client = stage.client(broker.url(), "threads=4")
    for turn in range(4):
        serves = turn % 2 == 0
        if serves:
            client.command("follow n1", "following", START, "a member that has returned gets grains")
        crashing.kill()
        if serves:
            client.wait_for("moved", START, "the grains of a killed member continue")
        crashing = stage.node("n1", broker.url())
        crashing.wait_for("joined", START, "a member returns under its name")
    stage.check(client)
    stage.judge(client)


def restart_all(stage: Stage, number: signal.Signals) -> None:
    cluster = SpreadCluster(stage, 3, DIVIDE)
    client = cluster.client()
    for _ in range(2):
        for node in cluster.nodes.values():
            node.signal(number)
        for name, node in cluster.nodes.items():
            status = node.wait(START)
            expect(f"{name} ends in order", number == signal.SIGKILL or status == 0, node.tail())
        cluster.start_nodes(list(cluster.nodes))
        stage.check(client)
        stage.work(client)
    stage.judge(client)


@case(quick=False)
def all_hosts_stop_and_start(stage: Stage) -> None:
    """All members that host grains get SIGTERM at the same time, and start again at the same time."""
    restart_all(stage, signal.SIGTERM)


@case(quick=False)
def all_hosts_crash_and_start(stage: Stage) -> None:
    """All members that host grains are killed at the same time, and start again while their names are still in the view."""
    restart_all(stage, signal.SIGKILL)


@case(quick=True)
def two_clusters_in_one_bucket(stage: Stage) -> None:
    """Two clusters with equal names of nodes and grains keep their records in the same buckets, and one loses a member."""
    broker = stage.broker()
    broker.start()

    def start(role: str, name: str, cluster: str) -> Process:
        process = stage.role(role, name, f"url={broker.url()}", f"divide={DIVIDE}", f"cluster={cluster}", "bucket=shared", "threads=0")
        process.wait_for("joined", START, STARTS)
        return process

    # The second name would be a prefix of the first cluster's keys, if names were not escaped.
    sizes = {"shop": 10, "shop.state": 3}
    nodes = {cluster: start("node", "n1", cluster) for cluster in sizes}
    clients = {cluster: start("client", "client", cluster) for cluster in sizes}
    for cluster, size in sizes.items():
        _, text = tell(clients[cluster], "blob", f"grow {size}")
        expect("each cluster has its own grains", text == f"ok {size}", text)
    nodes["shop"].kill()
    start("node", "n1", "shop")
    for cluster, size in sizes.items():
        tell(clients[cluster], "blob", "sleep")
        _, text = tell(clients[cluster], "blob", "size")
        expect("each cluster reads its own state", text == f"ok {size}", text)
    expect("an eviction stays in its cluster", not nodes["shop.state"].said("evicted"), nodes["shop.state"].tail())
