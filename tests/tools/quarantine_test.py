"""Grains that keep ending their process are set aside, with real processes that a supervisor restarts.

quarantine_test.py PROGRAM NODE_PROGRAM
"""

import contextlib
import json
import resource
import subprocess
import unittest

from harness import ENVIRONMENT, NODE_PROGRAM, Cluster, CommandTest, run, until

resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
REMINDER = ("bug/one", "Arm")


class SupervisedTest(CommandTest):
    """Restarts the nodes whenever a test waits, and counts their deaths."""

    NODES = ("a",)

    def setUp(self):
        self.cluster = Cluster()
        self.addCleanup(self.cluster.close)
        self.folder = self.cluster.folder
        self.variables = {"QUERN_CLUSTER": self.cluster.name}
        self.settings = {"CLUSTER": self.cluster.name, "WORKERS": "2", "ADMIN_WRITABLE": "yes", "POISON_FOLDER": self.folder} | self.store()
        self.deaths = 0
        self.starts = 0

    def store(self):
        return {"DATA": self.folder / "data"}

    def launch(self, slot):
        self.starts += 1
        settings = self.settings | {"NODE": self.name_of(slot)}
        with open(self.folder / f"{slot}.log", "a", encoding="utf-8") as log:
            self.cluster.nodes[slot] = subprocess.Popen([NODE_PROGRAM], stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                                        env=ENVIRONMENT | {f"QUERN_{name}": str(value) for name, value in settings.items()})

    def name_of(self, slot):
        return slot

    def supervise(self, what, condition):
        def look():
            for slot in self.NODES:
                if slot not in self.cluster.nodes or self.cluster.nodes[slot].poll() is not None:
                    self.deaths += slot in self.cluster.nodes
                    self.launch(slot)
            return condition()

        try:
            return until(what, look)
        except AssertionError as error:
            raise AssertionError(f"{error}, after {self.deaths} deaths\n{self.cluster.log('a')[-3000:]}") from None

    def ask(self, *arguments):
        return run("ask", *arguments, "--timeout", "5s", env=self.variables)

    def answer(self, *arguments):
        self.supervise(f"an answer to {arguments}", lambda: self.ask(*arguments).returncode == 0)

    def findings(self):
        with contextlib.suppress(ValueError, KeyError):
            problems = json.loads(run("check", "--json", "--timeout", "2s", env=self.variables).stdout)["problems"]
            return [problem for problem in problems if problem["id"] == "grain_quarantined"]
        return []

    def passes(self, place):
        passed = self.folder / "passed"
        return passed.read_text().split().count(place) if passed.exists() else 0

    def set_aside(self, fault, *wake_up, grain="bug/one", deaths_max=4):
        """Sends a message that leads to the fault, and returns the finding about its grain."""
        self.answer("bug/two", "Ping")
        self.fault = fault
        (self.folder / "fault").write_text(fault)
        if wake_up:
            self.ask(*wake_up)  # the crash may precede the answer
        return self.await_quarantine(grain, deaths_max)

    def await_quarantine(self, grain, deaths_max):
        (finding,) = self.supervise("the finding", self.findings)
        self.assertIn(f"{grain} is in quarantine", finding["text"])
        self.assertTrue(finding["advice"].endswith(f"quern free {grain}"), finding)
        self.answer("bug/two", "Ping")
        self.assertIn(self.deaths, range(3, deaths_max + 1))
        return finding

    def cure_and_free(self, grain="bug/one", meanwhile=lambda: None):
        """The stored work of the grain has waited, and is done after the command."""
        place = self.fault.split()[0]
        before = self.passes(place)
        (self.folder / "fault").unlink()
        self.supervise("the command", lambda: run("free", grain, env=self.variables).returncode == 0)
        self.supervise("the work that has waited", lambda: (meanwhile(), self.passes(place) > before)[1])
        self.supervise("the end of the finding", lambda: not self.findings())


