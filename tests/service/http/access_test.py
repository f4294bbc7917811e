"""Tokens, certificates, origins and the program's own hook on the HTTP port of real nodes."""

import http.client
import json
import os
import ssl
import subprocess
import sys
import unittest

from nodes import PATIENCE, NodeTest, Stream

PAGE = "https://shop.example"


class AccessTest(NodeTest):
    def refusal(self, **variables):
        return self.start(**variables).wait_for("failed:", PATIENCE, "the node refuses to start")

    def tokens(self):
        file = self.folder / "tokens"
        file.write_text("first-token-0123456789\nsecond-token-0123456789\n")
        return file

    def certificate(self, name):
        files = self.folder / f"{name}.pem", self.folder / f"{name}.key"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", f"/CN={name}", "-addext", "subjectAltName=IP:127.0.0.1",
                        "-out", files[0], "-keyout", files[1]], check=True, capture_output=True)
        return files

    def test_beyond_loopback_the_port_needs_a_policy(self):
        if subprocess.run(["unshare", "-rn", "true"], check=False, capture_output=True).returncode != 0:
            self.skipTest("no network namespace")
        inner = ["unshare", "-rn", "sh", "-c", 'ip link set lo up && ip address add 10.213.0.1/32 dev lo && exec "$@"', "sh",
                 sys.executable, "-B", __file__, "AccessTest.in_a_namespace"]
        subprocess.run(inner, check=True)

    def in_a_namespace(self):
        self.assertIn("(QUERN_HTTP_LISTEN): other machines can reach", self.refusal(http_listen="0.0.0.0:0"))

        def status(**settings):
            node = self.start(http_listen="10.213.0.1:0", **settings).serving()
            return node.call("probe/u/Who", X_User="u", Host="shop.example", Authorization="Bearer first-token-0123456789")[0]

        self.assertEqual(status(http_allow_anonymous="yes"), 200)
        for secrets in {"hook": True}, {"http_token_file": self.tokens()}:
            self.assertRegex(self.refusal(http_listen="0.0.0.0:0", **secrets), "in clear text.*QUERN_HTTP_PROXIES")
            self.assertEqual([status(http_proxies=proxy, **secrets) for proxy in ("10.213.0.1", "10.213.0.2")], [200, 403])

    def test_without_a_policy_other_users_are_refused(self):
        if os.geteuid() != 0:
            self.skipTest("only root can become another user")

        def status(node):
            connection = node.connection()
            os.seteuid(65534)
            try:
                connection.connect()
            finally:
                os.seteuid(0)
            return node.fetch("/v1/probe/a/Who", "POST", connection=connection)[0]

        self.assertEqual([status(self.start(http_allow_anonymous=allowed).serving()) for allowed in ("no", "yes")], [403, 200])

    def test_no_cache_may_keep_a_reply_unless_it_is_a_file(self):
        node = self.start(hook=True).serving()
        requests = (("/v1/probe/ann/Who", "POST"), ("/v1/probe/bob/Who", "POST"), ("/v1/topics/totals.ann", "HEAD"), ("/none", "GET"), ("/", "GET"))

        rules = [node.fetch(*request, headers={"X-User": "ann"})[2].get_all("Cache-Control") for request in requests]

        self.assertEqual(rules, [["no-store"]] * 4 + [["no-cache"]])

    def test_wrong_options_name_their_variable(self):
        self.assertIn("QUERN_HTTP_PRIVATE_KEY_FILE", self.refusal(http_certificate_file="a.pem"))
        self.assertIn("QUERN_HTTP_TOKEN_FILE", self.refusal(http_token_file=self.folder / "none"))
        self.assertIn("is no origin", self.refusal(http_cors_origins="shop.example"))
        self.assertIn("cannot listen", self.refusal(http_listen=self.start().serving().address))

    def test_a_token_opens_everything_but_files_need_none(self):
        node = self.start(http_token_file=self.tokens()).serving()
        self.assertError(node.call("probe/a/Who"), 401, "Authorization: Bearer")
        self.assertError(node.call("unknown/a/Who", Authorization="Bearer x"), 401, "wrong")
        self.assertEqual(node.call("probe/a/Who", Authorization="Bearer second-token-0123456789")[0], 200)
        self.assertEqual(node.call("probe/a/Who?access_token=first-token-0123456789")[0], 401)
        self.assertEqual([node.fetch(path)[0] for path in ("/", "/openapi.json", "/v1/topics/texts")], [200, 401, 401])
        self.assertEqual(node.fetch("/v1/topics/texts?access_token=first-token-0123456789", "HEAD")[0], 200)

    def test_a_certificate_of_the_authority_counts_as_a_token(self):
        server, known = self.certificate("server"), self.certificate("known")
        node = self.start(http_certificate_file=server[0], http_private_key_file=server[1], http_ca_file=known[0]).serving()
        context = ssl.create_default_context(cafile=server[0])

        def status():
            return node.fetch("/v1/probe/a/Who", "POST", connection=http.client.HTTPSConnection(node.address, context=context))[0]

        self.assertEqual(status(), 401)
        context.load_cert_chain(*known)
        self.assertEqual(status(), 200)

    def test_the_hook_names_the_caller_and_clients_cannot(self):
        node = self.start(hook=True).serving()
        self.assertEqual(node.call("probe/ann/Who", X_User="ann", Quern_Caller="bob")[1]["caller"], "ann")
        self.assertError(node.call("probe/ann/Who"), 401, "who are you?")
        self.assertError(node.call("probe/ann/Who", X_User="bob"), 403, "not yours")
        self.assertEqual([node.fetch("/v1/topics/totals.ann", "HEAD", headers={"X-User": user})[0] for user in ("ann", "bob")], [200, 403])
        thrown = node.call("probe/ann/Who", X_User="bomb")
        self.assertEqual((thrown[0], "secret" in json.dumps(thrown)), (500, False))
        totals = [node.call("counter/shared/Add", X_User=user, Idempotency_Key="k")[1] for user in ("ann", "bob", "ann")]
        self.assertEqual(totals, [1, 2, 1], "a key counts per caller")
        self.assertEqual(self.start("b").serving().call("probe/a/Who", Quern_Caller="bob")[1]["caller"], "")

    def test_named_tokens_are_callers_and_survive_their_rotation(self):
        file = self.folder / "tokens"
        file.write_bytes("\ufeffann: a-1\r\nShop 2 :\tBearer b-1\r\nc:1\r\nd-1\r\n".encode())
        node = self.start(http_token_file=file).serving()

        def add(token):
            return node.call("counter/a/Add", Authorization=f"Bearer {token}", Idempotency_Key="k")[1]

        self.assertEqual([add(token) for token in ("a-1", "b-1", "c:1", "d-1", "c:1")], [1, 2, 3, 4, 3])
        self.assertEqual(node.call("probe/a/Who", Authorization="Bearer b-1")[1]["caller"], "Shop 2")
        self.assertEqual([node.fetch(path, "POST")[0] for path in ("/probe/a", "/login?user=a&password=a's")], [401, 303])
        file.write_text("ann: a-2\n")
        self.until(lambda: add("a-2") == 1)

    def test_callers_without_a_name_share_no_stored_reply(self):
        def add(node, **headers):
            return node.call("counter/a/Add", Idempotency_Key="V1StGXR8_Z5jdHi6B-myT", **headers)

        for node in self.start("a", http_allow_anonymous="yes").serving(), self.start("b", hook="nameless").serving():
            logins = {"Authorization": "Basic a"}, {"Authorization": "Basic b"}, {}
            self.assertEqual([add(node, **login)[1] for login in logins * 2], [1, 2, 3] * 2)
        for login in {"X_Api_Key": "a"}, {"Cookie": "session=a"}:
            self.assertError(add(node, **login), 400, "return the name of the caller")
        self.assertEqual(node.call("counter/a/Add", X_Api_Key="a"), (200, 4))

    def test_strangers_need_keys_that_can_be_random(self):
        (self.folder / "tokens").write_text("a-1\n")
        anonymous = self.start("a", http_allow_anonymous="yes").serving()
        hooked = self.start("b", hook="nameless").serving()
        guarded = self.start("c", http_token_file=self.folder / "tokens").serving()

        self.assertError(anonymous.call("counter/a/Add", Idempotency_Key="order-17"), 400, "random key")
        self.assertError(hooked.call("counter/a/Add", Idempotency_Key="order-17", Host="shop.example"), 400, "random key")
        logins = [guarded.fetch("/login?user=a&password=a's", "POST", None, {"Idempotency-Key": key})[1] for key in ("k" * 19, "k" * 20)]

        self.assertEqual([b"random key" in login for login in logins], [True, False])
        self.assertEqual(anonymous.call("counter/a/Add", Idempotency_Key="order-17", Authorization="Basic a"), (200, 1))
        self.assertEqual(hooked.call("counter/a/Add", Idempotency_Key="order-17"), (200, 1), "the user of the node is no stranger")

    def test_certificates_without_a_name_share_no_stored_reply(self):
        server, ann, bob = (self.certificate(name) for name in ("server", "ann", "bob"))
        (self.folder / "known").write_text(ann[0].read_text() + bob[0].read_text())
        node = self.start(http_certificate_file=server[0], http_private_key_file=server[1], http_ca_file=self.folder / "known").serving()

        def add(files):
            context = ssl.create_default_context(cafile=server[0])
            context.load_cert_chain(*files)
            return int(node.fetch("/v1/counter/a/Add", "POST", None, {"Idempotency-Key": "k"}, http.client.HTTPSConnection(node.address, context=context))[1])

        self.assertEqual([add(files) for files in (ann, bob, ann)], [1, 2, 1])

    def test_users_and_named_tokens_share_a_port(self):
        (self.folder / "tokens").write_text("billing: a+b/c=\n")
        node = self.start(hook="either", http_token_file=self.folder / "tokens").serving()

        self.assertEqual([node.call("probe/ann/Who", **who)[1]["caller"] for who in ({"X_User": "ann"}, {"Authorization": "Bearer a+b/c="})], ["ann", "billing"])
        self.assertEqual([node.call("probe/ann/Who", **who)[0] for who in ({}, {"Authorization": "Bearer billing"})], [401, 403])
        self.assertEqual(Stream(node, "/v1/topics/texts?access_token=a+b/c=").status, 200)

    def test_the_hook_of_the_manual_refuses_all_but_the_owner(self):
        node = self.start(hook="proxy").serving()

        def statuses(user):
            paths = "/v1/topics/totals.ann", "/v1/topics/totals.*", "/v1/topics?topic=totals.ann&topic=totals.bob", "/v1/room/ann/history"
            return [node.fetch(path, "HEAD", headers={"X-User": user})[0] for path in (*paths, "/lists/ann/todos", "/hello/a")]

        self.assertEqual(statuses("ann"), [200, 403, 403, 200, 200, 403])
        self.assertEqual([set(statuses(user)) for user in ("", "bob", "*")], [{401}, {403}, {403}])

    def test_the_login_of_the_manual_refuses_all_but_the_owner(self):
        node = self.start(hook="sessions").serving()
        ann, bob = self.log_in(node, "ann"), self.log_in(node, "bob")
        node.fetch("/v1/rooms/ann?text=a", "POST", headers=ann)

        self.assertEqual(node.fetch("/login?user=ann&password=guess", "POST")[0], 401)
        self.assertEqual([node.fetch("/v1/room/ann/history", "HEAD", headers=who)[0] for who in (ann, bob, {}, {"Cookie": "session=1"})], [200, 403, 401, 401])
        self.assertEqual(node.fetch("/my/todos", headers=bob)[:2], (200, b"[]\n"))
        self.assertEqual(node.fetch("/logout", "POST", headers=ann | {"Origin": PAGE})[0], 403)

    def log_in(self, node, user):
        status, _, headers = node.fetch("/login", "POST", f"user={user}&password={user}%27s", {"Content-Type": "application/x-www-form-urlencoded"})
        self.assertEqual((status, headers["Location"]), (303, "/"))
        return {"Cookie": headers["Set-Cookie"].split(";")[0]}

    def test_a_stream_ends_when_its_token_its_certificate_or_its_session_is_gone(self):
        server, known, other = (self.certificate(name) for name in ("server", "known", "other"))
        tokens = self.tokens()
        by_token = self.start("a", http_token_file=tokens).serving()
        by_hook = self.start("b", hook="sessions").serving()
        by_tls = self.start("c", http_certificate_file=server[0], http_private_key_file=server[1], http_ca_file=known[0],
                            http_callers_by_certificate="yes").serving()
        context = ssl.create_default_context(cafile=server[0])
        context.load_cert_chain(*known)
        self.assertEqual(by_tls.fetch("/probe/a", "POST", connection=http.client.HTTPSConnection(by_tls.address, context=context))[1], b"known|CN=known|a||")
        ann, bob = self.log_in(by_hook, "ann"), self.log_in(by_hook, "bob")
        staying = [Stream(by_token, "/v1/topics/texts?access_token=second-token-0123456789"), Stream(by_hook, "/v1/room/bob/history", bob)]
        ending = [Stream(by_token, "/v1/topics/texts?access_token=first-token-0123456789"), Stream(by_hook, "/v1/room/ann/history", ann),
                  Stream(by_tls, "/v1/topics/texts", connection=http.client.HTTPSConnection(by_tls.address, context=context, timeout=PATIENCE))]

        tokens.write_text("second-token-0123456789\n")
        by_hook.fetch("/logout", "POST", headers=ann)
        known[0].write_text(other[0].read_text())

        for stream in ending:
            stream.rest()
        by_token.call("load/a/Publish", Authorization="Bearer second-token-0123456789")
        by_hook.fetch("/v1/rooms/bob?text=a", "POST", headers=bob)
        self.assertEqual([stream.next().name for stream in staying], ["", ""])

    def test_the_hook_sees_the_token_of_a_stream(self):
        node = self.start(hook=True).serving()
        self.assertEqual([Stream(node, f"/v1/topics/totals.ann?access_token={user}").status for user in ("ann", "bob")], [200, 403])

    def test_only_listed_pages_may_call(self):
        node = self.start(http_cors_origins="HTTPS://Shop.example:443/").serving()
        question = {"Origin": PAGE, "Access-Control-Request-Method": "POST", "Access-Control-Request-Headers": "idempotency-key"}
        status, _, headers = node.fetch("/v1/probe/a/Who", "OPTIONS", headers=question)
        self.assertEqual((status, headers["Access-Control-Allow-Origin"], headers["Access-Control-Allow-Headers"]), (204, PAGE, "idempotency-key"))
        self.assertEqual(node.fetch("/v1/probe/a/Fail", "POST", headers={"Origin": PAGE})[2]["Access-Control-Allow-Origin"], PAGE)
        self.assertEqual(node.call("probe/a/Who", Origin=f"http://{node.address}")[0], 200)
        self.assertEqual(node.call("probe/a/Who", Origin="https://proxy.example", Sec_Fetch_Site="same-origin")[0], 200)
        self.assertError(node.call("counter/a/Add", Origin="https://other.example", Sec_Fetch_Site="same-site"), 403, "http.cors_origins")
        self.assertError(node.call("counter/a/Add", Host="other.example"), 403, "the header Host")
        self.assertEqual(node.call("counter/a/Get"), (200, 0))

    def test_a_wildcard_does_not_let_a_page_use_cookies(self):
        node = self.start(http_cors_origins="*").serving()
        self.assertEqual(node.fetch("/v1/probe/a/Who", "POST", headers={"Origin": PAGE})[2]["Access-Control-Allow-Origin"], "*")
        self.assertError(node.call("probe/a/Who", Origin=PAGE, Cookie="session=1"), 403, "http.cors_origins")


if __name__ == "__main__":
    unittest.main()
