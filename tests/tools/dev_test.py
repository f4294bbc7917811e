"""Runs `quern dev` with real nodes and nats-servers, as a user does.

dev_test.py QUERN FLIGHTS [TEST..]
"""

import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest

from dev_harness import HTTP, PATIENCE, QUERN, DevTest, state_of, wait_for

FLIGHTS = os.path.abspath(sys.argv.pop(1))
# A node behind a script that has a child of its own, which the kernel would not kill with the launcher.
WRAPPED = ("--", "sh", "-c", 'sleep 1000 & exec "$0" dev playground', QUERN)


class NetworkTest(DevTest):
    def test_the_round_trip_applies_once_and_between_datacenters_only(self):
        # A start takes many round trips, so one cluster serves for calls and for the admin port. Two round trips exceed its 300 ms.
        dev = self.dev("--dcs", "a,b", "--rtt", "160ms", "--json").ready()

        def round_trip():
            with HTTP.open(dev.nodes["a/node-1"]["admin"] + "/api/v1/overview", timeout=PATIENCE) as response:
                overview = json.load(response)
            return not overview["unanswered"] and overview["datacenters"][1]["round_trip_ms"]

        self.assertTrue(160 <= wait_for("an answer within the default 300 ms", round_trip) < 300)
        next_door = dev.key_on("a/node-2", "a")
        for node, far in (("a/node-1", "bob"), ("b/node-2", "alice")):
            self.assertGreaterEqual(min(dev.answer(node, far)["ms"] for _ in range(5)), 160)
        # A busy machine may delay any answer, so one fast answer is enough.
        wait_for("one round trip and no more", lambda: dev.answer("a/node-1", "bob")["ms"] < 240)
        wait_for("no delay inside a datacenter", lambda: dev.answer("a/node-1", next_door)["ms"] < 80)

    def test_loss_stalls_some_calls(self):
        dev = self.dev("--dcs", "a,b", "--nodes", "1", "--loss", "20%", "--json").ready()
        dev.answer("a/node-1", "bob")

        times = [dev.answer("a/node-1", "bob")["ms"] for _ in range(40)]

        self.assertGreaterEqual(sum(ms >= 200 for ms in times), 3, times)
        self.assertLess(min(times), 200)

    def test_a_partition_cuts_only_its_links_until_it_is_healed(self):
        dev = self.dev("--dcs", "a,b,c", "--nodes", "1", "--json").ready()
        dev.answer("a/node-1", "bob")

        self.assertEqual(dev.run("partition", "B", "a"), "the link between a and b is cut\n")
        self.assertEqual(dev.status()["partitions"], [["a", "b"]])
        self.assertIsNone(dev.ask("a/node-1", "bob"))
        self.assertIsNone(dev.ask("b/node-1", "alice"))
        for node, key in (("a/node-1", "alice"), ("a/node-1", "carol"), ("c/node-1", "bob")):
            dev.answer(node, key)
        dev.run("partition", "c")
        self.assertEqual(dev.status()["partitions"], [["a", "b"], ["a", "c"], ["b", "c"], ["c", "global"]])
        dev.run("heal", "a", "b")
        dev.answer("a/node-1", "bob")
        self.assertIsNone(dev.ask("a/node-1", "carol"))
        dev.run("heal")

        self.assertEqual(dev.status()["partitions"], [])
        dev.answer("a/node-1", "carol")

    def test_a_datacenter_without_the_global_control_plane_becomes_stale(self):
        dev = self.dev("--dcs", "a,b", "--nodes", "1", "--lease", "8s", "--json").ready()

        def state_of_b():
            return {dc["name"]: dc["state"] for dc in dev.api("a/node-1", "overview").get("datacenters", ())}.get("b")

        wait_for("an active datacenter", lambda: state_of_b() == "active")
        dev.run("partition", "b", "global")
        wait_for("a stale datacenter", lambda: state_of_b() == "stale")
        dev.run("heal")
        wait_for("an active datacenter", lambda: state_of_b() == "active")


