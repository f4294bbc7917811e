"""A cluster of owner_node.cc with default settings, in which each node has a machine with its own host name and boot id."""

from __future__ import annotations

import collections.abc
import json
import os
import pathlib
import socket
import subprocess
import sys
import time
import typing
import uuid

import sidecar
from history import Ask, History
from lock_history import LockHistory
from machines import both_ways
from processes import Failure, Process
from stage import START, STARTS, Stage, expect

STORE = "store"
FIRST = ("n1", "n2", "n3")
COUNTERS = 12  # as in owner_node.cc, where the singleton has the next number
SINGLETON = COUNTERS
NUMBERS = 100
RECOVERY = 120.0  # seconds within which a cluster recovers by itself
POLL = 0.25
MOVES_WITHIN = 3  # leases after which work has left a node that cannot do it
CRITICAL = 5  # the exit code of quern check
# Runs a program under the host name $1 and with the boot id in the file $2.
DISGUISE = 'echo "$1" >/proc/sys/kernel/hostname && mount --bind "$2" /proc/sys/kernel/random/boot_id && shift 2 && exec "$@"'

Names = collections.abc.Collection[str]


class Tail:
    """Reads the whole lines that were appended to a file since the last call."""

    def __init__(self, path: pathlib.Path) -> None:
        path.touch()
        self._path = path
        self._offset = 0

    def read(self) -> str:
        with self._path.open("rb") as file:
            file.seek(self._offset)
            text = file.read()
        text = text[:text.rfind(b"\n") + 1]
        self._offset += len(text)
        return text.decode(errors="replace")


