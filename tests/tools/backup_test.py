"""quern backup, restore and migrate, with real servers and the nodes of bank_node.cc."""

import contextlib
import gzip
import itertools
import os
import pathlib
import re
import threading
import unittest

from backup_harness import (
    ACCOUNTS,
    BACKUPS,
    OLD_EXPORT,
    PASSWORD,
    SERVERS,
    BackupTest,
    ask_jetstream,
    jobs_in,
    limit_files,
    states_in,
)
from harness import PATIENCE, run, unique_name, until


def setUpModule():
    unittest.addModuleCleanup(SERVERS.close)


class LiveTest(BackupTest):
    def assert_backups_balance(self, store):
        files = [f"{self.file}.{i}" for i in range(BACKUPS)]
        with self.bank(store) as bank:
            bank.do("open", ACCOUNTS)
            bank.do("widen", ACCOUNTS)
            bank.do("run", ACCOUNTS)
            for file in files:
                bank.do("more", 20)
                self.assertNotIn("warning", self.quern("backup", file, "--from", store))

        totals = []
        for file in files:
            self.quern("restore", file, "--to", self.data("restored"), "--replace")
            totals.append(self.total(self.data("restored"), ACCOUNTS))
        self.assertEqual(totals, [1000 * ACCOUNTS] * BACKUPS)
        self.assertEqual(len({pathlib.Path(file).read_bytes() for file in files}), BACKUPS)
        self.quern("restore", files[0], "--to", store, "--replace")
        self.assertEqual(self.total(store, ACCOUNTS), 1000 * ACCOUNTS)

    def test_backups_of_sqlite_balance_under_transfers(self):
        self.assert_backups_balance(self.data())

    def test_backups_of_postgres_balance_under_transfers(self):
        self.assert_backups_balance(SERVERS.postgres())

    def test_backups_of_etcd_balance_under_transfers(self):
        self.assert_backups_balance(SERVERS.etcd())

    @contextlib.contextmanager
    def jobs_passing(self, plane):
        """Yields the arguments of a backup, while the account 0 counts the jobs that are sent, and 1 their effects."""
        ends = threading.Event()

        def work():
            for number in itertools.takewhile(lambda _: not ends.is_set(), itertools.count(1)):
                bank.do("job", number)

        with self.bank(SERVERS.postgres(), CONTROL_PLANE=plane) as bank:
            bank.do("job", 0)
            (worker := threading.Thread(target=work)).start()
            try:
                yield "backup", self.file, "--from", SERVERS.postgres(), "--control-plane", plane
            finally:
                ends.set()
                worker.join()

    def assert_backups_have_the_waiting_jobs(self, plane):
        files = []
        with self.jobs_passing(plane) as backup:
            for i in range(min(BACKUPS, 8)):
                self.assertNotIn("warning", self.quern(*backup))
                files.append(pathlib.Path(self.file).rename(f"{self.file}.{i}"))

        for file in files:
            self.quern("restore", str(file), "--to", self.data("restored"), "--replace", "--states-only")
            with self.bank(self.data("restored")) as bank:
                sent, done = (int(bank.do("balance", account)) for account in (0, 1))
            jobs = [int(number) for number in re.findall(rb"<(\d+)>", b" ".join(jobs_in(file)))]
            without_effect = [job for job in jobs if job >= done]
            self.assertEqual(without_effect[:sent - done], list(range(done, sent)))
            self.assertEqual(without_effect, sorted(without_effect))
            self.assertEqual(len(jobs), len(set(jobs)))

    def test_backups_under_a_stream_of_jobs_have_each_job_whose_effect_they_lack(self):
        self.assert_backups_have_the_waiting_jobs(SERVERS.nats())

    def test_backups_hear_the_jobs_of_a_jetstream_domain(self):
        self.assert_backups_have_the_waiting_jobs(SERVERS.nats("east", domain="east"))

    def test_jobs_that_cannot_be_heard_refuse_a_backup_unless_the_file_may_say_so(self):
        with self.jobs_passing(SERVERS.nats("strict", subscribe="_INBOX.> kvev.>")) as backup:
            until("a refusal", lambda: "allowed to subscribe to *.job" in run(*backup, env=self.variables).stderr)
            until("a warning", lambda: "not those of one moment" in self.quern(*backup, "--allow-inconsistent"))

        self.assertNotIn("warning", self.quern(*backup))

    def test_nats_is_refused_under_transfers_unless_the_file_may_say_that_it_is_inconsistent(self):
        nats = SERVERS.nats()
        with self.bank(nats) as bank:
            bank.do("open", ACCOUNTS)
            until("a backup of the idle cluster", lambda: run("backup", self.file, "--from", nats, env=self.variables).returncode == 0)
            idle = pathlib.Path(self.file).read_bytes()
            bank.do("run", ACCOUNTS)
            bank.do("more", 20)

            self.refused("NATS has no snapshots", "backup", self.file, "--from", nats)
            self.assertEqual(pathlib.Path(self.file).read_bytes(), idle)
            self.assertIn("not those of one moment", self.quern("backup", self.file, "--from", nats, "--allow-inconsistent"))

        self.assertIn("not those of one moment", self.quern("restore", self.file, "--to", self.data()))
        self.assertEqual(sum(state[0] == "account" for state in states_in(self.data("data/state.db"))), ACCOUNTS)


