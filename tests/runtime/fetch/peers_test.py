"""Fetch() against servers that close, refuse, hang and answer early, and against slow names.

peers_test.py CLIENT [CASE..]; LD_LIBRARY_PATH selects another libcurl.
"""

import contextlib
import itertools
import pathlib
import random
import signal
import ssl
import subprocess
import sys
import tempfile
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "integration"))

import peers
from peers import PATIENCE, Http1, Http2, Server, eventually, frame, go_away, reset, status
from processes import Process

CLIENT = sys.argv.pop(1)
LARGE = 32 << 20  # more than the buffers of a connection hold
SHORT = 1.5  # the timeout of a call that has to be sent and to time out
LOOKUPS_MAX, REFUSALS_MAX = 128, 8


class ClientTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.certificate, cls.key = folder / "certificate", folder / "key"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=peer", "-addext", "subjectAltName=IP:127.0.0.1",
                        "-out", cls.certificate, "-keyout", cls.key], check=True, capture_output=True)

    def setUp(self):
        self.numbers = itertools.count()
        self.start()

    def start(self, proxy="", connections=1024):
        self.client = Process("client", [CLIENT, self.certificate, proxy, str(connections)])
        self.addCleanup(self.stop, self.client)

    def stop(self, client):
        client.send("stop")
        self.assertEqual(client.wait(PATIENCE), 0, client.tail())

    def tls(self, *protocols):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.certificate, self.key)
        context.set_alpn_protocols(protocols)
        return context

    def call(self, url, method="POST", timeout=PATIENCE / 2, size=2, header=""):
        """Begins a call. Returns a function that waits for its result."""
        client, number = self.client, next(self.numbers)
        client.send(f"{number} {method} {url} {int(timeout * 1000)} {0 if method == 'GET' else size} {header}")

        def result():
            eventually(lambda: client.said(f"end {number} ") or not client.running())
            self.assertTrue(client.running(), client.tail())
            return client.said(f"end {number} ")[0].split(" ", 2)[2]

        return result

    @contextlib.contextmanager
    def client_paused(self):
        """Stops the client while all its threads wait."""
        def states():
            return {stat.read_text().rpartition(") ")[2][0] for stat in pathlib.Path(f"/proc/{self.client.pid}/task").glob("*/stat")}

        eventually(lambda: states() == {"S"})
        self.client.signal(signal.SIGSTOP)
        try:
            eventually(lambda: states() == {"T"})
            yield
        finally:
            self.client.signal(signal.SIGCONT)

    def connect(self, server):
        """Returns a new connection, on which a call has succeeded."""
        result = self.call(server.url)
        peer = server.accept()
        peer.serve()
        self.assertEqual(result(), "200")
        return peer

    def succeeds(self, peer, url):
        result = self.call(url)
        peer.serve()
        self.assertEqual(result(), "200")


