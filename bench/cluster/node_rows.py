"""Asks, activations and eager grains, timed inside the processes of target_node.cc."""

from __future__ import annotations

import collections
import dataclasses
import http.client
import json
import os
import pathlib
import statistics
import time

from processes import Failure, Process, free_port
from rows import PATIENCE, Programs, Row, spread
from stage import STARTS, Stage

RUNS = 5
EAGER_GRAINS = 10_000
NEW_GRAINS = 50_000
ASK_PAIRS = 15
LOCAL_ASKS = 500_000
REMOTE_ASKS = 3_000
# target_node.cc, built with ffa97f91 by old_target_node.cmake. The nodes would refuse a variable that they do not know.
OLD_TARGET_NODE = os.environ.pop("QUERN_OLD_TARGET_NODE", "")


def run(node: Process, command: str) -> list[int]:
    """Returns the numbers with which the node answers."""
    words = node.command(command, ("done", "failed "), PATIENCE, f"a node can do {command}").split()
    if words[0] != "done":
        raise Failure(f"a node can do {command}", node.tail())
    return [int(word) for word in words[1:]]


class Nodes:
    """Nodes with the default options on this machine, called n1, n2 and so on, and their nats-server."""

    def __init__(self, programs: Programs, stage: Stage, count: int) -> None:
        self._monitor_port = free_port()
        broker = stage.broker(configuration=f'http: "127.0.0.1:{self._monitor_port}"')
        broker.start()
        self.all = []
        for number in range(1, count + 1):
            self.all.append(stage.start(f"n{number}", ["env", "QUERN_CLUSTER=bench", f"QUERN_CONTROL_PLANE={broker.url()}", "QUERN_LOG=error",
                                                       f"QUERN_NODE=n{number}", os.fspath(programs.target_node)]))
            self.all[-1].wait_for("joined", PATIENCE, STARTS)
        for node in self.all:
            run(node, f"members {count}")

    def writes(self) -> collections.Counter[str]:
        """Returns how many writes the server has applied to each table: control, lease and state."""
        monitor = http.client.HTTPConnection("127.0.0.1", self._monitor_port, timeout=PATIENCE)
        monitor.request("GET", "/jsz?streams=true")
        streams = json.load(monitor.getresponse())["account_details"][0]["stream_detail"]
        monitor.close()
        return collections.Counter({stream["name"].rpartition("-")[2]: stream["state"]["last_seq"] for stream in streams})


def restore_eager_grains(programs: Programs) -> tuple[float, int]:
    """Kills the coordinator. Returns the seconds from its eviction to the last activation, and the number of writes."""
    with programs.stage() as stage:
        nodes = Nodes(programs, stage, 3)
        victim, *survivors = nodes.all
        time.sleep(2)  # the time after which grains move to nodes that have joined
        created = 0
        while run(victim, "tally")[0] < EAGER_GRAINS:
            run(survivors[0], "activate eager 500")
            created += 500
        time.sleep(2)  # each node writes its list within a second
        before = nodes.writes()
        victim.kill()
        end = time.monotonic() + PATIENCE
        tallies: list[list[int]] = []
        while sum(activated for activated, _, _ in tallies) < created:
            if time.monotonic() > end:
                raise Failure("all eager grains return", [f"{created} were created, and the survivors say {tallies}"])
            time.sleep(0.1)
            tallies = [run(node, "tally") for node in survivors]
        time.sleep(3.5)  # the list of the victim is deleted after 3 s
        detected = min(eviction for _, _, eviction in tallies)
        return (max(last for _, last, _ in tallies) - detected) / 1e9, (nodes.writes() - before).total()


def eager_grains(programs: Programs) -> list[Row]:
    times, writes = zip(*(restore_eager_grains(programs) for _ in range(RUNS)), strict=True)
    return [Row("10,000 eager grains: active again after the detection", spread(times, " s", 2), "3 s", statistics.median(times) <= 3),
            Row("10,000 eager grains: control-plane writes", spread(writes, ""), "25", statistics.median(writes) <= 25)]


def asks(programs: Programs) -> list[Row]:
    rows = []
    with programs.stage() as stage:
        asker = Nodes(programs, stage, 2).all[0]
        time.sleep(2)  # the time after which grains move to nodes that have joined
        for place, node, count, target in (("the same", "n1", LOCAL_ASKS, 1.3), ("another", "n2", REMOTE_ASKS, 1.1)):
            pairs = [[run(asker, f"ask {what} {node} {count}")[0] / count for what in ("grain", "actor")] for _ in range(ASK_PAIRS)]
            ratios = [grain / actor for grain, actor in pairs]
            grain, actor = (statistics.median(times) for times in zip(*pairs, strict=True))
            rows.append(Row(f"grain ask on {place} node, against an actor's", f"{spread(ratios, ' x', 2)}: {grain:,.0f} ns and {actor:,.0f} ns",
                            f"{target} x", statistics.median(ratios) <= target))
    return rows


def activate(programs: Programs, count: int) -> tuple[float, int]:
    """Returns the activations per second of a new cluster of so many nodes, and its writes besides renewals."""
    with programs.stage() as stage:
        nodes = Nodes(programs, stage, count)
        before = nodes.writes()
        nanoseconds = run(nodes.all[0], f"activate plain {NEW_GRAINS}")[0]
        writes = nodes.writes() - before
        if (activated := sum(run(node, "tally")[0] for node in nodes.all)) != NEW_GRAINS:
            raise Failure("each grain is activated once", [f"{activated} activations of {NEW_GRAINS} grains"])
        return NEW_GRAINS / nanoseconds * 1e9, writes.total() - writes["lease"]


def activations(programs: Programs) -> list[Row]:
    alone, writes_alone = zip(*(activate(programs, 1) for _ in range(RUNS)), strict=True)
    three, writes_of_three = zip(*(activate(programs, 3) for _ in range(RUNS)), strict=True)
    writes = sum(writes_alone + writes_of_three)
    return [Row("activations of one node", spread(alone, "/s"), "50,000/s", statistics.median(alone) >= 50_000),
            Row("activations of three nodes together, which share the cores", spread(three, "/s")),
            Row("control-plane writes for these activations", f"{writes} for {2 * RUNS * NEW_GRAINS:,} grains", "0", writes == 0)]


def activations_against_ffa97f91(programs: Programs) -> list[Row]:
    measure = "activations of one node, against ffa97f91"
    if not OLD_TARGET_NODE:
        return [Row(measure, "not compared: QUERN_OLD_TARGET_NODE is not set", "3 x")]
    builds = (programs, dataclasses.replace(programs, target_node=pathlib.Path(OLD_TARGET_NODE)))
    new, old = zip(*([activate(build, 1)[0] for build in builds] for _ in range(RUNS)), strict=True)
    ratio = statistics.median(new) / statistics.median(old)
    return [Row(measure, f"{ratio:.2f} x: {spread(new, '/s')}", "3 x", ratio >= 3),
            Row("the same with ffa97f91", spread(old, "/s"))]
