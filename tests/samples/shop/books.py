"""Customers that use the shop through the Python client, and an audit of its books against the answers that they got."""

import collections
import itertools
import random
import threading
import time

import quern

PATIENCE = 120
CALLS_MAX = 5000  # per thread
PAUSE = 0.05  # between the calls of a thread, so that the checkouts keep up with them
FINAL = {"Paid", "Declined", "OutOfStock"}
WALLETS = ("alice", "bob", "<b>x</b>/.. é")
PAUPER = "pauper"  # this wallet gets no deposit


def stock_of(client):
    return {one["product"]: one["available"] for one in client.ask("front", "main", "ListProducts", read_only=True)}


def orders_of(client):
    """Returns all pages of the query, from a time that keeps midnight out of the test."""
    orders, after = [], ""
    while True:
        page = client.ask("front", "main", "ListOrders", {"since": "2020-01-01T00:00:00Z", "after": after}, read_only=True)
        orders += page["orders"]
        if not (after := page["next"]):
            return orders


def statement_of(client, wallet):
    """Returns the balance and all entries."""
    entries = []
    while True:
        page = client.ask("wallet", wallet, "GetStatement", {"from": len(entries) + 1}, read_only=True)
        if not page["entries"]:
            return page["cents"], entries
        entries += page["entries"]


def eventually(check):
    """Calls `check` until its assertions hold, and returns its result."""
    deadline = time.monotonic() + PATIENCE
    while True:
        try:
            return check()
        except AssertionError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.2)


class Customers:
    """Threads that read, deposit and check out. Each call has to succeed. Without `keys`, calls have no idempotency key."""

    def __init__(self, case, urls):
        self.case = case
        self.client = case.enterContext(quern.Client(urls, timeout=PATIENCE, attempt_timeout=3))
        self.keys = True
        self.database_is_down = False
        self.stock = stock_of(self.client)
        self.prices = {one["product"]: one["cents"] for one in self.client.ask("front", "main", "ListProducts", read_only=True)}
        self.deposits = []
        self.checkouts = {}
        self.failures = []
        self.calls = [0] * 4
        self.numbers = itertools.count(1)
        self.stopping = threading.Event()
        self.threads = [threading.Thread(target=self.run, args=(index,), daemon=True) for index in range(len(self.calls))]
        for thread in self.threads:
            thread.start()
        case.addCleanup(self.stopping.set)

    def run(self, index):
        choose = random.Random(index)
        try:
            while self.calls[index] < CALLS_MAX and not self.stopping.wait(PAUSE):
                self.call(choose, next(self.numbers))
                self.calls[index] += 1
        except Exception as error:
            self.failures.append(repr(error))

    def read(self, *call):
        """These handlers return the error of an unavailable store, and the client repeats no error of a handler."""
        try:
            self.client.ask(*call, read_only=True)
        except quern.HandlerError as error:
            if not (self.database_is_down and error.code == "UNAVAILABLE"):
                raise

    def call(self, choose, number):
        if choose.random() < 0.5:
            self.read(*choose.choice((("front", "main", "ListOrders"), ("wallet", choose.choice(WALLETS), "GetStatement"))))
        if choose.random() < 0.4:
            wallet, cents = choose.choice(WALLETS), 2000 + number  # no two deposits are equal
            self.client.ask("wallet", wallet, "Deposit", {"cents": cents}, idempotency_key=self.keys)
            self.deposits.append((wallet, cents))
            return
        items = choose.choice(({"tea": 1}, {"tea": 2, "coffee": 1}, {"coffee": 1, "teapot": 1}, {"tea": 1, "teapot": 4}))
        checkout = {"customer": choose.choice((*WALLETS, PAUPER)), "items": items}
        self.client.ask("order", f"o{number}", "Checkout", checkout, idempotency_key=self.keys)
        self.checkouts[f"o{number}"] = checkout

    def are_served(self, calls=5):
        """Waits until each thread has made so many further calls."""
        goals = [made + calls for made in self.calls]
        eventually(lambda: self.case.assertTrue(self.failures or all(made >= goal for made, goal in zip(self.calls, goals, strict=True))))
        self.case.assertEqual(self.failures, [])

    def stop(self):
        self.stopping.set()
        for thread in self.threads:
            thread.join()
        self.case.assertEqual(self.failures, [])

    def audit(self):
        self.stop()
        # Queries activate no grain, so the checkouts have to end by themselves.
        orders = eventually(self.ended_orders)
        sold = sum((collections.Counter(order["checkout"]["items"]) for order in orders if order["stage"] == "Paid"), collections.Counter())
        left = {product: count - sold[product] for product, count in self.stock.items()}
        eventually(lambda: self.case.assertEqual(stock_of(self.client), left))
        self.audit_orders(orders)
        for wallet in (*WALLETS, PAUPER):
            self.audit_wallet(wallet, [order for order in orders if order["checkout"]["customer"] == wallet])
        self.case.assertEqual(stock_of(self.client), left)
        self.case.assertGreaterEqual(min(left.values()), 0)
        print(len(self.deposits), "deposits,", dict(collections.Counter(order["stage"] for order in orders)), flush=True)

    def ended_orders(self):
        orders = orders_of(self.client)
        self.case.assertEqual([order for order in orders if order["stage"] not in FINAL], [])
        return orders

    def audit_orders(self, orders):
        self.case.assertCountEqual([order["id"] for order in orders], self.checkouts)
        self.case.assertEqual({order["stage"] for order in orders}, FINAL)
        for order in orders:
            self.case.assertEqual(order["checkout"], self.checkouts[order["id"]])
            self.case.assertEqual(self.client.ask("order", order["id"], "GetReceipt", read_only=True), order)
            if order["stage"] != "OutOfStock":
                self.case.assertEqual(order["cents"], sum(self.prices[name] * count for name, count in order["checkout"]["items"].items()))

    def audit_wallet(self, wallet, orders):
        deposits = [cents for name, cents in self.deposits if name == wallet]
        movements = {"Paid": "Charged", "Declined": "Declined"}
        expected = [("Deposited", cents, "") for cents in deposits]
        expected += [(movements[order["stage"]], order["cents"], order["id"]) for order in orders if order["stage"] in movements]
        cents, entries = statement_of(self.client, wallet)

        self.case.assertEqual(cents, sum(deposits) - sum(order["cents"] for order in orders if order["stage"] == "Paid"))
        self.case.assertEqual([entry["number"] for entry in entries], list(range(1, len(entries) + 1)))
        events = [(entry["event"]["movement"], entry["event"]["cents"], entry["event"]["order"]) for entry in entries]
        self.case.assertCountEqual(events, expected)
        balance = 0
        for movement, amount, order in events:
            if movement != "Deposited":
                self.case.assertEqual(movement == "Charged", amount <= balance, order)
            balance += {"Deposited": amount, "Charged": -amount, "Declined": 0}[movement]
