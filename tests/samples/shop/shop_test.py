"""Runs samples/shop in real processes: alone on SQLite, and in two datacenters on PostgreSQL.

shop_test.py QUERN BUILD_FOLDER [CASE..]
"""

import json
import pathlib
import re
import subprocess
import sys
import tempfile
import threading
import unittest

sys.path.extend(str(pathlib.Path(__file__).resolve().parents[2] / folder) for folder in ("integration", "tools"))

import quern
from books import FINAL, PATIENCE, Customers, eventually, orders_of, statement_of, stock_of
from dev_harness import QUERN
from killed_cluster import BUILD, KilledCluster
from processes import Process, free_port

ROOT = pathlib.Path(__file__).resolve().parents[3]
SAMPLES = BUILD / "samples/shop"
FULL_STOCK = {"coffee": 20, "tea": 30, "teapot": 3}


def restock(admin):
    for product in ("coffee", "tea"):
        subprocess.run([QUERN, "ask", f"product/{product}", "Restock", '{"count": 100000}', "--admin", admin, "--timeout", "30s"],
                       check=True, capture_output=True)


class SqliteTest(unittest.TestCase):
    def setUp(self):
        self.data = self.enterContext(tempfile.TemporaryDirectory())
        self.address, self.admin = (f"127.0.0.1:{free_port()}" for _ in range(2))
        self.client = self.enterContext(quern.Client(self.address, timeout=PATIENCE))

    def start(self, program="shop", ready="The shop is open"):
        self.node = Process(program, ["env", f"QUERN_DATA={self.data}", f"QUERN_HTTP_LISTEN={self.address}",
                                      f"QUERN_ADMIN_LISTEN={self.admin}", "QUERN_ADMIN_WRITABLE=yes", SAMPLES / program])
        self.addCleanup(self.node.kill)
        self.node.wait_for(ready, PATIENCE, "the program starts")

    def curl(self, page):
        """Runs the curl commands of a page, and returns their answers."""
        lines = re.findall(r"^curl localhost:8080.*", (ROOT / page).read_text(), re.MULTILINE)
        commands = [line.replace("localhost:8080", f"--noproxy '*' --fail-with-body {self.address}") for line in lines]
        return [json.loads(subprocess.run(command, shell=True, capture_output=True, check=True).stdout or "null") for command in commands]

    def ended(self, order):
        def receipt():
            found = self.client.ask("order", order, "GetReceipt")
            self.assertIn(found["stage"], FINAL)
            return found

        return eventually(receipt)

    def refusal(self, *call):
        with self.assertRaises(quern.Error) as raised:
            self.client.ask(*call)
        return raised.exception.code

    def test_the_counter_of_the_readme_survives_a_kill(self):
        self.start("http_counter", "the HTTP port listens")
        self.assertEqual(self.curl("README.md"), [2])

        self.node.kill()
        self.start("http_counter", "the HTTP port listens")

        self.assertEqual(self.curl("README.md"), [4])

    def test_the_commands_of_its_readme_buy_tea_and_a_kill_loses_nothing(self):
        self.start()
        self.assertEqual(self.curl("samples/shop/README.md")[0], 2000)
        receipt = self.ended("17")

        self.node.kill()
        self.start()

        self.assertEqual(self.client.ask("wallet", "alice", "Deposit", {"cents": 2000}, idempotency_key="first"), 2000)
        cents, entries = statement_of(self.client, "alice")
        self.assertEqual([entry["event"] for entry in entries],
                         [{"movement": "Deposited", "cents": 2000, "order": ""}, {"movement": "Charged", "cents": 900, "order": "17"}])
        self.assertEqual((receipt["stage"], cents, stock_of(self.client)), ("Paid", 1100, FULL_STOCK | {"tea": 28}))
        self.assertEqual(orders_of(self.client), [receipt])
        self.assertEqual(self.client.ask("front", "main", "ListOrders", {"since": "2200-01-01T00:00:00Z"})["orders"], [])
        self.assertEqual(self.node.end(PATIENCE), 0)

    @unittest.skipUnless((SAMPLES / "../market/market").exists(), "the build has no Fetch()")
    def test_the_commands_of_the_markets_readme_buy_and_refund_tea(self):
        self.start("../market/market")

        _, bought, _, _, refunded = self.curl("samples/market/README.md")

        self.assertEqual((bought["stage"], refunded["stage"], stock_of(self.client)), ("Paid", "Refunded", FULL_STOCK))
        self.assertEqual(self.node.end(PATIENCE), 0)
        self.assertEqual(len(self.node.said("The provider has paid")), 1)

    def test_a_refused_checkout_is_undone(self):
        self.start()
        self.client.ask("wallet", "bob", "Deposit", {"cents": 1000})

        for items, stage in (({"tea": 1, "coffee": 1}, "Declined"), ({"tea": 1, "teapot": 4}, "OutOfStock"),
                             ({"tea": 1, "caviar": 1}, "OutOfStock")):
            self.client.ask("order", str(items), "Checkout", {"customer": "bob", "items": items})

            self.assertEqual(self.ended(str(items))["stage"], stage)
            eventually(lambda: self.assertEqual(stock_of(self.client), FULL_STOCK))
            self.assertEqual(statement_of(self.client, "bob")[0], 1000)

    def test_wrong_calls_change_nothing(self):
        self.start()
        for cents in (0, -5, 2**62):
            self.assertEqual(self.refusal("wallet", "eve", "Deposit", {"cents": cents}), "INVALID_ARGUMENT")
        for items in ({}, {"tea": 0}, {"tea": -1}, {"tea": 2**62}, {"": 1}, {str(number): 1 for number in range(21)}):
            self.assertEqual(self.refusal("order", "1", "Checkout", {"customer": "eve", "items": items}), "INVALID_ARGUMENT")
        for customer in ("", "x" * 5000):
            self.assertEqual(self.refusal("order", "1", "Checkout", {"customer": customer, "items": {"tea": 1}}), "INVALID_ARGUMENT")
        self.assertEqual(self.refusal("order", "1", "GetReceipt"), "NOT_FOUND")
        self.assertEqual((orders_of(self.client), statement_of(self.client, "eve"), stock_of(self.client)), ([], (0, []), FULL_STOCK))

        checkout = ("order", "1", "Checkout", {"customer": "eve", "items": {"tea": 1}})
        self.client.ask(*checkout)
        self.assertEqual(self.refusal(*checkout), "ALREADY_EXISTS")

    def test_only_the_calls_of_customers_are_exposed(self):
        self.start()
        described = subprocess.run(["curl", "--noproxy", "*", f"{self.address}/openapi.json"], capture_output=True, check=True)

        calls = {path.rpartition("/")[2] for path, methods in json.loads(described.stdout)["paths"].items() if "post" in methods}

        self.assertEqual(calls, {"Deposit", "GetStatement", "Checkout", "GetReceipt", "ListProducts", "ListOrders"})
        self.assertEqual(self.refusal("product", "tea", "Restock", {"count": 1}), "NOT_FOUND")

    def test_the_books_balance_after_kills(self):
        self.start()
        restock(self.admin)
        customers = Customers(self, self.address)

        for _ in range(3):
            customers.are_served()
            self.node.kill()
            self.start()
        customers.are_served()

        customers.audit()


