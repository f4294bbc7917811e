"""The processes of one fault case, and the steps that all cases share."""

from __future__ import annotations

import collections.abc
import os
import pathlib
import shutil
import time

from history import History
from machines import Machines
from processes import Broker, Failure, Process

# Lease times are divided by this: a lease of 5 s, which a loaded machine can still renew.
DIVIDE = 4
AGAIN = 20.0  # seconds until everything answers after a fault has passed; a loaded machine is slow
START = 60.0
ANSWERS = 500
BROKEN_PROMISES_SHOWN = 3

SERVES_AGAIN = "every grain answers again once the fault has passed"
STARTS = "a cluster starts"


class Stage:
    """The processes of one case, and its folder."""

    def __init__(self, program: pathlib.Path, nats_server: str, folder: pathlib.Path,
                 say: collections.abc.Callable[[str], None]) -> None:
        self.program = os.fspath(program)
        self.nats_server = nats_server
        self.folder = folder
        self.say = say
        self._processes: list[Process] = []
        self._brokers: list[Broker] = []
        self._machines: list[Machines] = []

    def machines(self, names: list[str]) -> Machines:
        self._machines.append(Machines(names))
        return self._machines[-1]

    def start(self, name: str, arguments: collections.abc.Sequence[str | bytes], before: collections.abc.Sequence[str] = ()) -> Process:
        """Starts a program, by way of the command `before` if there is one."""
        self._processes.append(Process(name, [*before, *arguments], group="--fork" in before))
        return self._processes[-1]

    def broker(self, port: int | None = None, configuration: str = "", host: str = "127.0.0.1",
               before: collections.abc.Sequence[str] = (), folder: pathlib.Path | None = None) -> Broker:
        broker = Broker(self.nats_server, folder or self.folder, port, configuration, host, before)
        self._brokers.append(broker)
        return broker

    def role(self, role: str, name: str, *options: str | bytes, before: collections.abc.Sequence[str] = (),
             program: str = "") -> Process:
        os.environ["QUERN_NATS_SERVER"] = self.nats_server
        return self.start(name, [program or self.program, role, f"id={name}", *options], before)

    def node(self, name: str, url: str, *options: str | bytes, divide: int = DIVIDE) -> Process:
        return self.role("node", name, f"url={url}", f"divide={divide}", *options)

    def nodes(self, url: str, count: int, divide: int = DIVIDE, options: collections.abc.Sequence[str] = ()) -> list[Process]:
        nodes = [self.node(f"n{i}", url, *options, divide=divide) for i in range(1, count + 1)]
        for node in nodes:
            node.wait_for("joined", START, STARTS)
        return nodes

    def client(self, url: str, *options: str, divide: int = DIVIDE, before: collections.abc.Sequence[str] = ()) -> Process:
        client = self.role("client", "client", f"url={url}", f"history={self.folder}/history", f"divide={divide}", *options,
                           before=before)
        client.wait_for("joined", START, STARTS)
        self.check(client, START)
        self.work(client)
        return client

    def check(self, client: Process, patience: float = AGAIN) -> None:
        begin = time.monotonic()
        client.command("check", "all answered", patience, SERVES_AGAIN)
        self.say(f"every grain has answered after {time.monotonic() - begin:.1f} s")

    def work(self, client: Process) -> None:
        """Adds asks to the history, so that a broken promise can show."""
        client.command(f"work {ANSWERS}", "worked", START, SERVES_AGAIN)

    def judge(self, client: Process) -> None:
        """Stops the client and compares its replies with the state that the grains have stored."""
        self.work(client)
        client.command("end", "written", 120, "a client can end")
        self.judge_history(History.read(self.folder / "history"))

    def judge_history(self, history: History) -> None:
        if history.unread:
            raise Failure("every grain can be read in the end", [f"g{grain}: {why}" for grain, why in history.unread.items()])
        if broken := history.broken():
            shown = []
            for one in broken[:BROKEN_PROMISES_SHOWN]:
                shown += [f"g{one.ask.grain}: {one.promise}: {one.against}", *history.around(one.ask)]
            raise Failure(f"{broken[0].promise} ({len(broken)} broken promises)", shown)
        self.say(f"{history.answered()} replies agree with the stored state")

    def save_logs(self, folder: pathlib.Path) -> None:
        """Copies the output of each process, and the histories."""
        folder.mkdir(parents=True, exist_ok=True)
        for number, process in enumerate(self._processes + [broker.process for broker in self._brokers if broker.process]):
            (folder / f"{number:02}-{process.name}.log").write_text("".join(f"{line}\n" for line in process.said("")))
        for history in filter(pathlib.Path.is_file, (self.folder / "history", self.folder / "locks")):
            shutil.copy(history, folder)

    def clear(self) -> None:
        for process in self._processes + [broker.process for broker in self._brokers if broker.process]:
            process.kill()
        for machines in self._machines:
            machines.remove()


def let_pass(stage: Stage, seconds: float, why: str) -> None:
    """Lets a fault last for a given time. A case waits for an event in another way."""
    stage.say(f"{seconds:.0f} s pass: {why}")
    time.sleep(seconds)


def expect(promise: str, holds: bool, shown: object) -> None:
    if not holds:
        raise Failure(promise, [str(shown)])
