"""Both clients against real nodes (tests/service/http/node.cc)."""

import enum
import math
import multiprocessing
import pathlib
import sys
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from datetime import datetime, timedelta, timezone

import quern
from clients import Asyncio, Blocking

sys.path.append(str(pathlib.Path(__file__).parent.parent / "service/http"))
from nodes import PATIENCE, NodeTest, processes  # noqa: E402


class Color(enum.Enum):
    RED = 0
    DARK_GREEN = 1
    BLUE = 7


@dataclass
class Add:
    amount: int = 1


@dataclass
class Changed:
    total: int


@dataclass
class Cash:
    pass


@dataclass
class Card:
    number: str


@dataclass
class Line:
    item: str
    count: int


@dataclass
class Echo:
    request_id: str
    big: int
    huge: int
    real: float
    color: Color
    at: datetime
    span: timedelta
    bytes: bytes
    maybe: int | None
    lines: list[Line]
    two: tuple[int, int]
    tags: set[str]
    by_color: dict[Color, bool]
    by_number: dict[int, str]
    payment: Cash | Card


class Load:
    """Threads that add 1 to a counter each, until the `with` block ends."""

    def __init__(self, client, keys, **options):
        self.totals = {key: [] for key in keys}
        self.errors = []
        self._client = client
        self._options = options
        self._stops = False
        self._changed = threading.Condition()
        self._threads = [threading.Thread(target=self._add, args=(key,)) for key in keys]

    def _add(self, key):
        while not self._stops and not self.errors and len(self.totals[key]) < 1_000_000:
            try:
                self.totals[key].append(self._client.grain("counter", key).ask(Add(), timeout=PATIENCE, **self._options))
            except Exception as error:
                self.errors.append(error)
            with self._changed:
                self._changed.notify_all()

    def await_progress(self):
        goals = {key: len(totals) + 10 for key, totals in self.totals.items()}
        with self._changed:
            if not self._changed.wait_for(
                lambda: self.errors or all(len(self.totals[key]) >= goals[key] for key in goals), PATIENCE
            ):
                raise TimeoutError("the calls make no progress")

    def __enter__(self):
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self._stops = True
        for thread in self._threads:
            thread.join()


