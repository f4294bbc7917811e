"""The datacenters eu and us with a nats-server each, and a global control plane. Each node and server has a machine."""

from __future__ import annotations

import collections.abc
import os
import pathlib
import re
import subprocess
import sys
import time

from history import Ask, History
from lock_history import LockHistory
from machines import Link, Machines, both_ways
from postgres_server import PostgresServer, url_of
from processes import Broker, Failure, Process
from stage import ANSWERS, Stage, expect

GLOBAL = "global"
DATABASE = "database"
DATACENTERS = ("eu", "us")
PATIENCE = 120.0  # seconds: TCP backs off during a cut, and a loaded machine is slow
MACHINES_PER_DATACENTER = 6  # for nodes; most cases use two of them
ADMIN = "127.0.0.1:7100"


def nodes_of(datacenter: str, count: int = MACHINES_PER_DATACENTER) -> list[str]:
    return [f"{datacenter}-{number + 1}" for number in range(count)]


def machines_of(site: str) -> list[str]:
    """Returns the machines of a datacenter, or that of the global control plane or database."""
    return [site] if site in (GLOBAL, DATABASE) else [site, *nodes_of(site)]


def links_between(site: str, *others: str) -> list[Link]:
    return [link for machine in machines_of(site) for other in others for link in both_ways(machine, machines_of(other))]


