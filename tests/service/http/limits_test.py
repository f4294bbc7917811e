"""The limits of the HTTP port of real nodes."""

import contextlib
import http.client
import os
import pathlib
import select
import unittest
from unittest import mock

from calls_test import open_stream
from nodes import PATIENCE, NodeTest

MIB = 1 << 20


def peak_mib(node):
    status = pathlib.Path(f"/proc/{node._process.pid}/status").read_text()
    return int(status.split("VmHWM:")[1].split()[0]) / 1024


class LimitsTest(NodeTest):
    def hold(self, node, key):
        """Starts a tell that stays in flight. Its handler must not return: a tell has no reply that could be deferred."""
        self.assertEqual(node.call(f"load/{key}/Block", Prefer="respond-async")[0], 202)

    def test_a_large_body_gets_413_with_a_length_or_in_chunks(self):
        node = self.start(http_body_bytes_max="64KiB").serving()
        self.assertEqual(node.call("probe/a/string", '"' + "x" * 65_534 + '"')[0], 200)
        self.assertError(node.call("probe/a/string", "x" * 65_537), 413, "65536 bytes")
        self.assertEqual(node.fetch("/v1/probe/a/string", "POST", iter([b"x" * 10_000] * 7))[0], 413)
        self.assertError(node.call("probe/a/Who", X_Large="x" * 20_000), 431, "headers exceed")
        self.assertError(node.call("probe/a/Echo", "[" * 60_000), 400, "deeper than 64")

    def test_too_many_calls_get_429_and_health_checks_still_answer(self):
        node = self.start(http_calls_max=3, admin_listen="0").serving()
        for key in "abc":
            self.hold(node, key)
        status, _, headers = node.fetch("/v1/counter/a/Add", "POST")
        self.assertEqual((status, headers["Retry-After"]), (429, "1"))
        self.assertEqual(node.fetch("/ready", connection=http.client.HTTPConnection(node.admin_address))[0], 200)
        metrics = node.fetch("/metrics", connection=http.client.HTTPConnection(node.admin_address))[1].decode()
        self.assertRegex(metrics, r'quern_http_responses_total\{.*status="429".*\} 1\n')

    def test_slow_clients_make_room_for_others(self):
        node = self.start(http_connections_max=10).serving()
        for _ in range(50):
            self.enterContext(node.socket()).sendall(b"POST /v1/counter/a/Add HTTP/1.1\r\nContent-Le")
        self.assertEqual(node.call("counter/a/Add"), (200, 1))
        streams = [open_stream(node, "texts") for _ in range(10)]
        self.assertEqual([stream.status for stream in streams], [200] * 9 + [429])
        self.assertEqual(node.call("counter/a/Add"), (200, 2))

    def test_unfinished_bodies_stay_under_the_cap_on_memory(self):
        # AddressSanitizer would hold back 256 MiB that the node has freed.
        with mock.patch.dict(os.environ, ASAN_OPTIONS=os.environ.get("ASAN_OPTIONS", "") + ":quarantine_size_mb=8"):
            node = self.start().serving()
        before = peak_mib(node)
        clients = [self.enterContext(node.socket()) for _ in range(300)]
        for client in clients:
            with contextlib.suppress(OSError):
                client.sendall(b"POST /v1/probe/a/string HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n" % MIB + b" " * (MIB - 1))
        refused = select.select(clients, [], [], PATIENCE)[0][0]
        self.assertEqual(refused.recv(12), b"HTTP/1.1 429")
        self.assertEqual(node.call("counter/a/Add"), (200, 1))
        if "libtsan" not in pathlib.Path(f"/proc/{node._process.pid}/maps").read_text():  # its shadow multiplies each byte
            self.assertLess(peak_mib(node) - before, 200)

    def test_a_steady_upload_may_take_long_and_a_stalled_one_gets_408(self):
        node = self.start(http_idle_timeout="1s").serving()
        steady, stalled, idle = (self.enterContext(node.socket()) for _ in range(3))
        idle.sendall(b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n")
        for client in steady, stalled:
            client.sendall(b"POST /v1/counter/a/Add HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n")
        while not select.select([stalled], [], [], 0.1)[0]:
            steady.sendall(b"1000\r\n" + b" " * 0x1000 + b"\r\n")
        steady.sendall(b"0\r\n\r\n")

        self.assertEqual([client.recv(12) for client in (steady, stalled)], [b"HTTP/1.1 200", b"HTTP/1.1 408"])
        self.assertIn(b"the connection was idle", idle.makefile("rb").read())

    def test_the_connections_are_spread_over_the_threads(self):
        node = self.start(http_threads=3).serving()
        tasks = [task for task in pathlib.Path(f"/proc/{node._process.pid}/task").iterdir() if (task / "comm").read_text() == "quern-http\n"]

        for _ in range(300):
            node.call("counter/a/Get")

        wakes = [int((task / "status").read_text().split("\nvoluntary_ctxt_switches:")[1].split()[0]) for task in tasks]
        self.assertEqual([count > 30 for count in wakes], [True] * 3, wakes)

    def test_a_stream_that_is_not_read_is_closed_and_delays_no_other(self):
        node = self.start().serving()
        deaf, keen = open_stream(node, "texts"), open_stream(node, "texts")
        for _ in range(60):
            node.call("probe/a/Flood", {"count": 10})
            for _ in range(10):
                while not (line := keen.readline()).startswith(b"data:"):
                    self.assertTrue(line)
        self.assertLess(len(deaf.read()), 600 * 50_000)


if __name__ == "__main__":
    unittest.main()
