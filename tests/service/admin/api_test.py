"""Calls each method of the API on real nodes of one cluster."""

import json
import re
import shutil
import signal
import subprocess
import time
import unittest

from nodes import PATIENCE, NodeTest, until


def key_on(asked, node, prefix="k"):
    """Returns the key of an account that is placed on `node`."""
    return next(key for key in (f"{prefix}{i}" for i in range(100)) if asked.get("explain", target=f"account/{key}")["next_node"] == node)


class ListingTest(NodeTest):
    def test_any_node_answers_for_all(self):
        a, b = self.cluster("a", "b", roles="web", labels="gpu=yes")
        a.ask("/clerk", "Fill", {"actors": 3, "grains": 20}, node="b")

        for node in (a, b):
            overview = node.get("overview")
            self.assertEqual([(n["name"], n["state"], n["roles"], n["counts"]["actors"]) for n in overview["nodes"]],
                             [("a", "active", ["web"], 2), ("b", "active", ["web"], 5)])
            self.assertEqual((overview["asked_node"], overview["total"]["grains"], overview["problems"]), (node.name, 20, []))
        self.assertEqual(sum(kind["active"] for kind in b.pages("kinds", "kinds", limit=1) if kind["kind"] == "account"), 20)
        self.assertEqual([n["name"] for n in b.pages("overview", "nodes", limit=1)], ["a", "b"])

    def test_pages_have_each_row_once_and_in_order(self):
        a, _ = self.cluster("a", "b")
        for node in "ab":
            a.ask("/clerk", "Fill", {"actors": 120, "grains": 120, "prefix": node + " <ä>"}, node=node)
        a.ask("/clerk/a <ä>1", "Fill", {"actors": 2})

        keys = [grain["key"] for grain in a.pages("grains", "grains", kind="account", limit=7)]
        children = a.pages("actors", "actors", under="/clerk", children_only="true", limit=7)
        everything = a.pages("actors", "actors", limit=7)

        self.assertEqual(keys, sorted(f"{node} <ä>{i}" for node in "ab" for i in range(120)))
        self.assertEqual([(row["node"], row["path"]) for row in children], sorted((node, f"/clerk/{node} <ä>{i}") for node in "ab" for i in range(120)))
        self.assertEqual([row["children"] for row in children[:3]], [0, 2, 0])
        self.assertEqual((len(everything), len({(row["node"], row["path"]) for row in everything})), (246, 246))
        self.assertEqual([g["key"] for g in a.pages("grains", "grains", kind="account", key_prefix="b <ä>11", limit=3)],
                         ["b <ä>11"] + [f"b <ä>11{i}" for i in range(10)])
        self.assertEqual(len(a.get("grains", limit=100_000)["grains"]), 200)

    def test_a_page_of_long_rows_has_fewer_of_them(self):
        node = self.start("a").serving()
        path = "/clerk"
        for _ in range(8):
            node.ask(path, "Fill", {"actors": 1, "prefix": "x" * 250})
            path += "/" + "x" * 250 + "0"
        node.ask(path, "Fill", {"actors": 200})

        self.assertLess(len(node.get("actors", under=path, limit=200)["actors"]), 150)
        self.assertEqual(len(node.pages("actors", "actors", under=path, limit=200)), 200)

    def test_wrong_requests_say_what_to_write(self):
        a, _ = self.cluster("web-1", "worker")
        self.assertRefused(404, "did you mean worker?", a.get, "actors", node="wxrker")
        self.assertRefused(404, 'no datacenter "eu"', a.get, "actors", datacenter="eu")
        self.assertRefused(404, "did you mean dead-letters?", a.get, "dead_letters")
        self.assertRefused(400, "did you mean limit?", a.get, "actors", limix=3)
        self.assertRefused(400, "a whole number", a.get, "actors", limit=-1)
        self.assertRefused(400, "in UTF-8", a.get, "actors", under=b"\xff")
        self.assertRefused(400, "at most 60000", a.get, "actors", timeout_ms=60_001)
        self.assertRefused(400, "choose from cpu, messages, queued", a.get, "top", sort="size")
        self.assertRefused(400, "no reason of dead letters", a.get, "dead-letters", reason="late")
        self.assertRefused(400, "needs a kind", a.get, "grains", key_prefix="a")
        self.assertRefused(400, "for its fields", a.post, "drain", nod="worker")
        self.assertRefused(405, "takes POST", a.get, "drain")


