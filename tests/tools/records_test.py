"""Records that no running node has opened, or can read: quern parked, drain dc and repair, with the nodes of office_node.cc."""

import base64
import contextlib
import json
import socket
import socketserver
import sqlite3
import subprocess
import threading
import time
import unittest
import urllib.parse
from collections.abc import Callable
from typing import Any

from backup_harness import PASSWORD, SERVERS, BackupTest, Bank
from harness import PATIENCE, run, until

GARBAGE = b"\xff\xff"
LEASE = 3  # seconds
LONG_NAME = "a+name+that+does+not+fit+into+that+of+a+stream"


def setUpModule() -> None:
    unittest.addModuleCleanup(SERVERS.close)


class Nats:
    """A connection to a server of the test."""

    def __init__(self, url: str) -> None:
        with socket.create_connection(("127.0.0.1", urllib.parse.urlsplit(url).port or 0), PATIENCE) as link:
            link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self.inbox = f"answer.{link.getsockname()[1]}"
            self.stream = link.makefile("rwb")
        login = json.dumps({"user": "bank", "pass": PASSWORD, "verbose": False})
        self.stream.write(f"CONNECT {login}\r\nSUB {self.inbox} 1\r\n".encode())
        self.api("INFO")  # the server waits only briefly for the login

    def send(self, subject: str, body: bytes, reply: str = "") -> None:
        self.stream.write(f"PUB {subject} {reply} {len(body)}\r\n".encode() + body + b"\r\n")

    def receive(self) -> bytes:
        self.stream.flush()
        while not (line := self.stream.readline()).startswith(b"MSG"):
            if not line:
                raise ConnectionError("the server has closed the connection")
        return self.stream.read(int(line.split()[-1]) + 2)[:-2]

    def ask(self, subject: str, body: bytes) -> Any:
        self.send(subject, body, self.inbox)
        return json.loads(self.receive())

    def api(self, subject: str, **body: Any) -> Any:
        return self.ask(f"$JS.API.{subject}", json.dumps(body).encode() if body else b"")


class Relay(socketserver.ThreadingTCPServer):
    """A way to a server of the test, which passes each answer of JetStream through `edit`."""

    daemon_threads = True

    def __init__(self, url: str, edit: Callable[[Any], None]) -> None:
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self.port, self.edit = urllib.parse.urlsplit(url).port or 0, edit
        self.url = url.replace(f":{self.port}", f":{self.server_address[1]}")
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def finish_request(self, request: Any, client_address: Any) -> None:
        with socket.create_connection(("127.0.0.1", self.port)) as server, server.makefile("rb") as answers, contextlib.suppress(OSError):
            def forward() -> None:
                with contextlib.suppress(OSError):
                    while data := request.recv(65536):
                        server.sendall(data)
                    server.shutdown(socket.SHUT_RDWR)

            threading.Thread(target=forward, daemon=True).start()
            for line in answers:
                if not line.startswith(b"MSG"):
                    request.sendall(line)
                    continue
                head, size = line.rsplit(None, 1)
                answer = json.loads(answers.read(int(size)))
                self.edit(answer)
                body = json.dumps(answer).encode()
                request.sendall(b"%s %d\r\n%s" % (head, len(body), body))


