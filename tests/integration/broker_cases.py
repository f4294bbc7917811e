"""Faults of the broker: it restarts, refuses connections, hangs, or has no space."""

from __future__ import annotations

import collections.abc
import os
import pathlib
import signal
import subprocess

from cases import case
from history import History
from processes import Failure, Process, Refuser, Skipped
from stage import AGAIN, START, STARTS, Stage, expect, let_pass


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


@case(quick=False)
def grains_outlive_the_broker(stage: Stage) -> None:
    """The broker is away for twelve leases, and a member is killed meanwhile, while the others keep reading their grains."""
    divide = 10
    broker = stage.broker()
    broker.start()
    outage_max = "outage_leases=30"  # the default covers three
    nodes = stage.nodes(broker.url(), 3, divide, [outage_max])
    client = stage.client(broker.url(), "reads_only=yes", outage_max, divide=divide)
    outage = int(client.command("now", "now", START, STARTS).split()[1])
    broker.stop()
    for process in [*nodes, client]:
        process.wait_for("serves on its peers' word", AGAIN, "a member logs its peer lease")
    let_pass(stage, 12, "six leases without the broker")
    killed = int(client.command("now", "now", START, STARTS).split()[1])
    nodes.pop().kill()
    let_pass(stage, 12, "six more with three members of four")
    broker.start()
    for process in [*nodes, client]:
        process.wait_for("no longer serves on its peers' word", AGAIN, "a member logs the end of its peer lease")
        expect("no member is fenced", not process.said("fenced"), process.tail())
    stage.check(client)
    stage.judge(client)
    for asks in History.read(stage.folder / "history").asks.values():
        first = next(ask for ask in asks if ask.code == "OK")
        for ask in asks:
            if ask.answered > outage and (first.node != "n3" or ask.answered < killed):
                expect("each call to a live member is answered by the same activation", ask.epoch == first.epoch, ask)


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
        raise Skipped("this needs the right to mount a small file system")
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
