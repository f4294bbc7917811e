"""Whole nodes whose state is in PostgreSQL, while nodes and the database are killed."""

from __future__ import annotations

import collections.abc
import contextlib
import os
import pathlib

from cases import case
from processes import Process, Skipped
from stage import Stage, let_pass
from whole_cluster import NAMES, PATIENCE, WholeCluster


@contextlib.contextmanager
def postgres_pair(stage: Stage) -> collections.abc.Iterator[tuple[Process, str]]:
    """Yields the process that runs a server and its standby, and their URL."""
    program = pathlib.Path(stage.program).with_name("quern_postgres_pair")
    if not program.exists():
        raise Skipped("this build has no PostgreSQL")
    stage.folder.chmod(0o711)  # under root, the servers run as another user
    database = stage.role("pair", "postgres", f"folder={stage.folder}", program=os.fspath(program))
    first = database.wait_for(("url ", "refused"), PATIENCE, "PostgreSQL starts")
    if "NOT_FOUND" in first:
        raise Skipped(first)
    try:
        yield database, first.split()[1]
    finally:
        database.end()


def kill_nodes_and_database(stage: Stage, saves: str) -> None:
    with postgres_pair(stage) as (database, url):
        broker = stage.broker()
        broker.start()
        cluster = WholeCluster(stage, broker.url(), f"QUERN_STATE_STORE={url}", "QUERN_LEASE=5s",
                               arguments=(f"saves={saves}", "bursts=yes"))
        cluster.start_all()
        for name in NAMES[:2]:
            stage.say(f"{name} is killed, and starts again")
            cluster.nodes[name].kill()
            cluster.start(name)
            cluster.serves()
        # In the second outage, saves time out.
        for seconds, then in ((0, "restart"), (7, "restart"), (0, "promote")):
            database.command("kill", "done", PATIENCE, "the database can be killed")
            let_pass(stage, seconds, f"the database is killed; then: {then}")
            database.command(then, "done", PATIENCE, "the database returns")
            cluster.serves()
        # New activations read what the promoted standby holds.
        for name in NAMES:
            cluster.nodes[name].kill()
        cluster.start(*NAMES)
        cluster.serves()
        stage.judge_history(cluster.history())


@case(quick=False)
def postgres_killed_and_promoted(stage: Stage) -> None:
    """Nodes and PostgreSQL are killed, and a synchronous standby is promoted."""
    kill_nodes_and_database(stage, "wait")


@case(quick=False)
def postgres_killed_under_held_saves(stage: Stage) -> None:
    """The same with grains that do not wait for their saves."""
    kill_nodes_and_database(stage, "held")
