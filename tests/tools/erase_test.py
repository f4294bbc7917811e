"""quern erase, with real servers and the nodes of bank_node.cc.

erase_test.py PROGRAM NODE_PROGRAM
"""

import base64
import json
import pathlib
import unittest

from backup_harness import SERVERS, BackupTest, free_port
from harness import run, until

STREET = "17 Secret Marker Road"
# In base64 its form depends on its offset.
FORMS = [STREET.encode()] + [encode(STREET.encode()[skipped:skipped + 18]) for skipped in range(3)
                             for encode in (base64.b64encode, base64.urlsafe_b64encode)]


def setUpModule():
    unittest.addModuleCleanup(SERVERS.close)


class EraseTest(BackupTest):
    def node(self, store, **variables):
        return self.bank(store, **{"ADMIN_WRITABLE": "yes", "BANK_CUSTOMERS": "yes"} | variables)

    def move(self, key, street, **options):
        return self.quern("ask", f"customer/{key}", "Move", json.dumps({"street": street}), "--header", "quern-idempotency-key=1",
                          "--timeout", "30s", **options)

    def backup_has_the_street(self, store):
        self.quern("backup", self.file, "--from", store)
        backup = pathlib.Path(self.file).read_bytes()
        return any(form in backup for form in FORMS)

    def check(self, store):
        with self.node(store):
            self.move("a/7", STREET)
            self.move("8", "Mill Lane")
            self.assertTrue(self.backup_has_the_street(store))

            self.assertIn("Erased customer/a/7, with 1 schedule and 0 parked messages", self.quern("erase", "customer/a/7"))

            self.assertFalse(self.backup_has_the_street(store))
            self.assertIn("erased", self.move("a/7", STREET, code=1))
            self.assertEqual(json.loads(self.quern("erase", "customer/a/7", "-o", "json"))["schedules"], 0)
            self.assertIn("Mill Lane", self.quern("state", "customer/8", "--timeout", "20s"))

    def test_sqlite(self):
        self.check(self.data())

    def test_nats(self):
        self.check(SERVERS.nats())

    def test_postgres(self):
        self.check(SERVERS.postgres())

    def test_a_restore_brings_nothing_of_an_erased_grain_back(self):
        older = self.data("older.backup")
        for store in (self.data(), SERVERS.postgres(), SERVERS.nats()):
            with self.subTest(store.split(":")[0]):
                with self.node(store):
                    self.move("7", STREET)
                    self.move("8", "Mill Lane")
                    self.quern("backup", older, "--from", store, "--allow-inconsistent")
                    self.quern("erase", "customer/7")

                for _ in range(2):
                    self.quern("restore", older, "--to", store, "--replace")

                self.assertFalse(self.backup_has_the_street(store))
                self.assertIn(b"Mill Lane", pathlib.Path(self.file).read_bytes())

    def test_a_restore_leaves_out_the_parked_messages_from_before_an_erasure(self):
        store = SERVERS.nats()
        with self.node(store) as bank:
            for key in (7, 8, 9):
                self.move(key, STREET)
            self.quern("erase", "customer/9")
            for key in (7, 8, 9):
                bank.do("park", key)
            self.quern("backup", self.file, "--from", store, "--allow-inconsistent")
            self.quern("erase", "customer/7")

        self.quern("restore", self.file, "--to", store, "--replace")

        with self.node(store):
            for key, count in ((7, 0), (8, 2), (9, 2)):
                self.assertIn(f"and {count} parked messages", self.quern("erase", f"customer/{key}"))

    def test_mistakes_are_refused(self):
        with self.node(self.data()):
            self.assertIn("write KIND/KEY", self.quern("erase", "customer", code=2))
            self.assertIn("customer", self.quern("erase", "custmer/7", code=3))
            self.assertIn("cannot be erased", self.quern("erase", "quern.schedules/0", code=2))
        with self.node(self.data(), ADMIN_WRITABLE="no"):
            self.assertIn("QUERN_ADMIN_WRITABLE", self.quern("erase", "customer/7", code=1))

    def test_a_former_holder_loses_its_copy_and_a_restore_does_not_bring_it_back(self):
        older = self.data("older.backup")
        ports = {name: f"127.0.0.1:{free_port()}" for name in ("west", "east")}
        west, east = (("--admin", port) for port in ports.values())

        def datacenter(name):
            return self.node(SERVERS.nats(), DATACENTER=name, GLOBAL_CONTROL_PLANE=SERVERS.nats("global"), ADMIN_LISTEN=ports[name])

        def west_has_a_copy():
            self.quern("backup", self.file, "--from", SERVERS.nats(), "--datacenter", "west", "--states-only")
            return b"mirrored-cart/c" in pathlib.Path(self.file).read_bytes()

        with datacenter("west") as first, datacenter("east"):
            for asked in (west, east):
                until("both datacenters", lambda asked=asked: run("check", "--min-nodes", "2", *asked).returncode == 0)
            self.assertEqual(first.do("cart", 5), "5 5")
            self.quern("drain", "dc", "west", *east)
            until("the new holder", lambda: run("state", "cart/c", *east).returncode == 0)
            self.assertTrue(west_has_a_copy())
            self.quern("backup", older, "--from", SERVERS.nats(), "--datacenter", "west", "--allow-inconsistent")

            until("the erasure", lambda: run("erase", "mirrored-cart/c", *east).returncode == 0)  # an error asks for a repetition

            self.assertFalse(west_has_a_copy())
            self.assertEqual(first.do("cart", 1), "6 1")

        for _ in range(2):
            self.quern("restore", older, "--to", SERVERS.nats(), "--datacenter", "west", "--replace")
            self.assertFalse(west_has_a_copy())

    def test_a_restore_of_a_datacenter_leaves_out_the_parked_messages_of_a_global_grain(self):
        store, west = SERVERS.nats(), ("--datacenter", "west")
        variables = {"DATACENTER": "west", "GLOBAL_CONTROL_PLANE": SERVERS.nats("global")}
        with self.node(store, **variables) as bank:
            for key in (7, 8, 9):
                self.move(key, STREET)
            self.quern("erase", "customer/9")
            for key in (7, 8, 9):
                bank.do("park", key)
            self.quern("backup", self.file, "--from", store, *west, "--allow-inconsistent")
            self.quern("erase", "customer/7")

        for _ in range(2):
            self.quern("restore", self.file, "--to", store, *west, "--replace")

        with self.node(store, **variables):
            for key, count in ((7, 0), (8, 2), (9, 2)):
                self.assertIn(f"and {count} parked messages", self.quern("erase", f"customer/{key}"))


if __name__ == "__main__":
    unittest.main()