class OfficeTest(BackupTest):
    def connect(self, url: str) -> Nats:
        nats = Nats(url)
        self.addCleanup(nats.stream.close)
        return nats

    def office(self, node: str, store: str = "", **variables: str) -> Bank:
        return self.bank(store or SERVERS.nats(), **{"NODE": node, "ADMIN_WRITABLE": "yes", "LEASE": f"{LEASE}s"} | variables)

    def ok(self, node: Bank, command: str, name: str) -> None:
        self.assertEqual(node.do(command, name), "OK")

    def damage(self, url: str, part: str, keeps_frame: bool = False) -> None:
        """Overwrites the records whose keys contain `part`, or only the data of these states."""
        nats = self.connect(url)
        found = [(stream, subject) for stream in nats.api("STREAM.NAMES")["streams"] if stream.startswith(f"KV_{self.name}")
                 for subject in nats.api(f"STREAM.INFO.{stream}", subjects_filter=">")["state"].get("subjects", []) if part in subject]
        self.assertTrue(found, part)
        for stream, subject in found:
            old = base64.b64decode(nats.api(f"STREAM.MSG.GET.{stream}", last_by_subj=subject)["message"]["data"])
            self.assertNotIn("error", nats.ask(subject, (old + b"\x2a\x02" if keeps_frame else b"") + GARBAGE))  # field 5 again

    def repair(self, store: str, *more: str, code: int = 0) -> str:
        return str(self.quern("repair", "--store", store, "--set-aside", self.data("aside"), *more, code=code, env={"QUERN_LEASE": f"{LEASE}s"}))

    def check_lock(self, holder: Bank, other: Bank, url: str, name: str, *more: str) -> None:
        self.ok(holder, "lock", name)
        self.assertIn("No record", self.repair(url, *more))
        self.damage(url, f"lock.{name}")
        self.assertIn("quern repair", other.do("lock", name))
        self.assertIn("Nothing was changed", self.quern("repair", "--store", url, *more, code=5))
        self.assertIn("DATA_LOSS", other.do("lock", name))
        began = time.monotonic()

        self.repair(url, *more)

        self.ok(other, "lock", name)
        self.assertGreaterEqual(time.monotonic() - began, LEASE)
        self.assertIn("overwritten", holder.do("held", name))
        self.assertEqual([path.read_bytes().split(b"\n")[1] for path in (self.folder / "aside").iterdir()], [GARBAGE])


class ParkedTest(OfficeTest):
    def parked(self) -> list[str]:
        return sorted(row["source"] for row in json.loads(run("parked", "--json", "--timeout", "20s", env=self.variables).stdout)["messages"])

    def replay(self) -> None:
        self.quern("parked", "--replay", "--all", "--timeout", "20s")

    def test_a_fresh_node_lists_the_dead_letters_of_its_own_cluster(self) -> None:
        base, queues = self.name, [LONG_NAME, "mail.out_going/eu", "plain"]
        for cluster, names in ((base + "-jobs", ["foreign"]), (base, queues)):
            self.name = cluster
            with self.office("a") as node:
                for queue in names:
                    self.ok(node, "send", queue)
                    self.ok(node, "bury", queue)

        with self.office("b") as node:
            until("the problems", lambda: run("check", "--json", env=self.variables).stdout.count("messages_parked") == len(queues))
            self.assertEqual(self.parked(), [f'channel "{queue}"' for queue in queues])
            self.replay()
            for queue in queues:
                self.ok(node, "take", queue)

    def test_a_replay_activates_the_grain_of_an_outbox_on_any_node(self) -> None:
        with self.office("a", OFFICE_BROKEN="yes") as node:
            self.ok(node, "post", "front/1")
            until("the parking", self.parked)

        with self.office("a", OFFICE_BARE="yes", OFFICE_NO_DESK="yes") as node, self.office("b", OFFICE_BARE="yes"):
            self.replay()
            self.assertEqual(node.do("lines", "main"), "1")

    def test_the_replay_of_a_topic_message_needs_no_key(self) -> None:
        with self.office("a", OFFICE_BROKEN="yes") as node:
            self.ok(node, "follow", "news")
            self.ok(node, "publish", "news")
            until("the parking", self.parked)
            self.assertIn("stays parked: no ink", self.quern("parked", "--replay", "--all", "--timeout", "20s", code=1))

        with self.office("a") as node:
            self.ok(node, "follow", "news")
            self.replay()
            self.assertEqual(node.do("lines", "main"), "1")


