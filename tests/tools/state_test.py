"""quern state, with real servers and the nodes of bank_node.cc.

state_test.py PROGRAM NODE_PROGRAM
"""

import contextlib
import json
import os
import signal
import sqlite3
import unittest
import urllib.error
import urllib.request

from backup_harness import SERVERS, BackupTest, free_port
from harness import CommandTest, FakeNode, run, until

ODD_KEYS = ("a/b//c", "100%", "%2F", " two  words ", "Zoë 名前", "a.b*>", "?x=1&y#z+")


def setUpModule():
    unittest.addModuleCleanup(SERVERS.close)


class StateTest(BackupTest):
    def node(self, store, **variables):
        return self.bank(store, **{"ADMIN_WRITABLE": "yes"} | variables)

    def state(self, target, *options):
        return json.loads(self.quern("state", target, "-o", "json", "--timeout", "20s", *options))

    def value(self, target, *options):
        return json.loads(self.state(target, *options)["value_json"])

    def deposit(self, target, cents, *options):
        return self.quern("ask", target, "Deposit", json.dumps({"cents": cents}), "--timeout", "30s", *options)

    def active(self):
        return {(grain["key"], grain["epoch"]) for grain in json.loads(self.quern("grains", "cart", "-o", "json", "--timeout", "20s"))["grains"]}


class StoresTest(StateTest):
    def check(self, store):
        with self.node(store) as bank:
            bank.do("open", 1)
            for cents, key in enumerate(ODD_KEYS):
                self.deposit(f"cart/{key}", cents)
            before = self.active()

            self.assertEqual([self.value(f"cart/{key}") for key in ODD_KEYS], [{"cents": cents} for cents in range(len(ODD_KEYS))])
            self.assertIn("cart/nobody has no stored state", self.quern("state", "cart/nobody", code=3))
            account = self.state("account/0")
            self.assertEqual((json.loads(account["value_json"])["cents"], account["schema_version"], account["outbox_messages"]), (1000, 1, 0))

            self.deposit("cart/100%", 40)  # it is not fenced
            self.assertEqual(self.active(), before)
            self.quern("end", "cart/100%", "--timeout", "20s")
            self.assertEqual(self.value("cart/100%"), {"cents": 41})
            self.assertEqual(self.active(), {grain for grain in before if grain[0] != "100%"})

    def test_memory(self):
        self.check("")

    def test_sqlite(self):
        self.check(self.data())

    def test_nats(self):
        self.check(SERVERS.nats())

    def test_etcd(self):
        self.check(SERVERS.etcd())

    def test_postgres(self):
        self.check(SERVERS.postgres())

    def test_reading_changes_no_record(self):
        def records():
            with contextlib.closing(sqlite3.connect(self.data("data/state.db"))) as database:
                return database.execute("SELECT * FROM grain_state WHERE kind = 'account'").fetchall()

        before = self.filled(self.data(), 1) and records()
        with self.node(self.data()):
            done = run("state", "account/0", env=self.variables)
            self.quern("state", "account/1", code=3)

        self.assertEqual(records(), before)
        self.assertTrue(done.stdout.startswith('{\n  "cents": 1000,\n  "note": "",\n'), done.stdout)
        self.assertRegex(done.stderr, r"^schema version 1, \d+ bytes, 0 messages in its outbox, read by ")

    def test_a_store_that_does_not_answer_is_named(self):
        with self.node(SERVERS.nats("paused"), LEASE="60s"):
            self.deposit("cart/a", 1)
            server = SERVERS.processes[-1]
            server.send_signal(signal.SIGSTOP)
            try:
                os.waitid(os.P_PID, server.pid, os.WSTOPPED)
                self.assertIn("cannot read the state of cart/a", self.quern("state", "cart/a", "--timeout", "500ms", code=4))
            finally:
                server.send_signal(signal.SIGCONT)

    def test_a_store_without_a_catalog_is_not_taken_for_the_store_of_the_node(self):
        with self.node("", BANK_OWN_STORE="yes"):
            self.deposit("own-cart/a", 1)

            self.assertIn("only an activation can read", self.quern("state", "own-cart/a", code=1))

    def test_mistakes_and_large_states_are_explained(self):
        with self.node("") as bank:
            self.assertIn("did you mean cart?", self.quern("state", "cort/a", code=3))
            for target in ("cart", "/cart"):
                self.assertIn("write KIND/KEY", self.quern("state", target, code=2))
            self.assertIn("key", self.quern("state", "cart/", code=2))
            bank.do("pad", 100_000)
            self.assertEqual(len(self.value("account/0")["note"]), 100_000)
            bank.do("pad", 500_000)
            self.assertIn("too large to show", self.quern("state", "account/0", code=1))


