"""quern workflows, with real servers and the nodes of workflow_node.cc.

workflows_test.py PROGRAM NODE_PROGRAM [SUITE]
"""

import concurrent.futures
import contextlib
import json
import pathlib
import sqlite3
import subprocess
import threading
import unittest
import urllib.error
import urllib.request

from backup_harness import SERVERS
from harness import ENVIRONMENT, NODE_PROGRAM, CommandTest, run, unique_name, until

ODD_KEYS = ("a/b//c", "100%", " two  words ", "Zoë 名前", "a.b*>", "?x=1&y#z+")
PATIENT = ("--timeout", "30s")
ENDS = ("succeeded", "failed", "cancelled")
DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def setUpModule():
    unittest.addModuleCleanup(SERVERS.close)


class WorkflowsTest(CommandTest):
    def setUp(self):
        self.name = unique_name()
        self.folder = self.temporary_folder()
        self.data = str(self.folder / "data")

    def node(self, store="", extra=None, **settings):
        """Starts a node, which the later calls ask. Returns its process."""
        settings = {"CLUSTER": self.name, "WORKERS": "2", "ALLOW_OLD_NATS_SERVER": "yes", "ADMIN_LISTEN": "127.0.0.1:0",
                    "ADMIN_WRITABLE": "yes", "LEASE": "60s"} | settings
        settings["STATE_STORE" if store.startswith("postgres") else "CONTROL_PLANE" if ":" in store else "DATA"] = store
        env = ENVIRONMENT | {f"QUERN_{name}": value for name, value in settings.items()} | (extra or {})
        log = self.folder / f"{unique_name()}.log"
        with open(log, "w", encoding="utf-8") as errors:
            process = subprocess.Popen([NODE_PROGRAM], env=env, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=errors, text=True)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        with process.stdout:
            line = process.stdout.readline()
        self.assertRegex(line, "^ready ", log.read_text(errors="replace"))
        self.address = line.split()[1].removeprefix("http://")
        return process

    def api(self, method, **fields):
        request = urllib.request.Request(f"http://{self.address}/api/v1/{method}", json.dumps({"timeout_ms": 30_000} | fields).encode(),
                                         {"Content-Type": "application/json"})
        with DIRECT.open(request) as answer:
            return json.load(answer)

    def ask(self, target, message, **body):
        return self.api("ask", target=target, message=message, body=json.dumps(body))

    def workflows(self, *arguments, code=0):
        """Returns all that the command has printed."""
        done = self.quern("workflows", *arguments, *(() if "--timeout" in arguments else PATIENT), "--admin", self.address, code=code)
        return done.stdout + done.stderr

    def rows(self, *arguments):
        return json.loads(self.workflows(*arguments, "-o", "json"))["workflows"]

    def targets(self, *arguments):
        return [row["target"] for row in self.rows(*arguments)]

    def once(self, target, condition):
        return until(f"a state of {target}", lambda: next(filter(condition, self.api("workflows", target=target)["workflows"]), None))

    def ended(self, target):
        return self.once(target, lambda one: one["phase"] in ENDS)

    def finish(self, target, message="Request", **body):
        self.ask(target, message, **({"is_approved": True} if message == "Request" else {}) | body)
        return self.ended(target)

    def waiting(self, target):
        self.ask(target, "Request")
        self.once(target, lambda one: one["phase"] == "waiting" and one["steps"])

    def failing(self, target, **body):
        """Starts a refund whose payment has failed six times, and is due again in an hour."""
        self.ask(target, "Request", trouble="outage", is_approved=True, **body)
        self.once(target, lambda one: one["phase"] == "waiting" and one["steps"] and one["steps"][0]["due_in_ms"] > 60_000)

    def problems(self):
        return json.loads(run("check", "-o", "json", *PATIENT, "--admin", self.address).stdout)["problems"]

    def await_nodes(self, count):
        until("all nodes", lambda: run("check", "--min-nodes", str(count), "--admin", self.address).returncode == 0)


