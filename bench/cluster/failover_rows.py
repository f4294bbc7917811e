"""How long calls wait when a node is killed, cut off, or leaves. The nodes are those of the fault cases."""

from __future__ import annotations

import concurrent.futures
import random
import time

from history import History
from machines import both_ways
from processes import Failure, Process
from spread_cluster import SpreadCluster
from stage import STARTS, Stage
from stages import PATIENCE, Programs, percentile

from row import Row, at_most, of

LEASE = 20.0  # the default, in seconds
RENEW_EVERY = 2.0
KILLS_ON_ONE_MACHINE = 21
KILLS_BETWEEN_MACHINES = 100
PARTITIONS = 7
LEAVES = 5
CALLER = ("host=yes", "threads=0")  # the third node, which asks only the grain that it follows


def follow(caller: Process, node: str) -> None:
    caller.command(f"follow {node}", "following", PATIENCE, "each node gets grains")
    time.sleep(random.uniform(0.1, 0.2))  # the fault does not begin in step with a timer of the nodes


def seconds_until_moved(caller: Process, begin: float) -> float:
    return int(caller.wait_for("moved ", PATIENCE, "the grain of a lost node moves").split()[1]) / 1e9 - begin


def kill(caller: Process, victim: Process) -> float:
    """Returns the seconds from the signal until a grain of the victim has answered elsewhere."""
    follow(caller, victim.name)
    begin = time.monotonic()
    victim.kill()
    return seconds_until_moved(caller, begin)


class LocalCluster:
    """Three nodes on this machine."""

    def __init__(self, stage: Stage) -> None:
        self._stage = stage
        self._broker = stage.broker()
        self._broker.start()
        self._nodes = [self._start("node", name) for name in ("n1", "n2")]
        self._caller = self._start("client", "client", *CALLER)

    def _start(self, role: str, name: str, *options: str) -> Process:
        process = self._stage.role(role, name, f"url={self._broker.url()}", *options)
        process.wait_for("joined", PATIENCE, STARTS)
        return process

    def kill_and_replace(self) -> float:
        victim = self._nodes.pop(0)
        seconds = kill(self._caller, victim)
        self._nodes.append(self._start("node", victim.name))
        return seconds


def kill_on_one_machine(programs: Programs) -> list[Row]:
    measure = "`kill -9` on one machine, until a call is answered"
    with programs.stage() as stage:
        cluster = LocalCluster(stage)
        return [Row(measure, "ms", of(1000 * cluster.kill_and_replace() for _ in range(KILLS_ON_ONE_MACHINE // programs.divide)))]


def kill_between_machines(programs: Programs) -> list[Row]:
    times = []
    with programs.stage() as stage:
        cluster = SpreadCluster(stage, 2, divide=1)
        caller = cluster.client(*CALLER)
        for turn in range(KILLS_BETWEEN_MACHINES // programs.divide):
            name = f"n{1 + turn % 2}"
            follow(caller, name)
            begin = time.monotonic()
            cluster.nodes[name].kill()
            cluster.start_nodes([name])
            times.append(1000 * seconds_until_moved(caller, begin))
    measure = "`kill -9` between network namespaces, with a restart in place"
    return [Row(measure, "ms", of(times), at_most(1000)), Row(f"{measure}: p99 of {len(times)} kills", "ms", of([percentile(times, 99)]), at_most(2000))]


def silent_partition(programs: Programs) -> list[Row]:
    def once(_: int) -> float:
        with programs.stage() as stage:
            cluster = SpreadCluster(stage, 2, divide=1)
            caller = cluster.client(*CALLER)
            follow(caller, "n1")
            time.sleep(RENEW_EVERY * (1 + random.random()))  # at any time between two renewals
            begin = time.monotonic()
            cluster.machines.cut(both_ways("n1", cluster.machines.names))
            return seconds_until_moved(caller, begin)

    with concurrent.futures.ThreadPoolExecutor(PARTITIONS) as pool:  # the clusters mostly wait
        times = list(pool.map(once, range(PARTITIONS)))
    return [Row("silent network partition, with a lease of 20 s", "s", of(times), at_most(LEASE + 2))]


def planned_leave(programs: Programs) -> list[Row]:
    windows = []
    with programs.stage() as stage:
        broker = stage.broker()
        broker.start()
        nodes = stage.nodes(broker.url(), 3, divide=1)
        client = stage.client(broker.url(), "grains=1000", "threads=16", divide=1)

        def now() -> int:
            return int(client.command("now", "now ", PATIENCE, "a client answers").split()[1])

        for _ in range(LEAVES):
            leaving = nodes.pop(0)
            begin = now()
            if leaving.end(PATIENCE) != 0:
                raise Failure("a member leaves in order", leaving.tail())
            stage.work(client)
            windows.append((begin, now()))
            nodes.append(stage.node(leaving.name, broker.url(), divide=1))
            nodes[-1].wait_for("joined", PATIENCE, STARTS)
            time.sleep(3)  # grains begin to move to it after 2 s
            stage.check(client)
        stage.judge(client)
        asks = [ask for of_grain in History.read(stage.folder / "history").asks.values() for ask in of_grain]
    stalls = [max(ask.answered - ask.sent for ask in asks if ask.answered >= begin and ask.sent <= end) / 1000 for begin, end in windows]
    failed = sum(ask.code != "OK" for ask in asks)
    return [Row("planned leave under load: failed calls", "", of([failed]), at_most(0), note=f"there were {len(asks):,} calls"),
            Row("planned leave under load: longest stall", "ms", of(stalls), at_most(250))]
