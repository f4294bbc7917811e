"""A service of the last release is upgraded, rolled back and upgraded again."""

from __future__ import annotations

from bank_cluster import NAMES, BankCluster, await_value, launch, new_bank, old_bank, port_of, stop
from cases import case
from postgres_cases import postgres_pair
from stage import Stage, expect


def upgrade(stage: Stage, database: str) -> None:
    old, new = old_bank(), new_bank(stage)
    broker = stage.broker()
    broker.start()
    cluster = BankCluster(stage, broker.url(), database)
    for name in NAMES:
        cluster.replace(name, old)
    cluster.begin_load()
    try:
        cluster.work(200)
        for program in (new, old, new):
            for name in NAMES:
                stage.say(f"{name} is replaced by the {'old' if program == old else 'new'} version")
                cluster.replace(name, program)
                cluster.work(60)
        cluster.judge()
    finally:
        cluster.end_load()


@case(quick=False)
def rolling_upgrade_from_f4bfc071_on_postgres(stage: Stage) -> None:
    """Three nodes with keys, outboxes and events are upgraded, rolled back and upgraded again. No call fails."""
    with postgres_pair(stage) as (_, url):
        upgrade(stage, url)


@case(quick=False)
def rolling_upgrade_from_f4bfc071_on_nats(stage: Stage) -> None:
    """The same with the states in NATS, and so without events."""
    upgrade(stage, "")


def upgrade_alone(stage: Stage, variable: str) -> None:
    old, new = old_bank(), new_bank(stage)
    stamps: dict[str, int] = {}
    for starts, program in enumerate((old, new, old, new), 1):
        node = launch(stage, "alone", program, variable)
        port = port_of(node)
        for number in range(starts, 0, -1):
            reply = port.ask("account/a", "Pay", f"pay-{number}", till="a", cents=1)
            expect("each version reads the replies of the other", reply["payments"] == number, reply)
        expect("each version reads the marks of the other", port.ask("till/a", "Look")["stamps"] == stamps, starts)
        stamps = {str(source): starts for source in range(100)}  # a few marks would stay in the record
        port.ask("till/a", "Stamp", marks=stamps)
        await_value(lambda port=port: port.totals("till/a"), (starts, starts))
        stop(node)


@case(quick=False)
def single_node_upgrade_from_f4bfc071(stage: Stage) -> None:
    """Both versions take turns on SQLite and on PostgreSQL, without a control plane."""
    upgrade_alone(stage, f"QUERN_DATA={stage.folder}/data")
    with postgres_pair(stage) as (_, url):
        upgrade_alone(stage, f"QUERN_STATE_STORE={url}")
