"""Watches of the control plane while the broker restarts."""

from __future__ import annotations

import time

from cases import case
from stage import START, STARTS, Stage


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


@case(quick=False, alone=True)
def many_watches(stage: Stage) -> None:
    """Fifty watches over 10,000 records, while the broker restarts."""
    watch(stage, 50, 10_000)