class RequestTest(NodeTest):
    def test_mistakes_in_the_json_of_a_request_are_explained(self):
        a = self.start("a").serving()
        for request, advice in ((r'{"target": "account/CORP\alice"}', b"backslash twice"), ('{"body": {"n": 5}}', b"as a string")):
            status, answer, _ = a.fetch("/api/v1/ask", "POST", request, {"Content-Type": "application/json"})

            self.assertEqual(status, 400)
            self.assertIn(advice, answer)


class MessageTest(NodeTest):
    def test_json_reaches_grains_and_actors_on_any_node(self):
        a, b = self.cluster("a", "b")
        target = "account/" + key_on(a, "b")

        self.assertFalse(a.get("explain", target=target)["active"])
        self.assertEqual(a.ask(target, "bank.Deposit", {"cents": 5}), {"cents": 5, "node": "b"})
        self.assertEqual(b.ask(target, "deposit")["cents"], 105, "a field that is left out keeps its default")
        self.assertEqual(b.ask(target, "bank::Deposit", {"cents": 0})["cents"], 105)
        a.tell(target, "Deposit", {"cents": 1})
        self.assertEqual(a.ask(target, "Deposit", {"cents": 0})["cents"], 106)
        self.assertEqual(a.ask(target, "Setting", {"key": "</script>\n"}), {"key": "</script>\n", "value": "", "origin": ""})
        self.assertEqual(a.ask(target, "ReadHeader", {"name": "tenant"}, headers={"tenant": "t1"}), "t1")
        self.assertEqual((a.ask(target, "int64", 255), a.ask(target, "double", 0.5)), (255, 0.5))
        self.assertIsNone(a.ask("/clerk", "Spin", node="b"))
        explained = a.get("explain", target=target)
        self.assertEqual((explained["active"], explained["node"], explained["candidates"]), (True, "b", ["a", "b"]))
        self.assertEqual(a.get("explain", target="/only-b")["node"], "b")

    def test_each_change_is_on_the_timeline_with_its_own_target(self):
        a = self.start("a").serving()
        for key in "xyx":
            a.ask("account/" + key, "Deposit")
        a.post("set-log-level", level="off")

        changes = [(e["subject"], e["count"]) for e in a.get("timeline")["events"] if e["type"] == "change"]

        self.assertEqual({subject for subject, _ in changes}, {"account/x", "account/y", "a"})
        a.wait_for("log level off", PATIENCE, "the change that silences the log is logged")

    def test_a_named_actor_needs_no_prefix(self):
        self.assertEqual(self.start("a").serving().get("explain", target="lobby/main")["target"], "quern.named.lobby/main")

    def test_each_example_is_a_valid_body(self):
        node = self.start("a").serving()
        described = node.get("describe", target="account")["messages"]

        self.assertEqual([(m["name"], m["has_reply"], m["example"]) for m in described[:1]], [("bank.Deposit", True, '{"cents": 0}')])
        self.assertIn("int32 cents = 1;", described[0]["definition"])
        for message in described:
            node.post("tell", target="account/x", message=message["name"], body=message["example"])

    def test_wrong_messages_say_what_to_write(self):
        a, _ = self.cluster("a", "b")
        self.assertRefused(404, "did you mean account?", a.ask, "accxunt/x", "Deposit")
        self.assertRefused(404, "did you mean Deposit?", a.ask, "account/x", "Deposti")
        self.assertRefused(400, 'a body looks like {"cents": 0}', a.ask, "account/x", "Deposit", {"cent": 1})
        self.assertRefused(400, "cents", a.ask, "account/x", "Deposit", {"cents": "many"})
        self.assertRefused(400, "the body is no bank.Deposit", a.post, "ask", target="account/x", message="Deposit", body="{cents")
        self.assertRefused(400, "KIND/KEY", a.ask, "account", "Deposit")
        self.assertRefused(400, "KIND/KEY", a.ask, "", "Deposit")
        self.assertRefused(400, "key", a.ask, "account/", "Deposit")
        self.assertRefused(400, "choose from a, b", a.ask, "/clerk", "Sleep")
        self.assertRefused(404, "no node has an actor at /none", a.ask, "/none", "Sleep")
        self.assertRefused(409, "needs a kKind", a.ask, "/only-b", "Spin")
        self.assertRefused(409, "no?", a.ask, "account/x", "Fail", {"why": "no"}, node="b")
        self.assertRefused(403, "expired", a.ask, "account/x", "Fail", {"why": "expired", "unauthenticated": True})
        for name, number in (("int64", 300), ("double", 1e300)):
            self.assertRefused(400, "does not fit", a.ask, "account/x", name, number)
        self.assertRefused(400, "a body looks like 0", a.ask, "account/x", "int64", -1)  # its type is unsigned
        self.assertRefused(429, "the message was handled", a.ask, "account/x", "Repeat", {"bytes": 300_000})
        self.assertRefused(504, "", a.ask, "account/x", "Sleep", {"ms": 30_000}, timeout_ms=100)

    def test_a_benchmark_counts_what_the_grains_have_handled(self):
        a, _ = self.cluster("a", "b")
        result = a.post("bench", target="account/n", message="Deposit", body='{"cents": 1}', keys=4, clients=8, duration_ms=200)

        self.assertEqual((result["failed"], result["answered"]), (0, sum(a.ask(f"account/n{i}", "Deposit", {"cents": 0})["cents"] for i in range(4))))
        self.assertTrue(0 < result["p50_ms"] <= result["p99_ms"] <= result["max_ms"], result)
        self.assertIn("FAILED_PRECONDITION", a.post("bench", target="account/n", message="Fail", duration_ms=1)["first_failure"])
        self.assertRefused(400, "at most 10000", a.post, "bench", target="account/n", message="Deposit", duration_ms=10_001)


