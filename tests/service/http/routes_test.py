"""Routes of one's own on the HTTP port of real nodes (routes.cc)."""

import concurrent.futures
import email.utils
import http.client
import json
import unittest
from urllib.parse import urlencode

from nodes import NodeTest

FORM = {"Content-Type": "application/x-www-form-urlencoded"}


class RoutesTest(NodeTest):
    def setUp(self):
        super().setUp()
        self.node = self.start(admin_listen="0").serving()

    def send(self, line, body=None, headers=None):
        method, path = line.split()
        status, answer, _ = self.node.fetch(path, method, json.dumps(body) if isinstance(body, dict) else body, headers)
        return status, json.loads(answer) if answer else None

    def probe(self, headers=None, body=None, **parameters):
        return self.node.fetch("/probe/a/b%2Fc?" + urlencode(parameters), "POST", body, headers)

    def test_fields_come_from_the_path_the_query_and_the_body(self):
        self.assertEqual(self.send("POST /v1/rooms/a?mood=loud", {"text": "ä"}), (201, {"text": "ä", "mood": "Loud", "number": 1}))
        self.assertEqual(self.send("POST /v1/rooms/a/?times=2", "text=1+%26+2&mood=", FORM)[1], {"text": "1 & 2", "mood": "Calm", "number": 3})
        self.assertEqual(self.send("POST /v1/rooms/a", '{"text": "a=b"}', FORM)[1]["text"], "a=b", "curl calls JSON a form")
        self.send("POST /lists/a/todos", {"title": "x"})
        self.assertEqual(self.send("PATCH /lists/a/todos/1", {"id": 1, "completed": True})[1]["completed"], True)
        self.assertEqual([len(self.send(f"GET /lists/a/todos?completed={word}")[1]) for word in ("TRUE", "0", "")], [1, 0, 1])
        self.assertEqual(self.send("GET /files/a/b/c%20d.txt"), (200, {"file_name": "b/c d.txt"}))
        self.assertEqual(self.node.fetch("/hello/w%C3%B6rld")[1].decode(), "Hello, wörld")

    def test_a_wrong_request_names_its_field(self):
        self.assertError(self.send("POST /v1/rooms/a"), 400, "text: the field is required")
        self.assertError(self.send("POST /v1/rooms/a?txet=a"), 400, "did you mean text")
        self.assertError(self.send("POST /v1/rooms/a?text=%FF"), 400, "not UTF-8")
        self.assertError(self.send("GET /lists/a/todos/one"), 400, "id: one is no whole number")
        self.assertError(self.send("PATCH /lists/a/todos/1", {"id": 2}), 400, "different values")
        self.assertError(self.send("GET /lists/a/todos/1?id=2"), 400, "different values")
        self.assertError(self.send("POST /v1/rooms/a", "--x--", {"Content-Type": "multipart/form-data; boundary=x"}), 400, "multipart")
        self.assertError(self.send("GET /my/todos"), 401, "a caller with a name")
        status, _, headers = self.node.fetch("/lists/a/todos", "PUT")
        self.assertEqual((status, headers["Allow"]), (405, "DELETE, GET, POST"))

    def test_a_word_precedes_a_parameter_and_a_webhook_ignores_unknown_fields(self):
        self.assertEqual(self.send("POST /v1/rooms/hook?v=%FC", {"text": "a", "sender": {"id": [1]}})[0], 200)
        self.assertEqual(self.send("POST /v1/rooms/hooks", {"text": "b"})[1]["number"], 2)
        self.assertError(self.send("POST /v1/rooms/hooks", {"text": "a", "sender": 1}), 400, "no such field")

    def test_a_function_sees_the_raw_body_and_sets_headers_and_cookies(self):
        text = 'a; Domain=x\r\nSet-Cookie: "b" ä%'
        status, body, headers = self.probe(body=b"\xff\0{", text=text, value="ä, b")

        self.assertEqual((status, body, headers["X-Text"].encode("latin-1").decode()), (200, b"||a/b/c||\xff\0{", "ä, b"))
        (cookie,) = headers.get_all("Set-Cookie")
        self.assertEqual(cookie.split("; ")[1:], ["Path=/", "Secure", "HttpOnly", "SameSite=Lax"])
        self.assertEqual(self.probe({"Cookie": "other=1; " + cookie.split(";")[0]})[1].decode(), f"||a/b/c|{text}|")
        self.assertIsNotNone(email.utils.parsedate_to_datetime(headers["Date"]).tzinfo)

    def test_no_cache_may_keep_the_reply_of_a_route_unless_its_function_says_so(self):
        answers = self.node.fetch("/lists/a/todos"), self.node.fetch("/hello/ann"), self.probe(header="cache-control", value="max-age=60")

        self.assertEqual([(status, headers.get_all("Cache-Control")) for status, _, headers in answers],
                         [(200, ["no-store"]), (200, ["no-store"]), (200, ["max-age=60"])])

    def test_a_text_cannot_break_out_of_a_header(self):
        for parameters in {"value": "a\r\nX-Evil: 1"}, {"value": "a\0"}, {"header": "X-Evil: 1\nX"}, {"header": "content-LENGTH", "value": "0"}:
            status, body, headers = self.probe(**parameters)
            self.assertEqual((status, headers["X-Evil"], b"Evil" in body), (500, None, False), parameters)

    def test_errors_and_timeouts_of_a_function_are_those_of_a_handler(self):
        self.assertError(self.send("POST /probe/a?text=unavailable"), 502, "no", "handler")
        self.assertError(self.send("POST /probe/a?text=throw"), 500, "oops", "handler")
        self.assertError(self.send("POST /lists/a/todos", {}), 400, "title: the field is required", "handler")
        with concurrent.futures.ThreadPoolExecutor(20) as threads:
            waits = [threads.submit(self.probe, {"Quern-Timeout": "2s"}, text="wait") for _ in range(20)]
            self.assertEqual(self.probe()[0], 200)
            self.assertEqual({wait.result()[0] for wait in waits}, {504})
        metrics = self.node.fetch("/metrics", connection=http.client.HTTPConnection(self.node.admin_address))[1].decode()
        self.assertRegex(metrics, r'quern_http_responses_total\{.*status="504".*\} 20\n')

    def test_a_body_in_protobuf_needs_the_required_fields(self):
        protobuf = {"Content-Type": "application/x-protobuf"}

        self.assertError(self.node.call("rooms/a", b"\x18\x01", **protobuf), 400, "text: the field is required")
        self.assertEqual(self.node.fetch("/v1/rooms/a", "POST", b"\x0a\x00", protobuf)[0], 201)

    def test_a_key_covers_a_message_and_each_call_of_a_function(self):
        key = {"Idempotency-Key": "k"}
        self.assertEqual([self.probe(key, room="a", text="x")[0] for _ in range(3)], [200] * 3)
        self.assertEqual(self.probe(key, room="a", text="y")[0], 409)

        self.assertEqual([self.send("POST /v1/rooms/a?text=z", None, key)[1]["number"] for _ in range(2)], [3, 3])

    def test_a_malformed_frame_runs_nothing(self):
        for rest in b"\r\n", b"Host: localhost\r\nHost: b\r\n\r\n", b"Host: localhost\r\nTransfer-Encoding: identity\r\n\r\n{}":
            with self.node.socket() as client:
                client.sendall(b"POST /v1/counter/a/Add HTTP/1.1\r\n" + rest)
                self.assertEqual(client.recv(12), b"HTTP/1.1 400")
        with self.node.socket() as client:
            client.sendall(b"POST /v1/counter/a/Get HTTP/1.1\r\nHost: localhost\r\n\r\n" * 200 + b"GET / HTTP/1.0\r\n\r\n")
            answers = client.makefile("rb").read()
        self.assertEqual((answers.count(b"\r\n\r\n0\n"), answers.endswith(b"<p>hello")), (200, True))


if __name__ == "__main__":
    unittest.main()
