"""Calls of grains and event streams through the HTTP port of real nodes."""

import concurrent.futures
import http.client
import json
import signal
import unittest
import urllib.parse

from nodes import PATIENCE, NodeTest

TRACE = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"


def next_event(stream):
    while not (line := stream.readline()).startswith(b"data:"):
        assert line, "the stream has ended"
    return json.loads(line[5:])


def open_stream(node, topic):
    connection = node.connection()
    connection.request("GET", f"/v1/topics/{topic}")
    return connection.getresponse()


class CallsTest(NodeTest):
    def test_an_ask_returns_its_reply_and_a_tell_returns_202(self):
        node = self.start().serving()
        self.assertEqual(node.call("counter/a/Add", {"amount": 5}), (200, 5))
        self.assertEqual(node.call("counter/a/add"), (200, 6), "any letter case, and no body")
        self.assertEqual(node.call("counter/a/Add", {}, Prefer="respond-async"), (202, {}))
        self.assertEqual(node.call("counter/a/Get"), (200, 7))
        self.assertEqual(node.call("probe/a/Flood"), (204, None))
        self.assertEqual(node.call("probe/a/string", '"ä"'.encode()), (200, "ä"))
        self.assertEqual(node.call("probe/a/SourceContext", {"fileName": "x"}), (200, {"file_name": "x"}))

    def test_bodies_may_be_protobuf(self):
        node = self.start().serving()
        protobuf = {"Content-Type": "application/x-protobuf"}
        self.assertEqual(node.fetch("/v1/probe/a/SourceContext", "POST", b"\x0a\x01x", protobuf)[:2], (200, b"\x0a\x01x"))
        self.assertEqual(node.call("counter/a/Add", b"\x08\x05", Accept="application/json", **protobuf), (200, 5))
        self.assertError(node.call("counter/a/Add", b"\x0a\xff", **protobuf), 400, "malformed")

    def test_the_error_of_a_handler_keeps_its_code_and_is_never_a_503(self):
        node = self.start().serving()
        for code, name, status in (5, "NOT_FOUND", 404), (9, "FAILED_PRECONDITION", 409), (14, "UNAVAILABLE", 502):
            self.assertEqual(node.call("probe/a/Fail", {"code": code}), (status, {"error": {"code": name, "message": '<b>"no"', "source": "handler"}}))
        self.assertError(node.call("probe/a/Throw"), 500, "oops", "handler")

    def test_cache_control_allows_a_local_read(self):
        url = self.broker().url()
        near, far = (self.start(name, control_plane=url).serving() for name in "ab")
        self.assertEqual(far.call("counter/a/Add"), (200, 1))
        self.assertEqual(near.call("counter/a/Get", Cache_Control="max-age=20"), (200, 1))
        self.assertEqual(far.call("counter/a/Add", Cache_Control="max-age=20"), (200, 2), "a write ignores it")

        for header in "max-age=20", 'no-transform, Max-Age="3600"':
            self.assertEqual(near.call("counter/a/Get", Cache_Control=header), (200, 1))
        for total, header in enumerate(("max-age=0", "max-age=20, no-cache", "max-age=soon", "max-age=-1", "max-age=nan"), 2):
            self.assertEqual(near.call("counter/a/Get", Cache_Control=header), (200, total))
            self.assertEqual(near.call("counter/a/Get", Cache_Control="max-age=20"), (200, total))
            far.call("counter/a/Add")
        self.assertEqual(near.call("counter/a/Get", **{"Cache-Control": "max-age=20", "cache-control": "no-cache"}), (200, 7), "two lines")

    def test_errors_and_keys_cross_nodes(self):
        url = self.broker().url()
        nodes = [self.start(name, control_plane=url).serving() for name in "ab"]
        for key in "abcdef":
            for node in nodes:
                self.assertError(node.call(f"probe/{key}/Fail", {"code": 5}), 404, "no", "handler")
                self.assertError(node.call(f"counter/{key}/Add", {"amount": -1}, Idempotency_Key="j"), 409, "no", "handler")
                self.assertEqual(node.call(f"counter/{key}/Add", Idempotency_Key="k"), (200, 1))
        self.assertEqual(nodes[0].stop(), 0)
        for key in "abcdef":
            self.assertError(nodes[1].call(f"counter/{key}/Add", {"amount": -1}, Idempotency_Key="j"), 409, "no", "handler")
            self.assertEqual(nodes[1].call(f"counter/{key}/Add", Idempotency_Key="k"), (200, 1))

    def test_refusals_activate_nothing(self):
        node = self.start().serving()
        self.assertError(node.call("counter/a/Reset"), 404, "exposes no message")
        self.assertError(node.call("prob/a/Who"), 404, "did you mean probe")
        self.assertError(node.call("quern.schedule/a/Tick"), 404, "no kind")
        self.assertError(node.call("probe/b/quern.WakeState"), 404, "exposes no message")
        self.assertError(node.call("probe/b/c/Who"), 404, "%2F")
        self.assertError(node.call("probe/b%/Who"), 400, "%25")
        self.assertError(node.call("probe/b%0A/Who"), 400, "control characters")
        self.assertError(node.call("probe/b/Who", Idempotency_Key="k"), 400, "keep_replies")
        self.assertError(node.call("probe/b/Who", Quern_Timeout="soon"), 400, "such as 500ms")
        bad = node.call("probe/b/Echo", {"lines": [{}, {"count": "x"}]})
        self.assertError(bad, 400, "lines[1].count")
        self.assertEqual(bad[1]["error"]["field"], "lines[1].count")
        status, _, headers = node.fetch("/v1/probe/b/Who")
        self.assertEqual((status, headers["Allow"]), (405, "POST"))
        self.assertEqual(node.call("probe/a/Who")[1]["activations"], 1)

    def test_keys_arrive_unchanged(self):
        node = self.start().serving()
        for key in "a/b", "100%", "%2F", "a#b?c=d&e", "a+b c", "ü😀", "<b>'\"", ".", "..", "x" * 255:
            quoted = urllib.parse.quote(key, safe="")
            self.assertEqual(node.call(f"probe/{quoted}/Who")[1]["key"], key)
            self.assertEqual(node.call(f"probe/Who?key={quoted}")[1]["key"], key)
        self.assertEqual(node.call("probe/a+b/Who")[1]["key"], "a+b")

    def test_the_deadline_and_the_trace_reach_the_grain(self):
        node = self.start(http_timeout="50s").serving()
        seen = node.call("probe/a/Who", traceparent=TRACE, Quern_Timeout="30 s")[1]
        self.assertEqual(seen["traceparent"].split("-")[1], TRACE.split("-")[1])
        self.assertTrue(0 < seen["milliseconds_left"] <= 30_000, seen)
        self.assertLessEqual(node.call("probe/a/Who", Quern_Timeout="never")[1]["milliseconds_left"], 50_000)
        self.assertError(node.call("probe/a/Hold", Quern_Timeout="100ms"), 504, "may have run")

    def test_a_repeated_key_gets_the_first_reply_after_a_kill(self):
        node = self.start(data=self.folder).serving()
        with concurrent.futures.ThreadPoolExecutor(8) as threads:
            answers = list(threads.map(lambda _: node.call("counter/a/Add", {"amount": 5}, Idempotency_Key="k"), range(8)))
        self.assertEqual(answers, [(200, 5)] * 8)
        with self.assertRaises((OSError, http.client.HTTPException)):
            node.call("counter/b/Crash", Idempotency_Key="k")
        node.kill()

        node = self.start(data=self.folder).serving()
        self.assertEqual(node.call("counter/a/Add", Idempotency_Key="other"), (200, 6))
        self.assertEqual(node.call("counter/a/Add", '{ "Amount": 5.0 }', Idempotency_Key='"k"'), (200, 5))
        self.assertEqual(node.call("counter/a/Get", Idempotency_Key="k"), (200, 6), "a key counts per message")
        self.assertEqual(node.call("counter/c/Add", {"amount": 4}, Idempotency_Key="k"), (200, 4), "and per grain")
        self.assertError(node.call("counter/a/Add", {"amount": 4}, Idempotency_Key="k"), 409, "other values")
        self.assertError(node.call("counter/a/Add", Idempotency_Key=""), 400, "1 to 255")
        self.assertError(node.call("counter/b/Crash", Idempotency_Key="k"), 500, "interrupted")
        self.assertEqual(node.call("counter/b/Get"), (200, 1))

    def test_a_kind_demands_a_key(self):
        node = self.start().serving()
        self.assertError(node.call("counter/a/Crash"), 400, "requires an idempotency key")
        self.assertError(node.call("counter/a/Crash", Prefer="respond-async"), 400, "requires an idempotency key")
        paths = json.loads(node.fetch("/openapi.json")[1])["paths"]
        headers = [paths["/v1/counter/{key}/" + name]["post"]["parameters"][1] for name in ("Crash", "Add")]
        self.assertEqual([header.get("required") for header in headers], [True, False])

    def test_topics_reach_the_streams_that_name_them(self):
        node = self.start().serving()
        one, every = open_stream(node, "totals.b"), open_stream(node, "totals.*")
        self.assertEqual(one.headers["Content-Type"], "text/event-stream")
        node.call("counter/a/Add")
        node.call("counter/b/Add", {"amount": 2})
        self.assertEqual(next_event(one), {"topic": "totals.b", "value": {"total": 2}})
        self.assertEqual([next_event(every)["topic"] for _ in range(2)], ["totals.a", "totals.b"])
        self.assertEqual([open_stream(node, topic).status for topic in ("other", "%3E", "totals.a.b")], [404] * 3)
        self.assertEqual(node.stop(), 0)
        self.assertEqual(one.read().strip(), b"")

    def test_a_stop_answers_the_calls_in_flight_and_tells_idle_clients_that_nothing_ran(self):
        node = self.start().serving()
        idle, busy = node.connection(), node.connection()
        busy.request("POST", "/v1/probe/a/Hold", headers={"Quern-Timeout": "2s"})
        idle.request("POST", "/v1/probe/a/Who")
        idle.getresponse().read()
        node.signal(signal.SIGTERM)
        self.assertEqual(idle.sock.recv(12, 2), b"HTTP/1.1 503")  # MSG_PEEK
        idle.request("POST", "/v1/counter/a/Add")
        self.assertEqual(idle.getresponse().status, 503)
        answer = busy.getresponse()
        self.assertEqual((answer.status, answer.headers["Connection"]), (504, "close"))
        self.assertEqual(node.wait(PATIENCE), 0)

    def test_quern_ask_takes_the_same_input(self):
        node = self.start(admin_listen="0", admin_writable="yes").serving()
        body = "\ufeff" + json.dumps({"requestId": "r", "color": "dark_green", "big": "5", "at": "2026-03-04 09:30:00+0100"})
        request = json.dumps({"target": "probe/a", "message": "Echo", "body": body, "timeout_ms": 20_000})
        admin = http.client.HTTPConnection(node.admin_address, timeout=PATIENCE)
        answer = node.fetch("/api/v1/ask", "POST", request, {"Content-Type": "application/json"}, admin)
        self.assertEqual(answer[0], 200, answer[1])
        reply = json.loads(json.loads(answer[1])["reply"])
        self.assertEqual([reply[name] for name in ("request_id", "color", "big", "at")], ["r", 1, "5", "2026-03-04T08:30:00Z"])

        def as_http(method, **fields):
            text = json.dumps({"as_http": True, "timeout_ms": 20_000, **fields})
            return json.loads(node.fetch(f"/api/v1/{method}", "POST", text, {"Content-Type": "application/json"}, admin)[1])

        self.assertEqual(json.loads(as_http("ask", target="probe/a", message="Echo", body=body)["reply"]), node.call("probe/a/Echo", body.encode())[1])
        said = node.fetch("/v1/rooms/a?text=a&mood=Loud", "POST")[1]
        self.assertEqual(json.loads(as_http("state", target="room/a")["value_json"]), json.loads(said))


if __name__ == "__main__":
    unittest.main()