class OneNodeTest(SupervisedTest):
    def test_a_reminder_waits_for_the_command_while_others_tick(self):
        finding = self.set_aside("reminder segv", *REMINDER)
        self.assertIn("3 times (SIGSEGV, handling quern::ScheduleTick)", finding["text"])
        self.assertEqual(self.quern("check", "--timeout", "20s", code=5).stdout.count("CRITICAL: bug/one is in quarantine"), 1)
        self.assertRegex(" ".join(self.ask("bug/one", "Ping").stderr.split()), "bug/one: it is in quarantine.*quern free bug/one")
        self.answer("bug/two", "Arm")
        self.supervise("the reminder of another grain", lambda: self.passes("neighbour"))
        self.assertIn("is not in quarantine", self.quern("free", "bug/two", code=3).stderr)
        self.assertIn("KIND/KEY", self.quern("free", "bug", code=2).stderr)
        self.cure_and_free()

    def test_a_new_release_frees_the_grain_and_a_restart_does_not(self):
        self.set_aside("reminder abort", *REMINDER)
        (self.folder / "fault").unlink()
        for version, is_set_aside in (None, True), ("2", False):
            self.cluster.nodes["a"].terminate()
            self.cluster.nodes["a"].wait()
            self.settings |= {"APP_VERSION": version} if version else {}
            self.answer("bug/two", "Ping")
            self.assertEqual(self.ask("bug/one", "Ping").returncode != 0, is_set_aside)
        self.supervise("the reminder", lambda: self.passes("reminder"))

    def test_a_caller_that_retries_is_refused_after_three_exits(self):
        self.set_aside_by_asks("ask exit")

    def test_a_constructor_that_crashes_is_not_called_again(self):
        self.set_aside_by_asks("constructor fpe")

    def set_aside_by_asks(self, fault):
        (self.folder / "fault").write_text(fault)
        self.supervise("the refusal", lambda: "quarantine" in self.ask("bug/one", "Poke").stderr)
        self.await_quarantine("bug/one", 3)

    def test_a_stack_overflow_in_an_offloaded_function_counts(self):
        self.set_aside("offload overflow", *REMINDER)

    def test_a_stack_overflow_in_a_timer_of_an_eager_grain_counts(self):
        self.set_aside("timer overflow", "eager/one", "Ping", grain="eager/one")
        self.cure_and_free("eager/one")

    def test_a_workflow_continues_after_its_quarantine(self):
        self.set_aside("step abort", "chore/one", "Arm", grain="chore/one")
        [listed] = json.loads(run("workflows", "--phase", "stalled", "-o", "json", env=self.variables).stdout)["workflows"]
        self.assertIn("quern free chore/one", listed["error"])
        self.cure_and_free("chore/one")

    def test_a_program_starts_while_its_singleton_is_set_aside(self):
        self.set_aside_singleton("singleton segv", 3)

    def test_a_singleton_that_leaves_no_note_is_found(self):
        self.set_aside_singleton("singleton _exit", 8)

    def set_aside_singleton(self, fault, deaths_max):
        self.settings["POISON_WITH"] = "singleton"
        self.fault = fault
        (self.folder / "fault").write_text(fault)
        self.await_quarantine("quern.named.chief/main", deaths_max)
        self.cure_and_free("quern.named.chief/main")

    def test_a_reminder_that_leaves_no_note_is_found(self):
        self.set_aside("reminder kill", *REMINDER, deaths_max=6)
        self.cure_and_free()

    def test_kills_set_no_grain_aside(self):
        for number in range(10):
            self.answer("eager/one", "Ping")
            self.answer("sender/s", "Arm", '{"what": "one"}')
            self.answer("bug/one", "Poke")
            self.cluster.nodes["a"].kill()
            self.supervise("the next process", lambda number=number: self.deaths > number)
        self.answer("bug/one", "Ping")
        self.assertEqual((self.findings(), self.deaths), ([], 10))
        self.assertNotIn("quarantine", self.cluster.log("a"))


class ClusterTest(SupervisedTest):
    """The nodes have no data folder, and each process has a new name, as replaced containers do."""

    NODES = ("a", "b")

    def store(self):
        return {"CONTROL_PLANE": f"local:{self.folder}/plane", "ALLOW_OLD_NATS_SERVER": "yes"}

    def name_of(self, slot):
        return f"{slot}{self.starts}"

    def test_an_outbox_keeps_its_message_and_serves_other_receivers(self):
        self.set_aside("outbox segv", "sender/s", "Arm", '{"what": "one"}')
        self.answer("sender/s", "Arm", '{"what": "two"}')
        self.supervise("the message for another grain", lambda: self.passes("neighbour"))
        self.assertEqual(self.json("parked", "--timeout", "20s")["messages"], [])
        self.cure_and_free()

    def test_a_durable_job_is_kept(self):
        self.settings["POISON_WITH"] = "jobs"
        self.set_aside("job abort", "sender/s", "Arm", '{"what": "job"}')
        # The job is parked if its receiver has died with the grain before the quarantine was known.
        self.cure_and_free(meanwhile=lambda: run("parked", "--replay", "--all", env=self.variables))

    def test_a_durable_subscription_waits(self):
        self.answer("bug/one", "Arm", '{"what": "subscription"}')
        self.set_aside("subscription segv", "sender/s", "Arm", '{"what": "news"}')
        self.cure_and_free()

    def test_an_eager_grain_that_leaves_no_note_is_found(self):
        self.set_aside("timer kill", "eager/one", "Ping", grain="eager/one", deaths_max=10)
        self.cure_and_free("eager/one")


if __name__ == "__main__":
    unittest.main()
