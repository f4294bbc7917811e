"""Fetch() against real servers, and workflows through the HTTP port and the tool.

fetch_test.py QUERN BUILD_FOLDER [CASE..]
"""

import concurrent.futures
import email.utils
import gzip
import pathlib
import shutil
import ssl
import subprocess
import sys
import tempfile
import threading
import time
import unittest
import urllib.request

sys.path.extend(str(pathlib.Path(__file__).resolve().parents[3] / folder) for folder in ("integration", "samples/shop"))

import quern
from books import PATIENCE, eventually
from processes import Process, free_port
from servers import Server

QUERN, BUILD = sys.argv.pop(1), pathlib.Path(sys.argv.pop(1))
OK = 200, {}, b"fine"


class NodeTest(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.address, self.admin = (f"127.0.0.1:{free_port()}" for _ in range(2))
        self.client = self.enterContext(quern.Client(self.address, timeout=PATIENCE))

    def start(self, *variables):
        self.node = Process("node", ["env", f"QUERN_DATA={self.folder}/data", f"QUERN_HTTP_LISTEN={self.address}", "QUERN_WORKERS=1",
                                     f"QUERN_ADMIN_LISTEN={self.admin}", "QUERN_ADMIN_WRITABLE=yes", *variables,
                                     BUILD / "tests/service/durable/transactions/quern_teller_node"])
        self.addCleanup(lambda node=self.node: self.assertEqual(node.said("Sanitizer"), []))
        self.addCleanup(self.node.kill)
        self.node.wait_for("the HTTP port listens", PATIENCE, "the node starts")

    def fetch(self, url, grain="a", **fields):
        return self.client.ask("fetcher", grain, "Get", {"url": url, **fields})


class FetchTest(NodeTest):
    def test_a_post_is_not_repeated_when_a_reused_connection_closes(self):
        server = Server(self, {"/": OK}.get)
        self.start()
        self.assertEqual(self.fetch(server.url)["body"], "fine")

        self.assertRegex(self.fetch(f"{server.url}/drop", method="post", key="k")["error"], "^DEADLINE_EXCEEDED.*closed without an answer")

        self.assertEqual([(method, headers["Idempotency-Key"]) for method, _, headers in server.requests], [("GET", None), ("POST", "k")])

    def test_one_worker_waits_for_many_responses(self):
        together = threading.Barrier(50, timeout=PATIENCE)
        server = Server(self, lambda _: (together.wait(), OK)[1])
        self.start()

        with concurrent.futures.ThreadPoolExecutor(50) as pool:
            self.assertEqual(set(pool.map(lambda number: self.fetch(server.url, str(number))["body"], range(50))), {"fine"})

    def test_odd_responses(self):
        server = Server(self, {"/moved": (302, {"Location": "/"}, b""),
                               "/busy": (503, {"Retry-After": email.utils.formatdate(time.time() + 7200, usegmt=True)}, b""),
                               "/zipped": (200, {"Content-Encoding": "gzip"}, gzip.compress(bytes(10_001))),
                               "/cut": (200, {"Content-Length": 9, "Connection": "close"}, b"half")}.get)
        self.start()

        self.assertEqual(self.fetch(f"{server.url}/moved")["status"], 302)
        self.assertAlmostEqual(self.fetch(f"{server.url}/busy")["retry_after_s"], 7200, delta=PATIENCE)
        self.assertRegex(self.fetch(f"{server.url}/zipped")["error"], "^OUT_OF_RANGE.*response_bytes_max")
        self.assertRegex(self.fetch(f"{server.url}/cut")["error"], "^DEADLINE_EXCEEDED")

    def test_wrong_requests_are_not_sent(self):
        server = Server(self, {}.get)
        self.start()

        for fields in ({"url": self.folder.as_uri()}, {"url": f"{server.url}/a b"}, {"key": "k\r\nX: y"}, {"method": "GET /"}, {"timeout_ms": 0}):
            self.assertRegex(self.fetch(**{"url": server.url} | fields)["error"], "^INVALID_ARGUMENT")
        self.assertEqual(server.requests, [])
        server.shutdown()
        server.server_close()
        self.assertRegex(self.fetch(f"{server.url}/secret")["error"], "^UNAVAILABLE(?!.*secret)")

    def test_a_deadline_and_a_stop_end_the_wait(self):
        over = threading.Event()
        self.addCleanup(over.set)
        server = Server(self, lambda _: over.wait() and None)
        self.start(f"PAYMENT_URL={server.url}/")

        self.assertRegex(self.fetch(server.url, timeout_ms=1500)["error"], "^DEADLINE_EXCEEDED")
        self.client.ask("payout", "1", "Move")
        eventually(lambda: self.assertEqual(len(server.requests), 2))
        self.assertEqual(self.node.end(20), 0)  # the request would wait for 30 s

    def certificate(self, name, host):
        files = self.folder / name, self.folder / f"{name}.key"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", f"/CN={name}", "-addext", f"subjectAltName={host}",
                        "-out", files[0], "-keyout", files[1]], check=True, capture_output=True)
        return files

    def test_concurrent_requests_share_one_connection_of_http_2(self):
        certificate, key = self.certificate("good", "IP:127.0.0.1")
        (self.folder / "page").write_text("fine")
        port = free_port()
        server = Process("nghttpd", ["stdbuf", "-oL", shutil.which("nghttpd") or "/usr/sbin/nghttpd", "--verbose", "--address=127.0.0.1",
                                     f"--htdocs={self.folder}", str(port), key, certificate])  # it has no HTTP/1
        self.addCleanup(server.kill)
        server.wait_for("listen", PATIENCE, "the server starts")
        self.start(f"CA_FILE={certificate}")

        with concurrent.futures.ThreadPoolExecutor(20) as pool:
            answers = pool.map(lambda number: self.fetch(f"https://127.0.0.1:{port}/page", str(number), method="POST"), range(20))

        self.assertEqual({(answer["error"], answer["body"]) for answer in answers}, {("", "fine")})
        eventually(lambda: self.assertEqual([line.split()[0] for line in server.said(":method: POST")], ["[id=1]"] * 20))

    def test_only_a_trusted_certificate_of_that_host_is_accepted(self):
        urls = {}
        for name, host in (("good", "IP:127.0.0.1"), ("other", "DNS:other.example"), ("unknown", "IP:127.0.0.1")):
            tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            tls.load_cert_chain(*self.certificate(name, host))
            urls[name] = Server(self, {"/": OK}.get, tls).url
        (self.folder / "ca").write_text((self.folder / "good").read_text() + (self.folder / "other").read_text())
        self.start(f"CA_FILE={self.folder}/ca")

        self.assertEqual([self.fetch(url)["error"].partition(":")[0] for url in urls.values()], ["", "PERMISSION_DENIED", "PERMISSION_DENIED"])

    def test_the_request_goes_to_the_proxy_with_its_trace(self):
        proxy, behind = Server(self, lambda _: OK), Server(self, {}.get)
        self.start(f"PROXY={proxy.url}")
        trace = "4bf92f3577b34da6a3ce929d0e0e4736"
        self.assertEqual(self.fetch(behind.url)["body"], "fine")

        urllib.request.build_opener(urllib.request.ProxyHandler({})).open(urllib.request.Request(
            f"http://{self.address}/v1/fetcher/a/Get", f'{{"url": "{behind.url}"}}'.encode(), {"traceparent": f"00-{trace}-00f067aa0ba902b7-01"}))

        self.assertIn(trace, proxy.requests[1][2]["traceparent"])


