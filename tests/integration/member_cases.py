"""Faults of members: they are killed, paused and replaced."""

from __future__ import annotations

import signal

from cases import case
from processes import Failure
from stage import START, Stage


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
