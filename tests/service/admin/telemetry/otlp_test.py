"""Real nodes send their spans to a collector on loopback.

    otlp_test.py [CASE..] NODE_PROGRAM
"""

import email.utils
import json
import pathlib
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import time
import unittest

from otlp_kit import Collector, Node, wait_for

PROGRAM = sys.argv.pop()
TRACE, PARENT = "0123456789abcdef0123456789abcdef", "00000000000000aa"
DROPPED, EXPORTED = "quern_spans_dropped_total", "quern_spans_exported_total"


class Case(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory(ignore_cleanup_errors=True)
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)

    def collector(self, *script, certificate=None):
        collector = Collector(script, certificate)
        self.addCleanup(collector.end)
        return collector

    def start(self, *arguments, **variables):
        node = Node(PROGRAM, arguments or ("cart", "stock"), variables)
        self.addCleanup(node.end)
        return node

    def node(self, url, *arguments, **variables):
        node = self.start(*arguments, **{"QUERN_OTLP_ENDPOINT": url, "QUERN_TRACE_SAMPLE": "100%", **variables})
        self.assertEqual(node.greeting, "started")
        return node

    def file(self, name, content):
        (self.folder / name).write_bytes(content)
        return str(self.folder / name)


@unittest.skipUnless(shutil.which("nats-server") or pathlib.Path("/usr/sbin/nats-server").exists(), "needs nats-server")
class TwoNodesTest(Case):
    def check_order(self, collector, front, back, place):
        """Orders what is sold out, and checks the whole trace."""
        wait_for(lambda: front.say(f"order tea 00-{TRACE}-{PARENT}-00") == "OK")
        self.assertEqual(front.say("order caviar"), "NOT_FOUND: sold out")
        wait_for(lambda: back.say(f"order tea 00-{TRACE}-{PARENT}-00") == "OK")
        self.assertEqual((front.stop(), back.stop()), (0, 0))

        spans = collector.spans()
        names = {span["spanId"]: span["name"] for span in spans}
        self.assertCountEqual(
            [(span["name"], names.get(span.get("parentSpanId")), span["kind"], span["with"][place], span["with"]["quern.target"],
              span["with"]["quern.message"], span.get("status")) for span in spans],
            [("ask Order", None, 3, "west", "cart/ann", "shop::Order", {"code": 2, "message": "NOT_FOUND: sold out"}),
             ("cart Order", "ask Order", 2, "west", "cart/ann", "shop::Order", {"code": 2, "message": "NOT_FOUND: sold out"}),
             ("stock Audit", "cart Order", 5, "east", "stock/caviar", "shop::Audit", None),
             ("stock Reserve", "cart Order", 2, "east", "stock/caviar", "shop::Reserve", {"code": 2, "message": "NOT_FOUND: sold out"})])
        (trace,) = {span["traceId"] for span in spans}
        self.assertIn(f"reserving grain=stock/caviar trace_id={trace}\n", back.log())
        self.assertNotIn("ordering", front.log())

    def test_a_trace_crosses_nodes(self):
        collector = self.collector()
        both = {"QUERN_CONTROL_PLANE": f"local:{self.folder}/nats", "QUERN_LOG_LEVELS": "stock=debug"}
        back = self.node(collector.url, "stock", QUERN_NODE="east", QUERN_TRACE_SAMPLE="0", **both)
        front = self.node(collector.url, "cart", QUERN_NODE="west", **both)
        self.check_order(collector, front, back, "quern.node")

    def test_a_trace_crosses_datacenters(self):
        collector = self.collector()
        both = {"QUERN_GLOBAL_CONTROL_PLANE": f"local:{self.folder}/global", "QUERN_LOG_LEVELS": "stock=debug"}
        back, front = (self.node(collector.url, kind, "homes", QUERN_DATACENTER=name,
                                 QUERN_CONTROL_PLANE=f"local:{self.folder}/{name}", **both)
                       for kind, name in (("stock", "east"), ("cart", "west")))
        self.check_order(collector, front, back, "quern.datacenter")


class SamplingTest(Case):
    def test_two_variables_give_a_share_of_whole_traces(self):
        collector = self.collector()
        node = self.node(collector.url, QUERN_TRACE_SAMPLE="1%")
        self.assertEqual(node.say("flood 30000"), "OK")
        node.stop()
        names = [span["name"] for span in collector.spans()]
        self.assertTrue(180 < names.count("cart Order") < 420, len(names))  # seven standard deviations
        self.assertEqual(len(names), 2 * names.count("cart Order"))

    def test_an_incoming_traceparent_is_the_parent(self):
        collector = self.collector()
        node = self.node(collector.url, QUERN_TRACE_SAMPLE="0")
        node.say("order tea")
        node.say(f"order tea 00-{TRACE}-{PARENT}-01")
        node.stop()
        self.assertEqual([(span["traceId"], span["traceState"]) for span in collector.spans()], [(TRACE, "shop=1")] * 3)
        self.assertEqual([span["name"] for span in collector.spans() if span["parentSpanId"] == PARENT], ["cart Order"])