class StoresTest(BackupTest):
    def test_states_migrate_through_each_store_unchanged(self):
        with self.bank(self.older_data(), ADMIN_WRITABLE="yes", BANK_CUSTOMERS="yes") as bank:
            bank.do("open", 300)
            self.quern("ask", "customer/a", "Move", '{"street": "with a reminder"}', "--timeout", "20s")
            bank.do("run", 300)
            bank.do("more", 100)
        stores = [self.data(), SERVERS.nats(), SERVERS.postgres(), SERVERS.etcd(), f"local:{self.data('local')}", self.data("last.db")]

        for source, target in zip(stores, stores[1:], strict=False):
            self.assertIn("Copied", self.quern("migrate", "--from", source, "--to", target))

        states = states_in(self.data("data/state.db"))
        self.assertIn("quern.schedules.page", {state[0] for state in states})
        self.assertEqual(states_in(self.data("last.db")), states)
        for left, source in reversed(list(zip(stores, stores[1:], strict=False))):
            self.assert_nodes_refuse("is outdated", left)
            self.refused("is outdated", "backup", self.file, "--from", left, "--states-only")
            self.refused("is outdated", "migrate", "--from", left, "--to", source, "--replace")
            self.quern("migrate", "--from", source, "--to", left, "--replace")
            self.assertEqual(self.total(left, 300), 300_000)

    def test_an_error_names_the_flag_of_a_missing_file(self):
        nats = SERVERS.nats().replace(f"bank:{PASSWORD}@", "")  # a password in the URL excludes the file
        for flag in ("--ca-file", "--credentials-file"):
            self.refused(f"{flag}: cannot read", "backup", self.file, "--from", nats, flag, self.data("missing"))

    def test_a_list_of_nats_servers_is_one_store(self):
        nats = SERVERS.nats()
        with self.bank(nats) as bank:
            bank.do("open", ACCOUNTS)

        self.quern("backup", self.file, "--from", ",".join([nats] * 3))
        self.quern("restore", self.file, "--to", self.data())

        self.assertEqual(sum(state[0] == "account" for state in states_in(self.data("data/state.db"))), ACCOUNTS)

    def test_histories_move_between_sqlite_and_postgres_and_other_stores_refuse_them(self):
        def diary(store, events):
            with self.bank(store, BANK_DIARY="1") as bank:
                return bank.do("diary", events)

        self.assertEqual(diary(self.data(), 1200), "1200 1200 0")
        self.assertIn("1200 events, 1 offset", self.quern("backup", self.file, "--from", self.data()).replace("1,200", "1200"))

        self.refused("cannot hold the events or JSON of the kind diary", "restore", self.file, "--to", SERVERS.nats())
        self.quern("restore", self.file, "--to", SERVERS.postgres())
        self.assertEqual(diary(SERVERS.postgres(), 5), "1205 1205 1")
        self.quern("migrate", "--from", SERVERS.postgres(), "--to", self.data(), "--replace")
        self.assertEqual(diary(self.data(), 1), "1206 1206 1")
        self.quern("restore", self.file, "--to", SERVERS.postgres(), "--replace")
        self.assertEqual(diary(SERVERS.postgres(), 2), "1202 1202 1")

    def test_a_target_with_states_needs_replace_which_leaves_exactly_those_of_the_file(self):
        self.quern("backup", self.file, "--from", self.filled(self.data(), 3))
        for store in (self.data("other"), SERVERS.nats(), SERVERS.etcd(), SERVERS.postgres()):
            with self.subTest(store.split(":")[0]):
                self.filled(store, 10)

                self.refused("add --replace", "restore", self.file, "--to", store)
                self.assertIn("Wrote 10 states", self.quern("backup", self.data("before"), "--from", store))
                self.assertIn("Restored 3 states", self.quern("restore", self.file, "--to", store, "--replace"))
                self.assertEqual(self.total(store), 3000)

    def test_a_node_that_knows_another_store_accepts_the_migrated_one(self):
        self.filled(SERVERS.nats(), DATA=self.data())

        self.quern("migrate", "--from", SERVERS.nats(), "--to", SERVERS.etcd())

        self.assertEqual(self.total(SERVERS.etcd(), 11, DATA=self.data()), 10_000)  # the last account is new

    def test_nodes_follow_a_migration_to_postgres_and_back(self):
        self.filled(SERVERS.nats(), 3)

        self.quern("migrate", "--from", SERVERS.nats(), "--to", SERVERS.postgres())
        self.filled(SERVERS.postgres(), 5, CONTROL_PLANE=SERVERS.nats())
        total = self.total(SERVERS.postgres(), 5, CONTROL_PLANE=SERVERS.nats())
        self.quern("migrate", "--from", SERVERS.postgres(), "--to", SERVERS.nats(), "--replace")

        self.assertGreater(total, 3000)
        self.assertEqual(self.total(SERVERS.nats(), 5), total)

    def test_running_nodes_stop_a_restore_and_a_migration(self):
        self.quern("backup", self.file, "--from", self.filled(self.data("small"), 3))
        for store, text in ((self.data(), "is in use"), (SERVERS.nats(), "nodes run on"), (SERVERS.etcd(), "nodes run on"),
                            (SERVERS.postgres(), "nodes run on")):
            with self.subTest(store.split(":")[0]), self.bank(store) as bank:
                bank.do("open", 10)

                self.refused(text, "restore", self.file, "--to", store, "--replace")
                self.refused(text, "migrate", "--from", store, "--to", self.data("never"))
                self.assertFalse(os.path.exists(self.data("never")))

    def test_the_control_plane_shows_the_nodes_of_postgres(self):
        with self.bank(SERVERS.postgres(), CONTROL_PLANE=SERVERS.nats()) as bank:
            bank.do("open", 3)
            env = {"QUERN_STATE_STORE": SERVERS.postgres(), "QUERN_CONTROL_PLANE": SERVERS.nats()}

            self.assertIn("Wrote 3 states from PostgreSQL", self.quern("backup", self.file, env=env))
            self.refused("nodes run on", "restore", self.file, "--replace", env=env)

    def test_a_node_that_has_crashed_does_not_stop_a_migration(self):
        with self.bank(SERVERS.nats(), LEASE="6s") as bank:
            bank.do("open", 3)
            bank.process.kill()

        self.assertIn("Copied 3 states", self.quern("migrate", "--from", SERVERS.nats(), "--to", self.data()))

    def test_a_state_that_is_too_large_is_refused_before_the_target_changes(self):
        with self.bank(self.data()) as bank:
            bank.do("open", 3)
            self.assertEqual(bank.do("pad", 2_000_000), "OK")
        self.filled(SERVERS.nats())

        self.refused("cannot hold the state of account/0", "migrate", "--from", self.data(), "--to", SERVERS.nats(), "--replace")

        self.assertEqual(self.total(SERVERS.nats()), 10_000)

    def test_an_export_of_an_older_version_is_restored(self):
        self.quern("restore", OLD_EXPORT, "--to", self.data("old.db"))

        self.assertTrue(states_in(self.data("old.db")))

    def test_a_terminal_shows_progress(self):
        self.quern("backup", self.file, "--from", self.filled(self.data()))

        self.assertIn("restoring: 1 record", self.on_terminal("restore", self.file, "--to", self.data("other")))


