"""The faults of a cluster, and the behaviour that users may expect during each. Each case is one function."""

from __future__ import annotations

import collections.abc
import dataclasses
import os
import pathlib
import signal
import subprocess
import time

from history import History
from processes import Broker, Failure, Process, Refuser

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

    def broker(self, port: int | None = None, configuration: str = "") -> Broker:
        broker = Broker(self.nats_server, self.folder, port, configuration)
        self._brokers.append(broker)
        return broker

    def role(self, role: str, name: str, *options: str | bytes, before: collections.abc.Sequence[str] = (),
             program: str = "") -> Process:
        os.environ["QUERN_NATS_SERVER"] = self.nats_server
        process = Process(name, [*before, program or self.program, role, f"id={name}", *options])
        self._processes.append(process)
        return process

    def node(self, name: str, url: str, *options: str | bytes, divide: int = DIVIDE) -> Process:
        return self.role("node", name, f"url={url}", f"divide={divide}", *options)

    def nodes(self, url: str, count: int, divide: int = DIVIDE) -> list[Process]:
        nodes = [self.node(f"n{i}", url, divide=divide) for i in range(1, count + 1)]
        for node in nodes:
            node.wait_for("joined", START, STARTS)
        return nodes

    def client(self, url: str, *options: str, divide: int = DIVIDE) -> Process:
        client = self.role("client", "client", f"url={url}", f"history={self.folder}/history", f"divide={divide}", *options)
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
        history = History.read(self.folder / "history")
        if history.unread:
            raise Failure("every grain can be read in the end", [f"g{grain}: {why}" for grain, why in history.unread.items()])
        if broken := history.broken():
            shown = []
            for one in broken[:BROKEN_PROMISES_SHOWN]:
                shown += [f"g{one.ask.grain}: {one.promise}: {one.against}", *history.around(one.ask)]
            raise Failure(f"{broken[0].promise} ({len(broken)} broken promises)", shown)
        self.say(f"{history.answered()} replies agree with the stored state")

    def clear(self) -> None:
        for process in self._processes + [broker.process for broker in self._brokers if broker.process]:
            process.kill()


@dataclasses.dataclass(frozen=True)
class Case:
    name: str
    about: str
    quick: bool
    play: collections.abc.Callable[[Stage], None]


CASES: dict[str, Case] = {}


def case(quick: bool) -> collections.abc.Callable[[collections.abc.Callable[[Stage], None]], None]:
    def register(play: collections.abc.Callable[[Stage], None]) -> None:
        assert play.__doc__
        CASES[play.__name__] = Case(play.__name__, play.__doc__.splitlines()[0].rstrip("."), quick, play)
    return register


def let_pass(stage: Stage, seconds: float, why: str) -> None:
    """Lets a fault last for a given time. A case waits for an event in another way."""
    stage.say(f"{seconds:.0f} s pass: {why}")
    time.sleep(seconds)


# --- the broker ------------------------------------------------------------------------------------------------------


@case(quick=True)
def broker_restarts(stage: Stage) -> None:
    """The broker is killed and started again at once."""
    broker = stage.broker()
    broker.start()
    stage.nodes(broker.url(), 2)
    client = stage.client(broker.url())
    assert broker.process is not None
    broker.process.kill()
    broker.start()
    stage.check(client)
    stage.judge(client)


@case(quick=False)
def broker_away_for_long(stage: Stage) -> None:
    """The broker is away for longer than it keeps the records of leases."""
    divide = 20
    broker = stage.broker()
    broker.start()
    nodes = stage.nodes(broker.url(), 3, divide)
    client = stage.client(broker.url(), divide=divide)
    broker.stop()
    let_pass(stage, 13, "the records of leases are kept for 10 s")
    broker.start()
    stage.check(client)
    for process in [*nodes, client]:
        if evicted := process.said("evicted"):
            raise Failure("no member is evicted while the broker is away", [f"{process.name}: {evicted[0]}", *process.tail()])
    stage.judge(client)


@case(quick=True)
def handshake_refused(stage: Stage) -> None:
    """Something accepts connections at the broker's port and hangs up, before the broker starts and while it is away."""
    broker = stage.broker()
    refuser = Refuser(broker.port)
    node = stage.node("n1", broker.url())
    refuser.refuse(3, START)
    refuser.close()
    broker.start()
    node.wait_for("joined", AGAIN, "a node tries to connect until the server answers")
    client = stage.client(broker.url())
    stage.say("the broker is replaced by something that hangs up")
    broker.stop()
    refuser = Refuser(broker.port)
    refuser.refuse(10, START)
    refuser.close()
    broker.start()
    stage.check(client)
    stage.judge(client)


