"""Faults of a JetStream cluster of three current servers that an operator runs."""

from __future__ import annotations

import json
import shutil
import signal
import socket
import time
import typing

from cases import case
from disks import own_disks, stalled
from history import History
from processes import Broker, Failure
from stage import Stage, expect, let_pass
from whole_cluster import PATIENCE, WholeCluster, free_port_pairs, need_current_server

TABLES = ("control", "lease", "state")


class Servers:
    """The servers of a JetStream cluster, which do not run yet. With `witness`, the last one has that name, and none tells clients of the others."""

    def __init__(self, stage: Stage, count: int = 3, witness: bool = False) -> None:
        need_current_server(stage)
        self.stage = stage
        self.brokers: dict[str, Broker] = {}
        ports = free_port_pairs(count)
        routes = ", ".join(f'"nats://127.0.0.1:{port + 1}"' for port in ports)
        for number, port in enumerate(ports):
            name = "witness" if witness and number == count - 1 else f"s{number}"
            (stage.folder / name).mkdir(exist_ok=True)
            hidden = ", no_advertise: true" if witness else ""
            configuration = f'server_name: {name}\ncluster {{ name: faults, listen: "127.0.0.1:{port + 1}", routes: [{routes}]{hidden} }}'
            self.brokers[name] = stage.broker(port, configuration, folder=stage.folder / name)
        self.url = ",".join(broker.url() for broker in self.brokers.values())

    def start(self, *names: str) -> None:
        """Starts these servers, or all."""
        for name in names or self.brokers:
            self.brokers[name].start()

    def request(self, server: str, subject: str, body: dict[str, typing.Any] | None = None) -> dict[str, typing.Any]:
        """Asks JetStream until it answers without an error, as the program `nats` would."""
        text = json.dumps(body) if body else ""
        end = time.monotonic() + PATIENCE
        while time.monotonic() < end:
            with socket.create_connection(("127.0.0.1", self.brokers[server].port), timeout=3) as connection:
                connection.sendall(f'CONNECT {{"verbose":false}}\r\nSUB reply 1\r\nPUB $JS.API.{subject} reply {len(text)}\r\n{text}\r\n'.encode())
                try:
                    answer: dict[str, typing.Any] = json.loads(next(line for line in connection.makefile() if line.startswith("{")))
                except TimeoutError:
                    continue
            if "error" not in answer:
                return answer
        raise Failure(f"JetStream answers {subject}")

    def leader(self, table: str) -> str:
        return str(self.request("s0", f"STREAM.INFO.KV_faults-{table}")["cluster"].get("leader", ""))

    def replicas(self) -> dict[str, int]:
        """Returns the number of replicas of each stream."""
        names = self.request("s0", "STREAM.NAMES")["streams"] or []
        return {name: self.request("s0", f"STREAM.INFO.{name}")["config"]["num_replicas"] for name in names}

    def signal(self, server: str, number: signal.Signals) -> None:
        process = self.brokers[server].process
        assert process is not None
        process.signal(number)

    def kill(self, server: str) -> None:
        process = self.brokers[server].process
        assert process is not None
        process.kill()

    def copy_data(self, source: str, target: str) -> None:
        """Stops all servers, replaces one folder of each by another one, and starts them."""
        for broker in self.brokers.values():
            broker.stop()
        for name in self.brokers:
            shutil.rmtree(self.stage.folder / name / target, ignore_errors=True)
            shutil.copytree(self.stage.folder / name / source, self.stage.folder / name / target)
        for broker in self.brokers.values():
            broker.start()


def start_replicas(stage: Stage) -> dict[str, Broker]:
    """Starts the three servers of a JetStream cluster."""
    servers = Servers(stage)
    servers.start()
    return servers.brokers


class Replicas(Servers):
    """Three servers, and a cluster of nodes on them."""

    def __init__(self, stage: Stage, *variables: str) -> None:
        super().__init__(stage)
        self.start()
        self.cluster = WholeCluster(stage, self.url, *variables)
        self.cluster.start_all()

    def judge_without_loss(self) -> None:
        lines = self.cluster.said("lost writes") + self.cluster.said("control plane bucket") + self.cluster.said("lost a bucket")
        lines += self.cluster.said("the store has lost state")
        expect("no loss is reported", not lines, lines)
        self.stage.judge(self.cluster.client)

    def await_recovery(self) -> None:
        begin = time.monotonic()
        for node in (*self.cluster.nodes.values(), self.cluster.client):
            node.wait_for("joined the cluster again", PATIENCE, "the cluster recovers without a restart")
        self.stage.say(f"all nodes have joined again after {time.monotonic() - begin:.1f} s")
        self.cluster.serves()

    def judge_after_loss(self) -> History:
        """Checks that incarnations follow each other, and that the last one has kept every promise."""
        history = self.cluster.history()
        expect("every grain can be read in the end", not history.unread, history.unread)
        answers = [ask for asks in history.asks.values() for ask in asks if ask.code == "OK"]
        numbers = sorted({ask.epoch[1] for ask in answers})
        expect("epochs after the loss are higher than all before", len(numbers) > 1, numbers)
        for number in numbers[1:]:
            last_old = max(ask.answered for ask in answers if ask.epoch[1] < number)
            first_new = min(ask.answered for ask in answers if ask.epoch[1] >= number)
            expect("no old activation answers after a new one", last_old < first_new, (last_old, first_new))
            self.stage.say(f"incarnation {number} answers {(first_new - last_old) / 1e6:.1f} s after the one before")
        since = History({grain: [ask for ask in asks if ask.epoch[1:2] == (numbers[-1],)] for grain, asks in history.asks.items()},
                        history.kept, {})
        expect("nothing is lost after the recovery", not since.broken(), since.broken()[:3])
        return history