class EndsTest(WorkflowsTest):
    def test_each_end_keeps_its_steps_and_its_result_after_a_restart(self):
        node = self.node(self.data)
        self.finish("refund/paid", trouble="flaky", note="Zoë \x1b[2J")
        self.finish("refund/declined", trouble="declined")
        for key in ("rejected", "withdrawn"):
            self.waiting(f"refund/{key}")
        self.finish("refund/rejected", "Decide", approved=False)
        self.workflows("refund/withdrawn", "--cancel")
        self.ended("refund/withdrawn")
        node.terminate()
        node.wait()
        self.node(self.data)

        def summary(key):
            [one] = self.rows(f"refund/{key}")
            times = [one["started_at_ms"], *(step[at] for step in one["steps"] for at in ("began_at_ms", "ended_at_ms")), one["ended_at_ms"]]
            self.assertEqual(times, sorted(times))
            self.assertGreater(times[0], 0)
            return (one["phase"], one["result_json"] and json.loads(one["result_json"])["outcome"],
                    [(step["name"], step["state"], step["attempts"]) for step in one["steps"]])

        self.assertEqual(summary("paid"), ("succeeded", "Paid", [("pay", "done", 3), ("close", "done", 1)]))
        self.assertEqual(summary("rejected"), ("succeeded", "Rejected", [("approval", "done", 0), ("refuse", "done", 1)]))
        self.assertEqual(summary("withdrawn"), ("cancelled", "Withdrawn", [("approval", "cancelled", 0), ("withdraw", "done", 1)]))
        self.assertEqual(summary("declined"), ("failed", "", [("pay", "failed", 1)]))
        paid = self.workflows("refund/paid")
        self.assertRegex(paid, r"^refund/paid: succeeded.* ended at \d")
        self.assertRegex(paid, r"\npay +step +done +[-\d]+ [:\d]+ +\S+ +3 +UNAVAILABLE: the bank is down")
        self.assertEqual(json.loads(paid.split("Result: ")[1]), {"outcome": "Paid", "note": "Zoë \x1b[2J"})
        self.assertNotIn("\x1b", paid)
        self.assertIn("Error: FAILED_PRECONDITION: the card has expired", self.workflows("refund/declined"))
        self.assertEqual(self.api("grains", kind="refund")["grains"], [])

    def test_the_problems_of_workflows_outlast_a_crash(self):
        node = self.node(self.data)
        self.failing("refund/failing")
        self.ask("refund/stalled", "Request", trouble="bug", is_approved=True)
        self.once("refund/stalled", lambda one: one["phase"] == "stalled")
        node.kill()
        node.wait()

        self.node(self.data)

        until("both problems", lambda: {"workflows_failing", "workflows_stalled"} <= {problem["id"] for problem in self.problems()})

    def test_a_list_names_the_parallel_step_that_has_stalled(self):
        self.node()
        self.ask("tally/a", "Count", at_once=5, stalls_at=2)
        self.once("tally/a", lambda one: one["phase"] == "stalled")

        self.assertRegex(self.workflows(), r'\ntally/a +stalled +\S+ +all 2/5 ')

    def test_only_a_port_that_shows_states_shows_results(self):
        self.node(SERVERS.nats(), NODE="open")
        opened = self.address
        self.finish("refund/a", note="a secret")
        self.node(SERVERS.nats(), NODE="closed", ADMIN_WRITABLE="no")
        self.await_nodes(2)

        closed = self.address
        for asked, other in ((closed, "open"), (opened, "closed")):
            self.address = asked
            for options in (("--node", other), ("--node", "closed", "-o", "json")):
                self.assertNotIn("a secret", self.workflows("refund/a", *options) + self.workflows(*options))
            self.assertRegex(self.workflows("refund/a", "--node", other), "(?s)close +step +done.*QUERN_ADMIN_WRITABLE=yes")
            with self.assertRaisesRegex(urllib.error.HTTPError, "403") as refusal:
                self.api("workflow-result", target="refund/a", node=other)
            refusal.exception.close()

        def reads():
            return [event["subject"] for event in self.api("timeline")["events"] if "read the result" in event["text"]]

        self.assertEqual(reads(), [])
        self.assertIn("a secret", self.workflows("refund/a"))
        self.assertEqual(reads(), ["refund/a"])

    def test_all_steps_of_a_long_workflow_are_shown(self):
        self.node()
        self.finish("tally/long", "Count", steps=230)
        self.finish("tally/wordy", "Count", steps=60, error="<" * 1000)  # JSON takes six bytes for each
        self.finish("tally/wide", "Count", at_once=100)

        for key, count in (("long", 230), ("wordy", 60)):
            [one] = self.rows(f"tally/{key}")
            self.assertEqual(([step["name"] for step in one["steps"]], int(json.loads(one["result_json"]))), ([f"step {i}" for i in range(count)], count))
        self.assertRegex(self.workflows("tally/wide"), r"all +steps +done \(100 of 100 ended, 0 failed\)")

    def test_a_result_that_is_too_large_hides_no_step(self):
        self.node()
        self.finish("refund/a", note="n" * 125_000)

        self.assertRegex(self.workflows("refund/a", code=1), "(?s)close +step +done.*the result of refund/a is too large to show")