class PartsTest(BackupTest):
    def test_jobs_move_to_another_server_in_their_order(self):
        self.filled(SERVERS.nats(), jobs=5)

        said = self.quern("migrate", "--from", SERVERS.nats(), "--to", SERVERS.nats("second"))

        self.assertIn("10 states, 5 jobs", said)
        with self.bank(SERVERS.nats("second")) as bank:
            self.assertEqual(bank.do("take", 5), "0 1 2 3 4")
        self.assertIn("10 states, 5 jobs", self.quern("backup", self.file, "--from", SERVERS.nats(), "--allow-inconsistent"))
        self.refused("is outdated", "backup", self.file, "--from", SERVERS.nats(), "--allow-inconsistent")

    def test_jobs_move_from_one_jetstream_domain_to_another(self):
        east, west = (SERVERS.nats(name, domain=name) for name in ("east", "west"))
        self.filled(east, jobs=3)
        queues = (SERVERS.folder / "east").glob("jetstream/*/streams/*-jobs-*/meta.inf")
        self.assertEqual({"@east." in queue.read_text() for queue in queues}, {True})  # a new cluster needs no final step for that

        self.quern("migrate", "--from", east, "--to", west)

        with self.bank(west) as bank:
            self.assertEqual(bank.do("take", 3), "0 1 2")

    def test_replace_leaves_exactly_the_jobs_of_the_file(self):
        self.quern("backup", self.file, "--from", self.filled(SERVERS.nats(), jobs=2))
        self.filled(SERVERS.nats(), jobs=5)

        self.refused("already has 7 jobs", "restore", self.file, "--to", SERVERS.nats())
        self.quern("restore", self.file, "--to", SERVERS.nats(), "--replace")

        self.assertIn("10 states, 2 jobs", self.quern("backup", self.file, "--from", SERVERS.nats()))
        with self.bank(SERVERS.nats()) as bank:  # the shorter queue is no loss
            self.assertEqual(bank.do("take", 2), "0 1")

    def test_a_target_without_queues_is_refused_unless_only_states_are_wanted(self):
        self.quern("backup", self.file, "--from", self.filled(SERVERS.nats(), jobs=2))

        for store in (self.data(), SERVERS.etcd(), SERVERS.postgres()):
            self.refused("cannot hold 2 jobs", "restore", self.file, "--to", store)
            self.assertFalse(os.path.exists(self.data()))
        self.assertIn("Restored 10 states to", self.quern("restore", self.file, "--to", self.data(), "--states-only"))
        said = self.quern("restore", self.file, "--to", SERVERS.postgres(), "--control-plane", SERVERS.nats("second"))
        self.assertIn("10 states, 2 jobs", said)

    def test_jobs_stay_in_the_control_plane_when_the_states_move_to_postgres(self):
        self.filled(SERVERS.nats(), jobs=2)

        self.assertIn("stay in the control plane", self.quern("migrate", "--from", SERVERS.nats(), "--to", SERVERS.postgres()))

        backup = ("backup", self.file, "--from", SERVERS.postgres())
        self.refused("--control-plane", *backup)
        self.assertEqual(self.total(SERVERS.postgres(), CONTROL_PLANE=SERVERS.nats()), 10_000)
        self.refused("--control-plane", *backup)
        self.assertIn("Wrote 10 states from", self.quern(*backup, "--states-only"))
        self.assertIn("2 jobs", self.quern("backup", self.file, "--from", SERVERS.postgres(), "--control-plane", SERVERS.nats()))

    def datacenter(self, name, global_plane, **variables):
        return self.bank(SERVERS.nats(), DATACENTER=name, GLOBAL_CONTROL_PLANE=global_plane, LEASE="6s", **variables)

    def test_global_states_and_homes_are_restored_in_place(self):
        plane = SERVERS.etcd()
        with self.datacenter("west", plane) as bank:
            self.assertEqual(bank.do("cart", 5), "5 5")
        self.assertRegex(self.quern("backup", self.file, "--global", "--from", plane), r"Wrote \d+ states, 2 homes")
        self.refused("add --global", "backup", self.file, "--from", plane)
        restore = ("restore", self.file, "--global", "--to", plane, "--replace")
        with self.datacenter("west", plane) as bank:
            self.assertEqual(bank.do("cart", 1), "6 6")
            self.refused("nodes run on", *restore)
            with self.datacenter("east", plane) as other:
                self.assertEqual(other.do("cart", 0), "6 6")

        self.refused("mirrored-cart/c is mirrored", *restore)
        east, west = (("--datacenter-store", f"{name}={SERVERS.nats()}") for name in ("east", "west"))
        self.refused("it is missing for west", *restore, *east)
        self.quern(*restore, *east, *west)

        with self.datacenter("west", plane) as bank:
            self.assertEqual(bank.do("cart", 0), "5 5")

    def test_the_global_store_moves_with_its_homes(self):
        with self.datacenter("west", SERVERS.etcd()) as bank:
            bank.do("cart", 5)

        self.variables["QUERN_LEASE"] = "6s"
        self.assertIn("2 homes", self.quern("migrate", "--global", "--from", SERVERS.etcd(), "--to", SERVERS.nats("second")))

        self.assertIn("Wrote", self.quern("backup", self.file, "--datacenter", "west", "--from", SERVERS.nats()))
        refused = self.datacenter("west", SERVERS.nats("second"))
        refused.process.communicate(timeout=PATIENCE)
        accepted = re.findall(r"QUERN_ACCEPT_GLOBAL_STORE=(\w+)", refused.log.read_text())[0]
        with self.datacenter("west", SERVERS.nats("second"), ACCEPT_GLOBAL_STORE=accepted) as bank:
            until("the recovery of the new global control plane", lambda: "UNAVAILABLE" not in bank.do("cart", 0))
            self.assertEqual(bank.do("cart", 0), "5 5")

        self.assertIn("2 homes", self.quern("backup", self.file, "--global", "--from", SERVERS.nats("second")))
        self.quern("migrate", "--global", "--from", SERVERS.nats("second"), "--to", SERVERS.postgres())
        self.quern("backup", self.data("other"), "--global", "--from", SERVERS.postgres(), "--control-plane", SERVERS.nats("second"))
        self.assertEqual(os.path.getsize(self.data("other")), os.path.getsize(self.file))
        self.assert_nodes_refuse("is outdated", SERVERS.nats(), DATACENTER="west", GLOBAL_CONTROL_PLANE=SERVERS.nats("second"))


