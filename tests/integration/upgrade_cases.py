"""A service of an earlier commit is upgraded, rolled back, upgraded again, and given the new forms of its store."""

from __future__ import annotations

from bank_cluster import NAMES, BankCluster, await_value, launch, new_bank, old_bank, port_of, sql, stop
from cases import case
from postgres_cases import postgres_pair
from stage import START, Stage, expect

NEWER_RECORD = 1_000_000_002  # the schema version of a record with parts that 0d90d340 lacks


def expect_refusal(stage: Stage, *variables: str) -> None:
    said = launch(stage, "late", old_bank(), *variables).wait_for(("cannot start", "serving at"), START, "a start ends")
    expect("0d90d340 refuses a store after the step", "FAILED_PRECONDITION" in said and "newer" in said, said)
    stage.say(f"0d90d340 {said}")


def expect_rows(database: str) -> None:
    rows = sql(database, "SELECT count(*) FROM grain_row")
    expect("records have rows after the step", rows != ["0"], rows)


def upgrade(stage: Stage, database: str) -> None:
    old, new = old_bank(), new_bank(stage)
    broker = stage.broker()
    broker.start()
    cluster = BankCluster(stage, broker.url(), database)
    for name in NAMES:
        cluster.replace(name, old)
    cluster.begin_load()
    try:
        cluster.work(1200)  # each till then has so many senders that it asks them to close their streams
        for program, level in ((new, 4), (old, 4), (new, 0), (new, 5)):
            for name in NAMES:
                stage.say(f"{name} is replaced by the {'old' if program == old else 'new'} version with the final level {level}")
                cluster.replace(name, program, f"QUERN_FINAL_LEVEL={level}")
                cluster.work(60)
        for name in NAMES:
            stage.say(f"{name} restarts, so that its grains read what they have saved since the step")
            cluster.replace(name, new, "QUERN_FINAL_LEVEL=5")
            cluster.work(20)
        if database:
            expect_rows(database)
            expect_refusal(stage, *cluster.variables)
        cluster.judge()
    finally:
        cluster.end_load()


@case(quick=False)
def rolling_upgrade_from_0d90d340_on_postgres(stage: Stage) -> None:
    """Three nodes with keys, outboxes and events are upgraded, rolled back, upgraded and made final. No call fails."""
    with postgres_pair(stage) as (_, url):
        upgrade(stage, url)


@case(quick=False)
def rolling_upgrade_from_0d90d340_on_nats(stage: Stage) -> None:
    """The same with the states in NATS, and so without events."""
    upgrade(stage, "")


def upgrade_released(stage: Stage, database: str) -> None:
    old, new = old_bank("QUERN_RELEASED_BANK"), new_bank(stage)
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
        upgrade_released(stage, url)


@case(quick=False)
def rolling_upgrade_from_f4bfc071_on_nats(stage: Stage) -> None:
    """The same with the states in NATS, and so without events."""
    upgrade_released(stage, "")


def upgrade_alone(stage: Stage, database: str, variable: str) -> None:
    old, new = old_bank(), new_bank(stage)
    stamps: dict[str, int] = {}
    for starts, (program, level) in enumerate(((old, 0), (new, 0), (old, 0), (new, 4), (old, 4), (new, 5), (new, 0)), 1):
        node = launch(stage, "alone", program, variable, f"QUERN_FINAL_LEVEL={level}")
        port = port_of(node)
        for number in range(starts, 0, -1):
            reply = port.ask("account/a", "Pay", f"pay-{number}", till="a", cents=1)
            expect("each version reads the replies of the other", reply["payments"] == number, reply)
        expect("each version reads the marks of the other", port.ask("till/a", "Look")["stamps"] == stamps, starts)
        stamps = {str(source): starts for source in range(100)}  # a few marks would stay in the record
        port.ask("till/a", "Stamp", marks=stamps)
        await_value(lambda port=port: port.totals("till/a"), (starts, starts))
        stop(node)
    expect_rows(database)
    expect_refusal(stage, variable)


@case(quick=False)
def single_node_upgrade_from_0d90d340(stage: Stage) -> None:
    """Both versions take turns on SQLite and on PostgreSQL, without a control plane. Only the final level 5 locks the old one out."""
    upgrade_alone(stage, f"{stage.folder}/data/state.db", f"QUERN_DATA={stage.folder}/data")
    with postgres_pair(stage) as (_, url):
        upgrade_alone(stage, url, f"QUERN_STATE_STORE={url}")


def refuse_newer_records(stage: Stage, database: str, variable: str) -> None:
    """The records keep bytes that 0d90d340 can decode, so only their version protects them."""
    writes = (("account/a", "Pay", {"till": "a", "cents": 1}), ("till/a", "Stamp", {"marks": {"a": 1}}), ("wallet/a", "Deposit", {"cents": 1}))

    def stored() -> list[list[str]]:
        """Leaves out the epoch and the revision, which a claim raises."""
        return [sql(database, f"SELECT kind, {columns} WHERE key = 'a' ORDER BY kind")
                for columns in ("schema_version, data, marks FROM grain_state", "json FROM grain_json", "number, data FROM grain_event")]

    node = launch(stage, "writer", old_bank(), variable)
    port = port_of(node)
    for grain, message, fields in writes:
        port.ask(grain, message, "first", **fields)
    stop(node)
    sql(database, f"UPDATE grain_state SET schema_version = {NEWER_RECORD} WHERE key = 'a'")
    before = stored()
    expect("states, JSON and events are stored", list(map(len, before)) == [3, 2, 2], before)

    node = launch(stage, "reader", old_bank(), variable)
    port = port_of(node)
    for grain, message, fields in (*writes, ("account/a", "Close", {}), ("till/a", "Close", {})):
        for key in ("", "first", "second"):
            status, answer = port.attempt(grain, message, key, **fields)
            expect("a newer record is refused", status == 409 and answer["error"]["code"] == "FAILED_PRECONDITION", answer)
        stage.say(answer["error"]["message"])
    stop(node)
    expect("a refused record is unchanged", stored() == before, (before, stored()))


@case(quick=False)
def newer_records_refused_by_0d90d340(stage: Stage) -> None:
    """A State, a Journal and a StateWithOutbox of that commit refuse a record with newer parts, and leave it unchanged."""
    refuse_newer_records(stage, f"{stage.folder}/data/state.db", f"QUERN_DATA={stage.folder}/data")
    with postgres_pair(stage) as (_, url):
        refuse_newer_records(stage, url, f"QUERN_STATE_STORE={url}")