class RequestTest(Case):
    def test_any_text_and_number_is_valid_json_of_otlp(self):
        collector = self.collector()
        before = time.time_ns()
        node = self.node(collector.url)
        node.say("odd")
        wait_for(collector.spans)  # without a stop
        (span,), (request,) = collector.spans(), collector.requests
        self.assertEqual((request["path"], request["headers"]["Content-Type"]), ("/v1/traces", "application/json"))
        self.assertRegex(span["traceId"] + " " + span["spanId"], "^[0-9a-f]{32} [0-9a-f]{16}$")
        self.assertTrue(before <= int(span["startTimeUnixNano"]) <= int(span["endTimeUnixNano"]) <= time.time_ns())
        self.assertEqual((span["name"], span["with"]["service.name"]), ('a "b"\n\ufffd\\', "shop"))
        self.assertEqual({one["key"]: one["value"] for one in span["attributes"]},
                         {"whole": {"intValue": str(-2**63)}, "real": {"doubleValue": 0.1}, "endless": {"doubleValue": "Infinity"},
                          "true": {"boolValue": True}, "\0key": {"stringValue": "ä\ufffd"}})

    def test_batches_are_bounded_and_share_a_connection(self):
        collector = self.collector()
        node = self.node(collector.url)
        node.say("flood 1000")
        wait_for(lambda: node.metric(EXPORTED) == 2000)
        sizes = [len(request["body"]["resourceSpans"][0]["scopeSpans"][0]["spans"]) for request in collector.requests]
        self.assertEqual((max(sizes), sum(sizes)), (512, 2000))
        self.assertEqual(len({request["peer"] for request in collector.requests}), 1)

    def test_an_endpoint_is_taken_as_people_write_it(self):
        for written, path in (("127.0.0.1:{}", "/v1/traces"), ("HTTP://localhost:{}/", "/v1/traces"),
                              ("http://127.0.0.1:{}/v1/traces/", "/v1/traces"), ("http://127.0.0.1:{}/a?key=secret", "/a/v1/traces?key=secret")):
            with self.subTest(written):
                collector = self.collector()
                node = self.node(written.format(collector.port))
                node.say("odd")
                node.stop()  # sends the span without its delay
                self.assertEqual(collector.requests[0]["path"], path)
                self.assertNotIn("secret", node.log())

    def test_headers_come_from_a_file(self):
        collector = self.collector()
        path = self.file("headers", b"\xef\xbb\xbf# ours\r\nAuthorization: Basic c2VjcmV0==\r\n\r\nx-team = a:b\r\n")
        node = self.node(collector.url, QUERN_OTLP_HEADERS_FILE=path, OTEL_EXPORTER_OTLP_HEADERS="other=vendor")
        node.say("odd")
        node.stop()
        headers = collector.requests[0]["headers"]
        self.assertEqual((headers["Authorization"], headers["X-Team"], headers["other"]), ("Basic c2VjcmV0==", "a:b", None))
        self.assertNotIn("c2VjcmV0", node.log())

    def test_a_wrong_option_is_named_without_its_secret(self):
        url = self.collector().url
        cases = [({"QUERN_OTLP_ENDPOINT": wrong}, "(QUERN_OTLP_ENDPOINT): " + why) for wrong, why in (
            ("grpc://127.0.0.1:1", "spans are sent by OTLP/HTTP"), ("http://me:secret@127.0.0.1:1", "the URL has a user"),
            ("http://127.0.0.1:99999", "the port must be"), ("http://", "the URL has no host"), ("http://[::1", "the URL has a ["),
            ("http://127.0.0.1:1/a\r\nb: secret", "the URL has a space"), ("http://127.0.0.1:1/" + "a" * 2048, "the URL has over"))]
        cases += [({"QUERN_OTLP_ENDPOINT": url, "QUERN_OTLP_HEADERS_FILE": path}, why) for path, why in (
            (f"{self.folder}/none", "(QUERN_OTLP_HEADERS_FILE): cannot read"), (str(self.folder), "Is a directory"),
            (self.file("bare", b"a: b\nsecret\n"), "line 2 of"), (self.file("own", b"Content-Length: 1"), "the exporter decides"),
            (self.file("long", b"secret" * 3000), "has over 16384 bytes"))]
        cases += [({"QUERN_LOG_LEVELS": "k" * 256 + "=debug"}, "(QUERN_LOG_LEVELS): the name of a kind")]
        for variables, why in cases:
            with self.subTest(why):
                node = self.start(**variables)
                self.assertIn(why, node.greeting)
                self.assertNotIn("secret", node.greeting + node.log())

    def test_the_variables_of_opentelemetry_name_the_collector_and_the_service(self):
        for variable, path in (("OTEL_EXPORTER_OTLP_ENDPOINT", "/a/v1/traces"), ("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", "/a")):
            collector = self.collector()
            node = self.start(**{variable: collector.url + "/a"}, OTEL_SERVICE_NAME="till", OTEL_EXPORTER_OTLP_HEADERS="a=b%20c, d=e=",
                              OTEL_RESOURCE_ATTRIBUTES="service.name=other,stage=test")
            node.say("odd")
            node.stop()
            (request,), (span,) = collector.requests, collector.spans()
            self.assertEqual((request["path"], request["headers"]["a"], request["headers"]["d"]), (path, "b c", "e="))
            self.assertEqual((span["with"]["service.name"], span["with"]["stage"]), ("till", "test"))

    def test_the_sampler_of_opentelemetry_gets_a_warning_unless_a_sample_is_set(self):
        url = self.collector().url
        for sample, warns in (("0", True), ("1%", False)):
            node = self.start(OTEL_EXPORTER_OTLP_ENDPOINT=url, OTEL_TRACES_SAMPLER="always_on", QUERN_TRACE_SAMPLE=sample)
            self.assertEqual((node.stop(), "OTEL_TRACES_SAMPLER is ignored" in node.log()), (0, warns))

    def test_variables_for_another_library_do_not_stop_a_node(self):
        collector = self.collector()
        for variables, warns in (({"OTEL_EXPORTER_OTLP_PROTOCOL": "grpc"}, True), ({"OTEL_EXPORTER_OTLP_ENDPOINT": "unix:///a"}, True),
                                 ({"OTEL_EXPORTER_OTLP_HEADERS": "a=" + "b" * 70_000}, True),
                                 ({"OTEL_SDK_DISABLED": "TRUE"}, False), ({"OTEL_TRACES_EXPORTER": "none"}, False)):
            node = self.start(**{"OTEL_EXPORTER_OTLP_ENDPOINT": collector.url, **variables})
            self.assertEqual((node.say("odd"), node.stop(), "no spans are exported" in node.log()), ("OK", 0, warns))
        self.assertEqual(collector.requests, [])

    @unittest.skipUnless(shutil.which("openssl"), "needs openssl")
    def test_https_needs_a_trusted_certificate_for_the_host(self):
        certificate, key = f"{self.folder}/certificate.pem", f"{self.folder}/key.pem"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=test",
                        "-addext", "subjectAltName=DNS:localhost", "-keyout", key, "-out", certificate], check=True, capture_output=True)
        collector = self.collector(certificate=(certificate, key))
        trust = {"OTEL_EXPORTER_OTLP_CERTIFICATE": certificate}
        for host, variables, why in (("localhost", {}, "self-signed certificate"), ("127.0.0.1", trust, "no alternative certificate subject name")):
            node = self.start(QUERN_OTLP_ENDPOINT=f"https://{host}:{collector.port}", **variables)
            if "QUERN_BUILD_TLS" in node.greeting:
                self.skipTest("this build has no TLS")
            node.say("odd")
            wait_for(lambda node=node, why=why: re.search(f"its certificate is refused: .*{why}", node.log()))
        self.assertEqual(collector.requests, [])

        node = self.node(f"https://localhost:{collector.port}", **trust)
        node.say("flood 1000")
        wait_for(lambda: len(collector.spans()) == 2000)