class ChangesTest(WorkflowsTest):
    def setUp(self):
        super().setUp()
        self.node()

    def test_a_cancellation_ends_a_wait_or_the_retries_of_a_step(self):
        self.waiting("refund/a")
        self.failing("refund/b", may_cancel_payment=True)

        for target in ("refund/a", "refund/b"):
            self.assertEqual(self.rows(target)[0]["why_no_cancel"], "")
            self.assertIn(f"{target} is cancelled: its wait has ended", self.workflows(target, "--cancel"))
            self.assertEqual(self.ended(target)["phase"], "cancelled")
            self.assertIn("this one has changed nothing", self.workflows(target, "--cancel"))
        self.assertEqual([(step["state"], step["attempts"]) for step in self.rows("refund/b")[0]["steps"]], [("cancelled", 6)])
        self.assertRegex(self.workflows("--phase", "cancelled"), r"\nrefund/b +cancelled +\S+ +pay +6 +UNAVAILABLE: the bank is down")

    def test_a_change_without_an_effect_fails_with_the_reason(self):
        self.finish("refund/ended")
        self.waiting("refund/waits")

        for key, change, reason in (("ended", "cancel", "ended"), ("ended", "retry", "ended"), ("waits", "retry", "no failing step")):
            with self.subTest(key=key, change=change):
                self.assertRegex(self.rows(f"refund/{key}")[0][f"why_no_{change}"], reason)
                self.assertRegex(self.workflows(f"refund/{key}", f"--{change}", code=1), f"refund/{key} was not (cancelled|retried): .*{reason}")
        self.assertIn("no workflow with this key", self.workflows("refund/none", "--cancel", code=3))
        self.assertIn("is no kind of workflows", self.workflows("wallet/a", "--cancel", code=2))
        self.assertIn("leave it out", self.workflows("refund/waits", "--cancel", "--phase", "failing", code=2))

    def test_a_cancellation_during_a_step_is_reported_as_stored(self):
        self.ask("refund/a", "Request", trouble="slow", is_approved=True)
        running = self.once("refund/a", lambda one: one["steps"])
        self.assertEqual(([(step["name"], step["state"]) for step in running["steps"]], running["why_no_cancel"]), ([("pay", "running")], ""))

        self.assertIn("is not cancelled yet", self.workflows("refund/a", "--cancel", "--timeout", "3s", code=4))

        self.assertIn("A cancellation is stored", self.workflows("refund/a"))
        self.ask("wallet/a", "Mend")
        self.assertEqual(self.ended("refund/a")["phase"], "cancelled")

    def test_a_step_that_is_not_cancellable_is_not_reported_as_cancelled(self):
        self.failing("refund/a")
        self.assertIn('"pay" is not cancellable', self.rows("refund/a")[0]["why_no_cancel"])

        self.assertRegex(self.workflows("refund/a", "--cancel", "--timeout", "3s", code=4), "is not cancelled yet: its failing step cannot")

        self.ask("wallet/a", "Mend")
        self.workflows("refund/a", "--retry")
        self.assertEqual(self.ended("refund/a")["phase"], "succeeded")

    def test_a_failing_workflow_is_a_problem_until_its_retry_succeeds(self):
        self.waiting("refund/other")
        self.failing("refund/a")

        [problem] = until("a problem", self.problems)
        self.assertEqual((problem["id"], problem["text"]), ("workflows_failing", "a step keeps failing in 1 workflow of refund"))
        listed = self.workflows(*problem["advice"].split("quern workflows ")[1].split())
        self.assertRegex(listed, r"^WORKFLOW.*\nrefund/a +failing +\S+ +pay +6 +UNAVAILABLE: the bank is down.*\n$")

        self.ask("wallet/a", "Mend")
        self.assertIn("refund/a runs again", self.workflows("refund/a", "--retry"))
        self.assertEqual(self.ended("refund/a")["steps"][0]["attempts"], 7)
        until("no problem", lambda: not self.problems())

    def test_a_lasting_overload_is_a_problem_until_it_ends(self):
        calm = threading.Event()

        def press():
            while not calm.is_set():
                with contextlib.suppress(urllib.error.HTTPError):
                    self.api("ask", target="wallet/hot", message="Audit", body="{}", timeout_ms=400)

        def overloads():
            return [problem["text"] for problem in self.problems() if problem["id"] == "overloaded"]

        with concurrent.futures.ThreadPoolExecutor(6) as callers, contextlib.ExitStack() as at_the_end:
            at_the_end.callback(calm.set)
            for _ in range(6):
                callers.submit(press)
            self.assertRegex(until("the problem", overloads)[0], r"refused asks .* for \d+ s, such as those to wallet/hot")

        until("its end", lambda: not overloads())

    def test_a_stalled_workflow_is_retried(self):
        self.ask("refund/a", "Request", trouble="bug", is_approved=True)
        self.assertEqual(self.once("refund/a", lambda one: one["phase"] == "stalled")["why_no_retry"], "")
        self.assertEqual(self.targets("--phase", "stalled"), ["refund/a"])
        self.ask("wallet/a", "Mend")

        self.workflows("refund/a", "--retry")

        self.assertEqual(self.ended("refund/a")["phase"], "succeeded")


