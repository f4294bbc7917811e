"""Hundreds of random pauses and cuts, two at a time, under a client whose history is checked."""

from __future__ import annotations

import collections
import collections.abc
import functools
import heapq
import os
import random
import signal
import time

from cases import case
from history import History
from machines import Link, both_ways
from spread_cluster import STORE, SpreadCluster
from stage import START, Stage, expect

DIVIDE = 10  # a member stops serving after 1.6 s, and is evicted after 2 s
NODES = 5
AT_ONCE = 2
# A third of the faults end before the member stops serving, a third about when it is evicted, and a third after that.
LENGTHS = ((0.1, 1.2), (1.4, 2.2), (2.4, 3.2))
FAULTS_PER_CHECK = 50

Undo = collections.abc.Callable[[], None]


def cuts_of(victim: str, machines: list[str], chance: random.Random) -> dict[str, list[Link]]:
    others = [name for name in machines if name != victim]
    members = [name for name in others if name != STORE]
    return {"full cut": both_ways(victim, others),
            "receives nothing": [(other, victim) for other in others],
            "is not heard": [(victim, other) for other in others],
            "cut from the store": both_ways(victim, [STORE]),
            "gets no answer from the store": [(STORE, victim)],
            "cut from the members": both_ways(victim, members),
            "one link in one direction": [chance.choice(both_ways(victim, members))]}


def begin_fault(cluster: SpreadCluster, victim: str, chance: random.Random) -> tuple[str, Undo]:
    """Pauses the victim or cuts its links. Returns the name of the fault, and the function that ends it."""
    if chance.random() < 0.4:
        cluster.nodes[victim].signal(signal.SIGSTOP)
        return "pause", functools.partial(cluster.nodes[victim].signal, signal.SIGCONT)
    name, links = chance.choice(list(cuts_of(victim, cluster.machines.names, chance).items()))
    cluster.machines.cut(links)
    return name, functools.partial(cluster.machines.heal, links)


def disturb(cluster: SpreadCluster, count: int, chance: random.Random) -> collections.Counter[str]:
    """Makes so many faults and ends them. Returns how many there were of each kind."""
    made: collections.Counter[str] = collections.Counter()
    running: list[tuple[float, str, Undo]] = []
    while made.total() < count or running:
        if made.total() < count and len(running) < AT_ONCE:
            victim = chance.choice(sorted(set(cluster.nodes) - {victim for _, victim, _ in running}))
            name, undo = begin_fault(cluster, victim, chance)
            made[name] += 1
            heapq.heappush(running, (time.monotonic() + chance.uniform(*chance.choice(LENGTHS)), victim, undo))
        else:
            end, _, undo = heapq.heappop(running)
            time.sleep(max(0, end - time.monotonic()))
            undo()
    return made


def storm(stage: Stage, faults: int, etcd: bool) -> None:
    seed = int(os.environ.get("FAULTS_SEED") or random.randrange(1_000_000))
    stage.say(f"FAULTS_SEED={seed} repeats these faults")
    chance = random.Random(seed)
    cluster = SpreadCluster(stage, NODES, DIVIDE, etcd)
    # Many threads with a short timeout keep asking the healthy members while others wait for a faulty one.
    client = cluster.client("grains=100", "threads=48", "timeout_ms=400")
    made: collections.Counter[str] = collections.Counter()
    while made.total() < faults:
        made += disturb(cluster, min(FAULTS_PER_CHECK, faults - made.total()), chance)
        stage.say(f"{made.total()} faults have passed")
        stage.check(client, START)
    stage.say(", ".join(f"{name}: {count}" for name, count in made.most_common()))
    stage.judge(client)

    history = History.read(stage.folder / "history")
    evictions = sum(len(node.said("evicted ABORTED")) for node in cluster.nodes.values())
    unknown = sum(ask.verb == "add" and ask.code == "DEADLINE_EXCEEDED" for asks in history.asks.values() for ask in asks)
    stored = [identity for kept in history.kept.values() for identity in kept]
    stage.say(f"{faults} faults, {evictions} evictions, {unknown} writes with an unknown outcome; "
              f"{len(stored) - len(set(stored))} duplicates among {len(stored)} stored writes")
    expect("the faults are long enough to cause evictions", evictions >= faults // 20, evictions)
    for name in cluster.nodes:
        expect("a member survives pauses and cuts, and can leave", cluster.nodes[name].end(START) == 0, cluster.nodes[name].tail())


@case(quick=False)
def pauses_and_cuts(stage: Stage) -> None:
    """Five members with a lease of 2 s go through 200 pauses and cuts."""
    storm(stage, 200, etcd=False)


@case(quick=False)
def pauses_and_cuts_on_etcd(stage: Stage) -> None:
    """The same with 50 faults, and with the leases and the state in etcd."""
    storm(stage, 50, etcd=True)
