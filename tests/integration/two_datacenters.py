"""The datacenters eu and us with two nodes and a nats-server each, and a global control plane: seven machines."""

from __future__ import annotations

import os
import pathlib

from history import History
from machines import Link, both_ways
from processes import Broker, Failure, Process
from stage import ANSWERS, Stage, expect

GLOBAL = "global"
DATACENTERS = ("eu", "us")
PATIENCE = 120.0  # seconds: TCP backs off during a cut, and a loaded machine is slow


def nodes_of(datacenter: str) -> list[str]:
    return [f"{datacenter}-1", f"{datacenter}-2"]


def machines_of(site: str) -> list[str]:
    """Returns the machines of a datacenter, or that of the global control plane."""
    return [site] if site == GLOBAL else [site, *nodes_of(site)]


def links_between(site: str, *others: str) -> list[Link]:
    return [link for machine in machines_of(site) for other in others for link in both_ways(machine, machines_of(other))]


class TwoDatacenters:
    """The first node of each datacenter asks all counters all the time, and takes the commands of datacenter_node.cc."""

    def __init__(self, stage: Stage, lease: float = 5, mirrored: bool = False, timeout_ms: int = 500) -> None:
        self.stage = stage
        self.lease = lease
        self.machines = stage.machines([machine for site in (GLOBAL, *DATACENTERS) for machine in machines_of(site)])
        self.brokers = {site: self._start_broker(site) for site in (GLOBAL, *DATACENTERS)}
        self.nodes: dict[str, Process] = {}
        self._arguments = ["state=mirrored" if mirrored else "state=global", f"timeout_ms={timeout_ms}"]
        self._histories: list[pathlib.Path] = []
        self.start(*DATACENTERS)
        self.serves()

    def _start_broker(self, site: str) -> Broker:
        (self.stage.folder / site).mkdir()
        broker = self.stage.broker(host=self.machines.address(site), before=self.machines.enter(site), folder=self.stage.folder / site)
        broker.start()
        return broker

    def start(self, *datacenters: str) -> None:
        """Starts the nodes of these datacenters, or starts them again."""
        program = os.fspath(pathlib.Path(self.stage.program).with_name("quern_datacenter_node"))
        names = [(datacenter, name) for datacenter in datacenters for name in nodes_of(datacenter)]
        for datacenter, name in names:
            variables = {"DATACENTER": datacenter, "NODE": name, "CONTROL_PLANE": self.brokers[datacenter].url(),
                         "GLOBAL_CONTROL_PLANE": self.brokers[GLOBAL].url(), "LISTEN": f"{self.machines.address(name)}:7000",
                         "INSECURE": "yes", "LEASE": f"{self.lease}s", "JOIN_TIMEOUT": f"{PATIENCE}s", "WORKERS": "1"}
            arguments = list(self._arguments)
            if name.endswith("-1"):
                self._histories.append(self.stage.folder / f"history-{len(self._histories)}")
                arguments += [f"history={self._histories[-1]}", f"first_id={10 * len(self._histories)}"]
            before = [*self.machines.enter(name), "env", *(f"QUERN_{key}={value}" for key, value in variables.items())]
            self.nodes[name] = self.stage.role("node", name, *arguments, before=before, program=program)
        for _, name in names:
            self.nodes[name].wait_for("joined the cluster", PATIENCE, "a node starts")

    def kill(self, datacenter: str) -> None:
        for name in nodes_of(datacenter):
            self.nodes[name].kill()

    def command(self, datacenter: str, line: str, answer: str, promise: str) -> str:
        """Returns what follows `answer` in the line that the asker of the datacenter prints."""
        try:
            return self.nodes[f"{datacenter}-1"].command(line, f"> {answer}", PATIENCE, promise).partition(f"> {answer}")[2].strip()
        except Failure as failure:
            failure.shown += [line for name, node in self.nodes.items() if name != f"{datacenter}-1" for line in node.tail()]
            raise

    def await_holder(self, asker: str, home: str, holder: str, promise: str) -> int:
        """Returns the generation of the home."""
        return int(self.command(asker, f"holder {home} {holder}", "held", promise))

    def check(self, datacenter: str, home: str, promise: str) -> None:
        """Waits until the grains of a home, or "all", have saved for a caller in the datacenter."""
        self.command(datacenter, f"check {home}", "all answered", promise)

    def serves(self) -> None:
        """Waits until all grains answer in both datacenters, and lets the histories grow."""
        for datacenter in DATACENTERS:
            self.check(datacenter, "all", "every grain answers in each datacenter once the fault has passed")
        self.command("us", f"work {ANSWERS // 5}", "worked", "grains continue to answer")

    def expect_own_grains_to_work(self, *datacenters: str) -> None:
        for datacenter in datacenters:
            status = self.command(datacenter, "own", "own", "an ask ends")
            expect("a kind with one grain per datacenter needs nothing outside", status == "OK", status)

    def judge(self) -> History:
        """Ends the askers, and checks their merged histories. The state that the last one has read counts."""
        self.serves()
        for datacenter in DATACENTERS:
            self.command(datacenter, "end", "written", "an asker can end")
        paths = sorted(self._histories, key=lambda path: path.stat().st_mtime_ns)
        # A kill may have cut the last line of a file.
        history = History.parse("".join(path.read_text(errors="replace").rpartition("\n")[0] + "\n" for path in paths))
        self.stage.judge_history(history)
        return history
