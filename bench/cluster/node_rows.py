"""Asks, activations and eager grains, timed inside the processes of target_node.cc."""

from __future__ import annotations

import collections
import http.client
import json
import os
import time

from processes import Failure, Process, free_port
from stage import STARTS, Stage
from stages import PATIENCE, Programs

import instructions
from row import Row, at_most, of

RUNS = 5
EAGER_GRAINS = 10_000
NEW_GRAINS = 50_000
ASK_PAIRS = 15
LOCAL_ASKS = 500_000
REMOTE_ASKS = 3_000
COUNTED_ASKS = 50_000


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
                                                       "QUERN_ALLOW_OLD_NATS_SERVER=yes", f"QUERN_NODE=n{number}", os.fspath(programs.target_node)]))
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
    return [Row("10,000 eager grains: active again after the detection", "s", of(times), at_most(3)),
            Row("10,000 eager grains: control-plane writes", "", of(writes), at_most(25))]


def asks(programs: Programs) -> list[Row]:
    rows = []
    with programs.stage() as stage:
        asker = Nodes(programs, stage, 2).all[0]
        time.sleep(2)  # the time after which grains move to nodes that have joined
        for place, node, count, target in (("the same", "n1", LOCAL_ASKS, 1.3), ("another", "n2", REMOTE_ASKS, 1.1)):
            count //= programs.divide
            pairs = [[run(asker, f"ask {what} {node} {count}")[0] / count for what in ("grain", "actor")] for _ in range(ASK_PAIRS)]
            rows += [Row(f"time of a grain's ask over an actor's, on {place} node", "x", of(grain / actor for grain, actor in pairs), at_most(target),
                         is_small_cost=True),
                     Row(f"ask of a grain on {place} node", "ns", of(grain for grain, _ in pairs), note=f"a run has {count:,} asks")]
    return rows


def ask_instructions(programs: Programs) -> list[Row]:
    """Counts asks on one node only: a lone ask of another node mostly waits, and the spinning workers would be counted."""
    def count(further: str) -> int:
        commands = "".join(f"ask {what} n1 {1000 + COUNTED_ASKS * (what == further)}\n" for what in ("grain", "actor"))
        counted, output = instructions.total(programs.target_node, commands, {"QUERN_NODE": "n1", "QUERN_WORKERS": "1", "QUERN_LOG": "error"})
        if output.count("\ndone ") != 2:
            raise Failure("a node can ask under valgrind", output.splitlines())
        return counted

    base = count("")
    grain, actor = (of([(count(what) - base) / COUNTED_ASKS]) for what in ("grain", "actor"))
    return [Row("instructions of a grain's ask, on the same node", "instructions", grain, at_most(1.3), "an actor's", actor)]


def activate(programs: Programs, count: int) -> tuple[float, int]:
    """Returns the activations per second of a new cluster of so many nodes, and its writes besides renewals."""
    with programs.stage() as stage:
        nodes = Nodes(programs, stage, count)
        time.sleep(2.5)  # a new cluster writes once more in its first two seconds, even without grains
        before = nodes.writes()
        nanoseconds = run(nodes.all[0], f"activate plain {NEW_GRAINS}")[0]
        writes = nodes.writes() - before
        if (activated := sum(run(node, "tally")[0] for node in nodes.all)) != NEW_GRAINS:
            raise Failure("each grain is activated once", [f"{activated} activations of {NEW_GRAINS} grains"])
        return NEW_GRAINS / nanoseconds * 1e9, writes.total() - writes["lease"]


def activations(programs: Programs) -> list[Row]:
    alone, three = ([activate(programs, nodes) for _ in range(RUNS)] for nodes in (1, 3))
    return [Row("activations of one node", "grains/s", of(rate for rate, _ in alone)),
            Row("activations of three nodes together, which share the cores", "grains/s", of(rate for rate, _ in three)),
            Row(f"control-plane writes for {2 * RUNS * NEW_GRAINS:,} activations", "", of([sum(writes for _, writes in alone + three)]), at_most(0))]