class MistakesTest(BackupTest):
    def streams(self):
        return ask_jetstream(SERVERS.nats(), "STREAM.NAMES")["streams"]

    def test_a_mistyped_cluster_or_path_is_no_empty_source(self):
        stores = [self.filled(store, 3) for store in (SERVERS.nats(), SERVERS.etcd(), SERVERS.postgres())]
        before = self.streams(), sorted(self.folder.iterdir())

        for store in (*stores, f"local:{self.data('typo')}"):
            self.refused("has nothing of --cluster typo", "backup", self.file, "--cluster", "typo", "--from", store, code=3)
            self.refused("has nothing of", "migrate", "--datacenter", "typo", "--from", store, "--to", self.data(), code=3)
        self.refused("No such file", "backup", self.file, "--from", self.data("typo"), code=3)

        self.assertEqual((self.streams(), sorted(self.folder.iterdir())), before)

    def test_the_backup_of_another_cluster_needs_rename(self):
        self.quern("backup", self.file, "--from", self.filled(self.data()))
        restore = ("restore", self.file, "--cluster", unique_name(), "--to", SERVERS.nats())
        before = self.streams()

        self.refused(f"is a backup of --cluster {self.name}", *restore)

        self.assertEqual(self.streams(), before)
        self.assertIn("Restored 10 states", self.quern(*restore, "--rename"))

    def test_a_cut_or_damaged_file_changes_nothing(self):
        self.quern("backup", self.file, "--from", self.filled(self.data(), 3))
        whole = pathlib.Path(self.file).read_bytes()
        target = self.filled(SERVERS.nats())
        flipped = whole[:-60] + bytes([whole[-60] ^ 1]) + whole[-59:]

        for content, text in ((whole[:-1], "is cut off"), (whole[:-32], "is cut off"), (whole[:len(whole) // 2], "is cut off"),
                              (whole[:15], "is cut off"), (flipped, "is damaged"), (b"", "is no backup"),
                              (whole[:10], "is cut off"), (gzip.compress(whole), "is compressed"), (whole + whole, "continues after")):
            pathlib.Path(self.file).write_bytes(content)
            self.refused(text, "restore", self.file, "--to", target, "--replace")

        self.assertEqual(self.total(target), 10_000)

    def test_a_record_that_nats_cannot_read_fails_a_backup_unless_a_new_file_may_lack_it(self):
        store = f"local:{self.data()}"
        self.quern("migrate", "--from", self.filled(self.data("source")), "--to", store)
        self.quern("backup", self.file, "--from", store)
        block = next(pathlib.Path(self.data()).glob("jetstream/*/streams/KV_*-state/msgs/1.blk"))
        content = bytearray(block.read_bytes())
        content[content.rindex(b".account.5") + 20] ^= 1
        block.write_bytes(content)

        self.refused("cannot read 1 of", "backup", self.file, "--from", store)
        self.refused("cannot read 1 of", "backup", self.file, "--from", store, "--allow-inconsistent")
        self.assertIn("only what is left", self.quern("backup", self.file + ".new", "--from", store, "--allow-inconsistent"))

    def test_a_full_disk_keeps_the_earlier_backup_and_the_earlier_states(self):
        with self.bank(self.data()) as bank:
            bank.do("open", 3)
            bank.do("pad", 900_000)
        target = self.filled(self.data("target"))
        self.quern("backup", self.data("large"), "--from", self.data())
        self.quern("backup", self.file, "--from", target)
        before = pathlib.Path(self.file).read_bytes(), sorted(self.folder.iterdir()), states_in(f"{target}/state.db")
        full = {"preexec_fn": limit_files(200_000), "env": {"TMPDIR": str(self.folder)}}

        self.refused("cannot write", "backup", self.file, "--from", self.data(), **full)
        self.refused("cannot write", "migrate", "--from", self.data(), "--to", target, "--replace", **full)
        self.assertIn("a write has failed", self.quern("restore", self.data("large"), "--to", target, "--replace", code=1, **full))

        self.assertEqual((pathlib.Path(self.file).read_bytes(), sorted(self.folder.iterdir()), states_in(f"{target}/state.db")), before)

    def test_a_backup_replaces_no_other_file_and_only_its_owner_reads_it(self):
        self.filled(self.data())

        self.refused("is no backup", "backup", self.data("data/state.db"), "--from", self.data())
        self.refused("is no backup", "backup", self.data(), "--from", self.data())
        self.quern("backup", self.file, env={"QUERN_DATA": self.data()})

        self.assertEqual(os.stat(self.file).st_mode & 0o777, 0o600)

    def test_no_message_has_a_password(self):
        nats, postgres = SERVERS.nats(), SERVERS.postgres()
        wrong = f"{PASSWORD}-wrong"
        stores = (nats.replace(PASSWORD, wrong), nats + "x", nats.replace("nats://", "nets://"), nats.replace("://", ":/"),
                  nats.replace(PASSWORD, f"{PASSWORD}/?#"), postgres + "?schema=none", postgres + "?sslmod=require",
                  postgres.replace(PASSWORD, f"{PASSWORD}@/"), f"host=127.0.0.1 password={PASSWORD}",
                  SERVERS.etcd().replace("://", f"://bank:{PASSWORD}@") + "x")
        lines = [("backup", self.file, "--from", store) for store in stores]
        lines += [("backup", nats), ("restore", postgres), ("backup", self.file, nats), ("migrate", postgres.replace("@", "=@")),
                  ("migrate", "--from", nats, "--to", nats), ("migrate", "--form", nats), ("migrate", f"--form={nats}"),
                  ("migrate", "--global", "--from", nats, "--to", postgres, "--datacenter-store", postgres + "?schema=a")]

        for line in lines:
            with self.subTest(line):
                done = run(*line, env=self.variables)
                self.assertNotEqual(done.returncode, 0)
                self.assertNotIn(PASSWORD, done.stdout + done.stderr)


if __name__ == "__main__":
    unittest.main()
