"""Lists, labels, drains and kills datacenters of `quern dev` with the program, and runs the samples that need them.

datacenters_test.py QUERN SAMPLES [TEST..]    SAMPLES is the folder with the programs of samples/datacenters
"""

import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest
import urllib.error

from dev_harness import HTTP, PATIENCE, QUERN, DevTest, wait_for

SAMPLES = pathlib.Path(sys.argv.pop(1)).resolve()
EXPECTED = pathlib.Path(__file__).parents[2] / "samples/datacenters/expected"
US, EU = "us-east/node-1", "eu-west/node-1"
DISTANT = ("--rtt", "20ms")  # only for cases in which homes move, since it slows the start
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith("QUERN_")}


class DatacenterTest(DevTest):
    def start(self, *more):
        self.cluster = self.dev("--dcs", "us-east,eu-west", "--nodes", "1", "--lease", "6s", "--json", *more).ready()
        wait_for("both homes", lambda: len(self.holders()) == 2)
        return self.cluster

    def quern(self, *arguments, code=0):
        done = subprocess.run([QUERN, *arguments, "--admin", self.cluster.nodes[US]["admin"]], env=ENVIRONMENT, text=True,
                              capture_output=True, check=False, timeout=PATIENCE)
        self.assertEqual(done.returncode, code, f"{arguments}\n{done.stdout}{done.stderr}{self.cluster.err()[-3000:]}")
        return done.stdout + done.stderr

    def holders(self):
        return {home["name"]: home["holder"] for home in json.loads(self.quern("datacenters", "--json"))["homes"]}

    def nodes_of(self, key):
        grains = self.cluster.api(US, "grains", kind="account", key_prefix=key, timeout_ms=5000)["grains"]
        return [grain["node"] for grain in grains if grain["key"] == key]

    def problems(self):
        return {problem["id"]: problem for problem in self.cluster.api(US, "overview", timeout_ms=2000)["problems"]}

    def fetch(self, node, path):
        try:
            with HTTP.open(self.cluster.nodes[node]["admin"] + path, timeout=PATIENCE) as response:
                return response.status, response.read().decode()
        except urllib.error.HTTPError as error:
            with error:
                return error.code, error.read().decode()


