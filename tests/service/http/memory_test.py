"""The caps on the memory of the HTTP port, on real nodes that die if they grow beyond them."""

import collections
import concurrent.futures
import os
import pathlib
import resource
import selectors
import unittest
import unittest.mock

from nodes import PATIENCE, NodeTest, Stream

PROTOBUF = {"Content-Type": "application/x-protobuf"}
GROWTH_MAX = 300 << 20  # both caps, and what the allocator keeps


class MemoryTest(NodeTest):
    def setUp(self):
        super().setUp()
        _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
        # The limit below counts addresses, which jemalloc would keep after their memory has been freed.
        self.enterContext(unittest.mock.patch.dict(os.environ, MALLOC_CONF="retain:false"))
        self.node = self.start().serving()
        self.node.call("load/a/Blow")
        pid = self.node._process.pid
        size = int(pathlib.Path(f"/proc/{pid}/status").read_text().split("VmData:")[1].split()[0]) << 10
        if size < 1 << 40:  # a sanitizer reserves more, and has an allocator of its own
            resource.prlimit(pid, resource.RLIMIT_DATA, (size + GROWTH_MAX,) * 2)

    def tearDown(self):
        self.assertEqual(self.node.call("counter/other/Add"), (200, 1), "the node lives, and serves other grains")

    def repeat(self, times, path, body, headers):
        with concurrent.futures.ThreadPoolExecutor(4) as threads:
            return collections.Counter(threads.map(lambda _: self.node.fetch(path, "POST", body, headers)[0], range(times)))

    def block(self):
        self.assertEqual(self.node.call("load/a/Block", Prefer="respond-async")[0], 202)

    def test_streams_share_the_text_of_an_event(self):
        streams = [Stream(self.node, "/v1/topics/texts") for _ in range(800)]

        self.node.call("load/a/Publish", {"bytes": 900_000})

        self.assertEqual({len(stream.next().data["value"]["text"]) for stream in streams}, {900_000})

    def test_a_message_counts_after_its_timeout(self):
        self.block()
        body = b"\x0a\xa0\xf7\x36" + b"x" * 900_000

        statuses = self.repeat(500, "/v1/load/a/Text", body, PROTOBUF | {"Quern-Timeout": "50ms"})

        self.assertGreater(statuses[429], 300, statuses)
        self.assertEqual(self.node.fetch("/v1/load/b/Text", "POST", body, PROTOBUF)[0], 204)

    def test_a_body_counts_as_it_is_decoded(self):
        self.block()
        tell = PROTOBUF | {"Prefer": "respond-async"}

        self.assertEqual(self.repeat(4, "/v1/load/a/Wides", b"\x0a\x00" * 250_000, tell), {400: 4})
        self.assertGreater(self.repeat(40, "/v1/load/a/Wides", b"\x0a\x00" * 50_000, tell)[429], 30)

    def test_replies_that_are_not_read_are_refused_or_dropped(self):
        clients = selectors.DefaultSelector()
        body = b'{"bytes": 9000000}'
        for _ in range(100):
            client = self.enterContext(self.node.socket())
            client.sendall(b"POST /v1/load/a/Blow HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n" % len(body) + body)
            clients.register(client, selectors.EVENT_READ)
        statuses = collections.Counter()
        while clients.get_map() and (ready := clients.select(PATIENCE)):
            for key, _ in ready:
                start = key.fileobj.recv(1000)
                statuses["overloaded" if b"load/a is overloaded" in start else int(start[9:12])] += 1
                clients.unregister(key.fileobj)

        self.assertEqual(statuses[200] + statuses[429] + statuses[504] + statuses["overloaded"], 100, statuses)
        self.assertGreater(statuses[200], 0)

    def test_tells_to_one_grain_leave_room_for_the_others(self):
        self.block()

        self.assertEqual(self.repeat(2100, "/v1/load/a/Text", None, {"Prefer": "respond-async"}), {202: 2047, 429: 53})


if __name__ == "__main__":
    unittest.main()
