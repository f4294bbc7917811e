"""Clusters of ClusterNode (whole_node.cc) on three replicas of JetStream, and the steps that their cases share."""

from __future__ import annotations

import os
import pathlib
import re
import subprocess
import time

from history import History
from processes import Failure, Process, Skipped, free_port
from stage import Stage

PATIENCE = 120.0  # seconds for a start or a recovery: several elections and a lease, on a loaded machine
NAMES = ("n1", "n2", "n3")


def server_version(stage: Stage) -> list[int]:
    said = subprocess.run([stage.nats_server, "--version"], capture_output=True, text=True, check=True).stdout
    return [int(part) for part in re.findall(r"\d+", said)[:3]]


def need_current_server(stage: Stage) -> None:
    """Skips the case if the nats-server is too old for replicas. `./dev faults` also has a current one."""
    if (version := server_version(stage)) < [2, 12]:
        raise Skipped(f"it needs nats-server 2.12, and this is {'.'.join(map(str, version))}")


def free_port_pairs(count: int) -> list[int]:
    """Returns free ports whose successors are free, too."""
    return [free_port() for _ in range(count)]


class WholeCluster:
    """Three nodes that host counters, and a fourth one that asks them."""

    def __init__(self, stage: Stage, control_plane: str, *variables: str, arguments: tuple[str, ...] = ()) -> None:
        self.stage = stage
        self._arguments = arguments
        self.nodes: dict[str, Process] = {}
        self._variables = [f"QUERN_CONTROL_PLANE={control_plane}", f"QUERN_JOIN_TIMEOUT={PATIENCE:.0f}s", "QUERN_WORKERS=2",
                           *variables]

    def launch(self, name: str, *variables: str, arguments: tuple[str, ...] = ()) -> Process:
        program = os.fspath(pathlib.Path(self.stage.program).with_name("quern_whole_node"))
        environment = ["env", *self._variables, f"QUERN_NODE={name}", f"QUERN_DATA={self.stage.folder / name}", *variables]
        return self.stage.role("node", name, *self._arguments, *arguments, before=environment, program=program)

    def start(self, *names: str) -> None:
        begin = time.monotonic()
        self.nodes.update({name: self.launch(name) for name in names})
        for name in names:
            self.nodes[name].wait_for("joined the cluster", PATIENCE, "a node starts")
        self.stage.say(f"{', '.join(names)} joined after {time.monotonic() - begin:.1f} s")

    def start_all(self) -> None:
        self.start(*NAMES)
        self.client = self.launch("client", arguments=(f"history={self.stage.folder}/history",))
        self.client.wait_for("joined the cluster", PATIENCE, "a node without a server starts")
        self.serves()

    def serves(self) -> None:
        """Waits until every grain has saved again, and lets the history grow."""
        try:
            self.stage.check(self.client, PATIENCE)
        except Failure as failure:
            failure.shown += [line for node in self.nodes.values() for line in node.tail()]
            raise
        self.stage.work(self.client)

    def said(self, text: str) -> list[str]:
        return [line for node in (*self.nodes.values(), self.client) for line in node.said(text)]

    def history(self) -> History:
        """Ends the client, and returns what it has seen."""
        self.client.command("end", "written", PATIENCE, "a client can end")
        return History.read(self.stage.folder / "history")