class DefaultCluster:
    """Machines are called n1, n2 and so on, as are their nodes. n1 begins with the lock and the singleton.

    Only addresses, names, the key, the data folder and the admin port are set, as in deploy/. Times are those of time.monotonic(),
    which is also the clock of the histories.
    """

    def __init__(self, stage: Stage, *variables: str, spare: Names = (), listen: str = "", light: bool = True,
                 arguments: Names = ()) -> None:
        """Unless `light` is off, nodes ask only twice a second, and do not parse the system's CAs in each attempt to reach NATS."""
        self.stage = stage
        self.machines = stage.machines([STORE, *FIRST, *spare])
        self.nodes: dict[str, Process] = {}  # by machine
        self.asks: list[Ask] = []
        self._held: list[tuple[float, str]] = []  # when the lock was held, and on which machine
        self._history = Tail(stage.folder / "history")
        self._locks = Tail(stage.folder / "locks")
        self._variables = (*variables, "SSL_CERT_FILE=/dev/null") if light else variables
        self._listen = listen
        self._arguments = arguments
        self._pause_ms = 500 if light else 100
        self._tool = pathlib.Path(stage.program).parents[2] / "tools" / "quern"
        subprocess.run([self._tool, "keys", stage.folder / "keys"], check=True, capture_output=True)
        self.start_store(STORE)

    # ---- Starting and ending

    def start_store(self, machine: str) -> None:
        (self.stage.folder / machine).mkdir(exist_ok=True)
        self.broker = self.stage.broker(host=self.machines.address(machine), before=self.machines.enter(machine),
                                        folder=self.stage.folder / machine)
        self.store = self.broker.start()

    def start_sidecar(self, machine: str) -> Process:
        self.machines.set_firewall(machine, sidecar.REDIRECT)
        proxy = self.stage.start(f"sidecar-{machine}", [sys.executable, "-B", sidecar.__file__], self.machines.enter(machine))
        proxy.wait_for("listens", START, "a sidecar starts")
        return proxy

    def launch(self, machine: str, *arguments: str, name: str = "", supervisor: collections.abc.Sequence[str] = ()) -> Process:
        """Starts a node in a new container. `name` is that of the node and of its host; by default it is the machine's."""
        folder = self.stage.folder
        boot_id = folder / f"{machine}.boot_id"
        if not boot_id.exists():
            boot_id.write_text(f"{uuid.uuid4()}\n")
        before = [*self.machines.enter(machine), "--uts", "sh", "-c", DISGUISE, "sh", name or machine, os.fspath(boot_id), "env",
                  f"QUERN_CONTROL_PLANE={self.broker.url()}", f"QUERN_NODE={name or machine}", f"QUERN_KEY_FILE={folder}/keys",
                  f"QUERN_LISTEN={self._listen or self.machines.address(machine)}:7000", f"QUERN_DATA={folder / machine}",
                  f"QUERN_ADMIN_LISTEN=unix:{folder}/{machine}.admin", "QUERN_WORKERS=2", "QUERN_ALLOW_CLEAR_TEXT_CREDENTIALS=yes",
                  *self._variables, *supervisor]
        program = os.fspath(pathlib.Path(self.stage.program).with_name("quern_owner_node"))
        self.nodes[machine] = self.stage.role("node", machine, f"folder={folder}", f"number={machine[1:]}", f"pause_ms={self._pause_ms}",
                                              *self._arguments, *arguments, before=before, program=program)
        return self.nodes[machine]

    def start(self, supervisor: collections.abc.Sequence[str] = ()) -> None:
        """Starts the first three nodes, and waits until all of them get answers. `supervisor` runs n1."""
        self.launch("n1", "spawns=yes", "writes=even", supervisor=supervisor).wait_for("spawned OK", START, STARTS)
        self.wait(lambda: bool(self._held), START, "the first node gets the lock")
        self.launch("n2", "writes=even")
        self.launch("n3")
        for machine in ("n2", "n3"):
            self.nodes[machine].wait_for("started", START, STARTS)
        # Each cluster has its own hash, so one of the nodes may get none of the counters.
        self.wait(lambda: len({ask.node for ask in self.asks if ask.code == "OK"}) > 1, START, "grains move to the nodes that join")
        self.await_back(FIRST, time.monotonic(), START)
        lease = next(row["value"] for row in self.get("n1", "/api/v1/config")[1]["settings"] if row["key"] == "lease")
        self.lease = float(lease.removesuffix("s"))

    def vanish(self, *machines: str) -> None:
        """Ends machines as a power cut does: no packet tells of it."""
        for machine in machines:
            self.machines.cut(both_ways(machine, self.machines.names))
        for machine in machines:
            self.nodes[machine].kill()

    # ---- The admin port

    def get(self, machine: str, path: str) -> tuple[bool, typing.Any]:
        """Returns whether the answer has the status 200, and its JSON or text. A port that is closed does not count as 200."""
        with socket.socket(socket.AF_UNIX) as connection:
            connection.settimeout(START)
            try:
                connection.connect(f"{self.stage.folder}/{machine}.admin")
                connection.sendall(f"GET {path} HTTP/1.0\r\nHost: localhost\r\n\r\n".encode())
                with connection.makefile("rb") as answer:
                    head, _, body = answer.read().partition(b"\r\n\r\n")
            except OSError as error:
                return False, str(error)
        return head[9:12] == b"200", json.loads(body) if body.startswith(b"{") else body.decode()

    def is_ready(self, machine: str) -> bool:
        return self.get(machine, "/ready")[0]

    def metric(self, machine: str, series: str) -> float:
        """Adds up the series that contain this text."""
        lines = self.get(machine, "/metrics")[1].splitlines()
        return sum(float(line.split()[-1]) for line in lines if series in line and not line.startswith("#"))

    def quern(self, machine: str, *arguments: str) -> tuple[int, str]:
        """Runs the tool against a node. Returns its exit code and all that it has printed, in one line."""
        done = subprocess.run([self._tool, *arguments, "--admin", f"unix:{self.stage.folder}/{machine}.admin"], text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False, timeout=2 * RECOVERY)
        return done.returncode, " ".join(done.stdout.split())

    # ---- Waiting

    def _read(self) -> None:
        self.asks += [ask for asks in History.parse(self._history.read()).asks.values() for ask in asks if ask.code != "PENDING"]
        self._held += [(int(line.split()[3]) / 1e6, f"n{line.split()[4]}") for line in self._locks.read().splitlines()]

    def asked_by(self, machines: Names, since: float) -> list[Ask]:
        """Returns the asks that these nodes have sent since then, and that have ended."""
        self._read()
        numbers = {int(machine[1:]) for machine in machines}
        return [ask for ask in self.asks if ask.sent >= since * 1e6 and ask.id % NUMBERS in numbers]

    def failure(self, promise: str, shown: collections.abc.Iterable[str] = ()) -> Failure:
        return Failure(promise, [*shown, *(line for node in self.nodes.values() for line in node.tail()[-6:])])

    def wait(self, holds: collections.abc.Callable[[], bool], patience: float, promise: str) -> None:
        end = time.monotonic() + patience
        while True:
            is_last = time.monotonic() > end
            self._read()
            if holds():
                return
            if is_last:
                raise self.failure(promise, [f"it has not happened within {patience:.0f} s"])
            time.sleep(POLL)

    def keep(self, holds: collections.abc.Callable[[], bool], seconds: float, promise: str) -> None:
        """Lets a fault last, and checks a promise every second."""
        self.stage.say(f"for {seconds:.0f} s: {promise}")
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            if not holds():
                raise self.failure(promise)
            time.sleep(1)

    def await_grain_on(self, name: str) -> None:
        self.nodes["n3"].command(f"find {name}", "> found", START, f"{name} gets grains")

    def back_at(self, machines: Names, since: float) -> dict[str, float | None]:
        """Returns when each grain, the singleton and the lock were first back for these nodes after `since`, or None."""
        first: dict[str, float | None] = {}
        for machine in machines:
            first |= {f"g{grain} for {machine}": None for grain in range(SINGLETON + 1)}
            for ask in reversed(self.asked_by([machine], since)):
                if ask.code == "OK" and ask.grain <= SINGLETON:
                    first[f"g{ask.grain} for {machine}"] = ask.answered / 1e6
        return first | {"the lock": next((at for at, holder in self._held if at >= since and holder in machines), None)}

    def await_back(self, machines: Names, since: float, bound: float = RECOVERY) -> float:
        """Waits until every grain and the singleton answer each of these nodes and one holds the lock, and until every grain has saved.

        Returns the time at which the former held, which must be at most `bound` seconds after `since`.
        """
        promise = f"every grain, the singleton and the lock are back within {bound:.0f} s"
        try:
            self.wait(lambda: None not in self.back_at(machines, since).values(), since + bound + 1 - time.monotonic(), promise)
        except Failure:
            missing = [what for what, at in self.back_at(machines, since).items() if at is None]
            errors = [str(ask) for ask in self.asked_by(machines, since) if ask.code != "OK"]
            raise self.failure(promise, [f"missing: {', '.join(missing)}", *errors[-2:]]) from None
        back, last = max((at, what) for what, at in self.back_at(machines, since).items() if at is not None)
        self.stage.say(f"everything is back for {', '.join(machines)} after {back - since:.1f} s; the last was {last}")
        if back - since > bound:
            raise self.failure(promise)
        self.wait(lambda: self.saved(machines, since) >= set(range(COUNTERS)), START, "every grain saves again")
        return back

    def saved(self, machines: Names, since: float) -> set[int]:
        """Returns the counters that have acknowledged a write which these nodes have sent since then."""
        return {ask.grain for ask in self.asked_by(machines, since) if ask.verb == "add" and ask.code == "OK"}

    def expect_none(self, promise: str, asks: collections.abc.Iterable[Ask]) -> None:
        if wrong := list(asks):
            raise self.failure(promise, [f"{len(wrong)} asks; the first and the last:", str(wrong[0]), str(wrong[-1])])

    def expect_work_has_left(self, machine: str, since: float) -> None:
        """Checks that the other nodes have served everything, from MOVES_WITHIN leases after the beginning of a fault until now."""
        others = [other for other in self.nodes if other != machine]
        settled = since + MOVES_WITHIN * self.lease
        affected = [ask for ask in self.asked_by(others, since) if ask.code != "OK" or ask.node == machine]
        expect("the fault affects some asks", bool(affected), machine)
        self.stage.say(f"the last ask that failed or reached {machine} was sent after {max(ask.sent for ask in affected) / 1e6 - since:.1f} s")
        self.expect_none(f"work leaves {machine} within {MOVES_WITHIN} leases, and stays away",
                         (ask for ask in affected if ask.sent > settled * 1e6))
        expect("the other nodes save", bool(self.saved(others, settled)), others)

    def evictions(self, machines: Names) -> list[str]:
        return [line for machine in machines for line in self.nodes[machine].said("evicted from the view")]

    # ---- The verdict

    def rest(self) -> None:
        for node in self.nodes.values():
            if node.running() and node.said("started"):
                node.command("rest", "> rests", START, "every ask ends")

    def history(self, reader: str = "n3") -> History:
        """Returns all asks so far, with the present state of each counter that was asked."""
        self._read()
        grains = {*range(COUNTERS), *(ask.grain for ask in self.asks)} - {SINGLETON}
        self.nodes[reader].command(f"dump {' '.join(map(str, grains))}", "> written", 2 * RECOVERY, "every grain can be read in the end")
        history = History.parse(Tail(self.stage.folder / "history").read())
        expect("the state of every grain is known", {*history.kept, *history.unread} == grains, history.kept.keys())
        return history

    def judge(self, reader: str = "n3", exempt: collections.abc.Callable[[Ask], bool] = lambda _: False) -> None:
        """Checks that the asks of all nodes are linearizable, and that the lock never had two holders."""
        self.rest()
        locks = LockHistory((self.stage.folder / "locks").read_text().splitlines())
        history = self.history(reader).without(exempt)
        if overlaps := locks.overlaps():
            raise Failure("a lock has one holder at a time", [*overlaps[:3], f"and {len(history.broken())} asks break a promise"])
        self.stage.judge_history(history)
        self.stage.say(f"the history is linearizable, and the {locks.grants()} grants of the lock do not overlap")
