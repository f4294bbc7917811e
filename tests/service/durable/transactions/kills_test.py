"""Transactions, plain calls and workflows in real processes, while nodes, a datacenter and PostgreSQL are killed.

kills_test.py QUERN BUILD_FOLDER [CASE..]
"""

import collections
import concurrent.futures
import itertools
import json
import pathlib
import random
import subprocess
import sys
import threading
import unittest

sys.path.extend(str(pathlib.Path(__file__).resolve().parents[3] / folder) for folder in ("integration", "samples/shop", "tools"))

import quern
from books import PATIENCE, eventually
from killed_cluster import BUILD, KilledCluster
from servers import Server

NODE = BUILD / "tests/service/durable/transactions/quern_teller_node"
ACCOUNTS = "01234567"
PAYEES = 500
CALLS_MAX = 5000  # per thread


class Customers:
    """Threads that record their calls as serial_order.h takes them."""

    def __init__(self, case, client):
        self.case, self.client = case, client
        self.operations, self.served = [], 0
        self.ticks, self.writers = itertools.count(), itertools.count(1)
        self.stopping = threading.Event()
        pool = case.enterContext(concurrent.futures.ThreadPoolExecutor(4))
        self.threads = [pool.submit(self.run, random.Random(index)) for index in range(4)]
        case.addCleanup(self.stopping.set)

    def run(self, choose):
        for _ in range(CALLS_MAX):
            if self.stopping.wait(0.02):
                return
            legs = [{"account": name, "cents": choose.choice((0, 0, 0, 5, -5, 7, -10**6))} for name in choose.sample(ACCOUNTS, choose.randint(1, 3))]
            operation = {"move": {"legs": legs, "writer": next(self.writers)}, "began": next(self.ticks)}
            self.operations.append(operation)
            try:
                operation.update(sights=self.call(**operation["move"]), ended=next(self.ticks))
                self.served += len(legs) > 1
            except quern.Error as error:
                if error.code == "OUT_OF_RANGE":
                    operation.update(ended=next(self.ticks))

    def call(self, legs, writer):
        if len(legs) == 1:
            return [self.client.ask("account", legs[0]["account"], "Book", {"cents": legs[0]["cents"], "writer": writer})]
        return self.client.ask("teller", str(writer % 10), "Move", {"legs": legs, "writer": writer}, idempotency_key=True)

    def are_served(self):
        goal = self.served + 20
        eventually(lambda: self.case.assertGreaterEqual(self.served, goal))

    def audit(self):
        self.stopping.set()
        for thread in self.threads:
            thread.result()
        history = {"operations": sorted(self.operations, key=lambda one: one["move"]["writer"]),
                   "ledgers": {name: self.client.ask("account", name, "Dump", read_only=True) for name in ACCOUNTS}}
        self.case.assertEqual(subprocess.check_output([NODE, "check"], input=json.dumps(history), text=True), "")
        print(len(self.operations), "calls,", self.served, "committed transactions", flush=True)


class KillsTest(KilledCluster):
    def rage(self, faults, workflows_per_fault):
        provider = Server(self, lambda _: (503 if random.random() < 0.2 else 200, {}, b""))
        client = self.enterContext(quern.Client(self.start_nodes(f"PAYMENT_URL={provider.url}/", NODE), timeout=PATIENCE, attempt_timeout=10))
        pool = self.enterContext(concurrent.futures.ThreadPoolExecutor(32))
        self.customers = Customers(self, client)
        numbers = range(len(faults) * workflows_per_fault)

        def start(number):
            move = {"legs": [{"account": f"payee-{number % PAYEES}", "cents": 1}], "writer": number}
            client.ask("payout", str(number), "Move", move, idempotency_key=True)

        def booked():
            ledgers = pool.map(lambda payee: client.ask("account", f"payee-{payee}", "Dump", read_only=True), numbers[:PAYEES])
            return [writer for ledger in ledgers for writer in ledger["writers"]]

        for index, fault in enumerate(faults):
            self.customers.are_served()
            list(pool.map(start, numbers[index::len(faults)]))
            fault()

        self.customers.audit()
        eventually(lambda: self.assertCountEqual(booked(), numbers))  # nothing calls the workflows
        keys = collections.Counter(path for path, _ in {(path, headers["Idempotency-Key"]) for _, path, headers in provider.requests})
        self.assertEqual(keys, {f"/{number}": 1 for number in numbers})
        self.assertCountEqual(pool.map(lambda number: client.ask("payout", str(number), "AwaitResult", read_only=True), numbers), numbers)
        print(len(numbers), "workflows,", len(provider.requests), "requests to the provider", flush=True)

    def test_a_node_and_the_database(self):
        self.rage([lambda: self.kill("us/node-1"), lambda: self.kill_database("restart")], 50)

    def test_ten_thousand_workflows(self):
        self.rage([lambda: self.kill("us/node-1"), lambda: self.kill_database("restart"), lambda: self.kill("eu/node-2"),
                   lambda: self.kill_database("promote"), lambda: self.kill("us")], 2000)


if __name__ == "__main__":
    unittest.main(warnings="ignore")  # a Process leaves its pipes to the garbage collector