class Nodes:
    def served(self, **variables):
        return self.client(self.start(**variables).serving().address)

    def test_values_and_keys_arrive_unchanged(self):
        client = self.served()
        at = datetime(1969, 3, 4, 9, 30, 0, 123456, timezone(timedelta(hours=-5)))
        echo = Echo("ä\0😀", -(2**63), 2**64 - 1, -math.inf, Color.DARK_GREEN, at, timedelta(seconds=-1.5), b"\xff\0", None,
                    [Line("tea", 2)], (1, 2), {"a", "b"}, {Color.BLUE: True}, {-3: "x"}, Card("7"))  # fmt: skip
        parent = f"00-{'1' * 32}-{'2' * 16}-01"

        self.assertEqual(client.grain("probe", "a").ask(echo, reply=Echo), echo)
        for key in (".", "..", "a/b", "a b+c", "100%", "%2F", "?x=1#y", "ключ"):
            self.assertEqual(client.ask("probe", key, "Who")["key"], key)
        seen = client.ask("probe", "a", "Who", timeout=5, headers={"traceparent": parent})
        self.assertEqual(seen["traceparent"], parent)
        self.assertTrue(0 < seen["milliseconds_left"] <= 5000)
        self.assertIsNone(client.ask("probe", "a", "Flood"))

    def test_max_age_allows_a_kept_reply(self):
        url = self.broker().url()
        near, far = (self.served(name=name, control_plane=url) for name in "ab")

        self.assertEqual(near.ask("counter", "a", "Get", max_age=20), 0)
        self.assertEqual(far.ask("counter", "a", "Add"), 1)
        self.assertEqual(near.ask("counter", "a", "Get", max_age=20), 0)
        self.assertEqual(near.ask("counter", "a", "Get"), 1)

    def test_one_stream_carries_several_topics(self):
        client = self.served()
        events = client.events(["totals.a", "totals.c"], Changed)
        self.addCleanup(events.close)

        for key in "abc":
            client.ask("counter", key, "Add")

        self.assertEqual([next(events).topic for _ in range(2)], ["totals.a", "totals.c"])

    def test_exceptions_say_whether_the_handler_has_run(self):
        client = self.served()

        with self.assertRaises(quern.NotRun) as wrong:
            client.ask("counter", "a", "Add", {"amount": "many"})
        with self.assertRaises(quern.HandlerError) as failed:
            client.ask("probe", "a", "Fail", {"code": 14}, read_only=True)
        self.assertRaises(quern.OutcomeUnknown, client.ask, "probe", "a", "Hold", timeout=1)

        self.assertEqual((wrong.exception.code, wrong.exception.field), ("INVALID_ARGUMENT", "amount"))
        self.assertEqual((failed.exception.code, failed.exception.message), ("UNAVAILABLE", '<b>"no"'))
        self.assertEqual(client.ask("probe", "a", "Release"), 1)

    def test_keys_that_differ_only_in_quotes_or_blanks_are_different_calls(self):
        counter = self.served().grain("counter", "a")

        totals = [counter.ask(Add(), idempotency_key=key) for key in ("a", '"a"', " a", "ä", 0) * 2]

        self.assertEqual(totals, [1, 2, 3, 4, 5] * 2)

    def test_a_tell_is_seen_as_an_event_and_a_restart_as_a_loss(self):
        (self.folder / "tokens").write_text("a-long-secret-of-this-test\n")
        settings = {"http_listen": f"127.0.0.1:{processes.free_port()}", "http_token_file": self.folder / "tokens"}
        node = self.start(**settings).serving()
        client = self.client(node.address, token=(self.folder / "tokens").read_text())
        self.assertRaisesRegex(quern.NotRun, "UNAUTHENTICATED", self.client(node.address).events, "totals.a")
        events = client.events("totals.*", Changed)
        self.addCleanup(events.close)

        client.grain("counter", "a").tell(Add(5))
        self.assertEqual(next(events), quern.Event("totals.a", Changed(5)))
        self.assertEqual(node.end(PATIENCE), 0)
        self.start(**settings)
        self.assertEqual(next(events), quern.Lost())
        client.grain("counter", "b").tell(Add(2))
        self.assertEqual(next(events), quern.Event("totals.b", Changed(2)))

    def test_a_call_whose_node_dies_after_the_commit_does_not_run_again(self):
        """Crash adds 1, and its node dies between the commit and the reply."""
        settings = {"http_listen": f"127.0.0.1:{processes.free_port()}", "data": self.folder / "data"}
        node = self.start(**settings).serving()
        client = self.client(node.address)

        with ThreadPoolExecutor() as pool:
            call = pool.submit(client.ask, "counter", "a", "Crash", idempotency_key=True, timeout=PATIENCE)
            self.assertEqual(node.wait(PATIENCE), 1)
            node = self.start(**settings).serving()
            # The handler has not returned, so no reply is stored. A second run would end this node, too.
            self.assertRaisesRegex(quern.OutcomeUnknown, "UNKNOWN", call.result)
            self.assertEqual(client.ask("counter", "a", "Get"), 1)

    def test_payments_with_keys_count_once_while_their_node_is_killed(self):
        settings = {"http_listen": f"127.0.0.1:{processes.free_port()}", "data": self.folder / "data"}
        node = self.start(**settings).serving()

        with Load(self.client(node.address), "abcdefgh", idempotency_key=True) as load:
            for _ in range(3):
                load.await_progress()
                node.kill()
                node = self.start(**settings).serving()
            load.await_progress()

        self.assert_each_counted_once(load)

    def test_a_rolling_restart_fails_no_call_without_a_key_and_counts_each_once(self):
        url = self.broker().url()
        settings = {name: {"control_plane": url, "http_listen": f"127.0.0.1:{processes.free_port()}"} for name in "abc"}
        nodes = {name: self.start(name, **settings[name]) for name in settings}
        client = self.client([node.serving().address for node in nodes.values()])

        with Load(client, "abcdefgh") as load:
            for name, node in nodes.items():
                load.await_progress()
                self.assertEqual(node.end(PATIENCE), 0)
                self.start(name, **settings[name]).serving()
            load.await_progress()

        self.assert_each_counted_once(load)

    def assert_each_counted_once(self, load):
        self.assertEqual(load.errors, [])
        for totals in load.totals.values():
            self.assertEqual(totals, list(range(1, len(totals) + 1)))


class BlockingNodesTest(Nodes, Blocking, NodeTest):
    pass


class AsyncioNodesTest(Nodes, Asyncio, NodeTest):
    pass


class ForkTest(NodeTest):
    def test_forked_processes_get_their_own_replies(self):
        client = self.enterContext(quern.Client(self.start().serving().address))
        context = multiprocessing.get_context("fork")

        def work(key, together):
            together.wait()
            sys.exit(any(client.ask("probe", key, "Who", timeout=5)["key"] != key for _ in range(20)))

        for _ in range(5):
            client.ask("probe", "parent", "Who")
            together = context.Barrier(4)
            workers = [context.Process(target=work, args=(key, together)) for key in "abcd"]
            for worker in workers:
                worker.start()
            for worker in workers:
                worker.join(PATIENCE)
            self.assertEqual([worker.exitcode for worker in workers], [0] * 4)


if __name__ == "__main__":
    unittest.main(warnings="ignore")  # processes.py leaves its pipes to the garbage collector