@case(quick=True)
def wrong_password(stage: Stage) -> None:
    """The broker refuses the password for some seconds, then takes it again."""
    broker = stage.broker()

    def take(password: str) -> None:
        broker.write(f"authorization {{ user: quern, password: {password} }}")

    take("right")
    process = broker.start()
    url = broker.url("quern:right@")
    nodes = stage.nodes(url, 2)
    client = stage.client(url)
    take("wrong")
    process.signal(signal.SIGHUP)
    process.wait_for("authentication error", AGAIN, "a refused client tries again", times=20)
    take("right")
    process.signal(signal.SIGHUP)
    stage.say("the password is right again")
    stage.check(client)
    for member in [*nodes, client]:
        if told := member.said("right@"):
            raise Failure("a password is not logged", told[:1])
    stage.judge(client)


def supervised(stage: Stage, *options: str, before: collections.abc.Sequence[str] = ()) -> tuple[Process, str, int]:
    """Starts a nats-server under quern::cluster::NatsServer. Returns the process, the url and the server's process id."""
    broker = stage.role("broker", "broker", f"folder={stage.folder}/nats", *options, before=before)
    words = broker.wait_for("serves nats:", START, "nats-server starts").split()
    return broker, words[1], int(words[2])


@case(quick=True)
def broker_hangs(stage: Stage) -> None:
    """The broker stops answering without ending."""
    broker, url, pid = supervised(stage, "hang_ms=2000")
    stage.nodes(url, 2)
    client = stage.client(url)
    os.kill(pid, signal.SIGSTOP)
    broker.wait_for("serves again", START, "a broker that hangs is killed and started again")
    stage.check(client)
    stage.judge(client)


@case(quick=False)
def disk_full(stage: Stage) -> None:
    """The broker's disk is full for a while."""
    disk = stage.folder / "nats"
    disk.mkdir()
    # The file system belongs to the broker's process and disappears with it.
    own = ["unshare", "-m" if os.getuid() == 0 else "-Urm", "sh", "-c",
           'mount -t tmpfs -o size=24m tmpfs "$0" && exec "$@"', os.fspath(disk)]
    if subprocess.run([*own, "true"], check=False).returncode != 0:
        stage.say("skipped: this needs the right to mount a small file system")
        return
    broker, url, _ = supervised(stage, "hang_ms=3000", before=own)
    stage.nodes(url, 3)
    client = stage.client(url)
    filler = pathlib.Path(f"/proc/{broker.pid}/root{disk}/filler")
    with filler.open("wb", buffering=0) as file:
        try:
            while True:
                file.write(b"x" * 4096)
        except OSError as full:
            stage.say(f"the disk is full: {full.strerror}")
    let_pass(stage, 6, "the disk is full")
    filler.unlink()
    stage.say("the disk has space again")
    broker.wait_for("serves again", START, "a broker is restarted after its disk was full")
    stage.check(client, 2 * AGAIN)
    stage.judge(client)


# --- members ---------------------------------------------------------------------------------------------------------


@case(quick=True)
def member_killed(stage: Stage) -> None:
    """One of two members is killed, and another one joins."""
    broker = stage.broker()
    broker.start()
    nodes = stage.nodes(broker.url(), 2)
    client = stage.client(broker.url())
    nodes[0].kill()
    stage.check(client)
    stage.node("n3", broker.url()).wait_for("joined", START, "a member can join")
    stage.check(client)
    stage.judge(client)


@case(quick=False)
def rolling_upgrade(stage: Stage) -> None:
    """Three members of the first version are replaced one by one, and one is rolled back. No ask fails."""
    old = os.environ.get("QUERN_OLD_NODE")
    if not old:
        raise Failure("the old node is built", ["./dev faults rolling_upgrade builds it, and sets QUERN_OLD_NODE"])
    broker = stage.broker()
    broker.start()

    def start(name: str, program: str) -> Process:
        node = stage.role("node", name, f"url={broker.url()}", f"divide={DIVIDE}", program=program)
        node.wait_for("joined", START, "members of two versions form a cluster")
        return node

    nodes = {name: start(name, old) for name in ("n1", "n2", "n3")}
    client = stage.client(broker.url())
    for name, program in (("n1", ""), ("n2", ""), ("n3", ""), ("n2", old), ("n2", "")):
        stage.say(f"{name} is replaced by the {'old' if program else 'new'} version")
        if nodes[name].end() != 0:
            raise Failure("a member leaves in order", nodes[name].tail())
        stage.work(client)
        nodes[name] = start(name, program)
        let_pass(stage, 3, "grains move to it, once no old member is left")
    stage.judge(client)
    history = History.read(stage.folder / "history")
    if failed := [ask for asks in history.asks.values() for ask in asks if ask.code != "OK"]:
        raise Failure(f"no ask fails during an upgrade ({len(failed)} did)", history.around(failed[0]))
    stall = max(ask.answered - ask.sent for asks in history.asks.values() for ask in asks)
    stage.say(f"no ask has failed, and the slowest took {stall / 1000:.0f} ms")


