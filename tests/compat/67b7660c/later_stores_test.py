"""The stores that killed nodes of commit 67b7660c left behind open whole, and their unfinished work is completed once."""

import unittest

from earlier import DATA, ERASED, shop_script, start_kiosk

# isort: split
import released_stores_test
from bank_port import await_value
from world import TOOL

shop = shop_script("stores_test.py")


class BankTest(released_stores_test.BankTest):
    data = DATA / "bank"


class DepotTest(released_stores_test.DepotTest):
    data = DATA / "depot"

    def check_customers(self, depot, database):
        super().check_customers(depot, database)
        retry = depot.attempt(ERASED, "Register", "register", mail="erased@example.org", cents=-1)
        self.assertEqual(retry[1]["error"]["code"], "UNKNOWN")
        self.assertEqual(depot.ask(ERASED, "Look")["mail"], "")


class KioskTest(released_stores_test.DepotTest):
    data = DATA / "kiosk"

    def check(self, database, *flags, restored=False):
        kiosk = start_kiosk(self.world, "--admin-writable", *(flag for flag in flags if flag != "--no-sql"))
        await_value(lambda: kiosk.ask("purse/ticks", "Pay", cents=0), 1)  # only its wake-up has activated the visit
        self.assertEqual(self.world.run(TOOL, "state", "plain/a", f"--admin={kiosk.admin.address}").strip(), "100")
        self.assertEqual(kiosk.ask("visit/ann", "Look"), "sum 7, debt 0, seat 1/2, tea 5000")
        self.assertEqual(kiosk.ask("visit/purse", "Buy", "buy", kind="purse"), 100)
        self.assertEqual(kiosk.attempt("visit/plain", "Buy", "buy", kind="plain")[1]["error"]["code"], "UNKNOWN")
        self.assertEqual([kiosk.ask(f"{kind}/a", "Pay", cents=0) for kind in ("purse", "plain")], [100, 100])


class ShopTest(shop.StoresTest):
    def test_nats(self):
        self.unpack(DATA / "shop.tar.xz")
        node = self.world.datacenter("west", self.world.nats(), "--node=west-2", f"--listen=unix:{self.world.folder}/node")
        self.check_states(node)
        self.assertEqual(node.do("read datacenters"), shop.DATACENTERS)
        self.assertEqual(node.do("read queues"), shop.QUEUES)


if __name__ == "__main__":
    unittest.main()