@case(quick=False)
def replicas_are_missing(stage: Stage) -> None:
    """Three servers, of which a global control plane is told to use only one"""
    servers = ",".join(broker.url() for broker in start_replicas(stage).values())
    warning = "fewer than three replicas"
    cluster = WholeCluster(stage, "embedded", "QUERN_DATACENTER=eu", f"QUERN_GLOBAL_CONTROL_PLANE={servers}")
    single = cluster.launch("a", "QUERN_GLOBAL_CONTROL_PLANE_REPLICAS=1")
    single.wait_for(warning, PATIENCE, "a node warns of a global control plane without replicas")

    replicated = cluster.launch("c", "QUERN_CLUSTER=three")
    replicated.wait_for("joined the cluster", PATIENCE, "the global control plane gets replicas by default")
    expect("a node does not warn of replicated records", not replicated.said(warning), replicated.said(warning))


@case(quick=False)
def replicas_leader_killed(stage: Stage) -> None:
    """Three servers: the leader of each bucket is killed in turn"""
    replicas = Replicas(stage)
    for table in TABLES:
        leader = replicas.leader(table)
        stage.say(f"{leader}, the leader of {table}, is killed")
        replicas.kill(leader)
        replicas.cluster.serves()
        replicas.brokers[leader].start()
        replicas.cluster.serves()
    replicas.judge_without_loss()


@case(quick=False)
def replicas_leader_hangs(stage: Stage) -> None:
    """Three servers: the leaders of the leases and of the state hang in turn, and continue later"""
    replicas = Replicas(stage)
    for table in ("lease", "state"):
        leader = replicas.leader(table)
        stage.say(f"{leader}, the leader of {table}, hangs")
        replicas.signal(leader, signal.SIGSTOP)
        replicas.cluster.serves()
        replicas.signal(leader, signal.SIGCONT)
        replicas.cluster.serves()
    replicas.judge_without_loss()


@case(quick=False)
def replicas_leaders_disk_stalls(stage: Stage) -> None:
    """Three servers: the disks of the leaders of the leases and of the state stall in turn, so that two leaders answer"""
    with own_disks([stage.folder / f"s{number}" for number in range(3)]):
        replicas = Replicas(stage)
        for table in ("lease", "state"):
            with stalled(stage.folder / replicas.leader(table)):
                let_pass(stage, 25, "the former leader refuses what its successor stores")
            replicas.cluster.serves()
        evictions = replicas.cluster.said("evicted from")
        expect("all nodes stay members", not evictions, evictions)
        stage.judge(replicas.cluster.client)


@case(quick=False)
def replicas_lose_their_quorum(stage: Stage) -> None:
    """Three servers: two are killed for longer than a lease, and one returns"""
    replicas = Replicas(stage)
    replicas.kill("s0")
    replicas.kill("s1")
    for node in replicas.cluster.nodes.values():
        node.wait_for("serves on its peers' word", PATIENCE, "a node without a quorum has a peer lease")
    let_pass(stage, 13, "the leases in the store run out")
    replicas.brokers["s0"].start()
    replicas.cluster.serves()
    expect("no node is fenced", not replicas.cluster.said("fenced"), replicas.cluster.said("fenced"))
    replicas.judge_without_loss()


@case(quick=False)
def replicas_survivor_lags(stage: Stage) -> None:
    """Three servers: only one that has missed writes is up for 40 s"""
    replicas = Replicas(stage)
    replicas.signal("s2", signal.SIGSTOP)
    for name in ("s0", "s1"):  # a restart keeps later writes out of the socket buffers of s2
        replicas.kill(name)
        replicas.brokers[name].start()
    replicas.cluster.serves()
    replicas.kill("s0")
    replicas.kill("s1")
    replicas.signal("s2", signal.SIGCONT)
    let_pass(stage, 40, "s2 describes its outdated streams")
    replicas.brokers["s0"].start()
    replicas.cluster.serves()
    replicas.judge_without_loss()


@case(quick=False)
def replicas_buckets_deleted(stage: Stage) -> None:
    """Three servers: the bucket of the views is deleted, and later all three buckets. The nodes accept each loss"""
    replicas = Replicas(stage, "QUERN_SERVE_AFTER_ANY_LOSS=yes")
    for tables in (TABLES[:1], TABLES):
        for table in tables:
            replicas.request("s0", f"STREAM.DELETE.KV_faults-{table}")
        replicas.await_recovery()
    for table in TABLES:
        configuration = replicas.request("s0", f"STREAM.INFO.KV_faults-{table}")["config"]
        expect("a bucket is created again with its replicas", configuration["num_replicas"] == 3, configuration)
    replicas.judge_after_loss()


@case(quick=False)
def replicas_backup_restored(stage: Stage) -> None:
    """Three servers: a backup of their folders is restored while the nodes run. They accept each loss"""
    replicas = Replicas(stage, "QUERN_SERVE_AFTER_ANY_LOSS=yes")
    saved = [ask for asks in History.read(stage.folder / "history").asks.values() for ask in asks if ask.code == "OK"]
    replicas.copy_data("jetstream", "backup")
    replicas.cluster.serves()
    replicas.cluster.nodes["n3"].kill()
    replicas.cluster.start("n3")
    replicas.cluster.serves()
    replicas.copy_data("backup", "jetstream")
    replicas.await_recovery()
    history = replicas.judge_after_loss()
    lost = [ask for ask in saved if ask.id not in history.kept[ask.grain]]
    expect("the state in the backup is kept", bool(saved) and not lost, lost[:3])
