"""Sends the admin port of a real node what HTTP clients should not, and checks who may see what."""

import http.client
import json
import os
import pathlib
import re
import resource
import socket
import ssl
import subprocess
import sys
import unittest

from nodes import PATIENCE, NodeTest, UnixConnection

OVERVIEW = "/api/v1/overview"


def connect(node):
    host, port = node.address.split(":")
    return socket.create_connection((host, int(port)), timeout=PATIENCE)


def read_all(connection):
    with connection, connection.makefile("rb") as stream:
        return stream.read()


def statuses(node, request):
    """Sends raw bytes, and returns the statuses of all responses."""
    connection = connect(node)
    connection.sendall(request)
    connection.shutdown(socket.SHUT_WR)
    return [int(status) for status in re.findall(rb"HTTP/1\.1 (\d+)", read_all(connection))]


class BadRequestTest(NodeTest):
    def setUp(self):
        super().setUp()
        self.node = self.start("a").serving()

    def tearDown(self):
        self.assertEqual(self.node.fetch("/alive")[0], 200)

    def test_oversized_and_malformed_requests_are_refused(self):
        post = b"POST /api/v1/actors HTTP/1.1\r\nContent-Type: application/json\r\n"
        for request, expected in (
            (b"GET /alive HTTP/1.1\r\nX: " + b"x" * 100_000 + b"\r\n\r\n", [431]),
            (b"GET /alive HTTP/1.1\r\n" + b"X: y\r\n" * 10_000 + b"\r\n", [431]),
            (b"GET /alive HTTP/1.1\r\n" + b"X: y\r\n" * 2_800 + b"\r\n", [431]),
            (b"GET /" + b"x" * 100_000 + b" HTTP/1.1\r\n\r\n", [431]),
            (post + b"Content-Length: 99999999999\r\n\r\n", [413]),
            (post + b"Transfer-Encoding: chunked\r\n\r\n" + (b"1000\r\n" + b" " * 4096 + b"\r\n") * 100, [413]),
            (post + b"Transfer-Encoding: chunked\r\n\r\n1;" + b"x" * 100_000, [431]),
            (post + b"Content-Length: 2\r\nContent-Length: 3\r\n\r\n{} ", [400]),
            (post + b"Content-Length: 100000\r\n\r\n" + b"[" * 100_000, [400]),
            (b"\x16\x03\x01\x02\x00\x01\x00\r\n\r\n", [400]),
            (b"GET /api/v1/actors?under=%zz HTTP/1.1\r\n\r\nGET /api/v1/actors?under=%4 HTTP/1.1\r\n\r\n", [400, 400]),
            (b"DELETE /metrics HTTP/1.1\r\n\r\n", [405]),
            (b"POST /api/v1/drain HTTP/1.1\r\nContent-Type: text/plain\r\nContent-Length: 2\r\n\r\n{}", [415]),
        ):
            with self.subTest(request[:80]):
                self.assertEqual(statuses(self.node, request), expected)

    def test_the_ways_of_common_clients_work(self):
        post = b"POST /api/v1/actors HTTP/1.1\r\nContent-Type: Application/JSON; charset=utf-8\r\n"
        for request, expected in (
            (b"GET /ready HTTP/1.0\r\n\r\n", [200]),
            (b"GET /ready HTTP/1.1\r\n\r\nHEAD /metrics HTTP/1.1\r\n\r\nGET /none HTTP/1.1\r\n\r\n", [200, 200, 404]),
            (b"GET /metrics HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n", [200]),
            (post + b"Transfer-Encoding: chunked\r\n\r\n1\r\n{\r\n1\r\n}\r\n0\r\n\r\n", [200]),
            (post + b"Content-Length: 5\r\n\r\n\xef\xbb\xbf{}", [200]),
            (post + b"Expect: 100-continue\r\nContent-Length: 2\r\n\r\n", [100]),
        ):
            with self.subTest(request[:80]):
                self.assertEqual(statuses(self.node, request), expected)

    def test_a_target_in_absolute_form_names_the_path_and_the_host(self):
        for target, host, expected in (
            ("http://localhost:1/ready", "localhost", 200),
            ("HTTPS://localhost?x=/y", "localhost", 200),
            ("http://localhost" + OVERVIEW, "shop.example", 200),
            ("http://shop.example" + OVERVIEW, "localhost", 403),
            ("http:///ready", "localhost", 404),
        ):
            with self.subTest(target):
                self.assertEqual(statuses(self.node, f"GET {target} HTTP/1.1\r\nHost: {host}\r\n\r\n".encode()), [expected])

    def test_paths_reach_no_files_and_stay_text(self):
        for path in ("/../../etc/passwd", "/%2e%2e/etc/passwd", "//etc/passwd", "/lib/../index.html", "/index.html%00", "/alive/../metrics", "/api/v1/../../metrics", "/api/v1/<script>%0d%0aX:y"):
            status, body, headers = self.node.fetch(path)
            self.assertEqual((status, json.loads(body)["code"], headers["X-Content-Type-Options"], headers["X"]), (404, "NOT_FOUND", "nosniff", None), path)
        status, _, headers = self.node.fetch("/")
        self.assertEqual((status, headers["Content-Type"]), (200, "text/html; charset=utf-8"))
        self.assertEqual(self.node.fetch("/lib/chart.js")[0], 200)
        self.assertIn("default-src 'none'", headers["Content-Security-Policy"])

    def test_pages_of_other_origins_get_nothing(self):
        other = {"Origin": "http://shop.example"}
        websocket = {**other, "Connection": "Upgrade", "Upgrade": "WebSocket", "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": "AAAAAAAAAAAAAAAAAAAAAA=="}
        for method, headers, expected in (
            ("GET", websocket, 403), ("GET", other, 403), ("OPTIONS", other, 403), ("GET", {"Origin": "null"}, 403),
            ("GET", {"Host": "rebound.example"}, 403), ("GET", {"Host": "127.0.0.1.example:80"}, 403),
            ("GET", {"Origin": "http://" + self.node.address}, 200), ("GET", {"Host": "LocalHost:1"}, 200), ("GET", {"Host": "[::1]"}, 200),
        ):
            status, _, answered = self.node.fetch(OVERVIEW, method, headers=headers)
            self.assertEqual((status, answered["Access-Control-Allow-Origin"]), (expected, None), headers)

    def test_idle_and_slow_clients_lock_nothing_out_and_are_dropped(self):
        resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
        descriptors = pathlib.Path(f"/proc/{self.node.pid}/fd")
        before = len(list(descriptors.iterdir()))
        idle = [connect(self.node) for _ in range(1000)]
        slow = connect(self.node)
        slow.sendall(b"POST /api/v1/actors HTTP/1.1\r\nContent-Length: 100\r\n\r\n{")

        self.assertEqual(self.node.get("overview")["nodes_answered"], 1)
        self.assertLessEqual(len(list(descriptors.iterdir())), before + 66)
        self.assertEqual({read_all(connection) for connection in [*idle, slow]}, {b""})

    def limit_descriptors(self, soft):
        before = resource.prlimit(self.node.pid, resource.RLIMIT_NOFILE)
        resource.prlimit(self.node.pid, resource.RLIMIT_NOFILE, (soft, before[1]))
        return lambda: resource.prlimit(self.node.pid, resource.RLIMIT_NOFILE, before)

    def test_few_descriptors_are_a_problem(self):
        def advice():
            return [problem["advice"] for problem in self.node.get("overview")["problems"] if problem["id"] == "descriptors_low"]

        self.assertEqual(advice(), [])

        self.limit_descriptors(len(os.listdir(f"/proc/{self.node.pid}/fd")) + 16)

        self.assertIn("ulimit -n", advice()[0])

    def test_a_node_without_descriptors_logs_that(self):
        restore = self.limit_descriptors(3)

        with connect(self.node):
            self.node.wait_for("the process has no file descriptor left", PATIENCE, "the node names the cause")

        restore()

    def test_slow_requests_neither_pile_up_nor_delay_health_checks(self):
        body = json.dumps({"target": "account/x", "message": "Sleep", "body": '{"ms": 50000}', "timeout_ms": 50_000})
        callers = [self.node.connection() for _ in range(50)]
        for caller in callers:
            self.addCleanup(caller.close)
            caller.request("POST", "/api/v1/ask", body, {"Content-Type": "application/json"})

        self.assertEqual((callers[-1].getresponse().status, self.node.fetch("/ready")[0]), (429, 200))