class SteeringTest(DevTest):
    def test_a_killed_node_is_replaced_before_its_lease_ends_and_starts_again(self):
        dev = self.dev("--dcs", "us-east,eu-west", "--rtt", "20ms", "--lease", "4min", "--json").ready()
        self.assertEqual(dev.status(), json.loads(dev.out()))
        key = dev.key_on("eu-west/node-2", "b")
        before = dev.node("eu-west/node-2")

        self.assertEqual(dev.run("kill", "EU-West/node-2"), "eu-west/node-2 is killed\n")
        self.assertIsNone(state_of(before["pid"]))
        self.assertEqual(dev.node("eu-west/node-2"), {**before, "pid": None, "state": "killed"})
        self.assertEqual(dev.answer("us-east/node-1", key)["cents"], 500)
        self.assertIn('"quern dev start eu-west/node-2"', dev.run("pause", "eu-west/node-2", code=1))

        self.assertEqual(dev.run("start", "eu-west/node-2"), "eu-west/node-2 is running\n")
        self.assertEqual(dev.answer("eu-west/node-2", key)["cents"], 500)
        dev.answer("us-east/node-1", dev.key_on("eu-west/node-2", "b"))

        self.assertEqual(dev.run("kill", "eu-west"), "eu-west/node-1 is killed\neu-west/node-2 is killed\n")
        self.assertIsNone(dev.ask("us-east/node-1", key))
        dev.run("start", "eu-west")
        self.assertEqual(dev.answer("us-east/node-1", key)["cents"], 500)

    def test_nodes_stop_in_order_and_restart_one_after_the_other(self):
        dev = self.dev("--dcs", "a,b", "--lease", "4min", "--json").ready()
        key = dev.key_on("b/node-2", "b")

        self.assertEqual(dev.run("restart", "b"), "b/node-1 has ended\nb/node-1 is running\nb/node-2 has ended\nb/node-2 is running\n")
        self.assertEqual([node["name"] for node in dev.status()["nodes"] if node != dev.nodes[node["name"]]], ["b/node-1", "b/node-2"])
        self.assertEqual(dev.answer("a/node-1", key)["cents"], 500)
        self.assertIn("b/node-1 is running already", dev.run("start", "b/node-1"))

        dev.run("pause", "b/node-1")
        self.assertEqual(dev.run("stop", "b"), "b/node-1 has ended\nb/node-2 has ended\n")
        self.assertEqual(dev.answer("a/node-1", key)["cents"], 500)  # long before the lease ends
        self.assertIn("b/node-1 is running\n", dev.run("restart", "b/node-1"))

    def test_a_restart_ends_at_the_first_node_that_does_not_start(self):
        dev = self.dev("--json", "--", "sh", "-c", 'test ! -e "$TMPDIR/broken" && exec "$0" dev playground', QUERN).ready()
        (dev.tmp / "broken").touch()

        self.assertIn("node-1 has ended with exit code 1 before it was ready", dev.run("restart", "node-1", "node-2", code=1))
        self.assertEqual(dev.node("node-2"), dev.nodes["node-2"])

    def test_the_variable_names_the_cluster(self):
        dev = self.dev("--nodes", "1", "--json").ready()

        for words in (("status",), ("exec", "--", "true")):
            subprocess.run([QUERN, "dev", *words], env={**os.environ, "QUERN_CLUSTER": dev.name}, capture_output=True, check=True)

    def test_a_paused_node_is_evicted_and_joins_again_when_it_is_resumed(self):
        dev = self.dev("--dcs", "a,b", "--lease", "8s", "--json").ready()
        key = dev.key_on("b/node-2", "b")
        pid = dev.nodes["b/node-2"]["pid"]

        self.assertEqual(dev.run("pause", "b/node-2"), "b/node-2 is paused\n")
        self.assertEqual(state_of(pid), "T")
        self.assertEqual(dev.answer("a/node-1", key)["cents"], 500)
        self.assertEqual(dev.where("b/node-1", key), "b/node-1")

        self.assertEqual(dev.run("resume", "b/node-2"), "b/node-2 is running\n")
        dev.answer("a/node-1", dev.key_on("b/node-2", "b"))
        self.assertEqual(dev.node("b/node-2")["pid"], pid)

    def test_wrong_names_are_explained_and_change_nothing(self):
        dev = self.dev("--dcs", "us-east,eu-west", "--nodes", "1", "--json").ready()

        for words, code, message in (
                (("kill", "us-east/node-1", "eu-wset/node-1"), 3, 'Did you mean "eu-west/node-1"? The names are us-east/node-1, '),
                (("kill", "node-1"), 2, "write us-east/node-1 or eu-west/node-1"),
                (("kill", ""), 3, 'there is no node ""'),
                (("pause",), 2, "a name is missing: one of us-east/node-1, "),
                (("start", "\x1b[2Jx"), 3, r'there is no node "\x1b[2Jx"'),
                (("partition", "us-east", "mars"), 3, 'there is no datacenter "mars". The names are us-east, eu-west, global'),
                (("partition", "us-east", "US-EAST"), 2, "us-east is named twice"),
                (("partition",), 2, "a name is missing"),
                (("heal",), 0, "there is no such partition"),
                (("status", "x"), 2, 'unexpected argument "x"'),
                (("kill", "us-east", "--force"), 2, 'unknown option "--force"'),
                (("exec", "--dc", "mars", "--", "true"), 3, 'there is no datacenter "mars"'),
                (("exec", "true"), 2, 'write the program behind "--"'),
                (("exec", "--", "./none"), 1, 'cannot run "./none": No such file')):
            with self.subTest(words):
                self.assertIn(message, dev.run(*words, code=code))
        other = subprocess.run([QUERN, "dev", "status", "--cluster", dev.name + "x"], text=True, capture_output=True, check=False)

        self.assertEqual(other.returncode, 4)
        self.assertRegex(other.stderr, rf"no cluster .* choose one with --cluster: .*{dev.name}")
        self.assertEqual(dev.status(), json.loads(dev.out()))


