"""Runs `quern deploy` as an operator does. The fault case deployed_datacenter_killed starts its files.

    datacenters_test.py QUERN
"""

import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

EXAMPLE = Path(__file__).resolve().parents[2] / "deploy/datacenters"
QUERN = Path(sys.argv.pop(1)).resolve()
SITES = "eu=eu-1,eu-2,eu-3 us=us-1,us-2,us-3 witness=witness-1"


class DeployCommandTest(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.prod = self.root / "prod"

    def run_program(self, *command, code=0):
        done = subprocess.run(command, cwd=self.root, umask=0, capture_output=True, text=True, timeout=120, check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return " ".join((done.stdout + done.stderr).split())

    def deploy(self, sites=SITES, folder="prod", cluster="shop", code=0):
        return self.run_program(QUERN, "deploy", folder, "--cluster", cluster, *shlex.split(sites), code=code)

    def files(self, folder="prod"):
        top = self.root / folder
        return {str(path.relative_to(top)): path.read_text() for path in top.rglob("*") if path.is_file()}

    def test_the_example_is_what_the_command_writes(self):
        self.deploy(f"--hosts {shlex.quote(str(EXAMPLE / 'hosts.txt'))}")

        shown = {path.name: path.read_text() for path in (EXAMPLE / "eu-1").iterdir()}
        self.assertEqual(sorted(shown), ["nats.conf", "shop-nats.service", "shop.env", "shop.service"])
        self.assertEqual(shown, {name: self.files()[f"hosts/eu-1/{name}"] for name in shown})

    def test_the_files_state_that_nats_syncs_only_for_servers_that_they_configure_so(self):
        self.deploy("de=de-1,de-2,de-3 fr=fr-1,fr-2,fr-3 us=us-1,us-2,us-3 witness=w-1 eu-witness=w-2 --region eu=de,fr")
        files = self.files()
        statement = re.compile(r"^[^#\n]*QUERN_NATS_SYNCS_ALWAYS\W+(value\W+)?yes", re.MULTILINE)

        named = {server for text in files.values() if statement.search(text) for server in re.findall(r"(?:tls|nats)://([\w-]+:\d+)", text)}
        syncing = {Path(name).parent.name + re.search(r'^listen: ".*(:\d+)"', text, re.MULTILINE)[1]
                   for name, text in files.items() if re.search(r"^jetstream {[^}]*^  sync_interval: always$", text, re.MULTILINE)}
        shipped = [path for path in EXAMPLE.parent.rglob("*") if path.is_file() and statement.search(path.read_text())]

        self.assertEqual((len(named), named), (6, syncing))
        self.assertEqual(shipped, [EXAMPLE / "eu-1/shop.env"])

    def test_each_way_to_write_the_list_gives_the_same_hosts(self):
        (self.root / "a.txt").write_bytes(b"\xef\xbb\xbf[eu]\r\neu-1 # first\r\neu-2\r\neu-3\r\n\r\n[us]\r\nus-1;us-2;us-3\r\n[witness]\r\nwitness-1")
        (self.root / "b.txt").write_text("us:\n  - us-1\n  - us-2\n  - us-3\neu : eu-1 eu-2 eu-3\nwitness:witness-1\n")
        self.deploy()

        for sites in ("--hosts a.txt", "--hosts b.txt", "eu=eu-1 eu=eu-2 eu=eu-3 us = US-1, us-2., us-3, Witness: witness-1"):
            self.assertIn("Added 0 files", self.deploy(sites))

    def test_a_wrong_list_is_refused_with_the_word_at_fault_and_writes_nothing(self):
        for old, new, says in (
                (" witness=witness-1", "", "no site is named witness"), ("witness-1", "w-1,w-2", '"witness" needs exactly one host'),
                ("us=us-1,us-2,us-3", "", "the list has 1"), ("us=", "asia=a,b,c us=", "the list has 3"),
                (",eu-3", "", '"eu" needs three hosts'), ("us-3", "EU-3", '"EU-3" is in the list twice'),
                ("eu=", "", '"eu-1" has no site'), ("us=", "EU=", "choose one spelling"), ("us=", "u/s=", "cannot name a site"),
                ("us-3", "us-3:7000", "write only us-3"), ("us-3", "tls://me:secret@us-3", "write only us-3"),
                ("us-3", "10.0.0.256", "neither the name of a host"), ("us-3", "../x", "neither the name of a host"),
                ("us-3", "10.0.0.1-3", "neither the name of a host"), ("us-1,us-2,us-3", "us-1 us-2 and us-3", '"and" is neither'),
                ("us-1,us-2,us-3", "us-1 10.0.0.1, us-2 10.0.0.2", "both commas and spaces"),
                ("us-3", "127.0.0.2", "quern dev"), (SITES, "", "name the hosts"), ("eu=", "--hosts x eu=", "name the hosts")):
            with self.subTest(new):
                said = self.deploy(SITES.replace(old, new), code=2)
                self.assertIn(says, said)
                self.assertNotIn("secret", said)
        self.assertIn("--cluster takes a letter", self.deploy(cluster="a b", code=2))
        self.assertIn("FOLDER is missing", self.run_program(QUERN, "deploy", "--cluster", "shop", *SITES.split(), code=2))
        self.assertEqual(list(self.root.iterdir()), [])

    def test_secrets_are_private_ignored_by_git_and_only_on_the_hosts_that_need_them(self):
        said = self.deploy()
        self.run_program("git", "init", "-q")
        self.run_program("git", "add", "-A")
        tracked = self.run_program("git", "ls-files").split()
        files = self.files()
        marks = ["PRIVATE KEY", *(files[f"secrets/{name}"].split()[-1] for name in ("cluster.keys", "admin.token", "nats.credentials"))]

        secrets = {name for name, text in files.items() if any(mark in text for mark in marks)}

        self.assertEqual({(self.prod / name).stat().st_mode & 0o777 for name in secrets}, {0o600})
        self.assertEqual({f"prod/{name}" for name in secrets} & set(tracked), set())
        self.assertIn("prod/hosts/eu-1/nats.conf", tracked)
        self.assertFalse(any(mark in said for mark in marks))
        self.assertEqual({Path(name).name for name in secrets if "witness" in name}, {"nats-key.pem", "nats-token.conf"})
        self.assertEqual([name for name, text in files.items() if text == files["secrets/nats-ca-key.pem"]], ["secrets/nats-ca-key.pem"])

    def test_a_second_run_adds_a_host_and_changes_no_file(self):
        self.deploy()
        (self.prod / "hosts/us-2/shop.env").write_text("edited")
        before = self.files()

        said = self.deploy(SITES + " eu=eu-4")

        self.assertIn("hosts/us-2/shop.env differs, and was kept", said)
        self.assertEqual({name: text for name, text in self.files().items() if "eu-4" not in name}, before)
        self.assertEqual(self.files()["hosts/eu-4/cluster.keys"], before["secrets/cluster.keys"])
        self.assertIn("members://eu-1,eu-2,eu-3\n", self.files()["hosts/eu-4/shop.env"])
        self.assertIn("eu-4 belongs to eu", self.deploy(SITES + " us=eu-4", code=1))

    def test_other_servers_and_lost_secrets_are_refused(self):
        self.deploy()

        self.assertIn("the folder of other servers", self.deploy(SITES.replace("eu-1", "eu-0,eu-1"), code=1))
        self.assertIn("the folder of other servers", self.deploy(cluster="bank", code=1))
        (self.prod / "hosts/eu-1/nats-key.pem").unlink()
        self.assertIn("nats-key.pem is missing", self.deploy(code=1))
        shutil.rmtree(self.prod / "secrets")  # as in a fresh clone
        before = self.files()
        self.assertIn("cluster.keys is missing", self.deploy(code=1))
        self.assertEqual(self.files(), before)

    def test_the_keys_of_an_existing_cluster_are_used(self):
        (self.prod / "secrets").mkdir(parents=True)
        keys = self.prod / "secrets/cluster.keys"
        self.run_program(QUERN, "keys", keys)
        text = keys.read_text()
        keys.chmod(0o644)
        self.assertIn("chmod 600", self.deploy(code=1))
        keys.chmod(0o600)

        self.deploy()

        self.assertEqual({value for name, value in self.files().items() if name.endswith("cluster.keys")}, {text})

    def test_certificates_name_their_hosts_and_old_ones_stay_valid_after_a_renewal(self):
        sites = "eu=eu-1.example.net,b,c us=10.2.0.1,d,e witness=[2001:DB8:0::1]"
        self.deploy(sites)
        shutil.copy(self.prod / "hosts/10.2.0.1/nats.pem", self.root / "old.pem")
        for path in [*self.prod.rglob("nats.pem"), *self.prod.rglob("nats-ca.pem")]:
            path.unlink()

        self.deploy(sites)

        verify = ("openssl", "verify", "-CAfile", "prod/hosts/b/nats-ca.pem", "-purpose", "sslserver")
        self.run_program(*verify, "-verify_hostname", "eu-1.example.net", "prod/hosts/eu-1.example.net/nats.pem")
        self.run_program(*verify, "-verify_ip", "2001:db8::1", "prod/hosts/2001_db8__1/nats.pem")
        self.run_program(*verify, "-verify_ip", "10.2.0.1", "prod/hosts/10.2.0.1/nats.pem", "old.pem")
        self.assertIn("tls://[2001:db8::1]:7200", self.files()["hosts/b/shop.env"])

    def test_a_region_gets_three_servers_of_its_own_and_the_leader_can_be_chosen(self):
        sites = "de=de-1,de-2,de-3 fr=fr-1,fr-2,fr-3 us=us-1,us-2,us-3 witness=w-1 --region eu=de,fr --leader us"
        self.assertIn("add eu-witness=HOST", self.deploy(sites, code=2))
        self.assertIn("--leader takes", self.deploy(f"eu-witness=w-2 {sites}".replace("--leader us", "--leader witness"), code=2))

        self.deploy(f"eu-witness=w-2 {sites}")

        files = self.files()
        self.assertEqual(sorted(name for name in files if name.endswith("region.conf")), [f"hosts/{host}/region.conf" for host in ("de-1", "fr-1", "w-2")])
        self.assertEqual(sorted(name for name in files if name.endswith("nats.conf")), [f"hosts/{host}/nats.conf" for host in ("de-1", "us-1", "w-1")])
        self.assertIn("QUERN_REGION_STATE_STORE=tls://de-1:7300,tls://fr-1:7300,tls://w-2:7300\n", files["hosts/fr-2/shop.env"])
        self.assertIn("QUERN_GLOBAL_LEADERS=us,de\n", files["hosts/fr-2/shop.env"])
        self.assertNotIn("QUERN_REGION", files["hosts/us-2/shop.env"])
        for unit in self.prod.glob("hosts/*/*.service"):
            for name in re.findall(r"/etc/shop/(.*)", unit.read_text()):
                self.assertTrue(unit.with_name(name).is_file(), f"{unit}: {name}")

    def test_systemd_accepts_the_units_and_each_has_its_files(self):
        self.deploy()

        for unit in self.prod.glob("hosts/*/*.service"):
            for name in re.findall(r"/etc/shop/(.*)", unit.read_text()):
                self.assertTrue(unit.with_name(name).is_file(), f"{unit}: {name}")
        for unit in self.prod.glob("hosts/eu-1/*.service"):
            unit.write_text(re.sub(r"ExecStart=\S+", f"ExecStart={QUERN}", unit.read_text()))
            self.assertNotIn("shop", self.run_program("systemd-analyze", "verify", unit))
            self.run_program("systemd-analyze", "security", "--offline=true", "--threshold=20", unit)


if __name__ == "__main__":
    unittest.main()
