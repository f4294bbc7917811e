"""Kills nodes with schedules and outboxes on a real nats-server: first one, then all of them with the server.
Then it kills a single process that keeps its state in SQLite.

schedules_test.py PROGRAM [--measure]

With --measure it prints how long reminders take to set and to load instead.
"""

from __future__ import annotations

import collections.abc
import contextlib
import pathlib
import sqlite3
import sys
import tempfile
import time

import processes

PATIENCE = 120.0
DIARIES = 10
TICKS_PER_SECOND = 5


class Cluster:
    def __init__(self, program: str, broker: processes.Broker) -> None:
        self.program = program
        self.broker = broker
        self.nodes: list[processes.Process] = []
        self.started = 0
        self.store = [f"QUERN_CONTROL_PLANE={broker.url()}"]

    def start(self, count: int, lease: str = "4s") -> None:
        for _ in range(count):
            self.started += 1
            name = f"node-{self.started}"
            settings = [*self.store, f"QUERN_NODE={name}", f"QUERN_LEASE={lease}", "QUERN_WORKERS=2"]
            self.nodes.append(processes.Process(name, ["env", *settings, self.program]))
            self.nodes[-1].wait_for("started: OK", PATIENCE, "a node starts")

    def kill_all(self) -> None:
        while self.nodes:
            self.nodes.pop().kill()

    def ask(self, command: str) -> str:
        return self.nodes[-1].command(command, "answer: ", PATIENCE, f"{command} is answered").partition("answer: ")[2]

    def until(self, command: str, holds: collections.abc.Callable[[str], bool], promise: str) -> str:
        end = time.monotonic() + PATIENCE
        while not holds(answer := self.ask(command)):
            if answer == "broken" or time.monotonic() > end:
                raise processes.Failure(promise, [f"{command}: {answer}", *self.nodes[-1].tail()])
            time.sleep(0.2)
        return answer


def set_schedules(cluster: Cluster) -> float:
    """Returns a time after the schedules were set."""
    cluster.until(f"set {DIARIES}", lambda answer: answer == "done", "schedules are set")
    return time.monotonic()


def check_ticks(cluster: Cluster, set_at: float, event: str) -> None:
    due = int((time.monotonic() - set_at) * TICKS_PER_SECOND) + 5
    promise = f"no tick is lost or applied twice when {event}"
    print(f"{promise}:", cluster.until(f"ticks {DIARIES}", lambda answer: answer.isdigit() and int(answer) >= due, promise))


def wake_ups_in(path: str) -> int:
    with contextlib.closing(sqlite3.connect(f"file:{path}?mode=ro", uri=True)) as database:
        return int(database.execute("SELECT count(wake_ns) FROM grain_state").fetchone()[0])


def check_sales(cluster: Cluster, wake_ups: collections.abc.Callable[[], int] = lambda: 0) -> None:
    """Needs a single node. A call of a till would make it send, so the book is read first.

    `wake_ups` counts those that a store keeps with the states, and not as entries.
    """
    early = cluster.until("booked", str.isdigit, "the book has each sale once and in order")
    cluster.until("entries", lambda answer: answer == str(DIARIES) and wake_ups() == 0, "all wake-ups end")
    booked = cluster.until("booked", str.isdigit, "the book has each sale once and in order")
    sold = cluster.until("sold", str.isdigit, "the tills answer")
    if booked != sold:
        raise processes.Failure("no message is stranded", [f"sold {sold}, booked {booked}"])
    print(f"no message is stranded: {sold} sold and booked; {early} were booked at the start")


def kill(cluster: Cluster, folder: str) -> None:
    cluster.start(3)
    set_at = set_schedules(cluster)
    cluster.until("sell 200", lambda answer: answer == "done", "tills sell")
    cluster.nodes.pop(0).kill()
    check_ticks(cluster, set_at, "a node is killed")

    cluster.until("sell 400", lambda answer: answer == "done", "tills sell again")
    cluster.kill_all()
    assert cluster.broker.process is not None
    cluster.broker.process.kill()
    cluster.broker.start()
    cluster.start(1)
    check_sales(cluster)
    check_ticks(cluster, set_at, "everything is killed")

    cluster.kill_all()
    cluster.store = ["QUERN_CONTROL_PLANE=embedded", f"QUERN_DATA={folder}/sqlite"]
    cluster.start(1)
    set_at = set_schedules(cluster)
    cluster.until("sell 400", lambda answer: answer == "done", "tills sell in one process")
    cluster.kill_all()
    cluster.start(1)
    check_sales(cluster, lambda: wake_ups_in(f"{folder}/sqlite/state.db"))
    check_ticks(cluster, set_at, "a single process is killed")


def measure(cluster: Cluster) -> None:
    cluster.start(1, lease="20s")
    for count in (10_000, 80_000, 10_000):
        print(f"set {count} more:", cluster.ask(f"fill {count}"))
    cluster.kill_all()
    cluster.start(1, lease="20s")
    print("first listing after a kill:", cluster.until("count", lambda answer: answer.endswith(" ms"), "the schedules are listed"))
    print("second listing:", cluster.ask("count"))
    due = int(cluster.ask("burst 10000")) / 1000
    cluster.until("confirmed", lambda answer: answer == "10000", "a burst of ticks is delivered")
    print(f"10000 ticks that are due together: {time.time() - due:.1f} s")


def main() -> int:
    server = processes.find_nats_server()
    if server is None:
        return 77
    with tempfile.TemporaryDirectory(prefix="quern-schedules-") as folder:
        cluster = Cluster(sys.argv[1], processes.Broker(server, pathlib.Path(folder)))
        try:
            cluster.broker.start()
            if "--measure" in sys.argv:
                measure(cluster)
            else:
                kill(cluster, folder)
        except processes.Failure as failure:
            print(f"BROKEN: {failure}", *failure.shown, sep="\n")
            return 1
        finally:
            cluster.kill_all()
            cluster.broker.stop()
    return 0


if __name__ == "__main__":
    sys.exit(main())
