"""Wrote the stores in data/, with a bank and a `quern` that were built with commit 0d90d340. No test runs it.

It runs in namespaces of its own, so that the records name no host, address or process of the machine:

    unshare -mnupf --mount-proc sh -c 'hostname compat && ip link set lo up && mount -t tmpfs none /run && python3 write_stores.py'
"""

import lzma
import re

from bank_port import await_value, sql
from bank_world import BANK, DATA, Bank, BankWorld
from contents import FAR_REMINDERS, KEYS, ODD, QUICK, SLOW, STAMPS
from world import TOOL


def write_keyed_calls(bank: Bank) -> None:
    assert bank.attempt(ODD, "Pay", "refused", till="side", cents=0)[0] == 409
    for cents in KEYS:
        bank.ask(ODD, "Pay", f"pay-{cents}", till="side", cents=cents)
    await_value(lambda: bank.totals("till/side"), (40, 820))
    bank.ask("till/main", "Stamp", "stamp", marks=dict.fromkeys(STAMPS, 1))
    bank.ask("till/main", "Stamp", marks=STAMPS)


def write_journal(bank: Bank) -> None:
    """The last two events follow the snapshot."""
    for cents in (1, 2, 3):
        bank.ask("wallet/ann", "Deposit", cents=cents)
    bank.ask("wallet/ann", "Forget", up_to=2)
    bank.ask("wallet/ann", "Doubled", "double")
    bank.ask("wallet/ann", "Deposit", cents=5)


def write_outboxes(bank: Bank) -> None:
    for cents in (1, 10):
        bank.ask("account/slow-closed", "Pay", f"pay-{cents}", till="closed", cents=cents)
        for number in SLOW:
            bank.ask(f"account/slow-{number}", "Pay", till="main", cents=cents)
    await_value(lambda: (bank.totals("till/main"), bank.totals("till/closed")), ((300, 300), (1, 1)))
    bank.ask("account/slow-closed", "Close")
    bank.ask("till/closed", "Close")
    for number in QUICK:
        bank.ask(f"account/quick-{number}", "Pay", till="main", cents=100)
    await_value(lambda: bank.totals("till/main"), (320, 2300))


def write_reminders(bank: Bank) -> None:
    for number, (name, at) in enumerate(FAR_REMINDERS.items()):
        bank.ask("till/plans", "Remind", name=name, at=at, every="24h" if number % 2 else None)
    bank.ask("till/ticks", "Remind", name="next year", at="2021-06-01T00:00:00Z")
    bank.ask("till/ticks", "Remind", name="unconfirmed", at="2020-01-01T00:00:00Z")
    await_value(lambda: bank.ask("till/ticks", "Look")["ticks"], {"unconfirmed": 1})


def fill_and_kill(world: BankWorld, database: str, *flags: str) -> None:
    bank = world.bank("--stalled", "--log=error", "--node=writer", "--lease=3s", "--outage-max=0", "--no-proof-of-exit", *flags)
    write_keyed_calls(bank)
    if database:
        write_journal(bank)
        await_value(lambda: sql(database, "SELECT count(*) FROM audit"), ["40"])
        bank.ask("auditor/main", "Steer", action="Pause")
    write_outboxes(bank)
    write_reminders(bank)
    await_value(lambda: bank.admin.request("POST", "/api/v1/state", '{"target": "account/quick-19"}',
                                           content_type="application/json")[1]["outbox_messages"], 0)
    bank.process.kill()
    bank.process.wait()


def pack(world: BankWorld, name: str) -> None:
    world.run("tar", "--sort=name", "--numeric-owner", "--mtime=@0", "-cJf", str(DATA / f"{name}.tar.xz"), name)


def compress(world: BankWorld, name: str) -> None:
    (DATA / f"{name}.xz").write_bytes(lzma.compress((world.folder / name).read_bytes()))


def write_sqlite(world: BankWorld) -> None:
    fill_and_kill(world, str(world.folder / "sqlite/state.db"), "--data=sqlite")
    pack(world, "sqlite")
    world.run(BANK, "export", "states.export", "--data=sqlite")
    compress(world, "states.export")


def dump(world: BankWorld, url: str, cluster: str) -> None:
    text = world.run("pg_dump", "--no-owner", url)
    (world.folder / "postgres.sql").write_text(re.sub(r"(?m)^\\(un)?restrict .*\n", "", text))  # an older psql lacks these commands
    compress(world, "postgres.sql")
    world.run(TOOL, "backup", f"{cluster}.backup", f"--cluster={cluster}", f"--from={url}")
    compress(world, f"{cluster}.backup")


def write_postgres(world: BankWorld) -> None:
    url = world.postgres()
    fill_and_kill(world, url, f"--state-store={url}")
    dump(world, url, "bank")


def write_nats(world: BankWorld) -> None:
    fill_and_kill(world, "", f"--control-plane={world.nats()}", "--app-events=no", "--listen=unix:/run/quern-compat-writer")
    world.servers[0].terminate()
    world.servers[0].wait()
    pack(world, "jetstream")


if __name__ == "__main__":
    for write in (write_sqlite, write_postgres, write_nats):
        with BankWorld() as fresh:
            write(fresh)
