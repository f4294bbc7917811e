"""Locks and elections between real processes (lock_node.cc), on each kind of control plane."""

from __future__ import annotations

import os
import pathlib
import random
import shutil
import signal
import subprocess
import time

from cases import case
from lock_history import LockHistory
from own_servers_cases import keys, members
from processes import Process, Skipped, free_port
from stage import Stage, expect
from whole_cluster import NAMES, PATIENCE, free_port_pairs, need_current_server

WAIT = int(PATIENCE * 500)  # milliseconds for a call that should succeed


class LockCluster:
    """Nodes that follow commands, and the processes of their control plane unless they run it themselves."""

    def __init__(self, stage: Stage, kind: str, lease: int) -> None:
        self.stage = stage
        self.lease = lease
        self.nodes: dict[str, Process] = {}
        self.server: Process | None = None
        self._program = os.fspath(pathlib.Path(stage.program).with_name("quern_lock_node"))
        self._variables = [f"QUERN_LEASE={lease}s", f"QUERN_JOIN_TIMEOUT={PATIENCE:.0f}s", "QUERN_WORKERS=1"]
        url = {"nats": self._start_nats, "etcd": self._start_etcd, "members": self._prepare_members}[kind]()
        self._variables.append(f"QUERN_CONTROL_PLANE={url}")

    def _start_nats(self) -> str:
        broker = self.stage.broker()
        self.server = broker.start()
        return broker.url()

    def _start_etcd(self) -> str:
        if shutil.which("etcd") is None:
            raise Skipped("this needs etcd: apt-get install etcd-server")
        client, peer = (f"http://127.0.0.1:{free_port()}" for _ in range(2))
        self.server = self.stage.start("etcd", [
            "etcd", f"--data-dir={self.stage.folder}/etcd", f"--listen-client-urls={client}", f"--advertise-client-urls={client}",
            f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}", f"--initial-cluster=default={peer}"])
        self.server.wait_for("ready to serve client requests", PATIENCE, "etcd starts")
        return client.replace("http", "etcd")

    def _prepare_members(self) -> str:
        need_current_server(self.stage)
        keys(self.stage, "faults.keys")
        self._variables.append(f"QUERN_KEY_FILE={self.stage.folder}/faults.keys")
        return members(free_port_pairs(3))

    def start(self, *names: str, first: str = "") -> list[str]:
        """Starts nodes at once. Returns the results of their tries for the lock `first`."""
        for name in names:
            environment = ["env", *self._variables, f"QUERN_NODE={name}", f"QUERN_DATA={self.stage.folder / name}"]
            self.nodes[name] = self.stage.role("node", name, f"history={self.stage.folder}/history", f"first={first}",
                                               before=environment, program=self._program)
        return [self.nodes[name].wait_for("ready ", PATIENCE, "a node starts").partition("ready ")[2] for name in names]

    def do(self, name: str, command: str, begins: str = "OK") -> str:
        """Returns the last word of the answer, which must begin so."""
        answer = self.nodes[name].command(command, "=> ", PATIENCE, f"{name} answers {command}").partition("=> ")[2]
        expect(f'"{command}" on {name} gives "{begins}"', answer.startswith(begins), answer)
        return answer.split()[-1]

    def end(self, name: str) -> None:
        self.do(name, "end", "ends")
        expect("a node leaves in order", self.nodes[name].wait(PATIENCE) == 0, self.nodes.pop(name).tail())

    def judge(self) -> int:
        """Checks the history, and returns the number of stale writes that a store without a gate has taken."""
        for node in self.nodes.values():
            node.kill()
        path = self.stage.folder / "history"
        history = LockHistory(path.read_text().splitlines())
        gated = subprocess.run([self._program, f"gate={path}"], capture_output=True, text=True, check=True).stdout
        expect("grants do not overlap, and their tokens rise", not history.overlaps(), history.overlaps()[:5])
        admitted = LockHistory(gated.splitlines()).stale_writes()
        expect("a FenceGate admits no stale write", not admitted, admitted[:5])
        stale = len(history.stale_writes())
        self.stage.say(f"{history.grants()} grants, 0 overlaps; {stale} stale writes without a gate, 0 behind one")
        return stale


def play_locks(cluster: LockCluster) -> None:
    """The three traces that a model checker has found for locks that peers grant, and the end of a holder."""
    tries = cluster.start(*NAMES, first="start")
    expect("one of the nodes that ask at their start gets the lock", sorted(t[:2] for t in tries) == ["AB", "AB", "OK"], tries)

    old = cluster.do("n1", f"acquire x {WAIT}")
    cluster.nodes["n1"].signal(signal.SIGSTOP)
    new = cluster.do("n2", f"acquire x {WAIT}")
    cluster.nodes["n1"].signal(signal.SIGCONT)
    expect("the token rises", new > old, (old, new))
    cluster.do("n1", "held x", "ABORTED")
    cluster.do("n1", "release x")
    cluster.do("n1", "release x")
    cluster.do("n3", "acquire x 0", "ABORTED")
    cluster.stage.say("a late release has left the new grant alone")

    tries = cluster.start("n4", "n5", first="x")
    expect("two later nodes do not get a lock that is held", all("held by n2" in t for t in tries), tries)
    cluster.do("n2", "held x")

    cluster.do("n5", f"acquire y {WAIT}")
    begin = time.monotonic()
    cluster.nodes.pop("n5").kill()
    cluster.do("n4", f"acquire y {WAIT}")
    taken = time.monotonic() - begin
    cluster.stage.say(f"the lock of a killed holder was taken after {taken:.2f} s")
    expect("the lock of a killed holder is free well before its lease ends", taken < cluster.lease * 0.7, taken)
    cluster.do("n4", "release y")


def play_contention(cluster: LockCluster) -> None:
    for name in ("n1", "n2", "n3", "n4"):
        cluster.do(name, "compete 50")
    for name in ("n6", "n7"):
        cluster.start(name)
        cluster.do(name, "compete 20")
        cluster.end(name)


def play_leaders(cluster: LockCluster) -> None:
    cluster.do("n3", "leader", "NOT_FOUND")
    cluster.do("n4", "stand")
    first = cluster.do("n3", "observe", "elected n4")
    cluster.do("n1", "stand")
    cluster.do("n3", "leader", "n4")
    cluster.nodes.pop("n4").kill()
    cluster.do("n3", "observe", "lost n4")
    second = cluster.do("n3", "observe", "elected n1")
    cluster.do("n2", "stand")
    cluster.do("n1", "eligible no")
    cluster.do("n3", "observe", "lost n1")
    third = cluster.do("n3", "observe", "elected n2")
    expect("terms rise", first < second < third, (first, second, third))


def play_behaviours(stage: Stage, kind: str) -> None:
    cluster = LockCluster(stage, kind, lease=10 if kind == "members" else 5)
    play_locks(cluster)
    play_contention(cluster)
    play_leaders(cluster)
    stage.say("n3 is left without a majority of the control plane")
    for process in [cluster.server] if cluster.server else [cluster.nodes.pop("n1"), cluster.nodes.pop("n2")]:
        process.kill()
    cluster.do("n3", "acquire free 2000", "UNAVAILABLE")
    cluster.judge()


def strike(cluster: LockCluster, chance: random.Random) -> None:
    """Makes one fault, and waits until its victim takes locks again."""
    name = chance.choice(list(cluster.nodes))
    fault = chance.choice(["kill", "pause", "pause", "server"])
    if fault == "kill":
        cluster.nodes[name].kill()
        cluster.start(name)
        cluster.do(name, "stand")
    else:
        victim = cluster.server if fault == "server" and cluster.server else cluster.nodes[name]
        victim.signal(signal.SIGSTOP)
        time.sleep(chance.uniform(0, 1.6 * cluster.lease))  # the length of the fault
        victim.signal(signal.SIGCONT)
    cluster.do(name, "compete 10")


def play_storm(stage: Stage, kind: str, faults: int) -> None:
    seed = int(os.environ.get("FAULTS_SEED", random.randrange(1 << 30)))
    stage.say(f"FAULTS_SEED={seed}")
    cluster = LockCluster(stage, kind, lease=10 if kind == "members" else 2)
    cluster.start(*NAMES, "n4")
    for name in cluster.nodes:
        cluster.do(name, "stand")
        cluster.do(name, "compete 10")

    stalled = cluster.nodes["n4"]
    lock = stalled.command("stall", "stalls with", PATIENCE, "a node gets a lock").split()[-1]
    cluster.do("n1", f"acquire {lock} {WAIT}")
    cluster.do("n1", f"release {lock}")
    cluster.do("n1", "compete 30")
    stalled.signal(signal.SIGCONT)
    cluster.do("n4", "compete 10")

    chance = random.Random(seed)
    for _ in range(faults):
        strike(cluster, chance)
    expect("the stalled holder's write is stale, so the check can fail", cluster.judge() > 0, "no stale write")


@case(quick=False)
def locks_and_leaders(stage: Stage) -> None:
    """Locks at the start, after a late release, with later nodes and without a majority; leaders that die or step down"""
    play_behaviours(stage, "nats")


@case(quick=False)
def locks_and_leaders_on_etcd(stage: Stage) -> None:
    """The same on etcd"""
    play_behaviours(stage, "etcd")


@case(quick=False)
def locks_and_leaders_on_own_servers(stage: Stage) -> None:
    """The same on members://"""
    play_behaviours(stage, "members")


@case(quick=False)
def lock_holder_paused(stage: Stage) -> None:
    """A holder is paused between its check and its write; then three random faults"""
    play_storm(stage, "nats", 3)


@case(quick=False)
def lock_storm(stage: Stage) -> None:
    """Four nodes compete for locks and a leadership through 50 kills and pauses of nodes and of the server"""
    play_storm(stage, "nats", 50)


@case(quick=False)
def lock_storm_on_etcd(stage: Stage) -> None:
    """The same on etcd"""
    play_storm(stage, "etcd", 50)


@case(quick=False)
def lock_storm_on_own_servers(stage: Stage) -> None:
    """The same on members://, with 10 faults; a node is killed together with its server"""
    play_storm(stage, "members", 10)
