"""The commands of `quern` that repair a cluster: parked, drop-subscription, add-layouts and down.

repairs_test.py PROGRAM NODE_PROGRAM
"""

import contextlib
import json
import re
import unittest

from harness import (
    Cluster,
    CommandTest,
    run,
    until,
)

COLOUR = re.compile(r"\x1b\[\d+m")


class ParkedTest(CommandTest):
    def setUp(self):
        self.cluster = Cluster()
        self.addCleanup(self.cluster.close)
        self.variables = {"QUERN_CLUSTER": self.cluster.name}
        self.cluster.start("a")
        self.cluster.start("b", ZOO_DEBTS="yes")
        until("five parked messages", lambda: run("parked", "-o", "jsonl", env=self.variables).stdout.count("\n") == 5)

    def problems(self):
        return [problem["id"] for problem in json.loads(run("check", "--json", env=self.variables).stdout)["problems"]]

    def test_messages_are_listed_replayed_and_discarded(self):
        rows = self.json("parked")["messages"]
        ids = [row["id"] for row in rows if row["source"] == 'work pool "debts"']
        self.assertEqual((len(ids), {(row["node"], row["replayable"]) for row in rows if row["id"] in ids}), (4, {("b", True)}))
        first = self.json("parked", "--limit", "2")
        self.assertEqual([row["id"] for row in first["messages"] + self.json("parked", "--after", first["next"])["messages"]],
                         [row["id"] for row in rows])
        text = self.quern("parked").stdout
        self.assertRegex(text, ids[0] + r' +work pool "debts" .*Withdraw .*too little money; \\x1b\[2J')
        self.assertRegex(text, r'channel "bills.* too little money')
        self.assertNotIn("\x1b", text)
        until("both problems", lambda: self.problems().count("messages_parked") == 2 and "deliveries_blocked" in self.problems())

        self.assertIn("stays parked: too little money", self.quern("parked", "--replay", ids[0], code=1).stderr)
        self.assertIn("is not open on this node", self.quern("parked", "--replay", ids[0], "--node", "a", code=1).stderr)
        self.assertIn("Discarded 1 of 1 message", self.quern("parked", "--discard", ids[3]).stdout)
        self.assertIn(ids[3], self.quern("parked", "--discard", ids[3], code=3).stderr)
        self.assertIn("is not the id", self.quern("parked", "7", code=2).stderr)
        for account in ("owing", "billed", "broke"):
            self.quern("ask", f"account/{account}", "Deposit", '{"cents": 10}')
        self.assertEqual(len(self.json("parked", "--replay", "--all")["ids"]), 4)

        self.assertEqual(self.quern("ask", "account/owing", "Balance").stdout, "3\n")
        until("the job", lambda: self.quern("ask", "account/billed", "Balance").stdout == "5\n")
        self.assertIn("No message is parked", self.quern("parked").stderr)
        until("the end of the problems", lambda: not {"messages_parked", "deliveries_blocked"} & set(self.problems()))


class TopicLogTest(CommandTest):
    def test_check_names_the_subscriptions_that_lag_by_the_whole_log_until_they_are_dropped(self) -> None:
        with contextlib.closing(Cluster()) as cluster:
            cluster.start("a", ZOO_FULL_LOG="yes")

            def problems() -> dict[str, str]:
                report = json.loads(run("check", "--json", env={"QUERN_CLUSTER": cluster.name}).stdout)
                return {problem["id"]: problem["text"] for problem in report["problems"]}

            until("both problems", lambda: {"topic_log_full", "subscription_overtaken"} <= set(problems()))
            self.assertIn('"slow"', problems()["topic_log_full"])
            self.assertIn('"gone"', problems()["subscription_overtaken"])

            self.variables = {"QUERN_CLUSTER": cluster.name}
            for name in ("slow", "gone"):
                self.assertIn(f"Dropped the subscription {name}", self.quern("drop-subscription", name).stdout)
            self.assertIn("has no position", self.quern("drop-subscription", "slow", code=3).stderr)
            until("the end of both", lambda: not {"topic_log_full", "subscription_overtaken"} & set(problems()))