class StartTest(DevTest):
    def test_wrong_values_are_explained(self):
        for words, message in (
                (("--dcs", "a,b", "--rtt", "80"), '--rtt: "80" is no duration: write a number and ms, s, min or h'),
                (("--dcs", "a,b", "--rtt", "1min"), "is not between 0 ms and 10 s"),
                (("--dcs", "a,b", "--loss", "0.1"), "write it with its sign, for example 0.1%"),
                (("--rtt", "80ms"), "name two or more, as in --dcs us-east,eu-west"),
                (("--dcs", "2"), "not their number"),
                (("--dcs", ""), "name 1 to 8 datacenters"),
                (("--dcs", "a,../b"), '"../b" is no name'),
                (("--nodes", "17"), "16"),
                (("--nodes", "017"), "16"),
                (("--lease", "5ms"), "is not between 1 s and"),
                (("--cluster", "x" * 61), "use 1 to 60 letters"),
                (("--rrt", "1s"), 'Did you mean "--rtt"?'),
                (("kil",), 'Did you mean "kill"?'),
                (("./shop",), 'A program follows "--"'),
                (("--",), 'the program behind "--" is missing')):
            with self.subTest(words):
                done = subprocess.run([QUERN, "dev", *words], text=True, capture_output=True, check=False, timeout=PATIENCE)
                self.assertEqual(done.returncode, 2)
                self.assertIn(message, done.stderr)

    def test_a_plain_cluster_suggests_commands_and_refuses_a_second_one_of_its_name(self):
        dev = self.dev()
        dev.wait_until_printed("Ctrl-C stops")
        self.assertRegex(dev.out(), r"\nnode-2 +running +\d+ +http://127.0.0.1:\d+ +127.0.0.1:\d+\n")
        self.assertIn(f"Dashboard: {dev.node('node-1')['admin']}\n", dev.out())
        self.assertIn(f"  quern dev kill node-2 --cluster {dev.name}\n", dev.out())

        second = self.dev(name=dev.name)

        self.assertEqual(second.process.wait(PATIENCE), 1)
        self.assertIn("runs already", second.err())
        self.assertEqual(list(second.tmp.iterdir()), [])
        for suggestion in re.findall(r"^  quern ((?!top|dev).*)", dev.out(), re.MULTILINE):
            subprocess.run([QUERN, *shlex.split(suggestion), "--timeout", "30s"], capture_output=True, check=True)
        dev.nodes = {"node-1": dev.node("node-1")}
        self.assertEqual(dev.answer("node-1", "alice")["cents"], 500)
        report = {"target": "/saver", "message": "Report", "node": "node-1"}
        wait_for("the load", lambda: json.loads(dev.api("node-1", "ask", **report)["reply"])["answered"] > 0)
        self.assertIn("has no datacenters", dev.run("partition", "a", code=1))
        self.assertEqual(dev.node("node-2")["state"], "running")

    def test_a_program_that_fails_at_once_is_reported(self):
        dev = self.dev("--nodes", "1", "--", "sh", "-c", r'printf "\033[31m$QUERN_NODE\033[0m \033[2J\r\nno licence" >&2; exit 7')

        self.assertEqual(dev.process.wait(PATIENCE), 1)
        self.assertEqual(dev.out(), "node-1 | node-1 \\x1b[2J\nnode-1 | no licence\n")
        self.assertEqual(dev.err(), "quern: node-1 has ended with exit code 7 before it was ready; its last line was: no licence\n")
        self.assertEqual(dev.leftovers(), [])

    def test_a_program_that_does_not_exist_is_reported(self):
        dev = self.dev("--", "no-such-program")

        self.assertEqual(dev.process.wait(PATIENCE), 1)
        self.assertIn('cannot run "no-such-program": No such file or directory', dev.err())
        self.assertEqual(dev.leftovers(), [])

    def test_a_node_that_ends_later_is_reported_and_the_cluster_continues(self):
        dev = self.dev("--json").ready()

        os.kill(dev.nodes["node-2"]["pid"], signal.SIGTERM)

        dev.wait_until_printed("node-2 has ended with exit code 0")
        self.assertEqual([node["state"] for node in dev.status()["nodes"]], ["running", "ended"])

    def test_output_that_is_not_read_blocks_nothing(self):
        script = 'yes "$(printf %01000d 0)" | head -n 6000; exec "$0" dev playground'
        dev = self.dev("--nodes", "1", "--json", "--", "sh", "-c", script, QUERN, stderr=subprocess.PIPE).ready()

        dev.run("kill", "node-1")

        with dev.process.stderr as lines:
            self.assertTrue(any(b"lines were dropped" in line for line in lines))
        dev.run("start", "node-1")  # now the pipe is closed

    def test_it_needs_no_root(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        os.chmod(folder, 0o755)
        user = {"user": 65534, "group": 65534, "extra_groups": ()} if os.geteuid() == 0 else {}
        dev = self.dev("--dcs", "a,b", "--nodes", "1", "--rtt", "50ms", "--json", program=shutil.copy(QUERN, folder), cwd=folder, **user)

        self.assertGreaterEqual(dev.ready().answer("a/node-1", "bob")["ms"], 50)
        dev.run("partition", "a")
        self.assertIsNone(dev.ask("a/node-1", "bob"))


class EndTest(DevTest):
    def troubled_cluster(self):
        dev = self.dev("--dcs", "a,b", "--json", *WRAPPED).ready()
        dev.run("pause", "a/node-2")
        dev.run("partition", "b")
        self.assertEqual(dev.processes(), ["dev-janitor", *["nats-server"] * 3, *["quern"] * 5, *["sleep"] * 4])
        self.assertEqual(len(list(dev.tmp.iterdir())), 1)
        self.assertIn(f"@quern-dev/{os.geteuid()}/{dev.name}", dev.leftovers())
        return dev

    def test_ctrl_c_leaves_nothing(self):
        dev = self.troubled_cluster()

        os.killpg(dev.process.pid, signal.SIGINT)

        self.assertEqual(dev.process.wait(PATIENCE), 0)
        self.assertEqual(list(dev.tmp.iterdir()), [])
        wait_for("the end of the scripts' children", lambda: "sleep" not in dev.processes())
        self.assertEqual(dev.leftovers(), [])

    def test_sigkill_leaves_nothing(self):
        dev = self.troubled_cluster()

        os.killpg(dev.process.pid, signal.SIGKILL)

        wait_for("the end of everything", lambda: not dev.leftovers())

    def test_ctrl_c_during_the_start_leaves_nothing(self):
        dev = self.dev("--", "sh", "-c", "echo here; exec sleep 1000")
        dev.wait_until_printed("node-2 | here")

        dev.process.send_signal(signal.SIGINT)

        self.assertEqual(dev.process.wait(PATIENCE), 130)
        self.assertEqual(dev.leftovers(), [])

    def test_a_node_that_ignores_the_stop_is_killed(self):
        dev = self.dev("--nodes", "1", "--json", "--", "sh", "-c", 'trap "" TERM; "$0" dev playground; exec sleep 1000', QUERN).ready()

        dev.process.send_signal(signal.SIGINT)
        dev.wait_until_printed("a second Ctrl-C")

        def interrupt():  # the earliest signals count as copies of the first
            dev.process.send_signal(signal.SIGINT)
            return "killing node-1" in dev.err()

        wait_for("the kill", interrupt)

        self.assertEqual(dev.process.wait(PATIENCE), 0)
        self.assertIn("killing node-1", dev.err())
        wait_for("the end of everything", lambda: not dev.leftovers())


@unittest.skipUnless(os.path.isfile(FLIGHTS), "the samples are not built")
class FlightsTest(DevTest):
    def test_the_demo_attaches_has_a_node_killed_and_verifies_every_number(self):
        dev = self.dev("--dcs", "us-west,us-east", "--rtt", "40ms", "--loss", "0.1%", "--json", "--", FLIGHTS, "serve").ready()
        demo = ("--", FLIGHTS, "demo", "--attach", "--rows", "20000", "--json")

        result = json.loads(dev.run("exec", *demo).splitlines()[0])

        self.assertTrue(result["verified"])
        self.assertEqual(sum(airport["departures"] for airport in result["airports"].values()), 20000)
        self.assertGreater(result["grains_moved"], 0)
        self.assertGreaterEqual(result["p99_ms"], 40)
        self.assertEqual([node["name"] for node in dev.status()["nodes"] if node["state"] == "killed"], [result["killed"]])
        self.assertIn("has counted flights already", dev.run("exec", "--dc", "us-east", *demo, code=1))

    def test_the_demo_is_exact_on_postgres(self):
        dev = self.dev("--dcs", "us-west,us-east", "--postgres", "--json", "--", FLIGHTS, "serve").ready()

        result = json.loads(dev.run("exec", "--", FLIGHTS, "demo", "--attach", "--rows", "20000", "--json").splitlines()[0])

        self.assertTrue(result["verified"])
        self.assertGreater(result["grains_moved"], 0)
        query = 'psql -At "$QUERN_STATE_STORE" -c "SELECT count(data) FROM quern.grain_state WHERE kind = \'airport\'"'
        self.assertGreaterEqual(int(dev.run("exec", "--", "sh", "-c", query)), len(result["airports"]))
        self.assertEqual(dev.run("exec", "--", "sh", "-c", 'psql -At "$QUERN_GLOBAL_STATE_STORE" -c "SELECT 1"').strip(), "1")

    def test_a_cluster_that_does_not_fit_is_explained(self):
        elsewhere = self.dev("--dcs", "us-east,eu-west", "--", FLIGHTS, "serve")
        playground = self.dev("--dcs", "us-west,us-east", "--nodes", "1", "--json").ready()
        demo = (FLIGHTS, "demo", "--attach", "--rows", "100")

        self.assertEqual(elsewhere.process.wait(PATIENCE), 1)
        self.assertIn("--dcs us-west,us-east -- flights serve", elsewhere.err())
        self.assertIn("--dcs us-west,us-east -- flights serve", playground.run("exec", "--", *demo, code=1))
        self.assertIn("quern dev exec --", subprocess.run(demo, text=True, capture_output=True, check=False).stderr)


if __name__ == "__main__":
    unittest.main()
