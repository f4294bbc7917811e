"""Wrote the stores in data/, with a bank, a depot and a `quern` that were built with commit f4bfc071. No test runs it.

It runs in namespaces of its own, as ../0d90d340/write_stores.py does.
"""

from depot_world import AWAKE, CUSTOMERS, HERE, SHELVES, WAITS, DepotWorld

# isort: split
import write_stores
from bank_port import await_value, sql
from bank_world import Bank


def steps_of(depot: Bank, key: str) -> str:
    return str(depot.ask(f"shipment/{key}", "DescribeWorkflow"))


def fill_and_kill(world: DepotWorld, database: str, *flags: str) -> None:
    flags = ("--stalled", "--node=writer", "--lease=3s", "--outage-max=0", "--no-proof-of-exit", *flags)
    depot = world.depot("--first-release", *flags)
    for key, profile in CUSTOMERS.items():
        depot.ask(f"customer/{key}", "Register", **profile)
    depot.stop()

    depot = world.depot(*flags)
    for key in AWAKE:
        depot.ask(f"customer/{key}", "Register", "register", **CUSTOMERS[key])
    if database:
        await_value(lambda: depot.attempt("customer/c00", "Find", cents_min=0), (200, list(CUSTOMERS)))
        await_value(lambda: sql(database, "SELECT count(*) FROM grain_json WHERE json ->> 'cents' IS NOT NULL"), ["30"])
    depot.ask("warehouse/main", "Stock", "first delivery", pieces=SHELVES | {"gone": 1})
    depot.ask("warehouse/main", "Stock", pieces={"gone": -1})
    for waits, last_step in zip(WAITS, ("succeeded", "approval", "night", "stalled"), strict=True):
        depot.ask(f"shipment/{waits}", "Order", item="item 0", waits=waits)
        await_value(lambda key=waits, word=last_step: word in steps_of(depot, key).lower(), True)
    depot.ask("shipment/early", "Approved", by="bob")
    depot.process.kill()
    depot.process.wait()


def write_depot(world: DepotWorld, store: str) -> None:
    if store == "sqlite":
        fill_and_kill(world, str(world.folder / "sqlite/state.db"), "--data=sqlite")
        write_stores.pack(world, "sqlite")
    elif store == "postgres":
        url = world.postgres()
        fill_and_kill(world, url, f"--state-store={url}")
        write_stores.dump(world, url, "depot")
    else:
        fill_and_kill(world, "", f"--control-plane={world.nats()}", "--no-sql", "--listen=unix:/run/quern-compat-writer")
        world.servers[0].terminate()
        world.servers[0].wait()
        write_stores.pack(world, "jetstream")


if __name__ == "__main__":
    write_stores.DATA = HERE / "data/bank"
    for write in (write_stores.write_sqlite, write_stores.write_postgres, write_stores.write_nats):
        with DepotWorld() as fresh:
            write(fresh)
    write_stores.DATA = HERE / "data/depot"
    for name in ("sqlite", "postgres", "nats"):
        with DepotWorld() as fresh:
            write_depot(fresh, name)
