"""What quern backup, restore and migrate do with each class of records, with the nodes of bank_node.cc."""

import contextlib
import os
import pathlib
import re
import shutil
import subprocess
import unittest

from backup_harness import PASSWORD, SERVERS, BackupTest, Bank, ask_jetstream, free_port, listens, states_in
from harness import ENVIRONMENT, PATIENCE, PROGRAM, run, until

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

    def test_a_store_with_a_noted_loss_is_saved_only_into_a_new_file(self) -> None:
        for kind in ("sqlite", "postgres", "nats", "etcd"):
            with self.subTest(kind):
                self.setUp()
                store = self.data() if kind == "sqlite" else getattr(SERVERS, kind)()
                source = self.filled(store, DATA=self.data())
                if kind == "postgres":
                    subprocess.run(["psql", store, "-qc", f"CREATE USER reader PASSWORD '{PASSWORD}' IN ROLE pg_read_all_data"], check=True)
                    source = store.replace("//bank:", "//reader:")
                backup = ("backup", self.file, "--from", source)
                rest = ("backup", self.data("rest.backup"), "--from", source)
                self.quern(*backup)
                good = pathlib.Path(self.file).read_bytes()
                if kind == "sqlite":
                    os.remove(self.data("data/state.db"))
                elif kind == "postgres":
                    subprocess.run(["psql", store, "-qc", f"DELETE FROM quern.grain_state WHERE cluster = '{self.name}'"], check=True)
                else:  # the data folder remembers a later round
                    for census in pathlib.Path(self.data()).glob("*.census"):
                        census.write_text(census.read_text().replace("round=", "round=9"))
                with self.bank(store, DATA=self.data()) as bank:
                    self.assertIn("DATA_LOSS", bank.do("close", 11))

                for command in (backup, (*backup, "--allow-inconsistent"), rest, ("migrate", "--from", store, "--to", self.data("new"))):
                    self.refused("quern accept-loss", *command)

                self.assertEqual(pathlib.Path(self.file).read_bytes(), good)
                self.assertRegex(self.quern(*rest, "--allow-inconsistent"), "warning: .* has lost state")
                self.quern("restore", self.file, "--to", store, "--replace")
                self.assertNotIn("has lost", self.quern(*backup))

    def test_a_subscriber_resumes_at_its_position_in_a_log_with_gaps(self) -> None:
        source, target = SERVERS.nats(), SERVERS.nats("second")
        with self.bank(source) as bank:
            bank.do("publish", 9)
            self.assertEqual(bank.do("read", 4), "1 2 3 4")
        log = next(name for name in ask_jetstream(source, "STREAM.NAMES")["streams"] if name.startswith(f"{self.name}-log-"))
        for sequence in (1, 2, 6, 9):
            ask_jetstream(source, f"STREAM.MSG.DELETE.{log}", seq=sequence)

        self.assertIn("5 topic messages, 1 position", self.quern("backup", self.file, "--from", source))
        self.refused("cannot hold 5 topic messages", "restore", self.file, "--to", self.data())
        self.refused("already has 5 topic messages", "restore", self.file, "--to", source)

        for _ in range(2):
            self.quern("restore", self.file, "--to", target, "--replace")
            with self.bank(target) as bank:
                self.assertEqual((bank.do("publish", 1), bank.do("read", 4)), ("10", "5 7 8 10"))

    def test_streams_that_may_be_of_another_cluster_are_neither_read_nor_deleted(self) -> None:
        nats, base = SERVERS.nats(), self.name
        self.filled(nats, jobs=1, CLUSTER=f"{base}_west")
        self.quern("backup", self.file, "--from", nats, "--cluster", f"{base}_west")
        with self.datacenter("west", SERVERS.nats("second")) as bank:
            bank.do("send", 1)
        self.filled(nats, jobs=1, CLUSTER=base.ljust(32, "x"))

        self.refused("are named alike", "restore", self.file, "--to", nats, "--cluster", f"{base}_west", "--replace")
        for owner in (("--cluster", f"{base}_west"), ("--datacenter", "west"), ("--cluster", base.ljust(32, "x"))):
            self.refused("add --states-only", "backup", self.file, "--from", nats, *owner)
            self.quern("backup", self.file, "--from", nats, *owner, "--states-only")

    def test_members_are_read_with_their_key_and_restored_into_empty_folders(self) -> None:
        version = subprocess.check_output([os.environ.get("QUERN_NATS_SERVER", "nats-server"), "-v"], text=True)
        if [int(number) for number in re.findall(r"\d+", version)[:2]] < [2, 12]:
            self.skipTest("members:// needs nats-server 2.12")
        plane = "members://" + ",".join(f"{node}=127.0.0.1:{free_port()}" for node in "abc")
        self.quern("keys", self.data("keys"))
        shared = {"KEY_FILE": self.data("keys"), "NATS_SERVER": os.environ.get("QUERN_NATS_SERVER", "nats-server")}
        self.variables |= {f"QUERN_{name}": value for name, value in shared.items()} | {"QUERN_CONTROL_PLANE": plane}

        def start_nodes(stack: contextlib.ExitStack, folder: str) -> Bank:
            banks = [self.bank(plane, NODE=node, DATA=self.data(folder + node), **shared) for node in "abc"]
            for each in banks:
                stack.enter_context(each.process)
                stack.callback(each.process.kill)  # the last one could not leave without a quorum
            for each in banks:
                each.answer()
            return banks[0]

        with contextlib.ExitStack() as stack:
            bank = start_nodes(stack, "old")
            self.assertEqual([bank.do("open", 3), bank.do("publish", 4), bank.do("read", 2)], ["OK", "4", "1 2"])
            bank.do("read", 0)  # it waits until its predecessor has saved the position
            self.quern("backup", self.file, "--allow-inconsistent")
        until("the end of the servers", lambda: not any(listens(int(port)) for port in re.findall(r":(\d+)", plane)))
        with contextlib.ExitStack() as stack:
            for node in "abc":
                env = ENVIRONMENT | self.variables | {"QUERN_NODE": node, "QUERN_DATA": self.data("new" + node)}
                server = stack.enter_context(subprocess.Popen([PROGRAM, "restore", "--serve"], env=env, stdout=subprocess.PIPE, text=True))
                stack.callback(server.terminate)
                self.assertIn("runs", server.stdout.readline())
            self.quern("restore", self.file)

        with contextlib.ExitStack() as stack:
            bank = start_nodes(stack, "new")
            self.assertEqual((bank.do("audit", 4), bank.do("read", 2)), ("3000", "3 4"))

    def test_the_table_knows_each_record_of_a_running_cluster(self) -> None:
        own, shared = SERVERS.nats(), SERVERS.nats("second")
        live = ("backup", self.file, "--allow-inconsistent")
        for name, stores in (("west", {}), ("east", {"STATE_STORE": SERVERS.postgres()})):
            with self.datacenter(name, shared, CLUSTER=self.name + name, BANK_BRANCH="1", DATA=self.data(name), **stores) as bank:
                for command in ("open", "pay", "cart", "send", "publish", "read", "keyed", "spread", "token"):
                    bank.do(command, 2)
                bank.do("token", 0)

                self.variables["QUERN_CLUSTER"] = self.name + name
                self.quern(*live, "--datacenter", name, "--from", stores.get("STATE_STORE", own), "--control-plane", own)
                self.quern(*live, "--global", "--from", shared)

        ask_jetstream(shared, f"{self.name}east.novelty", root=f"$KV.{self.name}east-state")
        self.assertRegex(run(*live, "--global", "--from", shared, env=self.variables).stderr, "unknown class, such as .*novelty")
        strict = run("backup", self.file, "--global", "--from", shared, env=self.variables)
        self.assertRegex(strict.stderr, "novelty.*\nNothing was changed")

    def test_drains_labels_and_the_order_of_global_tokens_survive_the_loss_of_all_servers(self) -> None:
        admin = {"ADMIN_LISTEN": self.admin, "ADMIN_WRITABLE": "yes"}
        with self.datacenter("west", SERVERS.etcd(), **admin) as bank, self.datacenter("east", SERVERS.etcd()):
            until("the label", lambda: run("label", "east", "shift=night", "--admin", self.admin).returncode == 0)
            self.quern("drain", "dc", "east", "--admin", self.admin)
            self.quern("backup", self.file, "--global", "--from", SERVERS.etcd())
            last = bank.do("token", 1)

        new = SERVERS.nats("second")
        self.quern("restore", self.file, "--global", "--to", new)

        with self.datacenter("west", new, new) as bank, self.datacenter("east", new, new, **admin):
            self.assertEqual(until("its record", lambda: run("label", "east", "--admin", self.admin).stdout), "shift=night\n")
            self.assertRegex(self.quern("datacenters", "--admin", self.admin), "east .*drain")
            self.assertGreater(bank.do("token", 1), last)

    def test_a_global_backup_without_its_database_is_refused(self) -> None:
        plane = SERVERS.nats("second")
        with self.datacenter("west", plane, GLOBAL_STATE_STORE=SERVERS.postgres()) as bank:
            bank.do("cart", 5)

        self.refused("QUERN_GLOBAL_STATE_STORE", "backup", self.file, "--global", "--from", plane)
        self.refused("are in a database", "migrate", "--global", "--from", plane, "--to", SERVERS.nats())

        self.assertFalse(os.path.exists(self.file))
        self.assertIn("2 homes", self.quern("backup", self.file, "--global", "--from", SERVERS.postgres(), "--control-plane", plane))

    def test_a_credentials_file_that_no_store_would_use_is_refused(self) -> None:
        nats = self.filled(SERVERS.nats())
        login = re.findall("//(.*)@", nats)[0]
        (self.folder / "login").write_text(login)
        flag = ("--credentials-file", self.data("login"))

        for command in (("backup", self.file, "--from", nats), ("restore", self.file, "--to", SERVERS.postgres())):
            self.assertIn("would be ignored", self.quern(*command, *flag, code=2))

        self.assertFalse(os.path.exists(self.file))
        self.quern("migrate", "--from", nats, "--to", SERVERS.nats("second").replace(f"{login}@", ""), *flag)

    def test_a_migration_drops_cleared_global_grains_unless_they_hide_an_older_state(self) -> None:
        own, old, new = SERVERS.nats(), SERVERS.etcd(), SERVERS.nats("second")
        self.quern("migrate", "--datacenter", "west", "--from", self.filled(self.data(), 1), "--to", own)
        with self.datacenter("west", old) as bank:
            bank.do("open", 3)
            self.assertEqual([bank.do("close", 0), bank.do("close", 1), bank.do("balance", 3)], ["OK", "OK", "0"])
        migrate = ("migrate", "--global", "--from")

        self.assertRegex(self.quern(*migrate, old, "--to", own), "4 homes.*\nKept 2 cleared grains")
        self.assertRegex(self.quern(*migrate, own, "--to", new, "--datacenter-store", f"west={own}"), "2 homes.*\nDropped 3 finished records")

        refused = self.datacenter("west", new)
        refused.process.communicate(timeout=PATIENCE)
        accepted = re.findall(r"QUERN_ACCEPT_GLOBAL_STORE=(\w+)", refused.log.read_text())[0]
        with self.datacenter("west", new, ACCEPT_GLOBAL_STORE=accepted) as bank:
            until("the new era", lambda: "UNAVAILABLE" not in bank.do("cart", 0))
            self.assertEqual(bank.do("audit", 4), "1000")

    def test_a_migration_drops_a_cleared_consumer_on_request_unless_an_outbox_waits(self) -> None:
        def accounts(target: str, *flags: str) -> list[str]:
            source = shutil.copytree(self.data(), self.data(f"before-{target}"))
            self.quern("migrate", "--from", source, "--to", self.data(target), *flags)
            return [state[1] for state in states_in(self.data(target)) if state[0] == "account"]

        with self.bank(self.data()) as bank:
            self.assertEqual([bank.do("pay", 1), bank.do("audit", 2), bank.do("pad", 1), bank.do("close", 1)], ["OK", "0", "OK", "OK"])

        self.assertEqual(accounts("plain.db"), ["0", "1"])
        self.assertEqual(accounts("dropped.db", "--drop-marks"), ["0"])
        with self.bank(self.data(), BANK_CLOSED="1") as bank:
            bank.do("pay", 1)
            bank.process.kill()
        self.assertEqual(accounts("waiting.db", "--drop-marks"), ["0", "1"])

    def test_a_migration_drops_the_position_of_a_name_on_request(self) -> None:
        with self.bank(SERVERS.nats()) as bank:
            self.assertEqual([bank.do("publish", 2), bank.do("read", 1)], ["2", "1"])

        self.quern("migrate", "--from", SERVERS.nats(), "--to", SERVERS.nats("second"), "--drop-subscription", "audit")

        with self.bank(SERVERS.nats("second")) as bank:
            self.assertEqual(bank.do("read", 1), "1")

    def test_one_migration_makes_a_cluster_a_datacenter_whose_grains_others_find(self) -> None:
        own = SERVERS.nats()
        for shared in (SERVERS.nats("second"), own):
            self.setUp()
            self.filled(own, jobs=1, DATA=self.data())
            with self.bank(own, DATA=self.data(), BANK_BRANCH="1") as bank:
                bank.do("spread", 0)
            move = ("migrate", "--into-datacenter", "eu", "--from", own)

            self.refused("QUERN_GLOBAL_CONTROL_PLANE", *move, "--states-only")
            self.variables |= {"QUERN_DATACENTER": "eu", "QUERN_GLOBAL_CONTROL_PLANE": shared}
            self.refused("1 job cannot move", *move)
            self.quern(*move, "--states-only")

            self.assert_nodes_refuse("set QUERN_DATACENTER" if shared == own else "is outdated", own)
            self.quern("backup", self.file, "--global", "--states-only")
            self.assertIn(b"quern.named.clerk", pathlib.Path(self.file).read_bytes())
            with self.datacenter("eu", shared, DATA=self.data()) as eu, self.datacenter("us", shared, SERVERS.etcd()) as us:
                self.assertEqual((us.do("audit", 5), eu.do("audit", 11)), ("5000", "10000"))

    def test_an_added_datacenter_starts_only_after_the_migration_that_its_error_names(self) -> None:
        shared = {"DATACENTER": "eu", "GLOBAL_CONTROL_PLANE": SERVERS.nats("second")}
        for store, plane in (SERVERS.etcd(), SERVERS.etcd()), (SERVERS.postgres(), SERVERS.nats()), (SERVERS.postgres(), "embedded"):
            self.setUp()
            self.filled(store, CONTROL_PLANE=plane, LEASE=LEASE)
            self.variables |= {f"QUERN_{name}": value for name, value in shared.items()} | {"QUERN_CONTROL_PLANE": plane}

            refused = self.bank(store, CONTROL_PLANE=plane, LEASE=LEASE, **shared)
            refused.process.communicate(timeout=60)
            self.assertIn(f"quern migrate --cluster {self.name} --into-datacenter eu --from", refused.log.read_text())
            self.quern("migrate", "--into-datacenter", "eu", "--from", store)

            with self.bank(store, CONTROL_PLANE=plane, LEASE=LEASE, **shared) as eu:
                self.assertEqual(eu.do("audit", 10), "10000")


if __name__ == "__main__":
    unittest.main()
