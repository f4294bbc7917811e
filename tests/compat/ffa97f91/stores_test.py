"""The stores that killed nodes of commit ffa97f91 left behind open whole, and their unfinished work is completed."""

import lzma
import tarfile
import unittest

from world import DATA, SHOP, Node, World, lines_of

STATES = [
    *(f"1 {kind}, 1 coupon, 42 cents, discount 0.25, last -8, 3000000000 ns, gate 2/9, schema 3, mark 2; then 50; cleared: nothing"
      for kind in ("cart", "global", "mirrored", "eager", "eager-global")),
    "claimed: nothing",
    "offer: tea=199",
    "order: 7",
]
SCHEDULES = [
    "after: after 48h, data '', missed 0, timeout 60, paused",
    "cron: cron 0 0 3 1 1 * in UTC, data 'yearly', missed 2, timeout 7",
    "every: every 9000h, data '', missed 1, timeout 60",
    "from: every 24h from 2001-09-09T01:46:40Z, data '', missed 0, timeout 60",
]
DATACENTERS = [
    "guest: 8, home east",
    "east drained to west gpu=yes",
    "west shift=day",
    "home east in west, generation 2",
    "home west in west, generation 1",
]
QUEUES = ["dead: broken, try 1, INTERNAL: no paper", "job: print=2", "newcomer: 1 prices.tea=5", "board: 2 prices.milk=6"]


class StoresTest(unittest.TestCase):
    maxDiff = None

    def setUp(self) -> None:
        self.world = self.enterContext(World())

    def unpack(self, name: str) -> None:
        with tarfile.open(DATA / name) as archive:
            archive.extractall(self.world.folder)

    def check_states(self, node: Node) -> None:
        self.assertEqual(node.do("read states"), STATES)
        self.assertEqual(node.do("read schedules"), SCHEDULES)
        # Each ledger had applied its first message. Both arrive now, and its marks drop the first one.
        node.do("await ledger/outbox: tea=3 milk=4", "await ledger/producer: tea=3 milk=4", "await ledger/ticks: first=1 second=2")

    def check_cluster(self, url: str, name: str) -> Node:
        records = lines_of(f"{name}_records.txt")
        self.assertEqual(self.world.records(url), records)

        node = self.world.datacenter("west", url, "--node=west-3", "--listen=unix:" + str(self.world.folder / "node"))
        recovered = self.world.run(SHOP, "recover", f"--control-plane={url}").strip()
        self.assertIn(f"next_id: {recovered} ", "".join(records))
        node.do("await eager/a/b.c é is active", "await eager-global/a/b.c é is active")
        self.check_states(node)
        self.assertEqual(node.do("read datacenters"), DATACENTERS)
        for old, new in zip(lines_of(f"{name}_tokens.txt"), node.do("lock"), strict=True):
            self.assertGreater(list(map(int, new.split())), list(map(int, old.split())))
        return node

    def test_sqlite(self) -> None:
        self.unpack("sqlite.tar.xz")
        self.check_states(self.world.node("--data=sqlite"))

    def test_export(self) -> None:
        self.world.run(SHOP, "import", str(DATA / "states.export"), "--data=imported")
        self.check_states(self.world.node("--data=imported"))

    def test_nats(self) -> None:
        self.unpack("jetstream.tar.xz")
        node = self.check_cluster(self.world.nats(), "nats")
        self.assertEqual(node.do("read queues"), QUEUES)

    def test_etcd(self) -> None:
        (self.world.folder / "etcd.db").write_bytes(lzma.decompress((DATA / "etcd.db.xz").read_bytes()))
        self.check_cluster(self.world.etcd("etcd.db"), "etcd")


if __name__ == "__main__":
    unittest.main()