class ToolTest(NodeTest):
    def shows(self, words, pattern):
        def check():
            ended = subprocess.run([QUERN, *words.split(), "--admin", self.admin], capture_output=True, text=True, check=False)
            self.assertRegex(ended.stdout + ended.stderr, pattern)

        eventually(check)

    def test_it_shows_retries_and_cancels_workflows(self):
        server = Server(self, {"/1": OK, "/2": (429, {"Retry-After": 3600}, b"")}.get)
        self.start("BROKEN=yes")
        self.client.ask("payout", "1", "Move", {"writer": 1})
        self.shows("workflows --phase Stalled", r"payout/1 +stalled")
        self.shows("workflows payout/1", r"a\s+bug")
        self.shows("check", "workflow")
        self.node.kill()
        self.start(f"PAYMENT_URL={server.url}/")

        self.shows("workflows payout/1 --retry", "runs again")
        self.assertEqual(self.client.ask("payout", "1", "AwaitResult"), 1)
        self.client.ask("payout", "2", "Move", {"writer": 2})
        self.shows("workflows payout/2", r"pay +step +due in ")
        with self.assertRaisesRegex(quern.Error, "CancelWorkflow"):  # it is not exposed
            self.client.ask("payout", "2", "CancelWorkflow")
        self.shows("workflows payout/2 --cancel", "is cancelled")

        self.shows("workflows payout", r"payout/1 +succeeded.*\npayout/2 +cancelled")
        self.assertEqual(self.client.ask("payout", "2", "DescribeWorkflow")["phase"], "Cancelled")
        with self.assertRaises(quern.Error) as cancelled:
            self.client.ask("payout", "2", "AwaitResult")
        self.assertEqual((cancelled.exception.code, cancelled.exception.status), ("CANCELLED", 409))
        self.shows("workflows payout/3", "no workflow with this key")


if __name__ == "__main__":
    unittest.main(warnings="ignore")  # a Process leaves its pipes to the garbage collector