class Http1Test(ClientTest):
    def connect_several(self, server, count):
        results = [self.call(server.url) for _ in range(count)]
        several = [server.accept() for _ in results]
        for peer in several:
            peer.serve()
        self.assertEqual({result() for result in results}, {"200"})
        return several

    def test_a_post_avoids_connections_that_were_closed_after_a_408(self):
        server = Server(self, Http1)
        for peer in self.connect_several(server, 20):
            peer.answer(408, headers="Connection: close\r\n")
            peer.socket.close()

        self.connect(server)

    def test_a_post_avoids_an_open_connection_with_a_408(self):
        server = Server(self, Http1)
        self.connect(server).answer(408)

        self.connect(server)

    def test_a_post_avoids_a_connection_that_tls_has_closed(self):
        server = Server(self, Http1, self.tls("http/1.1"))
        peer = self.connect(server)
        self.succeeds(peer, server.url)  # session tickets do not count
        peer.notify_close()

        self.connect(server)

    def test_only_a_get_is_repeated_if_the_close_crosses_it(self):
        server = Server(self, Http1)
        peer = self.connect(server)
        result = self.call(server.url, "GET")
        peer.request()
        peer.socket.close()
        peer = server.accept()
        peer.serve()
        self.assertEqual(result(), "200")

        result = self.call(server.url)
        peer.request()
        peer.socket.close()

        self.assertRegex(result(), "^DEADLINE_EXCEEDED.*closed without an answer")
        self.assertEqual(server.connections, 2)

    def test_silent_connections_cost_one_call(self):
        server = Server(self, Http1)
        self.connect_several(server, 5)

        self.assertRegex(self.call(server.url, timeout=SHORT)(), "^DEADLINE_EXCEEDED")

        self.connect(server)

    def test_a_request_that_only_waited_for_a_connection_is_never_sent(self):
        self.start(connections=1)
        server = Server(self, Http1)
        first = self.call(server.url)
        peer = server.accept()
        peer.request()

        self.assertRegex(self.call(f"{server.url}/late", timeout=0.1)(), "^UNAVAILABLE")

        third = self.call(f"{server.url}/third")
        peer.answer()
        self.assertIn("/third", peer.request())
        peer.answer()
        self.assertEqual((first(), third()), ("200", "200"))

    def test_a_handshake_that_fails_has_sent_nothing(self):
        server = Server(self, Http1, self.tls())
        result = self.call(server.url)
        connection = server.accept_tcp()
        connection.recv(1)
        connection.close()

        self.assertRegex(result(), "^UNAVAILABLE")
        self.assertRegex(self.call(server.url, timeout=0.2)(), "^UNAVAILABLE")

    def test_a_server_that_demands_a_certificate_has_run_nothing(self):
        tls = self.tls()
        tls.verify_mode = ssl.CERT_REQUIRED
        server = Server(self, Http1, tls)
        result = self.call(server.url)

        connection = self.enterContext(tls.wrap_socket(server.accept_tcp(), server_side=True, do_handshake_on_connect=False))
        self.assertRaises(ssl.SSLError, connection.do_handshake)

        self.assertRegex(result(), "^UNAVAILABLE.*certificate required")

    def test_interim_responses_are_skipped(self):
        server = Server(self, Http1)
        interim = b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\nLink: early\r\n\r\n"
        result = self.call(server.url)
        peer = server.accept()
        peer.request()
        peer.socket.sendall(interim)
        peer.answer(201, "made")

        self.assertEqual(result(), "201 made")

    def test_a_response_that_ends_before_its_body_is_none(self):
        server = Server(self, Http1)
        for sent in (b"HTTP/1.1 102 Processing\r\n\r\n", b"HTTP/1.1 200 OK\r\nServer: x\r\n"):
            result = self.call(server.url)
            peer = server.accept()
            peer.request()
            peer.socket.sendall(sent)
            peer.socket.close()

            self.assertRegex(result(), "^DEADLINE_EXCEEDED")

    def test_expect_is_sent_only_on_demand_and_then_obeyed(self):
        server = Server(self, Http1)
        result = self.call(server.url, size=2 << 20)
        peer = server.accept()
        self.assertNotIn("Expect", peer.request())
        peer.answer()
        self.assertEqual(result(), "200")

        result = self.call(server.url, header="Expect 100-continue")
        self.assertEqual(peer.head().count("Expect: 100-continue"), 1)
        peer.socket.sendall(b"HTTP/1.1 100 Continue\r\n\r\n")
        peer.take(2)
        peer.answer(201)
        self.assertEqual(result(), "201")

        result = self.call(server.url, header="Expect 100-continue")
        peer.head()
        peer.answer(417, "no")
        self.assertRegex(result(), "^417")

    def test_a_response_during_the_upload_is_the_result(self):
        server = Server(self, Http1)
        for code in (413, 200):
            result = self.call(server.url, size=LARGE)
            peer = server.accept()
            peer.head()
            with self.client_paused():  # see TransferLoop::Turn() for a reset that crosses a write
                peer.answer(code, "enough")
                peer.reset()

            self.assertEqual(result(), f"{code} enough")

    def test_a_reset_that_crosses_the_upload_gives_the_response_or_an_unknown_outcome(self):
        server = Server(self, Http1)
        result = self.call(server.url, size=LARGE)
        peer = server.accept()
        peer.head()

        peer.answer(413, "enough")
        peer.reset()

        self.assertRegex(result(), "^(413 enough$|DEADLINE_EXCEEDED.*the outcome is unknown)")
        self.assertEqual(server.connections, 1)

    def test_an_upload_that_the_server_ignores_after_its_response_ends(self):
        server = Server(self, Http1)
        result = self.call(server.url, size=LARGE)
        peer = server.accept()
        peer.head()

        peer.answer(202, "enough")

        self.assertEqual(result(), "202 enough")


