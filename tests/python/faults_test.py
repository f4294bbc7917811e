"""Both clients against a server that fails by a script."""

import contextlib
import http.server
import json
import socket
import threading
import unittest

import quern
from clients import Asyncio, Blocking

PATIENCE = 60


def response(status, body=b"", connection="close"):
    return f"HTTP/1.1 {status} X\r\nContent-Length: {len(body)}\r\nConnection: {connection}\r\n\r\n".encode() + body


def refusal(status):
    body = json.dumps({"error": {"code": "UNAVAILABLE", "message": "goodbye", "source": "quern"}})
    return response(status, body.encode())


def stream(*values):
    events = "".join(f'data: {{"topic":"t","value":{value}}}\n\n' for value in values)
    return f'HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\n\r\n{events}data: {{"cut'.encode()


SEVEN = response(200, b"7")
DROP = b""


def hang(handler):
    with contextlib.suppress(ConnectionResetError):
        handler.rfile.read()


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.requests.append(self)
        step = self.server.script.pop(0)
        if callable(step):
            step(self)
        else:
            self.wfile.write(step)

    do_GET = do_POST


class Faults:
    def serve(self, *script):
        """Each step answers one request, and closes its connection. A step is bytes, or a function."""
        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.server.script = list(script)
        self.server.requests = []
        threading.Thread(target=self.server.serve_forever, args=(0.01,), daemon=True).start()
        self.addCleanup(self.server.server_close)
        self.addCleanup(self.server.shutdown)
        return f"127.0.0.1:{self.server.server_port}"

    def refusing(self):
        bound = socket.socket()
        self.addCleanup(bound.close)
        bound.bind(("127.0.0.1", 0))
        return f"http://127.0.0.1:{bound.getsockname()[1]}"

    def sent(self, header):
        return [request.headers[header] for request in self.server.requests]

    def test_a_call_without_a_key_passes_dead_nodes_and_refusals(self):
        client = self.client([self.refusing(), self.serve(refusal(503), refusal(429), refusal(408), SEVEN)])

        self.assertEqual(client.ask("k", "a", "Add"), 7)

    def test_a_call_that_reaches_no_node_has_not_run(self):
        client = self.client(self.refusing())

        self.assertRaisesRegex(quern.NotRun, "k/a/Add: UNAVAILABLE: cannot connect to", client.ask, "k", "a", "Add", timeout=0.2)

    def test_a_call_without_a_key_is_sent_once(self):
        for fault in (DROP, response(200, b"77")[:-1], response(503, b"no upstream"), b"no HTTP\r\n\r\n"):
            client = self.client(self.serve(fault, SEVEN))

            self.assertRaises(quern.OutcomeUnknown, client.ask, "k", "a", "Add")
            self.assertEqual(len(self.server.requests), 1)

    def test_a_silent_node_takes_no_longer_than_the_timeout(self):
        client = self.client(self.serve(hang))

        self.assertRaisesRegex(quern.OutcomeUnknown, "not answered in time", client.ask, "k", "a", "Add", timeout=0.3)

    def test_each_attempt_has_the_same_generated_key(self):
        client = self.client(self.serve(DROP, response(502), SEVEN, SEVEN))

        replies = [client.ask("k", "a", "Add", idempotency_key=True) for _ in range(2)]

        first, *repeated, other = self.sent("Idempotency-Key")
        self.assertEqual((replies, repeated), ([7, 7], [first, first]))
        self.assertNotIn(other, (first, None))

    def test_a_read_only_call_leaves_a_silent_node(self):
        client = self.client(self.serve(hang, *[SEVEN] * 20), attempt_timeout=0.3)

        self.assertEqual(client.ask("k", "a", "Get", read_only=True), 7)
        self.assertEqual(set(self.sent("Quern-Timeout")), {"270ms"})

    def test_an_unknown_outcome_names_the_key_to_repeat_it_with(self):
        client = self.client(self.serve(DROP, refusal(401)))

        with self.assertRaises(quern.OutcomeUnknown) as caught:
            client.ask("k", "a", "Add", idempotency_key=True)

        self.assertEqual(self.sent("Idempotency-Key"), [caught.exception.idempotency_key] * 2)

    def test_a_goodbye_on_an_idle_connection_fails_no_call(self):
        for status, crosses in ((503, False), (503, True), (408, False), (408, True)):
            answered, said = threading.Event(), threading.Event()

            def answer_and_leave(handler, status=status, crosses=crosses, answered=answered, said=said):
                handler.wfile.write(response(200, b"7", "keep-alive"))
                answered.wait(PATIENCE)
                if crosses:  # the next request is on its way already
                    said.set()
                    handler.connection.recv(1)
                handler.wfile.write(refusal(status))
                handler.connection.shutdown(socket.SHUT_WR)
                said.set()
                hang(handler)

            client = self.client(self.serve(answer_and_leave, response(200, b"8")))
            client.ask("k", "a", "Add")
            answered.set()
            said.wait(PATIENCE)

            self.assertEqual(client.ask("k", "a", "Add"), 8)

    def test_a_reply_that_does_not_fit_is_not_retried(self):
        client = self.client(self.serve(SEVEN))

        self.assertRaisesRegex(quern.BadReply, "7 is no str", client.ask, "k", "a", "Add", reply=str, idempotency_key=True)

    def test_a_reconnect_is_a_loss(self):
        client = self.client(self.serve(refusal(503), stream(1, 2), DROP, stream(3), refusal(403)))

        events = client.events("t", int)

        self.assertEqual(
            [next(events) for _ in range(4)], [quern.Event("t", 1), quern.Event("t", 2), quern.Lost(), quern.Event("t", 3)]
        )
        self.assertRaises(quern.NotRun, next, events)

    def test_a_quiet_stream_outlasts_the_timeout_of_an_attempt(self):
        def quiet(handler):
            handler.wfile.write(stream().removesuffix(b'data: {"cut'))
            handler.connection.settimeout(1)
            try:
                handler.connection.recv(1)  # returns if the client gives up
            except TimeoutError:
                handler.wfile.write(b'data: {"topic":"t","value":1}\n\n')

        events = self.client(self.serve(quiet, stream(2)), attempt_timeout=0.5).events("t")
        self.addCleanup(events.close)

        self.assertEqual(next(events), quern.Event("t", 1))

    def test_a_token_is_not_sent_to_another_machine_in_clear_text(self):
        self.assertRaisesRegex(ValueError, "http://shop.invalid in clear text", self.client, ["localhost", "shop.invalid"], token="secret")

    def test_a_token_from_a_file_and_a_prefix_of_the_path_are_sent(self):
        self.client(f"http://{self.serve(SEVEN)}/shop/", token="secret\n").tell("k", 5, "Add")

        self.assertEqual((self.server.requests[0].path, self.sent("Authorization")), ("/shop/v1/k/5/Add", ["Bearer secret"]))

    def test_wrong_arguments_are_refused_before_anything_is_sent(self):
        client = self.client(self.serve())

        for options in ({"idempotency_key": ""}, {"idempotency_key": "a\r\nX: b"}, {"timeout": 0}, {"headers": {"a b": "c"}}):
            self.assertRaises(ValueError, client.ask, "k", "a", "Add", **options)
        self.assertRaisesRegex(TypeError, "no option idempotent_key", client.ask, "k", "a", "Add", idempotent_key="a")
        self.assertRaisesRegex(TypeError, "key of a grain", client.ask, "k", None, "Add")
        self.assertRaisesRegex(TypeError, "dataclass", client.grain("k", "a").ask, {})
        for urls in ([], "", "ftp://localhost", "localhost:port", "localhost:99999", "http://me:secret@localhost"):
            self.assertRaises(ValueError, self.client, urls)
        self.assertEqual(self.server.requests, [])


class BlockingFaultsTest(Faults, Blocking, unittest.TestCase):
    pass


class AsyncioFaultsTest(Faults, Asyncio, unittest.TestCase):
    pass


if __name__ == "__main__":
    unittest.main()