class TroubleTest(NodeTest):
    def test_cycles_of_waits_across_nodes_are_found(self):
        a, b = self.cluster("a", "b")
        here, there = key_on(a, "a"), key_on(a, "b")
        a.tell("account/" + here, "SleepThenAsk", {"ms": 3000, "other": there})
        a.tell("account/" + there, "SleepThenAsk", {"ms": 3000, "other": here})
        a.tell("/clerk", "SleepThenAsk", {"ms": 3000, "other": "//b/clerk"}, node="a")
        a.tell("/clerk", "Sleep", {"ms": 50_000}, node="b")

        deadlock = until(lambda: b.problems("deadlock"), "the deadlock")
        waits = until(lambda: (found := b.get("waits")) and sum(bool(w["waits_for"]) for w in found["waits"]) == 3 and found, "all asks")

        self.assertEqual([sorted(cycle["targets"]) for cycle in waits["cycles"]], [sorted(["account/" + here, "account/" + there])])
        self.assertEqual([w["in_cycle"] for w in waits["waits"]], [True, True, False, False])
        self.assertIn(("a", "/clerk", "b", "/clerk"), [(w["node"], w["target"], w["waits_for_node"], w["waits_for"]) for w in waits["waits"]])
        self.assertEqual((len(deadlock), deadlock[0]["severity"]), (1, "CRITICAL"))

    def test_a_stateless_worker_that_asks_its_own_key_is_no_deadlock(self):
        a = self.start("a").serving()
        a.tell("teller/x", "SleepThenAsk", {"other": "x", "kind": "teller", "other_ms": 50_000})

        waits = until(lambda: [w for w in a.get("waits", min_ms=500)["waits"] if w["waits_for"]], "the ask")

        self.assertEqual([(w["target"], w["waits_for"], w["in_cycle"]) for w in waits], [("teller/x", "teller/x", False)])

    def test_stacks_name_the_users_functions(self):
        a, _ = self.cluster("a", "b")
        a.tell("account/sleeper", "Sleep", {"ms": 50_000})
        sleeping = until(lambda: a.get("stack", target="account/sleeper")["stacks"], "the sleeper")
        self.assertRegex("\n".join(sleeping[0]["frames"]), r"(?s)Context::Sleep.*bank::SleepInPlainSight")

        a.tell("/clerk", "Spin", {"ms": 50_000}, node="b")
        held = until(lambda: a.problems("worker_held"), "the report")
        running = until(lambda: a.get("stack", target="/clerk")["stacks"], "the stack")[0]

        self.assertEqual((running["node"], running["running"], running["message"]), ("b", True, "bank::Spin"))
        self.assertIn("bank::SpinInPlainSight", "\n".join(running["frames"]))
        self.assertEqual(held[0]["node"], "b")
        until(lambda: a.get("top")["spots"][0]["target"] == "/clerk", "the hot spot")

    def test_dead_letters_are_grouped_and_advised(self):
        a, _ = self.cluster("a", "b")
        target = "account/" + key_on(a, "b", "<b>")
        for _ in range(3):
            a.tell(target, "Fail", {"why": "<img>"})

        (group,) = until(lambda: (found := a.get("dead-letters"))["total"] == 3 and found["groups"], "three dead letters")

        self.assertEqual((group["node"], group["reason"], group["count"], group["target"]), ("b", "failed", 3, target))
        self.assertIn("<img>?", group["why"])
        self.assertTrue(group["advice"] and a.problems("dead_letters"))
        self.assertEqual(a.get("dead-letters", reason="Full")["groups"], [])

    def test_low_memory_is_a_problem(self):
        a = self.start("a", memory_max="32MiB").serving()
        a.ask("account/x", "Deposit")  # the memory is read only while there are grains
        a.tell("account/x", "Sleep", {"ms": 50_000})

        a.tell("/clerk", "Fill", {"actors": 300_000, "prefix": "ballast"})

        (problem,) = until(lambda: a.problems("memory_low"), "the report")
        self.assertIn("of 32 MiB of memory", problem["text"])
        self.assertIn("QUERN_MEMORY_MAX", problem["advice"])

    def test_an_actor_whose_restarts_are_spent_is_a_problem(self):
        (a,) = self.cluster("a")
        a.ask("/clerk", "Fill", {"actors": 1, "prefix": "frail"})
        a.tell("/clerk/frail0", "Spin", {"ms": -1})
        a.ask("/clerk/frail0", "Sleep")
        self.assertEqual(a.problems("actors_given_up"), [])

        a.tell("/clerk/frail0", "Spin", {"ms": -1})

        (problem,) = until(lambda: a.problems("actors_given_up"), "the report")
        self.assertIn("/clerk/frail0: its supervisor allows only 1 restart", problem["text"])
        self.assertIn("actor_given_up", [event["type"] for event in a.get("timeline")["events"]])

    def test_an_actor_that_was_given_up_is_reported_until_it_is_spawned_again_or_dismissed(self):
        (a,) = self.cluster("a")
        a.ask("/clerk", "Fill", {"actors": 2, "prefix": "frail"})
        for path in ("/clerk/frail0", "/clerk/frail1"):
            a.tell(path, "Spin", {"ms": -1})
            a.ask(path, "Sleep")
            a.tell(path, "Spin", {"ms": -1})
        until(lambda: [p for p in a.problems("actors_given_up") if p["text"].startswith("2 actors")], "both reports")
        until(lambda: not a.get("actors", path="/clerk/frail0")["actors"], "the stop")

        a.ask("/clerk", "Fill", {"actors": 1, "prefix": "frail"})

        until(lambda: [p["subject"] for p in a.problems("actors_given_up")] == ["/clerk/frail1"], "the end of one report")
        self.assertRefused(404, "reports no actor", a.post, "dismiss", subject="/clerk/frail")
        a.post("dismiss", subject="/clerk")
        self.assertEqual(a.problems("actors_given_up"), [])

    def test_a_lost_node_is_reported_after_a_restart_of_all_others_until_it_is_replaced(self):
        shared = {"control_plane": self.broker("shared").url(), "allow_old_nats_server": "yes"}
        a, b = self.cluster("a", "b", **shared)
        b.kill()
        until(lambda: a.problems("node_lost"), "the report")
        a.end(PATIENCE)

        a = self.start("a", **shared).serving()

        until(lambda: [p["subject"] for p in a.problems("node_lost")] == ["b"], "the stored report")
        events = [(e["type"], e["subject"]) for e in a.get("timeline")["events"] if e["type"] != "coordinator"]
        self.assertEqual(events, [("joined", "a"), ("left", "a"), ("evicted", "b"), ("joined", "b"), ("joined", "a")])
        self.start("successor", **shared).serving()
        until(lambda: not a.problems("node_lost"), "the end of the report")

    def test_a_paused_node_is_named_and_a_killed_one_is_on_the_timeline(self):
        a, b, c = self.cluster("a", "b", "c", expected_members=3, lease="1min")
        c.signal(signal.SIGSTOP)
        overview = until(lambda: (found := a.get("overview", timeout_ms=0))["nodes_answered"] == 2 and found, "two answers")
        self.assertEqual([(u["node"], u["why"]) for u in overview["unanswered"]], [("c", "it has not answered in time")])
        self.assertEqual([(p["id"], p["node"]) for p in overview["problems"]], [("unanswered", "c")])
        self.assertRefused(504, "the request may have run", a.post, "drain", node="c", timeout_ms=1)

        c.kill()
        for node in (a, b):
            until(lambda node=node: [p for p in node.get("overview", node=node.name)["problems"] if p["id"] == "node_lost"], "the eviction")

        events = [(e["type"], e["subject"]) for e in b.get("timeline")["events"] if e["type"] != "coordinator"]
        self.assertEqual(events, [("evicted", "c"), ("joined", "c"), ("joined", "b"), ("joined", "a")])
        self.assertEqual([p["id"] for p in b.get("overview")["problems"]], ["members_missing", "node_lost"])

    def test_schedules_that_have_lost_their_last_host_are_a_problem(self):
        url = self.broker().url()
        a = self.start("a", control_plane=url).serving()
        self.assertEqual(a.problems("schedules_unhosted"), [])
        scheduler = self.start("scheduler", control_plane=url).serving()
        until(lambda: a.get("overview")["nodes_answered"] == 2, "both members")
        self.assertEqual(a.problems("schedules_unhosted"), [])

        scheduler.signal(signal.SIGTERM)
        (problem,) = until(lambda: a.problems("schedules_unhosted"), "the problem")
        self.assertIn("SchedulesKind()", problem["advice"])

        scheduler.kill()
        self.start("scheduler", control_plane=url).serving()
        until(lambda: not a.problems("schedules_unhosted"), "the end of the problem")

    def assert_critical_after_a_restart_without_schedules(self, target: str, message: str, text: str, **variables: object) -> None:
        first = self.start("scheduler", **variables).serving()
        first.ask(target, message, {})
        first.end(PATIENCE)

        second = self.start("payer", **variables).serving()

        (problem,) = until(lambda: second.problems("schedules_unhosted"), "the problem")
        self.assertEqual(problem["severity"], "CRITICAL")
        self.assertIn(text, problem["text"])

    def test_stored_schedules_without_a_host_are_critical(self) -> None:
        self.assert_critical_after_a_restart_without_schedules("alarm/a", "Remind", "stored schedules", control_plane=self.broker().url())

    def test_a_stored_wake_up_without_a_host_is_critical(self) -> None:
        self.assert_critical_after_a_restart_without_schedules("payer/a", "Deposit", "stored outboxes", data=self.folder / "data")

    def test_waiting_work_is_not_read_from_a_store_with_a_loss(self) -> None:
        url = self.broker().url()
        scheduler = self.start("scheduler", control_plane=url).serving()
        scheduler.ask("alarm/a", "Remind", {})
        scheduler.end(PATIENCE)
        elsewhere = self.start("payer", control_plane=self.broker("other").url(), data=self.folder / "data").serving()
        until(lambda: list((self.folder / "data").glob("*.census")), "the note of the store")
        elsewhere.end(PATIENCE)

        node = self.start("payer", control_plane=url, data=self.folder / "data").serving()

        (loss,) = until(lambda: node.problems("state_lost"), "the loss")
        self.assertEqual(node.problems("schedules_unhosted"), [])
        node.post("accept-loss", id=loss["advice"].split()[-1])
        until(lambda: node.problems("schedules_unhosted"), "the waiting work")

    def test_a_tick_that_keeps_failing_is_a_problem(self):
        [node] = self.cluster("scheduler")

        node.ask("alarm/a", "Remind", {"fails": True})
        (problem,) = until(lambda: node.problems("schedules_failing"), "the problem")
        node.ask("alarm/a", "Remind", {"fails": False})

        self.assertIn("1 schedule", problem["text"])
        self.assertEqual(node.problems("schedules_failing"), [])

    def test_a_tick_that_is_due_in_the_future_is_refused(self):
        [node] = self.cluster("scheduler")

        self.assertRefused(400, "would drop the ticks", node.tell, "alarm/a", "ScheduleTick", {"name": "ring", "due": "2200-01-01T00:00:00Z"})
        node.tell("alarm/a", "ScheduleTick", {"name": "ring", "due": "2020-01-01T00:00:00Z"})


