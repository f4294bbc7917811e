"""Runs a service under `quern dev`: its HTTP ports, its data, its version and its calls.

dev_service_test.py QUERN SHOP_NODE [TEST..]
"""

import json
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).parents[3] / "tools"))

from dev_harness import HTTP, PATIENCE, QUERN, DevTest, wait_for

SHOP = os.path.abspath(sys.argv.pop(1))


def add(node, key):
    with HTTP.open(f"{node['http']}/v1/cart/{key}/Add", b'{"items": 2}', timeout=PATIENCE) as response:
        return json.load(response)


class HttpTest(DevTest):
    def test_each_node_has_a_port_that_outlives_its_process_and_reports_its_version_and_calls(self):
        dev = self.dev("--json", "--", "env", "QUERN_APP_VERSION=2.4.1", SHOP).ready()
        first, second = dev.nodes.values()

        self.assertNotEqual(first["http"], second["http"])
        self.assertEqual([add(first, "x"), add(second, "x")], [2, 4])
        dev.run("restart", "node-2")
        self.assertGreaterEqual(add(second, "y"), 2)
        self.assertRegex(dev.run("status"), rf"HTTP\n.*{first['http']}\n")
        members = subprocess.run([QUERN, "members", "--admin", first["admin"], "--timeout", "30s"], text=True, capture_output=True, check=False)
        self.assertRegex(members.stdout, r"APP\n.* 2\.4\.1\n.* 2\.4\.1\n")

    def test_a_named_port_is_used_or_refused(self):
        with socket.socket() as holder:
            holder.bind(("127.0.0.1", 0))
            port = holder.getsockname()[1]
            refused = self.dev("--nodes", "1", "--http-port", str(port))
            self.assertEqual(refused.process.wait(PATIENCE), 1)
            holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            dev = self.dev("--nodes", "1", "--http-port", str(port), "--", SHOP)
            dev.wait_until_printed(f"Service:   http://127.0.0.1:{port}\n")

        self.assertIn(f"cannot reserve the port {port}", refused.err())
        self.assertEqual(self.dev("--http-port", "65535").process.wait(PATIENCE), 2)


class DataTest(DevTest):
    def setUp(self):
        parent = pathlib.Path(tempfile.mkdtemp(prefix="quern-dev-data-"))
        parent.chmod(0o755)
        self.addCleanup(shutil.rmtree, parent)
        self.data = parent / "kept data"
        self.name = f"data-{os.getpid()}"

    def start(self, *options):
        return self.dev("--data", str(self.data), "--json", *options, name=self.name)

    def check_that_deposits_stay(self, *options):
        for before, ending in enumerate((signal.SIGINT, signal.SIGKILL, signal.SIGINT)):
            dev = self.start(*options).ready()
            node = next(iter(dev.nodes))
            self.assertIsNone(dev.nodes[node]["http"])  # the playground exposes nothing
            for key in ("alice", "bob"):
                self.assertEqual(dev.answer(node, key)["cents"], before)
                self.assertEqual(dev.ask(node, key, "Deposit", timeout_ms=30000, cents=1)["cents"], before + 1)
            dev.process.send_signal(ending)
            dev.process.wait(PATIENCE)
            wait_for("the end of all processes", lambda dev=dev: not dev.processes())

    def test_a_plain_cluster_keeps_its_state_after_ctrl_c_and_sigkill(self):
        self.check_that_deposits_stay()

    def test_datacenters_on_postgres_keep_their_state(self):
        self.check_that_deposits_stay("--dcs", "a,b", "--nodes", "1", "--postgres")

    def test_a_folder_that_does_not_fit_is_refused(self):
        def refusal(dev):
            self.assertEqual(dev.process.wait(PATIENCE), 1)
            return dev.err()

        first = self.start("--nodes", "1").ready()
        self.assertIn("is in use by another", refusal(self.dev("--data", str(self.data))))
        first.process.terminate()
        first.process.wait(PATIENCE)

        self.assertIn(f'was made with the options "--cluster {self.name}"', refusal(self.start("--postgres")))
        self.assertIn("has other files", refusal(self.dev("--data", str(self.data.parent))))


if __name__ == "__main__":
    unittest.main()