class DamageTest(OfficeTest):
    def test_a_lock_passes_on_one_lease_after_its_holder_has_lost_it(self) -> None:
        with self.office("a") as holder, self.office("b") as other, self.office("idle"):
            self.check_lock(holder, other, SERVERS.nats(), "x")

    def test_running_members_replace_their_view(self) -> None:
        with self.office("a") as first:
            self.ok(first, "post", "1")
            until("the line", lambda: first.do("lines", "main") == "1")
            self.damage(SERVERS.nats(), ".view.")
            refused = self.office("b")
            refused.process.communicate(timeout=PATIENCE)
            self.assertIn("quern repair", refused.log.read_text())

            self.repair(SERVERS.nats())

            with self.office("b") as second:
                self.assertEqual((second.do("lines", "main"), second.do("lines", "new")), ("1", "0"))
                until("the first node", lambda: first.do("lines", "main") == "1")

    def test_without_members_the_view_needs_a_confirmation(self) -> None:
        store, plane = SERVERS.postgres(), ("--control-plane", SERVERS.nats())
        with self.office("a", store, CONTROL_PLANE=SERVERS.nats()) as node:
            self.ok(node, "remind", "x")
        self.damage(SERVERS.nats(), ".view.")

        self.assertIn("may still serve", self.repair(store, *plane, code=1))
        self.repair(store, *plane, "--silent-members-are-gone")

        with self.office("a", store, CONTROL_PLANE=SERVERS.nats()) as node:
            self.assertEqual((node.do("reminders", "-"), node.do("lines", "new")), ("1", "0"))

    def remind(self, store: str) -> None:
        """Fills one page, and begins another."""
        with self.office("a", store) as node:
            for number in range(70):
                self.ok(node, "remind", str(number))
        self.assertIn("No record", self.repair(store))

    def check_schedules(self, store: str, left: int) -> None:
        with self.office("a", store) as node:
            self.assertIn("DATA_LOSS", node.do("reminders", "-"))
            self.repair(store)
            until("the shard", lambda: node.do("reminders", "-") == str(left))
            self.ok(node, "remind", str(left))

    def test_schedules_in_a_control_plane(self) -> None:
        self.remind(SERVERS.nats())
        self.damage(SERVERS.nats(), "schedules.")
        self.damage(SERVERS.nats(), "=2E1", keeps_frame=True)
        self.check_schedules(SERVERS.nats(), 64)

    def test_schedules_in_postgres(self) -> None:
        self.remind(SERVERS.postgres())
        subprocess.run(["psql", "-qc", "UPDATE quern.grain_state SET data = '\\xffff' WHERE key LIKE '%.0'", SERVERS.postgres()], check=True)
        self.check_schedules(SERVERS.postgres(), 6)

    def test_schedules_in_sqlite(self) -> None:
        self.remind(self.data())
        with contextlib.closing(sqlite3.connect(self.data("data/state.db"))) as database, database:
            database.execute("UPDATE grain_state SET data = ? WHERE CAST(kind AS TEXT) = 'quern.schedules' AND data IS NOT NULL", (GARBAGE,))

        self.assertIn("no schedule is lost", self.repair(self.data()))

        with self.office("a", self.data()) as node:
            self.assertEqual(node.do("reminders", "-"), "70")


class DatacenterTest(OfficeTest):
    def site(self, name: str) -> Bank:
        return self.office(name, DATACENTER=name, GLOBAL_CONTROL_PLANE=SERVERS.nats("global"))

    def test_a_drain_names_the_jobs_that_stay(self) -> None:
        with self.site("eu") as eu:
            self.ok(eu, "send", LONG_NAME)

        with self.site("eu") as eu, self.site("us"):
            drain = ("drain", "dc", "eu", "--timeout")
            until("the homes", lambda: LONG_NAME in run(*drain, "500ms", env=self.variables).stderr)
            said = self.quern(*drain, "1ms", code=4)
            self.assertNotIn("is drained", said)
            self.assertIn("is drained", self.quern(*drain, "30s", "--leave-jobs"))
            self.ok(eu, "take", LONG_NAME)
            self.assertIn("is drained", self.quern(*drain, "30s"))

    def test_a_global_lock_is_repaired(self) -> None:
        with self.site("eu") as eu, self.site("us") as us:
            self.check_lock(eu, us, SERVERS.nats("global"), "global", "--global")


class ListingTest(OfficeTest):
    def test_a_list_beyond_one_page_misses_no_key_while_others_vanish_or_change(self) -> None:
        count, page, root = 300, 100, "$KV.many-control."  # a real page has 100,000 subjects
        nats = self.connect(SERVERS.nats())

        def disturb(answer: Any) -> None:
            state = answer.get("state", {})
            if "subjects" in state:
                state["subjects"] = dict(sorted(state["subjects"].items())[:page])
                nats.api("STREAM.PURGE.KV_many-control", filter=root + "w.-")
                nats.ask(root + "w.7", b"2")  # it moves behind the first round
            if state:
                nats.ask(root + "other", b"2")  # the bucket is never quiet

        with self.office("a", self.data()) as node, Relay(SERVERS.nats(), disturb) as relay:
            self.assertEqual(node.do("list", SERVERS.nats()), "0")
            for key in ("-", *range(count)):
                nats.ask(f"{root}w.{key}", b"1")

            listed = node.do("list", relay.url)

            relay.shutdown()
            self.assertEqual(listed, str(count))


if __name__ == "__main__":
    unittest.main()