class SteeringTest(NodeTest):
    def test_a_drained_node_is_not_ready_and_still_answers(self):
        a, b = self.cluster("a", "b")
        a.ask("/clerk", "Fill", {"grains": 20}, node="a")

        drained = a.post("drain", node="b")
        status, body, _ = b.fetch("/ready")

        self.assertEqual((drained["done"], drained["grains"], status, b.fetch("/alive")[0]), (True, 0, 503, 200))
        self.assertEqual([check["name"] for check in json.loads(body)["checks"] if not check["ok"]], ["not_drained"])
        self.assertEqual([node["state"] for node in a.get("overview")["nodes"]], ["active", "drained"])
        self.assertLessEqual({"change", "drained", "grains_moved"}, {event["type"] for event in a.get("timeline")["events"]})
        self.assertRegex(b.said("accepted a change")[0], r'change=drain subject=b by="127.0.0.1:\d+ through a"')
        b.post("drain", undo=True)
        until(lambda: b.fetch("/ready")[0] == 200, "readiness")

    def test_each_node_decides_whether_it_may_be_changed(self):
        url = self.broker().url()
        a, b = self.start("a", control_plane=url).serving(), self.start("b", control_plane=url, admin_writable="no").serving()
        until(lambda: a.get("overview")["nodes_answered"] == 2, "both members")

        self.assertRefused(403, "b is read-only", b.ask, "account/x", "Deposit", node="a")
        self.assertRefused(403, "b is read-only", a.post, "drain", node="b")
        changed = a.post("set-log-level", level="DEBUG", kind="account")

        self.assertEqual([u["node"] for u in changed["unanswered"]], ["b"])
        self.assertEqual([tuple(row.values()) for row in b.pages("log-levels", "levels", limit=1)], [("a", "", "info"), ("a", "account", "debug"), ("b", "", "info")])
        self.assertEqual(len(a.post("set-log-level", level="default", kind="account", node="a")["levels"]), 1)
        self.assertRefused(400, "debug", a.post, "set-log-level", level="loud", node="a")