class TwoDatacenters:
    """The oldest node of each datacenter asks all counters all the time, and takes the commands of datacenter_node.cc.

    Without a lease the nodes have the default settings. The asker of the datacenter `reader` saves only in check().
    With `postgres`, the state of global grains is in a server on the machine DATABASE. `prepare` may start
    further servers, and returns further settings. With `max_age_ms`, the asker in "us" makes local reads.
    """

    def __init__(self, stage: Stage, lease: float | None = 5, mirrored: bool = False, timeout_ms: int = 500, size: int = 2,
                 reader: str = "", postgres: bool = False, pause_ms: int = 10, max_age_ms: int = 0,
                 prepare: collections.abc.Callable[[Machines], dict[str, str]] = lambda _: {}) -> None:
        self.stage = stage
        self.lease = lease or 20
        self._settings = {"LEASE": f"{lease}s", "JOIN_TIMEOUT": f"{PATIENCE}s"} if lease else {}
        self._size = size
        self._reader = reader
        self._max_age_ms = max_age_ms
        self._askers: dict[str, str] = {}
        self.machines = stage.machines([machine for site in (GLOBAL, *DATACENTERS, DATABASE) for machine in machines_of(site)])
        if postgres:
            database = PostgresServer(stage, self.machines, DATABASE)
            database.create()
            self._settings["GLOBAL_STATE_STORE"] = url_of(database)
        self._settings |= prepare(self.machines)
        self.brokers = {site: self._start_broker(site) for site in (GLOBAL, *DATACENTERS)}
        self.nodes: dict[str, Process] = {}
        self._arguments = ["state=mirrored" if mirrored else "state=global", f"timeout_ms={timeout_ms}", f"pause_ms={pause_ms}"]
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
        self.start_nodes(*(nodes_of(datacenter)[0] for datacenter in datacenters), ask=True)
        self.start_nodes(*(name for datacenter in datacenters for name in nodes_of(datacenter, self._size)[1:]))

    def start_nodes(self, *names: str, ask: bool = False) -> None:
        """Starts nodes. With `ask`, each becomes the asker of its datacenter."""
        program = os.fspath(pathlib.Path(self.stage.program).with_name("quern_datacenter_node"))
        for name in names:
            datacenter = name.partition("-")[0]
            variables = {"DATACENTER": datacenter, "NODE": name, "CONTROL_PLANE": self.brokers[datacenter].url(),
                         "GLOBAL_CONTROL_PLANE": self.brokers[GLOBAL].url(), "LISTEN": f"{self.machines.address(name)}:7000",
                         "ADMIN_LISTEN": ADMIN, "ADMIN_WRITABLE": "yes",
                         "INSECURE": "yes", "WORKERS": "1", "DATA": f"{self.stage.folder / name}",
                         **self._settings}
            arguments = list(self._arguments)
            if ask:
                self._askers[datacenter] = name
                self._histories.append(self.stage.folder / f"history-{len(self._histories)}")
                arguments += [f"history={self._histories[-1]}", f"first_id={10 * len(self._histories)}", f"members={self._size}"]
                arguments += ["asks_per_add=1000000000"] if datacenter == self._reader else []
                arguments += [f"max_age_ms={self._max_age_ms}"] if datacenter == "us" else []
            before = [*self.machines.enter(name), "env", *(f"QUERN_{key}={value}" for key, value in variables.items())]
            self.nodes[name] = self.stage.role("node", name, *arguments, before=before, program=program)
        for name in names:
            self.nodes[name].wait_for("joined the cluster", PATIENCE, "a node starts")

    def kill(self, datacenter: str) -> None:
        for name in nodes_of(datacenter, self._size):
            self.nodes[name].kill()

    def vanish(self, *names: str) -> None:
        """Ends nodes as a loss of power does: no packet tells the others."""
        self.machines.cut([link for name in names for link in both_ways(name, self.machines.names)])
        for name in names:
            self.nodes[name].kill()

    def await_grains_on(self, *names: str) -> None:
        """Waits until each of these nodes has answered an ask, so that a fault there hits a grain."""
        deadline = time.monotonic() + PATIENCE
        while not all(any(f"\t{name}\n" in path.read_text(errors="replace") for path in self._histories) for name in names):
            expect("grains are spread over the nodes", time.monotonic() < deadline, names)
            self.serves()

    def is_ready(self, name: str) -> bool:
        return self._admin_status(name, "'GET', '/ready'") == 200

    def accept_loss(self, name: str) -> None:
        """Accepts the loss that the node finds, if there is one."""
        for loss in re.findall(r"quern accept-loss (\w{12})", self.quern(name, "accept-loss")[1]):
            code, said = self.quern(name, "accept-loss", loss)
            expect("a loss can be accepted", code == 0, said)

    def quern(self, name: str, *arguments: str) -> tuple[int, str]:
        """Runs the tool on the machine of a node. Returns its exit code and all that it has printed, in one line."""
        tool = pathlib.Path(self.stage.program).parents[2] / "tools" / "quern"
        done = subprocess.run([*self.machines.enter(name), tool, *arguments, "--admin", ADMIN], text=True, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, check=False, timeout=PATIENCE)
        return done.returncode, " ".join(done.stdout.split())

    def _admin_status(self, name: str, request: str) -> int:
        fetch = f"import http.client as h; c = h.HTTPConnection({ADMIN!r}); c.request({request}); print(c.getresponse().status)"
        answer = subprocess.run([*self.machines.enter(name), sys.executable, "-c", fetch], check=True, capture_output=True, text=True,
                                timeout=PATIENCE)
        return int(answer.stdout)

    def asks_so_far(self) -> list[Ask]:
        return [ask for asks in self._merge(self._histories).asks.values() for ask in asks]

    def command(self, datacenter: str, line: str, answer: str, promise: str) -> str:
        """Returns what follows `answer` in the line that the asker of the datacenter prints."""
        asker = self._askers[datacenter]
        try:
            return self.nodes[asker].command(line, f"> {answer}", PATIENCE, promise).partition(f"> {answer}")[2].strip()
        except Failure as failure:
            failure.shown += [line for name, node in self.nodes.items() if name != asker for line in node.tail()]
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

    def judge_locks(self) -> None:
        # A kill may have cut the last line of a file.
        files = self.stage.folder.glob("history-*.locks")
        locks = LockHistory(line for path in files for line in path.read_text().split("\n")[:-1])
        expect("a global lock has one holder, and its tokens rise", not locks.overlaps(), locks.overlaps()[:3])
        self.stage.say(f"{locks.grants()} grants of the global lock, none at the same time")

    def judge(self) -> History:
        """Ends the askers, and checks their merged histories."""
        history = self.end()
        self.stage.judge_history(history)
        return history

    def end(self) -> History:
        """Ends the askers, and merges their histories. The state that the last one has read counts."""
        self.serves()
        for datacenter in DATACENTERS:
            self.command(datacenter, "end", "written", "an asker can end")
        return self._merge(sorted(self._histories, key=lambda path: path.stat().st_mtime_ns))

    @staticmethod
    def _merge(paths: list[pathlib.Path]) -> History:
        # A kill may have cut the last line of a file.
        return History.parse("".join(path.read_text(errors="replace").rpartition("\n")[0] + "\n" for path in paths))