class Http2Test(ClientTest):
    def setUp(self):
        super().setUp()
        self.server = Server(self, Http2, self.tls("h2"))

    def sent(self, peer, **fields):
        """Returns the result and the stream of a call that has arrived."""
        return self.call(self.server.url, **fields), peer.request()

    def is_sent_again(self, result):
        peer = self.server.accept()
        peer.serve()
        self.assertEqual(result(), "200")
        return peer

    def test_a_refused_post_is_sent_again(self):
        peer = self.connect(self.server)
        for refusal in (lambda stream: reset(stream, peers.REFUSED_STREAM), lambda stream: go_away(stream - 2),
                        lambda stream: go_away(stream - 2, peers.INTERNAL_ERROR)):
            result, stream = self.sent(peer)

            peer.send(refusal(stream))

            peer = self.is_sent_again(result)

    def test_a_refusal_leaves_the_other_streams_alone(self):
        peer = self.connect(self.server)
        for refusal in (lambda stream: reset(stream, peers.REFUSED_STREAM), lambda stream: go_away(stream - 2)):
            (first, kept), (second, refused) = self.sent(peer), self.sent(peer)

            peer.send(refusal(refused))

            following = self.is_sent_again(second)
            peer.send(status(kept, 201))
            self.assertEqual(first(), "201")
            peer = following

    def test_a_request_that_is_always_refused_has_not_run(self):
        result = self.call(self.server.url)
        for number in range(REFUSALS_MAX):
            peer = self.server.accept()
            stream = peer.request()
            peer.send(go_away(0) if number % 2 else reset(stream, peers.REFUSED_STREAM))

        self.assertRegex(result(), "^UNAVAILABLE.*refused")

    def test_a_post_that_may_have_run_is_not_sent_again(self):
        endings = {"close": lambda peer, _: peer.socket.close(),
                   "reset": lambda peer, _: peer.reset(),
                   "close_notify": lambda peer, _: peer.notify_close(),
                   "error": lambda peer, stream: peer.send(reset(stream, peers.INTERNAL_ERROR)),
                   "no error": lambda peer, stream: peer.send(reset(stream, peers.NO_ERROR)),
                   "error, close": lambda peer, stream: (peer.send(reset(stream, peers.INTERNAL_ERROR)), peer.notify_close()),
                   "GOAWAY, close": lambda peer, stream: (peer.send(go_away(stream)), peer.notify_close()),
                   "GOAWAY, no error": lambda peer, stream: peer.send(go_away(stream), reset(stream, peers.NO_ERROR)),
                   "malformed frame": lambda peer, _: (peer.send(frame(peers.DATA, 0, 0, b"x")), peer.notify_close())}
        for name, end in endings.items():
            with self.subTest(name):
                self.server = Server(self, Http2, self.tls("h2"))
                peer = self.connect(self.server)
                result, stream = self.sent(peer)

                end(peer, stream)

                self.assertRegex(result(), "^DEADLINE_EXCEEDED")
                self.assertEqual(self.server.connections, 1)

    def test_a_post_that_is_lost_after_a_refusal_is_not_sent_again(self):
        peer = self.connect(self.server)
        result, stream = self.sent(peer)
        peer.send(reset(stream, peers.REFUSED_STREAM))
        peer = self.server.accept()
        peer.request()

        peer.reset()

        self.assertRegex(result(), "^DEADLINE_EXCEEDED")
        self.assertEqual(self.server.connections, 2)

    def test_a_get_is_repeated_if_the_close_crosses_it(self):
        peer = self.connect(self.server)
        result, _ = self.sent(peer, method="GET")

        peer.notify_close()

        self.is_sent_again(result)

    def test_a_post_avoids_an_idle_connection_that_has_ended(self):
        ping = frame(peers.PING, 0, 0, bytes(8))
        peer = self.connect(self.server)
        for end in (lambda peer: peer.socket.close(), Http2.reset, Http2.notify_close, lambda peer: peer.send(go_away(1)),
                    lambda peer: (peer.notify_close(), peer.socket.close()),
                    lambda peer: (peer.send(ping), peer.send(ping), peer.send(ping), peer.notify_close(), peer.socket.close())):
            end(peer)

            peer = self.connect(self.server)

    def test_an_idle_connection_with_a_ping_stays_in_use(self):
        peer = self.connect(self.server)

        peer.send(frame(peers.PING, 0, 0, bytes(8)))

        self.succeeds(peer, self.server.url)

    def test_a_silent_connection_is_closed(self):
        peer = self.connect(self.server)

        self.assertRegex(self.call(self.server.url, timeout=SHORT)(), "^DEADLINE_EXCEEDED")

        self.connect(self.server)
        peer.await_close()

    def test_a_retired_connection_finishes_its_streams_and_gets_no_others(self):
        old = self.connect(self.server)
        patient, stream = self.sent(old)
        self.assertRegex(self.call(self.server.url, timeout=SHORT)(), "^DEADLINE_EXCEEDED")

        new = self.connect(self.server)
        for _ in range(3):
            self.succeeds(new, self.server.url)
        old.send(status(stream, 201))

        self.assertEqual(patient(), "201")
        old.await_close()
        self.connect(self.server)

    def test_one_slow_stream_retires_no_connection(self):
        peer = self.connect(self.server)
        slow, _ = self.sent(peer, timeout=2 * SHORT)
        self.succeeds(peer, self.server.url)

        self.assertRegex(slow(), "^DEADLINE_EXCEEDED")

        self.succeeds(peer, self.server.url)

    def test_no_post_runs_twice_on_a_server_that_refuses_and_restarts(self):
        seed = random.randrange(1 << 32)
        ran = []  # the size of its body names a request

        def serve(peer, chance):
            # libcurl 7.88 hides the reason for a reset that ends a connection after a GOAWAY, so a connection does only one of both.
            last_stream, refusals = chance.choice([(2 * chance.randint(5, 30) + 1, 0), (1 << 31, 0.05)])
            with contextlib.suppress(OSError, EOFError):
                while True:
                    stream = peer.request()
                    if stream > last_stream:
                        peer.send(go_away(last_stream))
                    elif chance.random() < refusals:
                        peer.send(reset(stream, peers.REFUSED_STREAM))
                    else:
                        ran.append(peer.body_sizes[stream])
                        peer.send(reset(stream, peers.INTERNAL_ERROR) if peer.body_sizes[stream] % 10 == 0 else status(stream))

        self.server.serve_all(lambda peer, number: serve(peer, random.Random(seed + number)))

        for sizes in itertools.batched(range(1, 201), 20, strict=True):
            for size, result in [(size, self.call(self.server.url, size=size)) for size in sizes]:
                outcome = result().partition(":")[0], ran.count(size)
                expected = "DEADLINE_EXCEEDED" if size % 10 == 0 else "200"
                self.assertIn(outcome, [(expected, 1), ("UNAVAILABLE", 0)], f"seed {seed}: {result()}")

    def test_an_error_status_during_the_upload_is_the_result(self):
        peer = self.connect(self.server)
        result = self.call(self.server.url, size=LARGE)
        stream = peer.head()

        peer.send(status(stream, 103, 0), status(stream, 413), reset(stream, peers.NO_ERROR))

        self.assertEqual(result(), "413")

    def test_a_whole_response_during_the_upload_is_the_result(self):
        peer = self.connect(self.server)
        result = self.call(self.server.url, size=LARGE)
        stream = peer.head()
        content_length_6 = b"\x0f\x0d\x016"

        peer.send(status(stream, 200, 0, content_length_6), frame(peers.DATA, peers.END_STREAM, stream, b"enough"))
        peer.send(reset(stream, peers.NO_ERROR))

        self.assertEqual(result(), "200 enough")