class FailureTest(Case):
    def test_a_batch_is_sent_again_after_each_passing_failure(self):
        steps = [(429, {}, ""), (502, {}, "<html>"), (503, {"Retry-After": "soon"}, ""), (504, {}, ""), "close", b"SSH-2.0\r\n\r\n"]
        collectors = [self.collector(step) for step in steps]
        nodes = [self.node(collector.url) for collector in collectors]
        for node in nodes:
            node.say("odd")
        for node, collector in zip(nodes, collectors, strict=True):
            wait_for(lambda node=node: node.metric(EXPORTED) == 1)
            first, second = collector.requests
            self.assertEqual(first["body"], second["body"])
            self.assertIn("the collector takes spans again", node.log())

    def test_retry_after_is_obeyed_in_seconds_and_as_a_date(self):
        collector = self.collector()
        node = self.node(collector.url)
        end = time.monotonic() + 6
        collector.script += [(429, {"Retry-After": 2}, ""), (503, {"Retry-After": email.utils.formatdate(time.time() + 7, usegmt=True)}, "")]
        node.say("odd")
        wait_for(collector.spans)
        first, second, third = (request["at"] for request in collector.requests)
        self.assertGreaterEqual(second - first, 2)
        self.assertGreaterEqual(third, end)

    def test_other_failures_and_a_partial_success_are_counted_and_not_repeated(self):
        partial = json.dumps({"partialSuccess": {"rejectedSpans": "1", "errorMessage": "too old"}})
        collector = self.collector((200, {}, partial), (400, {}, '{"message": "no"}'), (500, {}, "x" * 100_000), (307, {"Location": "/b"}, ""))
        node = self.node(collector.url)
        for count in range(1, 5):
            node.say("odd")
            wait_for(lambda count=count: node.metric(DROPPED, "rejected") == count)
        self.assertEqual((len(collector.requests), node.metric(EXPORTED)), (4, 0))
        self.assertRegex(node.log(), 'has rejected some spans url=.* why="too old"')

    def test_a_batch_is_sent_again_after_the_408_of_an_idle_connection(self):
        node = self.node(self.collector((200, {}, "{}"), (408, {}, ""), (200, {}, "{}")).url)
        for count in (1, 2):
            node.say("odd")
            wait_for(lambda count=count: node.metric(EXPORTED) == count)

    def test_a_reason_in_plain_text_is_logged(self):
        node = self.node(self.collector((400, {"Content-Type": "text/plain"}, "no org id\n")).url)
        node.say("odd")
        wait_for(lambda: node.metric(DROPPED, "rejected") == 1)
        self.assertIn("status 400: no org id", node.log())

    def test_a_web_page_is_not_taken_for_the_answer_of_a_collector(self):
        node = self.node(self.collector((200, {"Content-Type": "text/html; charset=utf-8"}, "<h1>Sign in</h1>")).url)
        node.say("odd")
        wait_for(lambda: node.metric(DROPPED, "rejected") == 1)
        self.assertEqual(node.metric(EXPORTED), 0)
        self.assertIn("it answers with a web page", node.log())

    def test_answers_in_other_forms_of_http_are_understood(self):
        collector = self.collector(b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n0\r\n\r\n",
                                   b"HTTP/1.0 200 OK\r\n\r\n{}", b"HTTP/1.1 204 No Content\r\n\r\n",
                                   b"HTTP/1.1 204 No Content\r\nSet-Cookie: " + b"c" * 20_000 + b"\r\n\r\n")
        node = self.node(collector.url)
        for count in range(1, 5):
            node.say("odd")
            wait_for(lambda count=count: node.metric(EXPORTED) == count)
        self.assertEqual(len(collector.requests), 4)
        self.assertNotIn("does not take spans", node.log())

    def test_a_collector_that_hangs_costs_only_spans(self):
        collector = self.collector(*["hang"] * 20)
        node = self.node(collector.url)
        node.say("odd")
        wait_for(lambda: collector.requests)

        self.assertEqual(node.say("flood 20000"), "OK")
        wait_for(lambda: node.metric("quern_spans_queued") + node.metric(DROPPED) == 40001)
        self.assertLess(node.metric("quern_spans_queued"), 6000)
        self.assertEqual(node.stop(), 0)
        self.assertIn("exported=0 dropped=40001", node.log())


class UnreachableTest(unittest.TestCase):
    """Its name makes it run last. The attempts of its node take half a minute, which passes during the other cases."""

    def test_a_collector_that_is_away_is_logged_once(self):
        wait_for(lambda: self.node.metric(DROPPED, "undelivered") == 1)
        self.assertEqual(self.node.stop(), 0)
        self.assertEqual(self.node.log().count("cannot connect: Connection refused"), 1)


def setUpModule():
    held = unittest.enterModuleContext(socket.socket())  # bound and not listening, so connections are refused
    held.bind(("127.0.0.1", 0))
    variables = {"QUERN_TRACE_SAMPLE": "100%", "QUERN_OTLP_ENDPOINT": f"127.0.0.1:{held.getsockname()[1]}"}
    UnreachableTest.node = node = Node(PROGRAM, ("cart", "stock"), variables)
    unittest.addModuleCleanup(node.end)
    assert (node.greeting, node.say("odd")) == ("started", "OK"), node.greeting


if __name__ == "__main__":
    unittest.main()
