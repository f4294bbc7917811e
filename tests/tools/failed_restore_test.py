"""Restores that fail midway, with real servers and the nodes of bank_node.cc.

failed_restore_test.py PROGRAM NODE_PROGRAM
"""

import contextlib
import pathlib
import re
import select
import socket
import subprocess
import threading
import unittest

from backup_harness import SERVERS, BackupTest
from harness import ENVIRONMENT, PATIENCE, PROGRAM

ACCOUNTS = 600  # with wide notes, more than one batch
BYTES_BEFORE_THE_FAULT = 4_500_000


def setUpModule():
    unittest.addModuleCleanup(SERVERS.close)


class Relay:
    """Forwards connections to a server of the test. After so many bytes towards it, it sets `is_stuck` and forwards no more."""

    def __init__(self, store, budget):
        self.port = int(re.search(r"127\.0\.0\.1:(\d+)", store)[1])
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.store = store.replace(f":{self.port}", f":{self.listener.getsockname()[1]}")
        self.budget = budget
        self.is_stuck = threading.Event()
        self.peers = {}
        self.thread = threading.Thread(target=self.forward, daemon=True)
        self.thread.start()

    def forward(self):
        clients = set()
        while self.budget > 0:
            ready = select.select([self.listener, *self.peers], [], [])[0][0]
            if ready is self.listener:
                client, server = ready.accept()[0], socket.create_connection(("127.0.0.1", self.port))
                self.peers |= {client: server, server: client}
                clients.add(client)
                continue
            data = b""
            with contextlib.suppress(ConnectionError):
                data = ready.recv(65536)
                self.peers[ready].sendall(data)
            self.budget -= len(data) if ready in clients else 0
            if not data:
                for each in (ready, self.peers[ready]):
                    del self.peers[each]
                    each.close()
        self.is_stuck.set()

    def close(self):
        for each in (self.listener, *self.peers):
            each.close()


class FailedRestoreTest(BackupTest):
    def setUp(self):
        super().setUp()
        with self.bank(self.data()) as bank:
            bank.do("open", ACCOUNTS)
            bank.do("widen", ACCOUNTS)
        self.quern("backup", self.file, "--from", self.data())

    def interrupt(self, *arguments, to, kills=True):
        """Runs a command until most states are written, and then kills it or closes its connections. Returns its errors."""
        relay = Relay(to, BYTES_BEFORE_THE_FAULT)
        with subprocess.Popen([PROGRAM, *arguments, "--to", relay.store], env=ENVIRONMENT | self.variables, stdout=subprocess.DEVNULL,
                              stderr=subprocess.PIPE, text=True) as command:
            is_stuck = relay.is_stuck.wait(PATIENCE)
            if kills or not is_stuck:
                command.kill()
            relay.close()
            said = command.communicate(timeout=PATIENCE)[1]
        self.assertTrue(is_stuck, said)
        return said

    def test_postgres_keeps_its_states_if_the_connection_fails(self):
        store = self.filled(SERVERS.postgres(), 3)

        said = self.interrupt("restore", self.file, "--replace", to=store, kills=False)

        self.assertIn("Nothing was changed.", said)
        self.assertEqual(self.total(store), 3000)

    def test_the_same_command_completes_a_control_plane_that_nodes_refuse(self):
        for store, command in ((SERVERS.nats(), ("restore", self.file)), (SERVERS.etcd(), ("migrate", "--from", self.data()))):
            with self.subTest(command[0]):
                self.interrupt(*command, to=store)

                self.assert_nodes_refuse("is incomplete", store)
                self.assertIn(f"{ACCOUNTS} states", self.quern(*command, "--to", store))

                self.assertEqual(self.total(store, ACCOUNTS), 1000 * ACCOUNTS)
                self.refused("add --replace" if command[0] == "restore" else "is outdated", *command, "--to", store)

    def test_an_incomplete_store_replaces_no_backup_and_takes_another_file_only_with_replace(self):
        store, small = SERVERS.nats(), self.data("small.backup")
        self.quern("backup", small, "--from", self.filled(self.data("small"), 3))
        self.interrupt("restore", self.file, to=store)
        before = pathlib.Path(self.file).read_bytes()

        self.refused("is incomplete", "backup", self.file, "--from", store)
        self.assertEqual(pathlib.Path(self.file).read_bytes(), before)
        self.quern("backup", self.data("rest"), "--from", store, "--allow-inconsistent")
        self.refused("is incomplete", "restore", small, "--to", store)
        self.quern("restore", small, "--to", store, "--replace")

        self.assertEqual(self.total(store), 3000)

    def test_the_repetition_still_knows_the_erasures_of_its_target(self):
        store, customers = SERVERS.nats(), {"ADMIN_WRITABLE": "yes", "BANK_CUSTOMERS": "yes"}
        for each, command in ((self.data(), ("ask", "customer/7", "Move", '{"street": "Mill Lane"}')), (store, ("erase", "customer/7"))):
            with self.bank(each, **customers):
                self.quern(*command, "--timeout", "30s")
        self.quern("backup", self.file, "--from", self.data())

        self.interrupt("restore", self.file, "--replace", to=store)
        self.quern("restore", self.file, "--to", store)

        self.quern("backup", self.file, "--from", store)
        self.assertFalse(b"Mill Lane" in pathlib.Path(self.file).read_bytes())

    def test_another_backup_with_equal_counts_is_no_repetition(self):
        store, later = SERVERS.nats(), self.data("later.backup")
        self.quern("backup", later, "--from", self.filled(self.data(), 1))
        self.interrupt("restore", self.file, to=store)

        self.refused("is incomplete", "restore", later, "--to", store)

    def test_the_same_command_completes_postgres_after_the_jobs_are_written(self):
        self.quern("restore", self.file, "--to", SERVERS.nats())
        with self.bank(SERVERS.nats()) as bank:
            bank.do("send", 2)
        self.quern("backup", self.file, "--from", SERVERS.nats())
        command = ("restore", self.file, "--control-plane", SERVERS.nats("second"))

        self.assertIn("Repeat this command", self.interrupt(*command, to=SERVERS.postgres(), kills=False))
        self.assert_nodes_refuse("is incomplete", SERVERS.postgres(), CONTROL_PLANE=SERVERS.nats("second"))
        self.quern(*command, "--to", SERVERS.postgres())

        with self.bank(SERVERS.postgres(), CONTROL_PLANE=SERVERS.nats("second")) as bank:
            self.assertEqual((bank.do("audit", ACCOUNTS), bank.do("take", 2)), (str(1000 * ACCOUNTS), "0 1"))


if __name__ == "__main__":
    unittest.main()
