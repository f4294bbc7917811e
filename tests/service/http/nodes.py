"""Starts real nodes with an HTTP port (node.cc), and calls it."""

import collections
import http.client
import json
import os
import pathlib
import select
import signal
import socket
import sys
import tempfile
import time
import unittest

sys.path.append(str(pathlib.Path(__file__).parents[2] / "integration"))
import processes  # noqa: E402

PATIENCE = 60.0


class Node(processes.Process):
    """`variables` are settings, such as http_listen="127.0.0.1:8080", data=FOLDER or control_plane=URL."""

    def __init__(self, name, hook=False, **variables):
        settings = {"node": name, "cluster": f"http-test-{os.getpid()}", "workers": 2, "allow_memory_store": "yes", **variables}
        assignments = [f"QUERN_{key.upper()}={value}" for key, value in settings.items()]
        super().__init__(name, ["env", *assignments, os.environ["HTTP_NODE"], *(["hook" if hook is True else hook] if hook else [])])
        self.address = self.admin_address = ""

    def serving(self):
        line = self.wait_for("serving:", PATIENCE, "the node starts").removeprefix("serving:")
        self.address, self.admin_address = [*line.split(), ""][:2]
        return self

    def stop(self):
        """Shuts the node down gracefully, and returns its exit code."""
        self.signal(signal.SIGTERM)
        return self.wait(PATIENCE)

    def connection(self):
        return http.client.HTTPConnection(self.address.replace("0.0.0.0", "127.0.0.1"), timeout=PATIENCE)

    def socket(self):
        host, port = self.address.rsplit(":", 1)
        return socket.create_connection((host, int(port)), PATIENCE)

    def fetch(self, path, method="GET", body=None, headers=None, connection=None):
        """Returns the status, the body and the headers."""
        connection = connection or self.connection()
        try:
            connection.request(method, path, body, headers or {})
            response = connection.getresponse()
            return response.status, response.read(), response.headers
        finally:
            connection.close()

    def call(self, path, body=None, **headers):
        """Returns the status and the JSON of the response. An underscore in the name of a header is a hyphen."""
        text = body if isinstance(body, (str, bytes)) or body is None else json.dumps(body)
        status, answer, _ = self.fetch(f"/v1/{path}", "POST", text, {name.replace("_", "-"): value for name, value in headers.items()})
        return status, json.loads(answer) if answer else None


Event = collections.namedtuple("Event", "name id data")


class Stream:
    """Reads server-sent events."""

    def __init__(self, node, path, headers=None, connection=None):
        connection = connection or node.connection()
        connection.request("GET", path, headers=headers or {})
        self._socket = connection.sock
        self._response = connection.getresponse()
        self.status = self._response.status
        self._id = ""
        if self.status == 200:
            self._block()

    def _block(self):
        fields = {}
        while (line := self._response.readline()) != b"\n":
            assert line, "the stream has ended"
            name, _, value = line.decode().partition(":")
            fields[name] = value.strip()
        self._id = fields.get("id", self._id)
        return fields

    def next(self):
        while "data" not in (fields := self._block()):
            pass
        return Event(fields.get("event", ""), self._id, json.loads(fields["data"]))

    def await_id(self, wanted):
        """Returns the id of the event with that number."""
        while self._id.partition(".")[0] != wanted or "." not in self._id:
            self._block()
        return self._id

    def has_data(self):
        return bool(select.select([self._socket], [], [], 0)[0])

    def rest(self):
        """Waits for the end."""
        deadline = time.monotonic() + PATIENCE
        while self._response.readline():
            assert time.monotonic() < deadline, "the stream has not ended"


class NodeTest(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def start(self, name="a", **variables):
        node = Node(name, **variables)
        self.addCleanup(node.kill)
        return node

    def broker(self):
        (self.folder / "nats").mkdir()
        broker = processes.Broker(processes.find_nats_server(), self.folder / "nats")
        broker.start()
        self.addCleanup(broker.stop)
        return broker

    def until(self, holds):
        deadline = time.monotonic() + PATIENCE
        while not holds():
            self.assertLess(time.monotonic(), deadline)

    def assertError(self, answer, status, text, source="quern"):
        self.assertEqual(answer[0], status, answer)
        self.assertIn(text, answer[1]["error"]["message"])
        self.assertEqual(answer[1]["error"]["source"], source, answer)
