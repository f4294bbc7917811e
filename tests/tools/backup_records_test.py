"""What quern backup, restore and migrate do with each class of records, with the nodes of bank_node.cc."""

import unittest

from backup_test import SERVERS, BackupTest, Bank, free_port

LEASE = "3s"


def setUpModule() -> None:
    unittest.addModuleCleanup(SERVERS.close)


class RecordsTest(BackupTest):
    def setUp(self) -> None:
        super().setUp()
        self.variables["QUERN_LEASE"] = LEASE
        self.admin = f"127.0.0.1:{free_port()}"

    def datacenter(self, name: str, global_plane: str, own: str = "", **variables: str) -> Bank:
        return self.bank(own or SERVERS.nats(), DATACENTER=name, GLOBAL_CONTROL_PLANE=global_plane, LEASE=LEASE, **variables)

    def test_tokens_after_a_restore_exceed_even_those_given_since_the_backup(self) -> None:
        self.quern("backup", self.file, "--from", self.filled(self.data()))
        with self.bank(self.data()) as bank:
            last = bank.do("token", 0)
        targets = ((self.data("new"), {}), (SERVERS.nats(), {}), (self.filled(SERVERS.etcd()), {}),
                   (SERVERS.postgres(), {"CONTROL_PLANE": SERVERS.nats("second")}))

        for store, variables in targets:
            with self.subTest(store.split(":")[0]):
                self.quern("restore", self.file, "--to", store, "--replace")

                with self.bank(store, **variables) as bank:
                    self.assertGreater(bank.do("token", 0), last)
                    self.assertEqual(bank.do("audit", 11), "10000")  # a noted loss would refuse the new account
                self.assertNotIn("has lost", bank.log.read_text())


if __name__ == "__main__":
    unittest.main()