class AddLayoutsTest(CommandTest):
    def test_old_states_can_then_be_read_with_an_inserted_field(self):
        for store in ("nats", "sqlite"):
            with self.subTest(store=store), contextlib.closing(Cluster()) as cluster:
                self.variables = {"QUERN_CLUSTER": cluster.name}
                settings = {"CONTROL_PLANE": "embedded", "DATA": cluster.folder / "data"} if store == "sqlite" else {}

                def release(number, cluster=cluster, settings=settings):
                    for process in cluster.nodes.values():
                        process.terminate()
                        process.wait()
                    cluster.start("a", ZOO_PURSES=number, **settings)

                release(1)
                release(2)
                self.assertIn("Added 300 layouts to 300 states", self.quern("add-layouts", "purse").stdout)
                self.assertIn("Added 0 layouts to 300 states", self.quern("add-layouts", "purse").stdout)
                self.assertIn("no state of the kind prse", self.quern("add-layouts", "prse").stdout)
                release(3)
                self.assertEqual(self.quern("ask", "purse/299", "Deposit", '{"cents": 1}').stdout, "5001\n")


class DownTest(CommandTest):
    def setUp(self):
        self.cluster = Cluster()
        self.addCleanup(self.cluster.close)
        for node in "abc":
            self.cluster.start(node, LEASE="10s", ADMIN_LISTEN="0", PROOF_OF_EXIT="no", ADMIN_WRITABLE="no" if node == "c" else "yes")
        self.variables = {"QUERN_ADMIN_LISTEN": self.cluster.addresses["a"]}
        until("all nodes", lambda: run("check", "--min-nodes", "3", env=self.variables).returncode == 0)

    def test_a_node_that_runs_is_removed_and_joins_again(self):
        for node in "ba":  # a is the node that is asked
            self.assertEqual(self.quern("down", node).stdout, f"{node} is removed.\n")
            until("its return", lambda node=node: "joined the cluster again" in self.cluster.log(node))
            self.assertIn("an operator has taken it down", self.cluster.log(node))
        self.assertRegex(self.cluster.log("a"), "accepted a change.* change=down subject=b")

    def test_exited_is_refused_while_the_node_runs_and_may_be_repeated_afterwards(self):
        self.assertIn("has not exited, because it answers", self.quern("down", "b", "--exited", code=1).stderr)
        self.assertIn("it is the node that was asked", self.quern("down", "a", "--exited", code=1).stderr)
        self.assertIn('no node "bb" is a member', self.quern("down", "bb", code=3).stderr)
        self.assertIn("QUERN_ADMIN_WRITABLE", self.quern("down", "b", "--admin", self.cluster.addresses["c"], code=1).stderr)
        self.cluster.nodes["b"].kill()
        self.cluster.nodes["b"].wait()

        self.assertEqual(self.quern("down", "b", "--exited").stdout, "b is removed.\n")

        self.assertIn("an operator has declared its exit", self.cluster.log("a") + self.cluster.log("c"))
        self.assertEqual(self.quern("down", "b", "--exited").stdout, "b was removed before.\n")

    def test_a_lost_node_is_a_warning_until_it_is_dismissed(self):
        self.cluster.nodes["b"].kill()
        self.cluster.nodes["b"].wait()
        self.quern("down", "b", "--exited")
        until("the report", lambda: "quern dismiss b" in " ".join(run("check", env=self.variables).stdout.split()))
        self.assertIn('no node "a" is reported as lost', self.quern("dismiss", "a", code=3).stderr)
        self.assertIn("QUERN_ADMIN_WRITABLE", self.quern("dismiss", "b", "--admin", self.cluster.addresses["c"], code=1).stderr)

        self.assertEqual(self.quern("dismiss", "B").stdout, "The loss of b is no longer reported.\n")

        until("its end on another node", lambda: '"node_lost"' not in run("check", "--json", "--admin", self.cluster.addresses["c"]).stdout)
        self.assertRegex(self.quern("timeline").stdout, r"(?s)change +b .*dismissal.*evicted +b ")


if __name__ == "__main__":
    unittest.main()