class ProxyTest(ClientTest):
    def setUp(self):
        super().setUp()
        self.proxy = Server(self, Http1)
        self.start(proxy=f"http://proxy.test:{self.proxy.port}")

    def tunnel(self):
        peer = self.proxy.accept()
        self.assertRegex(peer.head(), "^CONNECT ")
        peer.socket.sendall(b"HTTP/1.1 200 -\r\nLink: of the proxy\r\n\r\n")
        return Http2(self.enterContext(self.tls("h2").wrap_socket(peer.socket, server_side=True)))

    def test_only_the_name_of_the_proxy_is_looked_up(self):
        result = self.call("http://slow.test/")
        peer = self.proxy.accept()
        peer.serve()
        self.assertEqual(result(), "200")
        peer.answer(408)

        result = self.call("http://slow.test/")
        self.proxy.accept().serve()

        self.assertEqual(result(), "200")
        self.assertEqual(self.client.said("lookup"), ["lookup proxy.test"])

    def test_a_refused_tunnel_has_sent_nothing(self):
        result = self.call("https://provider.test/")
        peer = self.proxy.accept()
        peer.head()

        peer.answer(502)

        self.assertRegex(result(), "^UNAVAILABLE.*502")

    def test_a_silent_tunnel_is_replaced(self):
        url = f"https://127.0.0.1:{self.proxy.port}"
        result = self.call(url)
        self.tunnel().serve()
        self.assertEqual(result(), "200")

        self.assertRegex(self.call(url, timeout=SHORT)(), "^DEADLINE_EXCEEDED")

        result = self.call(url)
        self.tunnel().serve()
        self.assertEqual(result(), "200")