class ListsTest(WorkflowsTest):
    def pages(self, **fields):
        def page(after):
            try:
                return self.api("workflows", **fields, after=after)
            except urllib.error.HTTPError as error:
                error.close()
                self.assertIn(error.code, (503, 504))  # a loaded machine may miss a short timeout
                return None

        pages = [until("a page", lambda: page(""))]
        while pages[-1]["next"]:
            pages.append(until("a page", lambda: page(pages[-1]["next"])))
        return pages

    def check(self, store, **options):
        self.node(store, **options)
        refunds = [f"refund/{key}" for key in ODD_KEYS]
        tallies = ["tally/2", "tally/1", "tally/3"]
        for target in refunds:
            self.finish(target)
        for target in tallies:
            self.finish(target, "Count")
        self.failing("refund/failing")
        self.ask("refund/unstarted", "Decide")
        everything = sorted([*refunds, *tallies, "refund/failing"])

        for limit in (1, 4, 10):
            pages = self.pages(limit=limit)
            self.assertCountEqual([row["target"] for page in pages for row in page["workflows"]], everything)
            self.assertEqual(len(pages), -(-len(everything) // limit))
        self.assertCountEqual(self.targets(" Tally"), tallies)
        self.assertCountEqual(self.targets("refund", "--phase", "Succeeded "), refunds)
        self.assertEqual(self.targets("--phase", "failing"), ["refund/failing"])
        self.assertEqual([self.targets(target) for target in refunds], [[target] for target in refunds])
        self.assertEqual(json.loads(self.rows("tally/1")[0]["result_json"]), 0)
        first = json.loads(self.workflows("--limit", "7", "-o", "json"))
        self.assertCountEqual([row["target"] for row in first["workflows"]] + self.targets("--after", first["next"]), everything)

    def test_memory(self):
        self.check("")

    def test_sqlite(self):
        self.check(self.data)

    def test_nats(self):
        self.check(SERVERS.nats())

    def test_etcd(self):
        self.check(SERVERS.etcd())

    def test_postgres(self):
        self.check(SERVERS.postgres())

    def test_a_catalog_of_the_program(self):
        self.check("", extra={"TALLY_STORE": "catalog"})

    def test_a_store_without_a_catalog_is_named_and_hides_no_other(self):
        self.node(extra={"TALLY_STORE": "opaque"})
        self.finish("refund/a")

        self.assertRegex(self.workflows(code=4), "(?s)refund/a +succeeded.*quern ask tally/KEY DescribeWorkflow")
        self.assertIn("is no quern::StateCatalog", self.workflows("tally/a", code=1))

    def test_a_page_on_nats_continues_although_its_last_workflow_has_changed(self):
        self.node(SERVERS.nats())
        targets = [f"refund/{key}" for key in "dbeac"]
        for target in targets:
            self.waiting(target)
        first = self.api("workflows", limit=2)
        seen = [row["target"] for row in first["workflows"]]

        self.finish(seen[-1], "Decide")

        self.assertEqual({*seen, *self.targets("--after", first["next"])}, set(targets))

    def multiply(self, copies):
        """Stores so many ended workflows before a failing one, and one whose record is damaged behind it."""
        node = self.node(self.data)
        self.finish("refund/a")
        self.failing("refund/failing")
        node.terminate()
        node.wait()
        with contextlib.closing(sqlite3.connect(pathlib.Path(self.data, "state.db"))) as database, database:
            others = ", ".join(column[1] for column in database.execute("PRAGMA table_info(grain_state)") if column[1] != "key")
            database.execute(f"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i <= ?) INSERT INTO grain_state (key, {others}) "
                             f"SELECT CASE WHEN i > ? THEN 'z' ELSE printf('a%07d', i) END, {others} FROM n, grain_state "
                             "WHERE kind = 'refund' AND key = 'a'",
                             (copies, copies))
            database.execute("UPDATE grain_state SET data = x'ff' WHERE key = 'z'")
        self.node(self.data)

    def test_a_page_reads_what_it_returns_and_a_search_continues(self):
        self.multiply(30_000)

        pages = self.pages(phase="failing", timeout_ms=100)

        self.assertGreater(len(pages), 1)
        self.assertEqual([row["target"] for page in pages for row in page["workflows"]], ["refund/failing"])
        self.assertEqual(sum(page["searched"] for page in pages), 30_003)
        late = self.api("workflows", after=pages[0]["next"], limit=5)
        self.assertEqual((late["searched"], late["workflows"][0]["target"]), (5, f"refund/a{pages[0]['searched']:07}"))
        self.assertEqual(self.targets("--phase", "failing"), ["refund/failing"])
        self.assertIn("There are more than these 200 rows", self.workflows())

    def test_a_damaged_record_is_listed(self):
        self.multiply(1)

        self.assertRegex(self.workflows(), r"refund/failing +failing.*\nrefund/z +unreadable .*does not parse")

    def test_mistakes_are_explained(self):
        self.node()

        for arguments, code, says in (
            (["wallet"], 2, '"wallet" is no kind of workflows: choose from refund, tally'), (["wallet/a"], 2, "is no kind of workflows"),
            (["refunds"], 3, "did you mean refund?"), (["refunds/a"], 3, "did you mean refund?"), (["refund/a"], 3, "no workflow with this key"),
            (["refund/"], 2, "key"), (["--phase", "canceled"], 2, "did you mean cancelled?"), (["--after", "50"], 2, "not from an earlier answer"),
            (["--dc", "mars"], 3, "mars"), (["refund"], 0, "No such workflow is stored."),
        ):
            with self.subTest(arguments):
                self.assertIn(says, self.workflows(*arguments, code=code))

    def test_a_node_lists_the_workflows_that_only_others_host(self):
        self.node(SERVERS.nats(), NODE="host", STATE_STORE=SERVERS.postgres())
        self.finish("refund/a")
        self.node(SERVERS.nats(), {"NO_WORKFLOWS": "yes"}, NODE="front", STATE_STORE=SERVERS.postgres())
        self.await_nodes(2)

        self.assertEqual(self.targets(), ["refund/a"])
        self.assertIn('"outcome": "Paid"', self.workflows("refund/a"))

    def test_each_datacenter_lists_its_own_workflows_and_the_global_ones(self):
        for name in ("west", "east"):
            self.node(SERVERS.nats(), DATACENTER=name, GLOBAL_CONTROL_PLANE=SERVERS.nats("global"))
            self.finish(f"tally/{name}", "Count")
        self.await_nodes(2)
        self.failing("refund/a")

        self.assertCountEqual(self.targets(), ["refund/a", "tally/east"])
        self.assertCountEqual(self.targets("--dc", "West"), ["refund/a", "tally/west"])
        self.assertIn("Result: 0", self.workflows("tally/west", "--dc", "west"))
        advice = until("a problem", lambda: [one["advice"] for one in self.problems() if one["id"] == "workflows_failing"])
        self.assertEqual(advice, ["See the error with: quern workflows refund --phase failing --dc west"])


if __name__ == "__main__":
    unittest.main()
