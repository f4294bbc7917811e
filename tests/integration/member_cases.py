"""Faults of members: they are killed, paused and replaced."""

from __future__ import annotations

import os
import signal

from cases import case
from history import History
from processes import Failure, Process
from stage import DIVIDE, START, Stage, let_pass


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
    upgrade_from(stage, "QUERN_OLD_NODE")


@case(quick=False)
def rolling_upgrade_from_ffa97f91(stage: Stage) -> None:
    """Three members of commit ffa97f91 are replaced one by one, and one is rolled back. No ask fails."""
    upgrade_from(stage, "QUERN_OLD_NODE_FFA97F91")


def upgrade_from(stage: Stage, variable: str) -> None:
    """Upgrades a cluster of the program that the environment variable names."""
    old = os.environ.get(variable)
    if not old:
        raise Failure("the old node is built", [f"./dev faults builds it, and sets {variable}"])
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
