"""Wrote the stores in data/, with a bank, a depot, a kiosk, a shop and a `quern` that were built with commit 67b7660c. No test runs it.

It runs in namespaces of its own, as ../0d90d340/write_stores.py does.
"""

import contextlib
import http.client
import json

from earlier import DATA, ERASED, shop_script, start_kiosk

# isort: split
import write_released_stores
import write_stores
from bank_port import await_value
from bank_world import Bank, words_after
from depot_world import DepotWorld
from world import TOOL, Node, World


class ErasingWorld(DepotWorld):
    """Both starts run the second release, because this commit refuses its undeclared changes."""

    def depot(self, *flags: str) -> Bank:
        admin = f"unix:{self.folder}/admin"
        depot = super().depot(*(flag for flag in flags if flag != "--first-release"), "--admin-writable", f"--admin-listen={admin}")
        if "--first-release" in flags:
            depot.ask(ERASED, "Register", "register", mail="erased@example.org", cents=-1)
            self.run(TOOL, "erase", ERASED, f"--admin={admin}")
        return depot


def write_kiosk(world: DepotWorld, folder: str, *flags: str) -> None:
    kiosk = start_kiosk(world, "--stalled", "--node=writer", "--lease=3s", "--outage-max=0", "--no-proof-of-exit", *flags)
    for path, body, headers in (*((f"{kind}/Buy", {"kind": kind}, {"Idempotency-Key": "buy"}) for kind in ("purse", "plain")),
                                ("ann/Reserve", {}, {})):
        connection = world.enter_context(contextlib.closing(http.client.HTTPConnection(kiosk.address)))
        connection.request("POST", f"/v1/visit/{path}", json.dumps(body), headers)
        outcome = words_after("stalled after", kiosk.process)
        assert outcome == ["OK"], outcome
    kiosk.process.kill()
    kiosk.process.wait()
    stop_servers(world)
    write_stores.pack(world, folder)


def stop_servers(world: World) -> None:
    for server in world.servers:
        server.terminate()
        server.wait()


def write_shop(world: World) -> None:
    script, url = shop_script("write_stores.py"), world.nats()

    def start(name: str, successor: str) -> Node:
        return world.datacenter(name, url, f"--node={name}-1", f"--listen=unix:/run/quern-compat-{name}", "--stalled", "--lease=2s",
                                "--outage-max=0", "--no-proof-of-exit", "--datacenter-labels=gpu=yes", "--failover-after=1h",
                                f"--successors={successor}", "--admin-writable", f"--admin-listen=unix:/run/quern-compat-admin-{name}")

    def holds(key: str) -> bool:
        return any(key.encode() in block.read_bytes() for block in world.folder.glob("jetstream/**/*.blk"))

    west, east = start("west", "east"), start("east", "west")
    west.do("admin address")  # waits until the datacenters know each other
    east.do("claim guest")
    world.run(TOOL, "erase", "mirrored/erased", "--admin=unix:/run/quern-compat-admin-west")
    west.do("drain east")
    east.process.communicate()
    script.fill(west)
    west.do("write queues")
    await_value(lambda: holds(".stream."), True)
    script.kill(west)
    stop_servers(world)
    script.pack(world, "jetstream", DATA / "shop.tar.xz")


if __name__ == "__main__":
    write_stores.DATA = DATA / "depot"
    for name in ("sqlite", "postgres", "nats"):
        with ErasingWorld() as fresh:
            write_released_stores.write_depot(fresh, name)
    write_stores.DATA = DATA / "bank"
    with DepotWorld() as fresh:
        write_stores.fill_and_kill(fresh, str(fresh.folder / "sqlite/state.db"), "--data=sqlite")
        write_stores.pack(fresh, "sqlite")
    write_stores.DATA = DATA / "kiosk"
    with DepotWorld() as fresh:
        write_kiosk(fresh, "sqlite", "--data=sqlite")
    with DepotWorld() as fresh:
        write_kiosk(fresh, "jetstream", f"--control-plane={fresh.nats()}", "--listen=unix:/run/quern-compat-kiosk")
    with World() as fresh:
        write_shop(fresh)
