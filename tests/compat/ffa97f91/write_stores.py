"""Wrote the stores in data/, with a shop that was built with commit ffa97f91. No test runs it.

It runs in namespaces of its own, so that the records name no host, address or process of the machine:

    unshare -mnupf --mount-proc sh -c 'hostname compat && ip link set lo up && mount -t tmpfs none /run && python3 write_stores.py'
"""

import lzma
import re

from world import DATA, SHOP, Node, World

# Each pattern matches a record that is written in the background.
AWAITED = (r"\.lock_queue\..*waiters", r"\.election_queue\..*waiters", r"global_lock_queue\..*waiters",
           r"global_election_queue\..*waiters", r"^shop shop\.state\.mirrored\.a.*coupon", r"^shop shop\.eager\.",
           r"^shop\.west \S*\.eager\.")


def fill(node: Node) -> None:
    node.do("write states", "write schedules", "await ledger/outbox: tea=3", "await ledger/producer: tea=3")


def kill(*nodes: Node) -> None:
    for node in nodes:
        node.process.kill()
        node.process.wait()


def pack(world: World, folder: str, name: str) -> None:
    world.run("tar", "--sort=name", "--numeric-owner", "--mtime=@0", "-cJf", str(DATA / name), folder)


def write_sqlite(world: World) -> None:
    node = world.node("--data=sqlite", "--stalled")
    fill(node)
    kill(node)
    pack(world, "sqlite", "sqlite.tar.xz")
    print(world.run(SHOP, "export", str(DATA / "states.export"), "--data=sqlite"))


def write_cluster(world: World, url: str, name: str) -> None:
    def start(datacenter: str, node: str) -> Node:
        return world.datacenter(datacenter, url, f"--node={node}", f"--listen=unix:/run/quern-compat-{name}-{node}", "--stalled",
                                "--lease=2s", "--outage-max=0", "--no-proof-of-exit", "--roles=web", "--labels=disk=ssd",
                                "--region=eu", "--zone=a", "--datacenter-labels=gpu=yes", "--gateway-weight=3",
                                "--failover-after=1h", f"--successors={'west' if datacenter == 'east' else 'east'}")

    west, east = start("west", "west-1"), start("east", "east-1")
    east.do("claim guest")
    west.do("drain east")
    east.process.communicate()
    fill(west)
    if name == "nats":
        west.do("write queues")
    (DATA / f"{name}_tokens.txt").write_text("\n".join(west.do("lock")) + "\n")
    second = start("west", "west-2")
    second.do("queue")
    world.run(SHOP, "lose", f"--control-plane={url}")
    for _ in range(100):
        records = "\n".join(world.records(url))
        if not (missing := [pattern for pattern in AWAITED if not re.search(pattern, records, re.MULTILINE)]):
            break
    assert not missing, missing
    kill(west, second)
    (DATA / f"{name}_records.txt").write_text("\n".join(world.records(url)) + "\n")


def write_nats(world: World) -> None:
    write_cluster(world, world.nats(), "nats")
    world.servers[0].terminate()
    world.servers[0].wait()
    pack(world, "jetstream", "jetstream.tar.xz")


def write_etcd(world: World) -> None:
    url = world.etcd()
    write_cluster(world, url, "etcd")
    world.run("etcdctl", f"--endpoints={url.removeprefix('etcd://')}", "snapshot", "save", "etcd.db")
    (DATA / "etcd.db.xz").write_bytes(lzma.compress((world.folder / "etcd.db").read_bytes()))


if __name__ == "__main__":
    for write in (write_sqlite, write_nats, write_etcd):
        with World() as fresh:
            write(fresh)
