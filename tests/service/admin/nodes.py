"""Starts real nodes for the tests of the admin port, and calls their API."""

import http.client
import json
import os
import pathlib
import socket
import sys
import tempfile
import time
import unittest
import urllib.parse

sys.path.append(str(pathlib.Path(__file__).parents[2] / "integration"))
import processes  # noqa: E402

PATIENCE = 60.0


class Refused(Exception):
    def __init__(self, status, body):
        super().__init__(f"{status} {body}")
        self.status, self.code, self.message = status, body["code"], body["message"]


class UnixConnection(http.client.HTTPConnection):
    def __init__(self, path):
        super().__init__("localhost", timeout=PATIENCE)
        self.path = path

    def connect(self):
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(PATIENCE)
        self.sock.connect(self.path)


class Node(processes.Process):
    def __init__(self, name, before=(), **variables):
        settings = {"node": name, "cluster": f"admin-test-{os.getpid()}", "admin_listen": "0", "admin_writable": "yes", "workers": 2, **variables}
        assignments = [f"QUERN_{key.upper()}={value}" for key, value in settings.items()]
        super().__init__(name, [*before, "env", *assignments, os.environ["ADMIN_NODE"]])
        self.address = ""

    def serving(self):
        self.address = self.wait_for("serving:", PATIENCE, "the node starts").removeprefix("serving:").strip()
        return self

    def connection(self):
        if self.address.startswith("unix:"):
            return UnixConnection(self.address[5:])
        return http.client.HTTPConnection(self.address.replace("0.0.0.0", "127.0.0.1"), timeout=PATIENCE)

    def fetch(self, path, method="GET", body=None, headers=None, connection=None):
        """Returns the status, the body and the headers."""
        connection = connection or self.connection()
        try:
            connection.request(method, path, body, headers or {})
            response = connection.getresponse()
            return response.status, response.read(), response.headers
        finally:
            connection.close()

    def get(self, method, **fields):
        """Calls a method with a timeout that a loaded machine keeps, unless the fields have one."""
        return answer_of(*self.fetch(f"/api/v1/{method}?" + urllib.parse.urlencode({"timeout_ms": 20_000, **fields}))[:2])

    def post(self, method, **fields):
        body = json.dumps({"timeout_ms": 20_000, **fields})
        return answer_of(*self.fetch(f"/api/v1/{method}", "POST", body, {"Content-Type": "application/json"})[:2])

    def ask(self, target, message, body=None, **fields):
        return json.loads(self.post("ask", target=target, message=message, body=json.dumps(body or {}), **fields)["reply"])

    def tell(self, target, message, body=None, **fields):
        self.post("tell", target=target, message=message, body=json.dumps(body or {}), **fields)

    def pages(self, method, rows, **fields):
        """Returns the rows of all pages."""
        found, after = [], ""
        while True:
            page = self.get(method, after=after, **fields)
            assert not page["unanswered"], page
            found += page[rows]
            after = page["next"]
            if not after:
                return found

    def problems(self, name):
        return [problem for problem in self.get("overview", timeout_ms=2000)["problems"] if problem["id"] == name]


def answer_of(status, body):
    assert len(body) <= 256_000, len(body)
    if status != 200:
        raise Refused(status, json.loads(body))
    return json.loads(body)


def until(look, what):
    """Polls real processes until `look` returns something true, and returns that."""
    deadline = time.monotonic() + PATIENCE
    while not (seen := look()):
        assert time.monotonic() < deadline, f"timed out waiting for {what}"
        time.sleep(0.05)
    return seen


class NodeTest(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def start(self, name, **variables):
        node = Node(name, **variables)
        self.addCleanup(node.kill)
        return node

    def broker(self, name="nats", program=None):
        (self.folder / name).mkdir()
        broker = processes.Broker(program or processes.find_nats_server(), self.folder / name)
        broker.start()
        self.addCleanup(broker.stop)
        return broker

    def cluster(self, *names, **variables):
        """Returns nodes that see each other."""
        variables.setdefault("control_plane", self.broker(variables.get("datacenter", "nats")).url())
        variables.setdefault("allow_old_nats_server", "yes")
        nodes = [self.start(name, **variables).serving() for name in names]
        for node in nodes:
            until(lambda node=node: node.get("overview", datacenter=variables.get("datacenter", ""))["nodes_answered"] == len(names), "all members")
        return nodes

    def assertRefused(self, status, text, call, *arguments, **fields):
        with self.assertRaises(Refused) as refusal:
            call(*arguments, **fields)
        self.assertEqual(refusal.exception.status, status, refusal.exception)
        self.assertIn(text, refusal.exception.message)
