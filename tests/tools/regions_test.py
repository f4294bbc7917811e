"""Stores of regions, with `quern dev`, backups and `quern migrate --into-region`.

regions_test.py QUERN CLINIC_NODE [TEST..]
"""

import contextlib
import gzip
import json
import pathlib
import subprocess
import sys
import unittest

from backup_harness import BackupTest, Servers, free_port
from harness import ENVIRONMENT, NODE_PROGRAM, PATIENCE, PROGRAM, run, until

sys.argv.insert(1, PROGRAM)
from dev_harness import Dev, wait_for  # noqa: E402

MARKER = "a-diagnosis-that-stays-in-europe"


class RegionTest(BackupTest):
    is_postgres = False

    def test_data_fails_over_within_its_region_and_is_in_no_other_files(self):
        self.folder.chmod(0o755)
        data = self.folder / "data"
        dev = Dev(self.addCleanup, "--dcs", "de,fr,us", "--nodes", "1", "--rtt", "20ms", "--region", "eu=de,fr", "--lease", "6s", "--json",
                  "--data", data, *(["--postgres"] if self.is_postgres else []), "--", NODE_PROGRAM).ready()

        def ask(key, message, **body):
            return dev.api("us/node-1", "ask", target=f"patient/{key}", message=message, body=json.dumps(body), timeout_ms=10_000)

        for key, text in ("de:anna", MARKER), ("us:bob", "a cold"):
            wait_for(key, lambda key=key: "reply" in ask(key, "GetNotes"))
            self.assertIn("reply", ask(key, "Noted", text=text, reminds=True))
        admin = ("--admin", dev.nodes["us/node-1"]["admin"], "--timeout", "20s")
        self.assertIn("stored in the region eu", self.quern("explain", "patient/de:anna", *admin))
        self.assertIn("does not share the store of the region eu", self.quern("drain", "dc", "de", "--to", "us", *admin, code=1))

        dev.run("kill", "de")

        self.assertEqual(json.loads(wait_for("the failover", lambda: ask("de:anna", "GetNotes").get("reply"))), f"{MARKER}, reminds")
        for part, has_marker in (["--region", "eu"], True), (["--global"], False):
            file = self.folder / f"{part[0]}.backup"
            dev.run("exec", "--dc", "fr", "--", PROGRAM, "backup", file, *part, "--allow-inconsistent")
            self.assertEqual(MARKER.encode() in unpacked(file), has_marker, part)
        dev.process.terminate()
        dev.process.wait()
        holders = {path.relative_to(data).parts[0] for path in data.rglob("*") if path.is_file() and MARKER.encode() in path.read_bytes()}
        self.assertEqual(holders, {"region-eu" if self.is_postgres else "nats-eu"})

    def test_existing_grains_migrate_into_a_region_and_survive_its_restore(self):
        self.servers, other = Servers(), Servers()
        self.addCleanup(self.servers.close)
        self.addCleanup(other.close)
        self.variables["QUERN_GLOBAL_CONTROL_PLANE"] = self.servers.nats("global")
        self.variables["QUERN_LEASE"] = "4s"
        if self.is_postgres:
            self.variables["QUERN_GLOBAL_STATE_STORE"] = self.servers.postgres()
        store = other.postgres() if self.is_postgres else other.nats()
        region = {"QUERN_REGION": "eu", "QUERN_REGION_STATE_STORE": store}
        migrate = ("migrate", "--into-region", "eu=de", "--to", store, "--home", "patient/de:*=de", "--home", "patient/us:*=us")
        with self.clinic("de", CLINIC_HAS_NO_RULE="1") as de, self.clinic("us", CLINIC_HAS_NO_RULE="1") as us:
            for node, key, reminds in (de, "de:anna", True), (us, "de:dora", False), (de, "us:bob", False):
                self.ask(node, key, "GetNotes")
                self.ask(node, key, "Noted", json.dumps({"text": key, "reminds": reminds}))
            self.refused("node", *migrate)
        self.assertIn("--into-region eu=de", self.refusal_of("de", **region))

        self.refused("no datacenter DE has run; there are de, us", *(word.replace("eu=de", "eu=DE") for word in migrate))
        self.refused("the pattern patient/DE:* fits no known grain", *migrate, "--home", "patient/DE:*=de")

        self.assertIn("recorded the home rule", self.quern(*migrate))

        self.assertIn("the store of the region eu", self.refusal_of("de"))
        self.assertIn("rule", self.refusal_of("us", CLINIC_HAS_NO_RULE="1"))
        with self.clinic("de", **region), self.clinic("us") as us:
            for key, notes in ("de:anna", "de:anna, reminds"), ("de:dora", "de:dora"), ("us:bob", "us:bob"):
                self.assertEqual(self.ask(us, key, "GetNotes"), notes)
            self.assertRegex(self.quern("explain", "patient/de:dora", "--admin", us, "--timeout", "20s"), "NODE +de/(?s:.*)in the region eu")
            self.ask(us, "de:dora", "Noted", '{"text": " again"}')
        self.assertIn("make a backup with --region eu", self.quern("backup", self.file, "--global"))
        self.assertEqual([key in unpacked(self.file) for key in (b"about de:anna", b"us:bob")], [False, True])
        copy = self.folder / "eu.backup"
        self.quern("backup", copy, "--region", "eu", env=region)
        region["QUERN_REGION_STATE_STORE"] = self.servers.postgres() if self.is_postgres else other.nats("second")
        self.assertIn("REGION_STATE_STORE", self.refusal_of("de", **region), "an empty store is refused")
        self.quern("restore", copy, "--region", "eu", "--replace", env=region)
        gone = self.refusal_of("de", **region).rpartition("QUERN_GONE_MEMBERS=")[2][:12]
        with self.clinic("de", QUERN_GONE_MEMBERS=gone, **region) as de:
            self.assertEqual(self.ask(de, "de:dora", "GetNotes"), "de:dora again")

    def environment(self, datacenter, **variables):
        return ENVIRONMENT | self.variables | variables | {
            "QUERN_DATACENTER": datacenter, "QUERN_CONTROL_PLANE": self.servers.nats(datacenter), "QUERN_WORKERS": "2",
            "QUERN_ALLOW_OLD_NATS_SERVER": "yes", "QUERN_ADMIN_WRITABLE": "yes"}

    @contextlib.contextmanager
    def clinic(self, datacenter, **variables):
        """Runs a node, and gives the address of its admin port."""
        admin = f"127.0.0.1:{free_port()}"
        log = self.folder / f"{datacenter}.log"
        with open(log, "w", encoding="utf-8") as errors:
            process = subprocess.Popen([NODE_PROGRAM], env=self.environment(datacenter, QUERN_ADMIN_LISTEN=admin, **variables), stderr=errors)
        try:
            until("the node", lambda: "joined the cluster" in log.read_text() or process.poll() is not None)
            self.assertIsNone(process.poll(), log.read_text())
            yield admin
        finally:
            process.terminate()
            process.wait()

    def refusal_of(self, datacenter, **variables):
        done = subprocess.run([NODE_PROGRAM], env=self.environment(datacenter, **variables), capture_output=True, text=True, check=False,
                              timeout=PATIENCE)
        self.assertEqual(done.returncode, 1, done.stderr)
        return done.stderr

    def ask(self, admin, key, message, *body):
        command = ("ask", f"patient/{key}", message, *body, "--admin", admin, "--timeout", "20s")
        if body:
            return self.quern(*command)
        return json.loads(until(key, lambda: (done := run(*command)).returncode == 0 and done.stdout))