class DatacentersTest(StateTest):
    def check(self, **shared):
        ports = {name: f"127.0.0.1:{free_port()}" for name in ("west", "east")}
        west, east = (("--admin", port) for port in ports.values())

        def datacenter(name):
            return self.node(SERVERS.nats(), DATACENTER=name, GLOBAL_CONTROL_PLANE=SERVERS.nats("global"), ADMIN_LISTEN=ports[name], **shared)

        def values(asked):
            return [self.value(f"{kind}/c", *asked)["cents"] for kind in ("cart", "mirrored-cart")]

        with datacenter("west") as first, datacenter("east"):
            for asked in (west, east):
                until("both datacenters", lambda asked=asked: run("check", "--min-nodes", "2", *asked).returncode == 0)
            self.assertEqual(first.do("cart", 5), "5 5")

            self.assertEqual((values(west), values(east)), ([5, 5], [5, 5]))
            mirrored = self.state("mirrored-cart/c", *east)
            self.assertEqual((mirrored["read_by"].split("/")[0], mirrored["marks"]), ("west", []))
            self.assertIn("west serves the grain", self.quern("state", "mirrored-cart/c", "--dc", "east", *east, code=1))
            self.assertIn("has no stored state", self.quern("state", "cart/nobody", *east, code=3))

            self.quern("drain", "dc", "west", *east)
            until("the new holder", lambda: run("state", "cart/c", *east).returncode == 0)
            self.assertEqual(values(east), [5, 5])
            self.deposit("mirrored-cart/c", 1, *east)
            self.assertEqual(values(east), [5, 6])

    def test_global_and_mirrored_states_follow_their_home(self):
        self.check()

    def test_the_global_store_may_be_postgres(self):
        self.check(GLOBAL_STATE_STORE=SERVERS.postgres())


class AccessTest(StateTest):
    def test_a_read_only_node_refuses_even_if_another_node_asks(self):
        closed, opened = (f"127.0.0.1:{free_port()}" for _ in range(2))
        with (self.node(SERVERS.nats(), NODE="closed", ADMIN_LISTEN=closed, ADMIN_WRITABLE="no") as bank,
              self.node(SERVERS.nats(), NODE="open", ADMIN_LISTEN=opened)):
            until("both nodes", lambda: run("check", "--min-nodes", "2", "--admin", opened).returncode == 0)
            bank.do("open", 1)

            for options in (("--admin", closed), ("--admin", closed, "--node", "open"), ("--admin", opened, "--node", "closed")):
                self.assertIn("closed is read-only", self.quern("state", "account/0", *options, code=1))
            for address in (closed, opened):
                with self.assertRaises(urllib.error.HTTPError) as refusal:
                    urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{address}/api/v1/state?target=account/0")
                with refusal.exception:
                    self.assertEqual(refusal.exception.code, 405)
            self.assertEqual(self.value("account/0", "--admin", opened)["cents"], 1000)

    def test_a_port_with_a_token_needs_it_and_records_the_read(self):
        token, wrong, address = self.folder / "token", self.folder / "wrong", f"127.0.0.1:{free_port()}"
        token.write_text("a-token-of-some-length\n")
        wrong.write_text("another-token-as-long\n")
        with self.node("", ADMIN_LISTEN=address, ADMIN_TOKEN_FILE=str(token)) as bank:
            bank.do("open", 1)

            self.assertIn("needs a token", self.quern("state", "account/0", "--admin", address, code=1))
            self.assertIn("refuses the token", self.quern("state", "account/0", "--admin", address, "--token-file", wrong, code=1))
            self.assertEqual(self.value("account/0", "--admin", address, "--token-file", token)["cents"], 1000)
            self.assertEqual(self.quern("timeline", "--timeout", "20s").count("read the state, by 127.0.0.1:"), 1)


class TerminalTest(CommandTest):
    def test_users_text_cannot_control_the_terminal(self):
        text = "\x1b[2J\x9b\u202e,{\""
        answer = {"value_json": json.dumps({text: [text]}, ensure_ascii=False, separators=(",", ":")), "notes": [text], "read_by": text,
                  "marks": [{"source": text, "sequence": "7"}], "marks_total": 3}
        with FakeNode(lambda *_: answer) as node:
            done = self.quern("state", "cart/a", "--admin", node.address)

        self.assertNotRegex(done.stdout + done.stderr, "[\x1b\x9b\u202e]")
        self.assertEqual(json.loads(done.stdout), {text: [text]})
        self.assertRegex(done.stderr, r"mark of .*: 7\nand 2 more marks\n")


if __name__ == "__main__":
    unittest.main()
