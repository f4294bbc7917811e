"""Calls the API on real nodes of two datacenters."""

import contextlib
import os
import shutil
import signal
import unittest

from nodes import PATIENCE, NodeTest, Refused, until


class DatacentersTest(NodeTest):
    def setUp(self):
        super().setUp()
        shared = self.broker("global").url()
        self.us = self.cluster("n1", "n2", datacenter="us", global_control_plane=shared, region="ohio", lease="1min")
        self.eu = self.cluster("n1", "n2", datacenter="eu", global_control_plane=shared, lease="1min")
        for node in self.us + self.eu:
            until(lambda node=node: node.get("overview")["nodes_answered"] == 4, "both datacenters")

    def test_any_node_answers_for_both(self):
        us = self.us[1]
        overview = us.get("overview")
        self.assertEqual([node["name"] for node in overview["nodes"]], ["eu/n1", "eu/n2", "us/n1", "us/n2"])
        self.assertEqual([(d["name"], d["region"], d["state"], d["nodes_answered"], d["round_trip_ms"] > 0) for d in overview["datacenters"]],
                         [("eu", "", "active", 2, True), ("us", "ohio", "active", 2, False)])

        home = "eu/" + us.ask("account/eu-anna", "Deposit")["node"]
        self.assertEqual(us.get("explain", target="account/eu-anna")["node"], home)
        self.assertEqual([grain["node"] for grain in us.get("grains")["grains"]], [home])
        self.assertEqual({row["node"] for row in us.get("actors", datacenter="eu")["actors"]}, {"eu/n1", "eu/n2"})
        self.assertEqual({row["node"] for row in us.get("actors", node="n1")["actors"]}, {"us/n1"})
        self.assertEqual(us.post("ask", target="/clerk", message="Sleep", node="eu/n2")["sent_by"], "eu/n2")
        self.assertEqual(us.get("explain", target="/only-n2", datacenter="eu")["node"], "eu/n2")
        self.assertEqual(us.post("drain", node="eu/n2")["node"], "eu/n2")
        self.assertRefused(404, 'no node "n3" in eu', us.get, "actors", node="eu/n3")
        self.assertRefused(404, "choose from us, eu", us.get, "actors", node="asia/n1")
        self.assertRefused(400, "name it", us.post, "drain", datacenter="eu")
        self.assertIn(b'quern_datacenter_up{name="eu"} 1\n', us.fetch("/metrics")[1])

    def test_a_node_of_another_datacenter_is_taken_down(self):
        def is_removed():
            with contextlib.suppress(Refused):  # the gateway may be the node that is removed
                return self.us[0].post("down", node="eu/n2", incarnation=begun["incarnation"])["done"]

        self.assertRefused(409, "it has not exited", self.us[0].post, "down", node="eu/n2", exited=True)
        self.assertRefused(400, "the node is missing", self.us[0].post, "down", datacenter="eu")
        self.assertRefused(404, 'no node "eu/n3"', self.us[0].post, "down", node="eu/n3")
        begun = self.eu[0].post("down", node="eu/n2")

        until(is_removed, "the removal")
        self.eu[1].wait_for("an operator has taken it down", PATIENCE, "the node learns why")
        self.assertEqual(self.us[1].said("evicted from"), [])

    def test_a_silent_gateway_is_replaced_and_a_lost_datacenter_is_named(self):
        def silent():
            return [row["node"] for row in self.us[0].get("overview", timeout_ms=1000)["unanswered"]]

        for paused in self.eu:
            paused.signal(signal.SIGSTOP)
            until(lambda paused=paused: silent() == ["eu/" + paused.name], "the other gateway")
            paused.signal(signal.SIGCONT)
        for node in self.eu:
            node.kill()

        until(lambda: silent() == ["eu/"], "the loss")


class RetirementTest(NodeTest):
    def setUp(self):
        super().setUp()
        self.common = {"global_control_plane": self.broker("global").url(), "lease": "1min"}
        self.us_plane = self.broker("us").url()
        self.us = self.start("n1", datacenter="us", control_plane=self.us_plane, **self.common).serving()

    def eu_as_seen_from_us(self):
        return [(row["state"], row["nodes"]) for row in self.us.get("datacenters")["datacenters"] if row["name"] == "eu"]

    def test_a_datacenter_whose_nodes_stop_together_is_inactive(self):
        eu = self.cluster("n1", "n2", "n3", datacenter="eu", **self.common)
        until(lambda: self.eu_as_seen_from_us() == [("active", 3)], "the record")

        for node in eu:
            node.signal(signal.SIGTERM)

        until(lambda: self.eu_as_seen_from_us() == [("inactive", 0)], "the last record")

    def test_the_schedules_of_a_drained_datacenter_are_a_problem(self):
        self.cluster("n1", datacenter="eu", **self.common)
        scheduler = self.start("scheduler", datacenter="us", control_plane=self.us_plane, **self.common).serving()
        until(lambda: self.eu_as_seen_from_us() == [("active", 1)], "the record")
        scheduler.post("ask", target="alarm/anna", message="Remind", body="{}", timeout_ms=30000)
        self.assertEqual(self.us.problems("schedules_left"), [])

        self.us.post("drain-datacenter", name="us", to="eu")

        [problem] = until(lambda: self.us.problems("schedules_left"), "the problem")
        self.assertEqual(problem["node"], "us/scheduler")
        self.assertIn("it keeps 1 schedule", problem["text"])


class GlobalControlPlaneTest(NodeTest):
    def test_a_node_that_alone_lacks_it_is_not_ready(self):
        shared = self.broker("global")
        shared.stop()
        users = 'authorization { users = [{user: "n1", password: "one"}, {user: "n2", password: "%s"}] }'
        shared.write(users % "two")
        shared.start()
        common = {"datacenter": "us", "control_plane": self.broker().url(), "lease": "6s"}
        n1 = self.start("n1", global_control_plane=shared.url("n1:one@"), **common).serving()
        n2 = self.start("n2", global_control_plane=shared.url("n2:two@"), **common).serving()

        shared.write(users % "changed")
        shared.process.signal(signal.SIGHUP)

        until(lambda: b"cannot reach the global control plane" in n2.fetch("/ready")[1], "the failure of /ready")
        until(lambda: [(p["node"], p["severity"]) for p in n1.problems("not_ready")] == [("us/n2", "CRITICAL")], "the problem")

    def test_an_outage_leaves_nodes_ready_and_lost_writes_are_a_problem_until_the_recovery(self):
        # nats-server 2.9.10 sometimes crashes in jsMsgGetRequest while the node creates the lost streams again.
        shared = self.broker("global", os.environ.get("CURRENT_NATS_SERVER"))
        [node] = self.cluster("n1", datacenter="us", global_control_plane=shared.url(), lease="6s")

        shared.stop()
        until(lambda: node.problems("global_plane_away"), "the outage")
        until(lambda: node.fetch("/ready")[0] == 200, "a ready node")

        shutil.rmtree(self.folder / "global/jetstream")
        shared.start()
        [problem] = until(lambda: node.problems("global_writes_lost"), "the loss")
        self.assertIn("continue by themselves", problem["advice"])
        self.assertEqual(node.problems("home_unserved"), [])
        until(lambda: not node.problems("global_writes_lost"), "the recovery")
        until(lambda: node.fetch("/ready")[0] == 200, "a ready node")


if __name__ == "__main__":
    unittest.main(warnings="ignore")
