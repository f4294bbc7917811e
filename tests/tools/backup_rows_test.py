"""quern backup, restore and migrate for grains whose maps, replies, marks and outboxes have grown into rows."""

import contextlib
import sqlite3
import unittest

from backup_harness import SERVERS, BackupTest
from harness import SANITIZED, until

BOXES = 10_000 if SANITIZED else 100_000  # the latter is more than one commit of an import holds
CALLS = 600


def setUpModule() -> None:
    unittest.addModuleCleanup(SERVERS.close)


def column(folder: str, sql: str) -> set[object]:
    with contextlib.closing(sqlite3.connect(f"{folder}/state.db")) as database:
        return {row[0] for row in database.execute(sql)}


class RowsTest(BackupTest):
    def test_maps_replies_and_marks_migrate_through_each_store_and_become_rows_again(self) -> None:
        with self.bank(self.data()) as bank:
            replies = bank.do("keyed", CALLS)
        stores = [self.data(), SERVERS.postgres(), SERVERS.nats(), self.data("last")]

        for added, (source, target) in enumerate(zip(stores, stores[1:], strict=False), start=1):
            self.quern("migrate", "--from", source, "--to", target)
            with self.bank(target) as bank:
                self.assertEqual(bank.do("stock", 1), "OK")
                self.assertEqual(bank.do("keyed", CALLS), replies)
                self.assertEqual(bank.do("count", 0), f"{CALLS} {CALLS} {CALLS + added} {CALLS + added}")

        for store in stores[0], stores[-1]:
            self.assertEqual(column(store, "SELECT part FROM grain_row WHERE kind = 'vault'"), {"map.boxes", "marks", "replies"})

    def test_a_restored_outbox_is_sent_without_a_call_on_each_store(self) -> None:
        with self.bank(self.data(), BANK_CLOSED="yes") as bank:
            bank.do("pay", CALLS)
            self.quern("backup", self.file, "--from", self.data())
        self.assertIn("outbox", column(self.data(), "SELECT part FROM grain_row"))
        older = self.older_data("older")

        with contextlib.ExitStack() as running:
            banks = {}
            for target in self.data("new"), older, SERVERS.postgres(), SERVERS.nats(), SERVERS.etcd():
                self.quern("restore", self.file, "--to", target)
                banks[target] = running.enter_context(self.bank(target))
            for target, bank in banks.items():
                until(f"the credits in {target}", lambda bank=bank: int(bank.do("balance", 1)) == 7 * CALLS)
        self.assertEqual(column(older, "PRAGMA user_version"), {2})

    def test_a_backup_under_load_has_the_rows_of_one_revision(self) -> None:
        with self.bank(self.data()) as bank:
            self.assertEqual(bank.do("stock", BOXES), "OK")

        for source, target in (self.data(), SERVERS.postgres()), (SERVERS.postgres(), self.data()):
            with self.bank(source) as bank:
                bank.do("churn", BOXES)
                bank.do("more", 5)
                before = int(bank.do("count", 0).split()[-1])
                self.quern("backup", self.file, "--from", source)
            self.quern("restore", self.file, "--to", target, "--replace")

            with self.bank(target) as bank:
                boxes, _, in_boxes, in_state = map(int, bank.do("count", 0).split())
            self.assertEqual((boxes, in_boxes), (BOXES, in_state))
            self.assertGreaterEqual(in_state, before)

    def test_a_store_without_rows_refuses_a_large_state_by_name(self) -> None:
        with self.bank(self.data()) as bank:
            self.assertEqual(bank.do("stock", 20_000), "OK")

        self.refused("vault/v has more than 4 MiB of rows", "migrate", "--from", self.data(), "--to", SERVERS.nats())


if __name__ == "__main__":
    unittest.main()