class HealthTest(NodeTest):
    def test_a_node_that_waits_for_others_has_started_but_is_not_ready(self):
        url = self.broker().url()
        a = self.start("a", control_plane=url, min_members=2).serving()
        self.assertEqual([a.fetch(path)[0] for path in ("/startup", "/ready", "/alive")], [200, 503, 200])

        self.start("b", control_plane=url, min_members=2).serving()
        until(lambda: a.fetch("/ready")[0] == 200, "readiness")

    def test_a_node_without_its_control_plane_is_alive_but_not_ready(self):
        broker = self.broker()
        a = self.start("a", control_plane=broker.url(), lease="2s").serving()

        broker.stop()
        until(lambda: a.fetch("/ready")[0] == 503, "the end of the lease")

        self.assertEqual((a.fetch("/alive")[0], a.problems("not_ready")[0]["severity"]), (200, "CRITICAL"))

    def test_the_first_probe_tells_since_when_the_lease_is_gone(self):
        broker = self.broker()
        a = self.start("a", control_plane=broker.url(), lease="2s").serving()
        broker.stop()
        a.wait_for("fenced: ", PATIENCE, "the lease ends")
        fenced = time.monotonic()
        until(lambda: time.monotonic() > fenced + 0.5, "some time without a probe")

        [failing] = [check for check in json.loads(a.fetch("/ready")[1])["checks"] if not check["ok"]]

        self.assertEqual(failing["name"], "lease")
        self.assertGreaterEqual(failing["failing_for_ms"], 500)

    def test_a_stopping_node_is_not_ready_and_ends_with_open_requests(self):
        a = self.start("a").serving()
        a.tell("/clerk", "Spin", {"ms": 4000})
        idle, asking = a.connection(), a.connection()
        idle.connect()
        asking.request("POST", "/api/v1/ask", json.dumps({"target": "account/x", "message": "Sleep", "body": '{"ms": 3000}', "timeout_ms": 60_000}), {"Content-Type": "application/json"})

        a.signal(signal.SIGTERM)
        until(lambda: a.fetch("/ready")[0] == 503, "the stop")

        self.assertEqual((a.fetch("/alive")[0], a.wait(PATIENCE)), (200, 0))
        idle.close()
        asking.close()

    def test_promtool_accepts_the_metrics(self):
        a, _ = self.cluster("a", "b")
        a.ask("/clerk", "Fill", {"grains": 200}, node="a")
        page = a.fetch("/metrics")[1]

        lint = subprocess.run([shutil.which("promtool") or "promtool", "check", "metrics"], input=page, capture_output=True, check=False)

        self.assertEqual((lint.returncode, lint.stdout + lint.stderr), (0, b""))
        self.assertRegex(page.decode(), r"\nquern_ready 1\n(?s:.*)\nquern_network_sent_messages_total [1-9]")
        self.assertIn(b'quern_cluster_changes_total{event="evicted"} 0\n', page)
        self.assertEqual(re.findall(r"(?m)^\w+", a.fetch("/metrics?name=quern_actors")[1].decode()), ["quern_actors"])


if __name__ == "__main__":
    unittest.main(warnings="ignore")
