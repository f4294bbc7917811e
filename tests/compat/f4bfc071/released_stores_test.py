"""The stores that killed nodes of commit f4bfc071 left behind open whole, and their unfinished work is completed once."""

import unittest

from depot_world import AWAKE, CUSTOMERS, HERE, SHELVES, WAITS, DepotWorld

# isort: split
import stores_test
from bank_port import await_value, sql
from world import TOOL


class BankTest(stores_test.StoresTest):
    """Replies, marks, outboxes and their wake-ups are rows here, except on NATS."""

    data = HERE / "data/bank"
    starts = 2


class DepotTest(stores_test.StoresTest):
    data = HERE / "data/depot"

    def setUp(self):
        self.world = self.enterContext(DepotWorld())
        self.sqlite = str(self.world.folder / "sqlite/state.db")

    def check_customers(self, depot, database):
        for key, profile in CUSTOMERS.items():
            self.assertEqual(depot.ask(f"customer/{key}", "Look"), profile)
        self.assertEqual(depot.attempt(f"customer/{AWAKE[0]}", "Register", "register", mail="other")[1]["error"]["code"], "ALREADY_EXISTS")
        if database:
            await_value(lambda: depot.attempt("customer/c00", "Find", cents_min=110), (200, list(CUSTOMERS)[10:]))
            await_value(lambda: depot.attempt("customer/new", "Register", mail="7@example.org")[1]["error"]["code"], "ALREADY_EXISTS")

    def check_shipments(self, depot):
        depot.ask("shipment/signal", "Approved", "approval", by="ann")
        depot.ask("shipment/early", "Order", item="item 1", waits="signal")
        total = sum(SHELVES.values())
        results = {key: depot.ask(f"shipment/{key}", "AwaitResult") for key in (*WAITS, "early")}
        self.assertEqual(results, {"nothing": {"left": total - 1, "labels": ["writer", "writer"], "approved_by": ""},
                                   "signal": {"left": total - 2, "labels": ["writer", "writer"], "approved_by": "ann"},
                                   "sleep": {"left": total - 3, "labels": ["writer", "writer"], "approved_by": ""},
                                   "step": {"left": total - 4, "labels": ["writer", "reader"], "approved_by": ""},
                                   "early": {"left": total - 5, "labels": ["reader", "reader"], "approved_by": "bob"}})

    def check_warehouse(self, depot):
        delivery = SHELVES | {"gone": 1}
        self.assertEqual(depot.ask("warehouse/main", "Stock", "first delivery", pieces=delivery), sum(delivery.values()))
        self.assertEqual(depot.ask("warehouse/main", "Look"), SHELVES | {"item 0": 6, "item 1": 10})

    def check(self, database, *flags, restored=False):
        for _ in range(2):
            depot = self.world.depot(*flags)
            self.check_customers(depot, database)
            self.check_shipments(depot)
            self.check_warehouse(depot)
            depot.stop()
        if database:
            self.assertGreaterEqual(int(sql(database, "SELECT count(*) FROM grain_row WHERE kind = 'warehouse'")[0]), len(SHELVES))

    def test_nats(self):
        self.unpack("jetstream")
        self.check("", f"--control-plane={self.world.nats()}", "--no-sql", f"--listen=unix:{self.world.folder}/node")

    def test_backup_into_sqlite(self):
        self.world.run(TOOL, "restore", self.expand("depot.backup"), "--cluster=depot", f"--to={self.sqlite}")
        self.check(self.sqlite, "--data=sqlite")

    def test_backup_into_postgres(self):
        url = self.world.postgres()
        self.world.run(TOOL, "restore", self.expand("depot.backup"), "--cluster=depot", f"--to={url}")
        self.check(url, f"--state-store={url}")


if __name__ == "__main__":
    unittest.main()