@case(quick=False)
def members_killed_paused_and_joining(stage: Stage) -> None:
    """Members are killed, paused for longer than their lease, leave and join, again and again."""
    divide = 10
    broker = stage.broker()
    broker.start()
    nodes = stage.nodes(broker.url(), 3, divide)
    client = stage.client(broker.url(), divide=divide)
    for turn in range(4):
        killed, paused, leaving = nodes
        stage.say(f"turn {turn + 1}: {killed.name} is killed, {paused.name} paused, {leaving.name} leaves")
        paused.signal(signal.SIGSTOP)
        killed.kill()
        joining = [stage.node(f"n{4 + 2 * turn + i}", broker.url(), divide=divide) for i in range(2)]
        for node in joining:
            node.wait_for("joined", START, "a member can join while others are gone")
        stage.check(client)
        paused.signal(signal.SIGCONT)
        if leaving.end(START) is None:
            raise Failure("a member can leave", leaving.tail())
        stage.check(client)
        nodes = [paused, *joining]
    stage.judge(client)


# --- watches ---------------------------------------------------------------------------------------------------------


def watch(stage: Stage, watches: int, records: int) -> None:
    broker = stage.broker()
    broker.start()
    watching = stage.role("watches", "watches", f"url={broker.url()}", f"watches={watches}")
    watching.wait_for("watching", START, STARTS)
    watching.command(f"write {records} 100", "written", START, "records can be written")
    for _ in range(3):
        assert broker.process is not None
        broker.process.kill()
        broker.start()
        watching.command(f"write {records} 100", "written", START, "records can be written after a restart")
    begin = time.monotonic()
    watching.command("compare", "all agree", START, "a watch learns of every record after a restart")
    stage.say(f"{watches} watches agree about {records} records after {time.monotonic() - begin:.1f} s")


@case(quick=True)
def watches(stage: Stage) -> None:
    """Ten watches over 1,000 records, while the broker restarts."""
    watch(stage, 10, 1000)


@case(quick=False)
def many_watches(stage: Stage) -> None:
    """Fifty watches over 10,000 records, while the broker restarts."""
    watch(stage, 50, 10_000)


# --- stored state ----------------------------------------------------------------------------------------------------


def tell(client: Process, key: str, words: str | bytes) -> tuple[int, str]:
    """Sends a command to a blob. Returns the milliseconds that it took, and "ok SIZE" or the error."""
    line = b"tell " + key.encode() + b" " + (words.encode() if isinstance(words, str) else words)
    answer = client.command(line, "told ", 30, "a grain answers or fails in time")
    _, milliseconds, text = answer.split(" ", 2)
    return int(milliseconds), text


def expect(promise: str, holds: bool, shown: object) -> None:
    if not holds:
        raise Failure(promise, [str(shown)])


@case(quick=True)
def text_that_is_not_utf8(stage: Stage) -> None:
    """A role and the source of a mark contain bytes that are not UTF-8."""
    broker = stage.broker()
    broker.start()
    stage.nodes(broker.url(), 1)
    client = stage.client(broker.url(), "threads=1", "grains=5")
    odd = stage.node("odd", broker.url(), b"roles=caf\xe9")
    joined = odd.wait_for(("joined", "refused"), START, "a node starts or says why not")
    expect("an invalid role is refused by name", "joined" in joined or "role" in joined, joined)
    odd.end()
    late = stage.node("late", broker.url())
    late.wait_for("joined", START, "another node can join after an invalid role")
    expect("another node can leave after an invalid role", late.end(START) == 0, late.tail())

    source = bytes(set(range(1, 256)) - set(b" \t\n\v\f\r"))
    _, first = tell(client, "blob", b"once " + source + b" 1")
    if first.startswith("INVALID_ARGUMENT"):
        return
    expect("a mark is saved", first == "ok 1", first)
    expect("a grain can deactivate", tell(client, "blob", "sleep")[1] == "ok 1", client.tail())
    _, second = tell(client, "blob", b"once " + source + b" 1")
    expect("a saved mark can be read again", second == "ok 1", second)