class NameTest(ClientTest):
    """The client stops while lookups hang, unless a test has answered them."""

    def setUp(self):
        super().setUp()
        self.server = Server(self, Http1)

    def url(self, name):
        return f"http://{name}:{self.server.port}"

    def reaches(self, name):
        result = self.call(self.url(name))
        peer = self.server.accept()
        peer.request()
        peer.answer(headers="Connection: close\r\n")
        self.assertEqual(result(), "200")

    def test_a_slow_name_has_one_lookup_and_stalls_no_other(self):
        patient = self.call(self.url("slow.test"))
        eventually(lambda: self.client.said("lookup slow"))
        for _ in range(2):
            for result in [self.call(self.url("SLOW.test"), timeout=0.2) for _ in range(50)]:
                self.assertRegex(result(), "^UNAVAILABLE")

        self.reaches("fast.test")
        self.client.send("answer")

        self.server.accept().serve()
        self.assertEqual(patient(), "200")
        self.assertEqual(len(self.client.said("lookup slow")), 1)

    def test_a_late_answer_serves_the_next_call(self):
        self.assertRegex(self.call(self.url("slow.test"), timeout=SHORT)(), "^UNAVAILABLE")
        self.client.send("answer")

        self.reaches("slow.test")

        self.assertEqual(len(self.client.said("lookup slow")), 1)

    def test_all_calls_of_an_unknown_name_fail(self):
        results = [self.call(self.url("slow.invalid")) for _ in range(5)]
        self.client.send("answer")

        for result in results:
            self.assertRegex(result(), "^UNAVAILABLE.*resolve host")

    def test_many_slow_names_take_bounded_threads_and_stall_no_known_host(self):
        self.reaches("known.test")
        results = [self.call(self.url(f"slow-{number}.test"), timeout=2 * SHORT) for number in range(LOOKUPS_MAX + 20)]
        for result in results:
            self.assertRegex(result(), "^UNAVAILABLE")
        self.server = Server(self, Http1)  # libcurl has cached only the other port
        queued = self.call(self.url("new.test"))

        for name in ("known.test", "127.0.0.1", "localhost"):
            self.reaches(name)

        self.assertEqual(len(self.client.said("lookup slow")), LOOKUPS_MAX)
        self.client.send("answer")
        self.server.accept().serve()
        self.assertEqual(queued(), "200")


if __name__ == "__main__":
    unittest.main(warnings="ignore")  # a Process leaves its pipes to the garbage collector
