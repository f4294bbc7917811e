"""Elections of JetStream under CPU load: the lease must be long enough that healthy nodes serve through them."""

from __future__ import annotations

import json
import os
import random
import socket
import statistics
import sys
import time
import typing

from cases import case
from processes import Broker, Failure, Process
from replica_cases import start_replicas
from stage import Stage, expect
from whole_cluster import NAMES, PATIENCE, WholeCluster

SECONDS_PER_ROUND_MAX = 60  # bounds the load, should this script be killed
STREAMS = ("KV_faults-lease", "KV_single-lease")
SIGNS = {"evicted": "evicted from the view", "stopped serving": "fenced: ", "needed the peer lease": "cannot be renewed: this node serves"}
BURN = "import sys, time\nend = time.monotonic() + float(sys.argv[1])\nwhile time.monotonic() < end: pass"


class Monitor:
    """A connection to one server that asks JetStream, and hears of elections."""

    def __init__(self, broker: Broker) -> None:
        self._port = broker.port

    def _connect(self, commands: str, timeout: float) -> socket.socket:
        connection = socket.create_connection(("127.0.0.1", self._port), timeout=timeout)
        connection.sendall(f'CONNECT {{"verbose":false}}\r\n{commands}'.encode())
        return connection

    def request(self, subject: str, body: str = "") -> dict[str, typing.Any]:
        """Returns {} if there is no answer within a second, as without a leader."""
        inbox = f"reply{random.getrandbits(64)}"
        with self._connect(f"SUB {inbox} 1\r\nPUB $JS.API.{subject} {inbox} {len(body)}\r\n{body}\r\n", 1) as connection:
            try:
                return dict(json.loads(next(line for line in connection.makefile() if line.startswith("{"))))
            except TimeoutError:
                return {}

    def settled_leader(self, stream: str) -> str:
        """Waits until all three replicas are up to date."""
        end = time.monotonic() + PATIENCE
        while time.monotonic() < end:
            group = self.request(f"STREAM.INFO.{stream}").get("cluster", {})
            if group.get("leader") and [replica["current"] for replica in group["replicas"]] == [True, True]:
                return str(group["leader"])
            time.sleep(0.25)
        raise Failure(f"{stream} has a leader and two current replicas")

    def time_elections(self, leader: Process) -> list[float]:
        """Kills the leader of both streams. Returns the seconds until each has a new one."""
        took: dict[str, float] = {}
        with self._connect("SUB $JS.EVENT.ADVISORY.STREAM.LEADER_ELECTED.* 1\r\nPING\r\n", PATIENCE) as connection:
            lines = connection.makefile()
            next(line for line in lines if line.startswith("PONG"))
            begin = time.monotonic()
            leader.kill()
            for line in lines:
                if line.startswith("PING"):
                    connection.sendall(b"PONG\r\n")
                elif line.startswith("{"):
                    took.setdefault(json.loads(line)["stream"], time.monotonic() - begin)
                if took.keys() >= set(STREAMS):
                    return [took[stream] for stream in STREAMS]
        raise Failure("the other servers elect a leader")


def common_leader(monitor: Monitor) -> str:
    """Gives both streams the same leader, so that one kill makes an election for each cluster."""
    while (leader := monitor.settled_leader(STREAMS[0])) != monitor.settled_leader(STREAMS[1]):
        monitor.request(f"STREAM.LEADER.STEPDOWN.{STREAMS[1]}", json.dumps({"placement": {"preferred": leader}}))
    return leader


def count_signs(nodes: list[Process]) -> dict[str, int]:
    return {sign: sum(len(node.said(words)) for node in nodes) for sign, words in SIGNS.items()}


@case(quick=False, alone=True)
def lease_outlasts_elections(stage: Stage) -> None:
    """Three servers under CPU load: the leader of the leases is killed 10 times or FAULTS_ROUNDS, and no node stops serving.

    FAULTS_LEASE=10s tries another lease. FAULTS_LOAD=0 leaves out the busy processes, of which there are two per CPU.
    """
    rounds = int(os.environ.get("FAULTS_ROUNDS", "10"))
    brokers = start_replicas(stage)
    cluster = WholeCluster(stage, ",".join(broker.url() for broker in brokers.values()), "QUERN_REPLICAS=3",
                           f"QUERN_LEASE={os.environ.get('FAULTS_LEASE', '')}")
    cluster.start(*NAMES)
    single = cluster.launch("single", "QUERN_CLUSTER=single")
    single.wait_for("joined the cluster", PATIENCE, "a node starts")
    for number in range(int(os.environ.get("FAULTS_LOAD", 2 * len(os.sched_getaffinity(0))))):
        stage.start(f"load{number}", [sys.executable, "-c", BURN, str(rounds * SECONDS_PER_ROUND_MAX)])

    groups = {"the cluster of three": list(cluster.nodes.values()), "the single node": [single]}
    times = []
    for turn in range(1, rounds + 1):
        leader = common_leader(Monitor(brokers["s0"]))
        process = brokers[leader].process
        assert process is not None
        time.sleep(random.uniform(1, 3))  # the nodes renew again, and the kill falls anywhere between two renewals
        times.append(Monitor(next(broker for name, broker in brokers.items() if name != leader)).time_elections(process))
        brokers[leader].start()
        stage.say(f"round {turn}: the elections took {times[-1][0]:.1f} and {times[-1][1]:.1f} s, at a load of {os.getloadavg()[0]:.1f}")
    common_leader(Monitor(brokers["s0"]))

    for (name, nodes), took in zip(groups.items(), map(sorted, zip(*times, strict=True)), strict=True):
        stage.say(f"{name}: {rounds} elections took {took[0]:.1f} to {took[-1]:.1f} s, median {statistics.median(took):.1f}, "
                  f"p90 {took[rounds * 9 // 10]:.1f}; " + ", ".join(f"{sign}: {count}" for sign, count in count_signs(nodes).items()))
    for name, nodes in groups.items():
        counts = count_signs(nodes)
        expect(f"{name} serves through every election", counts["evicted"] == counts["stopped serving"] == 0, counts)