class OperationTest(DatacenterTest):
    def test_a_drain_moves_the_grains_and_the_traffic_until_it_is_undone(self):
        dev = self.start(*DISTANT)
        key = dev.key_on(EU, "b")

        self.assertIn("eu-west is drained. us-east holds its home.\n", self.quern("drain", "DC", "EU-West", "--to", "us-east"))

        self.assertEqual(dev.answer(EU, key)["cents"], 500)
        self.assertEqual(self.nodes_of(key), [US])
        self.assertRegex(self.quern("datacenters"), r"\neu-west +drained +- .*\nus-east +active +eu-west,us-east ")
        wait_for("the failure of /ready", lambda: self.fetch(EU, "/ready")[0] == 503)
        self.assertIn("its datacenter is drained", self.fetch(EU, "/ready")[1])
        self.assertEqual([self.fetch(EU, "/ready?exclude=datacenter_not_drained")[0], self.fetch(US, "/ready")[0]], [200, 200])
        problems = self.problems()
        self.assertEqual(problems["datacenter_drained"]["advice"], "End that with: quern drain dc eu-west --undo")
        self.assertFalse({"not_ready", "home_away", "home_unserved"} & set(problems))
        metrics = self.fetch(US, "/metrics")[1]
        for line in ('datacenter_drained{name="eu-west"} 1', 'home_away{name="eu-west"} 1', 'home_away{name="us-east"} 0',
                     'home_generation{name="eu-west"} 2', 'home_served{name="eu-west"} 1'):
            self.assertIn(f"\nquern_{line}\n", metrics)
        self.assertIn("drain of the datacenter to us-east", self.quern("timeline", "--timeout", "20s"))
        self.assertIn("no other datacenter can hold its homes: eu-west is drained", self.quern("drain", "dc", "us-east", code=1))

        dev.run("kill", "eu-west")
        dev.run("start", "eu-west")
        wait_for("a drain that has outlasted the restart", lambda: "its datacenter is drained" in self.fetch(EU, "/ready")[1])

        self.assertIn("Its home returns from us-east", self.quern("drain", "dc", "eu-west", "--undo"))
        wait_for("the return of the home", lambda: self.holders()["eu-west"] == "eu-west")
        self.assertEqual(dev.answer(US, key)["cents"], 500)
        wait_for("the success of /ready", lambda: self.fetch(EU, "/ready")[0] == 200)

    def test_the_playground_fails_over_when_a_datacenter_is_killed(self):
        dev = self.start(*DISTANT)
        key = dev.key_on(EU, "b")

        dev.run("kill", "eu-west")

        self.assertEqual(dev.answer(US, key)["cents"], 500)
        self.assertEqual(self.nodes_of(key), [US])
        self.assertEqual(self.problems()["home_away"]["text"], "the home eu-west is held by us-east")
        self.assertIn("\nCRITICAL: the datacenter eu-west is down or cut off: ", self.quern("check", code=5))
        self.assertNotIn("quern.admin", self.quern("members", code=4))

    def test_a_dead_datacenter_with_manual_failover_waits_for_its_drain(self):
        dev = self.start(*DISTANT, "--", "env", "QUERN_FAILOVER_AFTER=never", QUERN, "dev", "playground", "us-east", "eu-west")
        key = dev.key_on(EU, "b")
        dev.run("kill", "eu-west")

        problem = wait_for("a home without a holder", lambda: self.problems().get("home_unserved"))
        self.assertEqual(problem["severity"], "CRITICAL")
        self.assertIsNone(dev.ask(US, key))
        self.assertRegex(self.quern("datacenters"), r"(?s)eu-west +stale +eu-west .*A home has no live holder")
        self.assertIn('\nquern_home_served{name="eu-west"} 0\n', self.fetch(US, "/metrics")[1])

        self.quern(*problem["advice"].partition(": quern ")[2].split())
        self.assertEqual(dev.answer(US, key)["cents"], 500)
        lasting = {"unanswered", "datacenter_drained", "home_away", "home_unserved"}
        wait_for("a retired datacenter that is no problem", lambda: not lasting & set(self.problems()))

    def test_a_drain_that_cannot_end_says_what_it_waits_for(self):
        self.start("--", "env", "QUERN_SUCCESSORS=asia", QUERN, "dev", "playground", "us-east", "eu-west")

        self.assertRegex(self.quern("drain", "dc", "eu-west", "--timeout", "100ms", code=4),
                         "it holds the home eu-west.*an active successor. The drain continues")
        self.assertIn("but still holds eu-west", self.problems()["datacenter_drained"]["text"])
        self.assertTrue(json.loads(self.quern("drain", "dc", "eu-west", "--to", "us-east", "--json"))["done"])

    def test_an_unknown_successor_is_a_problem(self):
        self.start("--", "env", "QUERN_SUCCESSORS=US-East,eu-wets", QUERN, "dev", "playground", "us-east", "eu-west")

        problems = self.cluster.api(US, "overview", datacenter="us-east", timeout_ms=20000)["problems"]
        self.assertEqual([problem["text"] for problem in problems if problem["id"] == "successor_unknown"],
                         ['us-east has the successor "eu-wets", which is no datacenter: did you mean eu-west?'])

    def test_successors_that_would_be_one_odd_name_are_refused(self):
        for value in ("us-east eu-west", "None"):
            dev = self.dev("--nodes", "1", "--", "env", f"QUERN_SUCCESSORS={value}", QUERN, "dev", "playground")
            self.assertEqual(dev.process.wait(PATIENCE), 1)
            self.assertIn("with commas between them", dev.err())

    def test_a_node_name_means_the_one_datacenter_that_has_it(self):
        rename = 'case $QUERN_DATACENTER/$QUERN_NODE in eu-west/node-2) QUERN_NODE=web;; esac; exec "$0" dev playground us-east eu-west'
        self.cluster = self.dev("--dcs", "us-east,eu-west", "--json", "--", "sh", "-c", rename, QUERN).ready()
        wait_for("all nodes", lambda: self.cluster.api(US, "overview", timeout_ms=5000)["nodes_answered"] == 4)

        for command in (("drain",), ("log-level", "debug", "--node"), ("config", "--node")):
            self.assertIn("write eu-west/node-1 or us-east/node-1", self.quern(*command, "node-1", code=2))
        self.assertIn("eu-west/web is drained.", self.quern("drain", "web"))
        for scope in (("--node", "node-1", "--dc", "EU-West"), ("--node", "EU-WEST/node-1")):
            self.assertEqual(json.loads(self.quern("members", *scope, "--json", "--timeout", "20s"))["nodes"][0]["name"], EU)

    def test_a_change_without_an_effect_says_so(self):
        self.start()
        self.quern("label", "us-east", "shift=day")

        self.assertIn('us-east had no label "shifts". Did you mean "shift"?', self.quern("label", "us-east", "--remove", "shifts"))
        self.assertEqual(self.quern("drain", "dc", "eu-west", "--undo"), "eu-west was not drained.\n")

    def test_labels_are_set_and_removed_and_stay_text(self):
        self.start()

        self.assertEqual(self.quern("label", "eu-west"), "eu-west has no labels.\n")
        self.assertEqual(self.quern("label", "EU-WEST", "shift=night,gpu=yes"), "eu-west has the labels gpu=yes,shift=night.\n")
        self.quern("label", "eu-west", "shift=day", "note=\u202e<b>", "--remove", "gpu")

        self.assertEqual(self.quern("label", "eu-west"), "note=\\u202e<b>\nshift=day\n")
        self.assertIn(" note=\\u202e<b>,shift=day", self.quern("datacenters"))
        self.assertEqual(json.loads(self.quern("label", "eu-west", "--json"))["labels"], ["note=\u202e<b>", "shift=day"])
        self.assertEqual(self.quern("label", "eu-west", "--remove", "note,shift"), "eu-west has no labels.\n")

    def test_wrong_requests_are_explained_and_names_are_completed(self):
        dev = self.start()

        for code, text, *arguments in (
                (3, "did you mean eu-west?", "drain", "dc", "eu-wets"),
                (3, "choose from eu-west, us-east", "drain", "dc", "eu-west", "--to", "asia"),
                (2, "its own recipient", "drain", "dc", "eu-west", "--to", "eu-west"),
                (2, "exclude each other", "drain", "dc", "eu-west", "--to", "us-east", "--undo"),
                (2, "name the datacenter", "drain", "dc"),
                (3, "quern drain dc eu-west", "drain", "eu-west"),
                (2, "quern drain dc DATACENTER", "drain", "node-1", "--to", "eu-west"),
                (2, "KEY=VALUE", "label", "eu-west", "gpu"),
                (3, "choose from", "label", "asia", "gpu=yes"),
                (3, 'Did you mean "eu-west"?', "label", "eu-wets")):
            with self.subTest(arguments):
                self.assertIn(text, self.quern(*arguments, code=code))
        self.assertEqual(dev.api(US, "drain-datacenter", name="eu-west", only_wait=True)["code"], "ABORTED")
        self.assertEqual(self.holders(), {"eu-west": "eu-west", "us-east": "us-east"})

        def completed(*words):
            return subprocess.run([QUERN, "completion", "--words", "quern", words[0], "--cluster", dev.name, *words[1:]],
                                  env=ENVIRONMENT, text=True, capture_output=True, check=True).stdout.split()[1:]

        wait_for("a name after dc", lambda: completed("drain", "dc", "e") == ["eu-west"])
        wait_for("a recipient", lambda: completed("drain", "dc", "eu-west", "--to", "u") == ["us-east"])
        wait_for("a name after label", lambda: completed("label", "") == ["eu-west", "us-east"])

    def test_a_plain_cluster_says_that_it_is_no_datacenter(self):
        self.cluster = self.dev("--nodes", "1", "--json").ready()
        self.cluster.nodes[US] = self.cluster.nodes["node-1"]

        self.assertEqual(self.quern("datacenters"), "The cluster is no datacenter. See: quern members\n")
        self.assertIn("QUERN_DATACENTER", self.quern("drain", "dc", "eu-west", code=1))