def unpacked(file):
    content = pathlib.Path(file).read_bytes()
    return gzip.decompress(content) if content.startswith(b"\x1f\x8b") else content


class NatsTest(RegionTest):
    pass


class PostgresTest(RegionTest):
    is_postgres = True

    def test_the_first_datacenter_outside_joins_a_running_region(self):
        self.servers = Servers()
        self.addCleanup(self.servers.close)
        self.variables["QUERN_GLOBAL_CONTROL_PLANE"] = self.servers.nats("global")
        database = {"QUERN_GLOBAL_STATE_STORE": self.servers.postgres()}
        region = {"QUERN_REGION": "eu", "QUERN_REGION_STATE_STORE": self.servers.postgres(), **database}
        with self.clinic("de", **region) as de:
            self.ask(de, "de:anna", "GetNotes")
            self.ask(de, "de:anna", "Noted", '{"text": "a cold", "reminds": true}')

            with self.clinic("us", **database) as us:
                self.assertEqual(self.ask(us, "de:anna", "GetNotes"), "a cold, reminds")

    def test_a_datacenter_without_the_global_database_keeps_one_with_it_out(self):
        self.servers = Servers()
        self.addCleanup(self.servers.close)
        self.variables["QUERN_GLOBAL_CONTROL_PLANE"] = self.servers.nats("global")

        with self.clinic("de", QUERN_REGION="eu", QUERN_REGION_STATE_STORE=self.servers.postgres()), self.clinic("us") as us:
            self.ask(us, "us:bob", "GetNotes")

            # The last variable passes the earlier check for states.
            self.assertIn("may still run", self.refusal_of("asia", QUERN_GLOBAL_STATE_STORE=self.servers.postgres(),
                                                           QUERN_SERVE_AFTER_ANY_LOSS="yes"))


if __name__ == "__main__":
    unittest.main()