@case(quick=True)
def state_too_large(stage: Stage) -> None:
    """A grain's state outgrows what the store can hold."""
    broker = stage.broker()
    broker.start()
    stage.nodes(broker.url(), 1)
    client = stage.client(broker.url(), "threads=1", "grains=5")
    expect("half a megabyte can be saved", tell(client, "blob", "grow 500000")[1] == "ok 500000", client.tail())
    took, text = tell(client, "blob", "grow 700000")
    expect("a state that is too large is refused with that reason",
           text.startswith(("INVALID_ARGUMENT", "RESOURCE_EXHAUSTED")), text)
    expect("the refusal is immediate", took < 2000, f"after {took} ms: {text}")
    expect("the last saved state stays", tell(client, "blob", "size")[1] == "ok 500000", client.tail())


@case(quick=True)
def memory_store_on_a_cluster(stage: Stage) -> None:
    """A node keeps the state of its grains in its own memory, where no other node can read it."""
    broker = stage.broker()
    broker.start()
    stage.node("n1", broker.url(), "store=memory").wait_for("joined", START, STARTS)
    client = stage.role("client", "client", f"url={broker.url()}", f"history={stage.folder}/history", f"divide={DIVIDE}")
    client.wait_for("joined", START, STARTS)
    took, text = tell(client, "blob", "grow 10")
    expect("state that would be lost is refused, and the error names the solution",
           text.startswith("FAILED_PRECONDITION") and "state_store" in text, text)
    expect("the refusal is immediate", took < 2000, f"after {took} ms: {text}")


@case(quick=True)
def own_stores_on_a_cluster(stage: Stage) -> None:
    """Each node is given a state store of its own, which the others do not see."""
    broker = stage.broker()
    broker.start()
    stage.node("n1", broker.url(), "store=own").wait_for("joined", START, STARTS)
    client = stage.role("client", "client", f"url={broker.url()}", f"history={stage.folder}/history", f"divide={DIVIDE}")
    client.wait_for("joined", START, STARTS)
    _, text = tell(client, "alone", "grow 10")
    expect("the only node that hosts a kind may keep its state", text.startswith("ok"), text)
    stage.node("n2", broker.url(), "store=own").wait_for("joined", START, STARTS)
    for key in range(100):  # the first node learns of the second a moment later
        _, text = tell(client, f"blob-{key}", "grow 10")
        if not text.startswith("ok"):
            break
    expect("state that would be lost is refused, and the error names the solution",
           text.startswith("FAILED_PRECONDITION") and "state_store" in text, text)


@case(quick=False)
def account_full(stage: Stage) -> None:
    """The broker's account reaches its limit, which is raised afterwards."""
    broker = stage.broker()

    def limit(megabytes: int) -> None:
        broker.write(f"accounts {{ A {{ jetstream: {{ max_file: {megabytes}MB, max_mem: 1MB }}, "
                     "users: [ { user: q, password: q } ] } }")

    limit(4)
    broker.start()
    url = broker.url("q:q@")
    stage.nodes(url, 1)
    client = stage.client(url, "threads=1", "grains=5")
    sizes: dict[str, int] = {}
    refused = 0
    for turn in range(60):
        key = f"b{turn % 12}"
        _, text = tell(client, key, "grow 100000")
        if text.startswith("ok "):
            sizes[key] = int(text[3:])
        else:
            refused += 1
            if text.startswith("DATA_LOSS"):  # a server before 2.10.11 loses the old state, and the error says so
                sizes.pop(key, None)
        if refused == 6:
            break
    stage.say(f"{sum(sizes.values())} bytes were acknowledged, {refused} writes refused")
    expect("the limit is reached", refused > 0, sizes)
    broker.stop()
    limit(40)
    broker.start()
    stage.check(client)
    for key, size in sizes.items():
        tell(client, key, "sleep")
        _, text = tell(client, key, "size")
        expect("an acknowledged state survives a refused write, or its loss is reported",
               text.startswith("ok ") and int(text[3:]) >= size, f"{key} had {size} bytes: {text}")