class AccessTest(NodeTest):
    def test_a_token_is_needed_and_may_be_replaced(self):
        tokens = self.folder / "token"
        tokens.write_bytes(b"\xef\xbb\xbfs3cret\r\n")
        node = self.start("a", admin_token_file=tokens).serving()

        def status(path, token):
            return node.fetch(path, headers={"Host": "shop.example", **({"Authorization": token} if token else {})})[0]

        self.assertEqual([status(OVERVIEW, token) for token in ("", "Bearer s3cre", "Bearer s3crets3cret", "Basic s3cret", "Bearer ", "bearer s3cret")], [401] * 5 + [200])
        self.assertEqual([status(path, "") for path in ("/metrics", "/ready", "/")], [401, 200, 200])
        self.assertEqual(json.loads(node.fetch(OVERVIEW)[1])["needs"], "token")
        tokens.write_text("another\n")
        self.assertEqual([status("/metrics", token) for token in ("Bearer s3cret", "Bearer another")], [401, 200])
        tokens.write_text("")
        self.assertEqual([status("/metrics", token) for token in ("", "Bearer another")], [403, 403])
        self.assertEqual(node.said("s3cret"), [])

    def test_the_local_socket_is_for_the_own_user(self):
        node = self.start("a", admin_listen="").serving()
        name = f"\0quern-admin/{os.geteuid()}/{node.pid}-1/admin-test-{os.getpid()}"
        self.assertEqual(node.fetch(OVERVIEW, connection=UnixConnection(name))[0], 200)
        if os.geteuid() != 0:
            return
        connection = UnixConnection(name)
        os.seteuid(65534)
        try:
            connection.connect()
        finally:
            os.seteuid(0)
        self.assertEqual(node.fetch(OVERVIEW, connection=connection)[0], 403)

    def test_without_a_token_other_users_get_only_health_checks(self):
        if os.geteuid() != 0:
            self.skipTest("only root can become another user")
        node = self.start("a").serving()

        def status(path):
            connection = node.connection()
            os.seteuid(65534)
            try:
                connection.connect()
            finally:
                os.seteuid(0)
            return node.fetch(path, connection=connection)[0]

        self.assertEqual([status(path) for path in ("/ready", "/metrics", OVERVIEW)], [200, 403, 403])

    def test_a_token_from_another_machine_needs_tls_or_a_named_proxy(self):
        if subprocess.run(["unshare", "-rn", "true"], check=False, capture_output=True).returncode != 0:
            self.skipTest("no network namespace")
        script = 'ip link set lo up && ip address add 10.213.0.1/32 dev lo && exec "$@"'
        subprocess.run(["unshare", "-rn", "sh", "-c", script, "sh", sys.executable, "-B", __file__, f"{type(self).__name__}.in_a_namespace"], check=True)

    def in_a_namespace(self):
        (self.folder / "token").write_text("s3cret\n")
        certificate, key = self.certificate("server")
        context = ssl.create_default_context(cafile=certificate)
        context.check_hostname = False

        def status(node, path="/metrics", host="10.213.0.1", kind=http.client.HTTPConnection, **options):
            connection = kind(node.address.replace("0.0.0.0", host), timeout=PATIENCE, **options)
            return node.fetch(path, headers={"Authorization": "Bearer s3cret"}, connection=connection)[0]

        plain, proxied, secured = (self.start("a", admin_listen="0.0.0.0:0", admin_token_file=self.folder / "token", **more).serving() for more in (
            {"admin_proxies": "10.213.1.0/24"}, {"admin_proxies": "fd00::1,10.213.0.0/24"}, {"admin_certificate_file": certificate, "admin_private_key_file": key}))

        self.assertEqual([status(plain), status(plain, "/ready"), status(plain, host="127.0.0.1"), status(proxied)], [403, 200, 200, 200])
        self.assertEqual([status(secured), status(secured, "/ready"), status(secured, kind=http.client.HTTPSConnection, context=context)], [403, 200, 200])

    def test_a_socket_file_is_private_and_is_removed(self):
        path = self.folder / "admin.sock"
        node = self.start("a", admin_listen=f"unix:{path}", admin_local_socket="no").serving()

        self.assertEqual((node.get("overview")["asked_node"], path.stat().st_mode & 0o077), ("a", 0))
        self.assertNotIn(f"/{node.pid}-1/", pathlib.Path("/proc/net/unix").read_text(errors="replace"))
        self.assertEqual((node.end(), path.exists()), (0, False))

    def test_a_port_that_is_open_to_the_network_has_only_health_checks(self):
        script = 'ip link set lo up; { QUERN_ADMIN_LISTEN=0.0.0.0:7070 "$ADMIN_NODE" & } | head -n 1 >&2; python3 -c "$0"'
        client = ("import http.client\nfor path in ('/ready', '/metrics'):\n c = http.client.HTTPConnection('127.0.0.1:7070'); c.request('GET', path)\n"
                  " r = c.getresponse(); print(r.status, b'QUERN_ADMIN_TOKEN_FILE' in r.read())")
        # The node listens in a network namespace of its own, and ends with the namespace of its processes.
        ran = subprocess.run(["unshare", "-Urnpf", "--kill-child", "sh", "-c", script, client], capture_output=True, text=True, timeout=PATIENCE, check=False)
        if ran.stderr.startswith("unshare:"):
            self.skipTest(ran.stderr)
        self.assertEqual(ran.stdout, "200 False\n403 True\n", ran.stderr)

    def test_tls_takes_certificates_of_one_authority(self):
        server, known, stranger = (self.certificate(name) for name in ("server", "known", "stranger"))
        node = self.start("a", admin_certificate_file=server[0], admin_private_key_file=server[1], admin_ca_file=known[0]).serving()

        def status(path, files=None):
            context = ssl.create_default_context(cafile=server[0])
            if files:
                context.load_cert_chain(*files)
            return node.fetch(path, connection=http.client.HTTPSConnection(node.address, context=context, timeout=PATIENCE))[0]

        self.assertEqual([status("/ready"), status(OVERVIEW), status(OVERVIEW, known)], [200, 401, 200])
        self.assertRaises((OSError, http.client.HTTPException), status, OVERVIEW, stranger)
        self.assertEqual([node.fetch(path)[0] for path in ("/ready", OVERVIEW)], [200, 401], "a probe needs no TLS")
        self.certificate("server")
        self.assertEqual(status("/ready"), 200, "a renewed certificate is used at once")
        server[1].write_bytes(stranger[1].read_bytes())
        self.assertEqual(status("/ready"), 200, "a key that does not fit is not used")
        node.wait_for("keeps its former certificate", PATIENCE, "the warning")

    def certificate(self, name, *options, key="ed25519"):
        files = self.folder / f"{name}.pem", self.folder / f"{name}.key"
        subprocess.run(["openssl", "req", "-x509", "-newkey", key, "-nodes", "-subj", f"/CN={name}", "-addext", "subjectAltName=IP:127.0.0.1", "-out", files[0], "-keyout", files[1], *options], check=True, capture_output=True)
        return files

    def test_a_key_with_which_tls_cannot_sign_is_refused(self):
        certificate, key = self.certificate("server", "-pkeyopt", "ec_paramgen_curve:secp256k1", key="ec")
        node = self.start("a", admin_certificate_file=certificate, admin_private_key_file=key)

        self.assertIn("fails in a handshake", node.wait_for("failed: ", PATIENCE, "the start fails"))

    def test_a_key_of_another_type_than_the_certificate_is_refused(self):
        node = self.start("a", admin_certificate_file=self.certificate("server")[0], admin_private_key_file=self.certificate("other", key="ed448")[1])

        self.assertIn("has a key of another type", node.wait_for("failed: ", PATIENCE, "the start fails"))

    def test_a_client_of_an_intermediate_authority_gets_its_answer_and_close_notify(self):
        server, root = self.certificate("server"), self.certificate("root")
        issuing = self.certificate("issuing", "-CA", root[0], "-CAkey", root[1])
        node = self.start("a", admin_certificate_file=server[0], admin_private_key_file=server[1], admin_ca_file=issuing[0]).serving()
        context = ssl.create_default_context(cafile=server[0])
        context.options &= ~ssl.OP_IGNORE_UNEXPECTED_EOF
        context.load_cert_chain(*self.certificate("client", "-CA", issuing[0], "-CAkey", issuing[1]))

        connection = context.wrap_socket(connect(node), server_hostname="127.0.0.1", suppress_ragged_eofs=False)
        connection.sendall(f"GET {OVERVIEW} HTTP/1.1\r\nHost: {node.address}\r\nConnection: close\r\n\r\n".encode())

        self.assertIn(b"HTTP/1.1 200", read_all(connection))

    def test_a_revoked_certificate_is_refused(self):
        server, root = self.certificate("server"), self.certificate("root")
        good, bad = (self.certificate(name, "-CA", root[0], "-CAkey", root[1]) for name in ("good", "bad"))
        (self.folder / "index").touch()
        (self.folder / "ca.conf").write_text(f"[ca]\ndefault_ca = own\n[own]\ndatabase = {self.folder}/index\ndefault_md = default\n")
        authority = ["openssl", "ca", "-config", self.folder / "ca.conf", "-cert", root[0], "-keyfile", root[1]]
        subprocess.run([*authority, "-revoke", bad[0]], check=True, capture_output=True)
        revoked = subprocess.run([*authority, "-gencrl", "-crldays", "1"], check=True, capture_output=True).stdout
        (self.folder / "list.pem").write_bytes(revoked)
        (self.folder / "both.pem").write_bytes(root[0].read_bytes() + revoked)
        files = {"admin_certificate_file": server[0], "admin_private_key_file": server[1]}
        node = self.start("both", admin_ca_file=self.folder / "both.pem", **files).serving()

        def answer_to(client):
            context = ssl.create_default_context(cafile=server[0])
            context.load_cert_chain(*client)
            with context.wrap_socket(connect(node), server_hostname="127.0.0.1") as connection:
                connection.sendall(f"GET {OVERVIEW} HTTP/1.1\r\nHost: {node.address}\r\nConnection: close\r\n\r\n".encode())
                return connection.recv(100)

        self.assertIn(b"HTTP/1.1 200", answer_to(good))
        with self.assertRaises(OSError):
            answer_to(bad)
        self.start("list", admin_ca_file=self.folder / "list.pem", **files).wait_for("only a revocation list", PATIENCE, "the start fails")

    def test_wrong_options_name_their_variable(self):
        taken = self.start("first").serving().address
        for variables, expected in (
            ({"admin_listen": taken}, "UNAVAILABLE: admin.listen (QUERN_ADMIN_LISTEN): cannot listen on"),
            ({"admin_proxies": "10.0.0.0/33"}, "(QUERN_ADMIN_PROXIES): \"10.0.0.0/33\" is no IP address"),
            ({"admin_listen": "seventy:x"}, "QUERN_ADMIN_LISTEN"),
            ({"admin_token_file": "s3cret"}, "(QUERN_ADMIN_TOKEN_FILE) cannot be read"),
            ({"admin_certificate_file": "a.pem"}, "(QUERN_ADMIN_PRIVATE_KEY_FILE) is missing"),
            ({"admin_certificate_file": "a.pem", "admin_private_key_file": "a.key"}, "(QUERN_ADMIN_CERTIFICATE_FILE) is not the path"),
        ):
            failure = self.start("a", **variables).wait_for("failed: ", PATIENCE, "the start fails")
            self.assertIn(expected, failure)
            self.assertNotIn("s3cret", failure)


if __name__ == "__main__":
    unittest.main(warnings="ignore")