class SamplesTest(DatacenterTest):
    def test_payroll_prints_the_same_in_one_process_on_three_nodes_and_in_two_datacenters(self):
        for processes, options in ((1, None), (3, ("--nodes", "3")), (4, ("--dcs", "us-east,eu-west", "--rtt", "20ms"))):
            with self.subTest(options), tempfile.TemporaryDirectory() as folder:
                out, err = pathlib.Path(folder, "out"), pathlib.Path(folder, "err")
                err.touch()
                command = ("sh", "-c", 'exec "$0" >>"$1" 2>>"$2"', SAMPLES / "payroll", out, err)
                if options is None:
                    alone = subprocess.Popen(command, env=ENVIRONMENT)
                    self.addCleanup(alone.wait)
                    self.addCleanup(alone.kill)
                else:
                    self.dev(*options, "--json", "--", *command).ready()

                def shares(err=err, processes=processes):
                    found = re.findall(r"this process has paid (\d+)\n", err.read_text())
                    self.assertNotRegex(err.read_text(), "ERROR|BadStatusOr|Bad StatusOr")
                    return len(found) == processes and found

                # If each datacenter had grains of its own, each would pay all wages and print the result.
                self.assertEqual(sum(map(int, wait_for("all processes", shares))), 60)
                self.assertEqual(out.read_text(), (EXPECTED / "payroll.txt").read_text())
                self.doCleanups()

    def test_the_guide_reads_locally_and_fails_over_with_and_without_a_region(self):
        script = EXPECTED.parents[1] / "guide/datacenters.sh"
        path = os.pathsep.join((os.path.dirname(QUERN), str(SAMPLES.parent / "guide"), os.environ["PATH"]))
        for part, place in ("start", "\nNODE +us/"), ("region", "\nNODE +fr/(?s:.*)stored in the region eu"):
            with self.subTest(part):
                arguments = re.search(rf"begin: tea-{part}\n *quern dev (.*) tea_prices", script.read_text())[1].split()
                dev = self.dev("--json", *arguments, SAMPLES.parent / "guide/tea_prices").ready()

                def step(name, dev=dev):
                    return subprocess.run(["bash", script, name], env=ENVIRONMENT | {"PATH": path, "QUERN_CLUSTER": dev.name}, text=True,
                                          capture_output=True, check=False, timeout=PATIENCE)

                def await_local_read(dev=dev):
                    before = len(dev.err())
                    wait_for("a local read", lambda: re.search(r"us/node-1.*sencha costs 450 \(0 ms\)", dev.err()[before:]))

                wait_for("a save", lambda: step("set").returncode == 0)
                await_local_read()
                self.assertEqual(step("kill").returncode, 0)
                wait_for(place, lambda place=place: re.search(place, step("explain").stdout))
                await_local_read()
                self.doCleanups()

    def test_the_global_account_fails_over_and_returns_without_a_loss(self):
        dev = self.start(*DISTANT, "--", SAMPLES / "global_account")

        def receipts():
            return [(int(balance), place) for balance, place in re.findall(rf"{US}.*balance (\d+) from (\S+)\n", dev.err())]

        def await_receipt_from(datacenter):
            wait_for(f"a receipt from {datacenter}", lambda: receipts() and receipts()[-1][1] == datacenter)

        await_receipt_from("eu-west")
        dev.run("kill", "eu-west")
        await_receipt_from("us-east")
        dev.run("start", "eu-west")
        await_receipt_from("eu-west")

        balances = [balance for balance, _ in receipts()]
        self.assertEqual(balances, sorted(set(balances)))


if __name__ == "__main__":
    unittest.main()