class DatacentersTest(KilledCluster):
    def start(self):
        urls = self.start_nodes(SAMPLES / "shop")
        with quern.Client(urls, timeout=PATIENCE) as client:
            eventually(lambda: self.assertEqual(stock_of(client), FULL_STOCK))
        restock(self.cluster.nodes["us/node-1"]["admin"])
        self.customers = Customers(self, urls)
        self.customers.are_served()

    def restart_all(self):
        """Calls without a key are not repeated after an unknown outcome, so they show what the nodes alone achieve."""
        self.customers.keys = False
        self.cluster.run("restart", "us", "eu")
        self.customers.keys = True
        self.customers.are_served()

    def expect_live_updates(self, source, target):
        """A topic misses messages until its publisher knows of the subscription, so the deposit is repeated."""
        payer, watcher = (self.enterContext(quern.Client(self.cluster.nodes[name]["http"])) for name in (source, target))
        changes = (event.value for event in watcher.events("changes") if not isinstance(event, quern.Lost))
        seen = threading.Event()
        threading.Thread(target=lambda: {"kind": "wallet", "key": source} in changes and seen.set(), daemon=True).start()

        def deposit():
            payer.ask("wallet", source, "Deposit", {"cents": 1}, idempotency_key=True)
            self.assertTrue(seen.wait(1))

        eventually(deposit)

    def test_a_rolling_restart_and_a_database_kill_fail_no_request(self):
        self.start()
        self.expect_live_updates("us/node-1", "eu/node-2")

        self.restart_all()
        self.kill_database("restart")

        self.customers.audit()

    def test_storm(self):
        self.start()

        self.restart_all()
        for name in self.cluster.nodes:
            self.kill(name)
        self.kill_database("restart")
        self.cluster.run("kill", "eu/node-1")
        self.kill_database("promote")
        self.cluster.run("start", "eu/node-1")
        self.kill("us")
        self.customers.are_served()
        self.cluster.run("kill", "us", "eu")
        self.cluster.run("start", "us", "eu")
        self.customers.are_served()

        self.customers.audit()


if __name__ == "__main__":
    unittest.main(warnings="ignore")  # a Process leaves its pipes to the garbage collector
