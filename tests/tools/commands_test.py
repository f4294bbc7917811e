"""Drives each command against real nodes.

commands_test.py PROGRAM NODE_PROGRAM
"""

import json
import os
import re
import shutil
import signal
import subprocess
import unicodedata
import unittest

from harness import (
    COMMANDS,
    ENVIRONMENT,
    NODE_PROGRAM,
    PROGRAM,
    Cluster,
    ClusterTest,
    CommandTest,
    Terminal,
    run,
    unique_name,
    until,
)

COLOUR = re.compile(r"\x1b\[\d+m")


def columns_of(line):
    return sum(2 if unicodedata.east_asian_width(c) == "W" else 1 for c in COLOUR.sub("", line))


class ListsTest(ClusterTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        run("ask", "/keeper", "Open", '{"prefix": "p", "count": 450}', "--node", "a", "--timeout", "50s", env=cls.variables).check_returncode()

    def test_members(self):
        self.assertRegex(self.quern("members").stdout, r"^NODE +STATE .*\na +active\* .*\nb +active .*\n$")
        rows = [json.loads(line) for line in self.quern("members", "-o", "jsonl").stdout.splitlines()]
        self.assertEqual({row["name"]: row["pid"] for row in rows}, {name: node.pid for name, node in self.cluster.nodes.items()})
        self.assertEqual([node["name"] for node in self.json("members", "--node", "b")["nodes"]], ["b"])

    def test_kinds_count_the_grains(self):
        counts = re.findall(r"^account +[ab] +grains +(\d+)$", self.quern("kinds").stdout, re.MULTILINE)
        self.assertEqual(sum(map(int, counts)), len(self.json("grains", "account", "--limit", "0")["grains"]))

    def test_grains_are_joined_from_pages(self):
        keys = sorted(f"p{i}" for i in range(450))
        self.assertEqual([grain["key"] for grain in self.json("grains", "account/p", "--limit", "0")["grains"]], keys)
        lines = self.quern("grains", "account/p", "--limit", "0", "-o", "jsonl").stdout.splitlines()
        self.assertEqual([json.loads(line)["key"] for line in lines], keys)

        first = self.json("grains", "account/p", "--limit", "230")
        rest = self.json("grains", "account/p", "--limit", "0", "--after", first["next"])
        self.assertEqual([grain["key"] for grain in first["grains"] + rest["grains"]], keys)
        done = self.quern("grains", "account/p", "--limit", "3")
        self.assertEqual([line.split()[0] for line in done.stdout.splitlines()], ["GRAIN", "account/p0", "account/p1", "account/p10"])
        self.assertIn("--limit 0", done.stderr)

    def test_actors(self):
        self.quern("ask", "/keeper", "Hire", '{"name": "cook"}', "--node", "b")
        self.quern("ask", "/keeper/cook", "Hire", '{"name": "help"}')
        self.assertRegex(self.quern("actors", "--node", "a").stdout, r"\n/keeper +a .*zoo::Keeper\n")
        self.assertEqual([actor["path"] for actor in self.json("actors", "/keeper")["actors"]], ["/keeper/cook", "/keeper/cook/help"])
        self.assertEqual([actor["path"] for actor in self.json("actors", "keeper/", "--children")["actors"]], ["/keeper/cook"])

    def test_explain_activates_nothing(self):
        node = self.json("grains", "account/p449")["grains"][0]["node"]
        self.assertRegex(self.quern("explain", "account/p449").stdout, rf"STATE +active\nNODE +{node}\n(.*\n)*WHY +\w")
        self.assertIn("not active", self.quern("explain", "account/absent").stdout)
        self.assertIn("No such grain is active", self.quern("grains", "account/absent").stderr)

    def test_config_names_the_origin(self):
        self.assertRegex(self.quern("config", "--node", "b").stdout, r"\n\S*lease +.*QUERN_LEASE.* +\S")
        changed = self.json("config", "--changed")["settings"]
        self.assertLess(0, len(changed))
        self.assertLess(len(changed), len(self.json("config")["settings"]))

    def test_check_in_each_format(self):
        self.assertRegex(self.quern("check").stdout, rf"^OK: {self.cluster.name} has 2 nodes")
        self.assertRegex(self.quern("check", "-o", "nagios").stdout, r"^QUERN OK - .* \| nodes=2 unanswered=0 grains=\d+ actors=\d+\n$")
        self.assertEqual(self.quern("check", "--ready").stdout + self.quern("check", "--alive").stdout, "OK: ready\nOK: alive\n")
        self.assertEqual(self.json("check", "--min-nodes", "3", code=5)["status"], "CRITICAL")
        self.quern("check", "--min-nodes", "3", "-o", "nagios", code=2)
        metrics = self.quern("check", "--min-nodes", "3", "-o", "prometheus").stdout
        self.assertIn(f'quern_check_status{{cluster="{self.cluster.name}"}} 2\n', metrics)
        if shutil.which("promtool"):
            subprocess.run(["promtool", "check", "metrics"], input=metrics, text=True, check=True)

    def test_wrong_names_are_not_found(self):
        for name, arguments in COMMANDS.items():
            with self.subTest(name):
                wrong = ["nowhere"] if name == "drain" else [*arguments, "--node", "nowhere"]
                self.assertIn("nowhere", self.quern(name, *wrong, code=3).stderr)
        for arguments, says in (
            (["grains", "accoont"], "account"), (["explain", "accoont/a"], "accoont"), (["describe", "accoont"], "accoont"),
            (["describe", "account", "Depsit"], 'Did you mean "Deposit"'), (["ask", "accoont/a", "Balance"], "accoont"),
            (["ask", "account/a", "Balanse"], "Balance"), (["tell", "/nobody", "Note"], "/nobody"), (["bench", "accoont/a", "Balance"], "accoont"),
            (["members", "--dc", "mars"], "mars"), (["actors", "/nobody"], "/nobody"), (["stack", "/nobody"], "/nobody"),
            (["stack", "accoont/a"], 'Did you mean "account"'),
        ):
            with self.subTest(arguments):
                self.assertIn(says, self.quern(*arguments, code=3).stderr)

    def test_a_closed_pipe_ends_each_command_silently(self):
        reader, writer = os.pipe()
        os.close(reader)
        self.addCleanup(os.close, writer)
        for name, arguments in COMMANDS.items():
            with self.subTest(name):
                self.assertEqual(self.quern(name, *arguments, "-o", "json", stdout=writer, code=-signal.SIGPIPE).stderr, "")
        ignored = self.quern("grains", "--limit", "0", "-o", "jsonl", stdout=writer, restore_signals=False, code=128 + signal.SIGPIPE)
        self.assertEqual(ignored.stderr, "")

    def test_a_full_disk_is_an_error(self):
        with open("/dev/full", "w", encoding="utf-8") as full:
            self.assertIn("cannot write", self.quern("members", stdout=full, code=1).stderr)

    def test_only_a_terminal_gets_colours(self):
        self.assertRegex(self.on_terminal("members", *self.PATIENT), COLOUR)
        self.assertNotIn("\x1b", self.on_terminal("members", env={"NO_COLOR": "1"}))
        self.assertNotIn("\x1b", self.on_terminal("members", env={"TERM": "dumb"}))
        self.assertNotIn("\x1b", self.on_terminal("members", "-o", "json", *self.PATIENT))


class MessagesTest(ClusterTest):
    def test_ask_takes_its_body_from_an_argument_a_file_or_a_pipe(self):
        file = self.temporary_folder() / "body.json"
        file.write_bytes(b'\xef\xbb\xbf{\r\n  "cents": 20\r\n}\r\n')
        self.assertEqual(self.quern("ask", "account/ada", "Deposit", '{"cents": 500}').stdout, "500\n")
        self.assertEqual(self.quern("ask", "account/ada", "zoo.Deposit", f"@{file}").stdout, "520\n")
        self.assertEqual(self.quern("ask", "account/ada", "Deposit", "-", input='{"cents": 3}').stdout, "523\n")
        self.assertEqual(self.json("ask", "account/ada", "Balance", "--node", "b")["sent_by"], "b")

    def test_ask_with_protobuf_and_with_a_header(self):
        reply = self.quern("ask", "library/x", "Book", '{"title": "Émile", "authors": ["a", "b"]}').stdout
        self.assertEqual(json.loads(reply), {"title": "Émile", "authors": 2})
        self.assertEqual(self.quern("ask", "account/h", "Header", '{"name": "tenant"}', "--header", "tenant=7").stdout, '"7"\n')

    def test_tell_is_handled(self):
        self.assertEqual(self.quern("tell", "account/bob", "Note", '{"text": "call back"}').stdout, "")
        until("the note", lambda: self.quern("ask", "account/bob", "LastNote").stdout == '"call back"\n')

    def test_failures_have_their_exit_codes(self):
        self.assertIn("too little money", self.quern("ask", "account/eve", "Withdraw", '{"cents": 1}', code=1).stderr)
        self.assertIn("cnets", self.quern("ask", "account/eve", "Deposit", '{"cnets": 1}', code=2).stderr)
        self.assertIn("cents", self.quern("ask", "account/eve", "Deposit", '{"cents": "many"}', code=2).stderr)
        self.assertIn("too large", self.quern("tell", "account/eve", "Note", "-", input=json.dumps({"text": "x" * 900_000}), code=2).stderr)
        self.assertIn("may or may not", self.quern("ask", "account/sleepy", "Nap", "--timeout", "200ms", code=4).stderr)

    def test_describe_prints_a_command_that_works(self):
        self.assertRegex(self.quern("describe", "account").stdout, r'\nzoo.Deposit +ask +\{"cents": ?0\}\n(.*\n)*zoo.Note +tell')
        self.assertIn("zoo.Hire", self.quern("describe", "/keeper", "--node", "a").stdout)
        text = self.quern("describe", "library", "Book").stdout
        self.assertIn("repeated string authors", text)
        subprocess.run(["sh", "-c", f'"$0"{text.splitlines()[-1].removeprefix("quern")}', PROGRAM], env=ENVIRONMENT | self.variables,
                       capture_output=True, check=True)

    def test_odd_text_stays_text(self):
        odd = "odd\x1b[2J\n\u202e'$(x)"
        self.quern("tell", "account/noted", "Note", json.dumps({"text": odd}))
        until("the note", lambda: json.loads(self.quern("ask", "account/noted", "LastNote").stdout) == odd)
        key = "odd\u202e'$(x)"  # a key cannot have the other characters
        self.quern("ask", f"account/{key}", "Balance")

        shown = r"odd\x1b[2J\n\u202e'$(x)"
        self.assertIn(shown, self.quern("ask", "account/noted", "Withdraw", '{"cents": 1}', code=1).stderr)
        self.assertIn(r"account/odd\u202e'$(x) ", self.quern("grains", "account/odd").stdout)
        self.assertEqual(self.json("grains", "account/odd")["grains"][0]["key"], key)

    def test_bench_sends_as_many_as_it_reports(self):
        result = self.json("bench", "account/bench-", "Deposit", '{"cents": 1}', "--keys", "3", "--clients", "4", "--duration", "300ms")
        self.assertGreater(result["answered"], 0)
        self.assertEqual(sum(int(self.quern("ask", f"account/bench-{i}", "Balance").stdout) for i in range(3)), result["answered"])
        failing = self.quern("bench", "account/poor", "Withdraw", '{"cents": 1}', "--duration", "50ms", code=1)
        self.assertIn("too little money", failing.stderr)

    def test_top_finds_the_busy_grain(self):
        def is_found():
            with subprocess.Popen([PROGRAM, "bench", "account/hot", "Balance", "--clients", "8"], env=ENVIRONMENT | self.variables,
                                  stdout=subprocess.DEVNULL):
                return any("account/hot" in self.quern("top", "--sort", "messages").stdout for _ in range(3))

        until("the busy grain", is_found)

    def test_top_refreshes_on_a_terminal_until_ctrl_c(self):
        with Terminal([PROGRAM, "top", "--interval", "50ms"], columns=40, rows=10, env=self.variables) as terminal:
            frames = terminal.read_until(lambda text: text.count("\x1b[J") >= 2 and "2 nodes" in text).split("\x1b[H")[1:]
            terminal.type("\x03")
            self.assertEqual(terminal.process.wait(), -signal.SIGINT)
        self.assertLess(max(frame.count("\n") for frame in frames), 10)


class TroubleTest(ClusterTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        for arguments in (("tell", "knot/x", "Tie", '{"other": "y"}'), ("tell", "knot/y", "Tie", '{"other": "x"}'),
                          ("ask", "/keeper", "Lose", "--node", "b"), ("ask", "account/" + "長い名前" * 9, "Balance")):
            run(*arguments, env=cls.variables).check_returncode()
        until("the cycle", lambda: "cycle" in run("waits", env=cls.variables).stdout)

    def test_waits_shows_the_cycle(self):
        text = self.quern("waits").stdout
        self.assertRegex(text, r"^cycle: knot/(.) -> knot/. -> knot/\1\n")
        self.assertRegex(text, r"\nknot/x +knot/y .*zoo::Tie +zoo::Pull\n")
        self.assertIn("No handler has waited that long", self.quern("waits", "--min", "1h").stderr)

    def test_stack_shows_the_handler(self):
        self.assertRegex(self.quern("stack", "knot/x").stdout, r"^knot/x on [ab], in zoo::Tie, waits for knot/y .*\n  #0 (.*\n)*.*AskAndWait")
        self.assertEqual(len(self.json("stack", "--limit", "1")["stacks"]), 1)

    def test_dead_letters_come_with_advice(self):
        group = next(group for group in self.json("dead-letters")["groups"] if "Note" in group["message"])
        text = self.quern("dead-letters", "--reason", group["reason"]).stdout
        self.assertRegex(text, r"Note +1 .*/keeper/gone +b ")
        self.assertIn(group["advice"], text)

    def test_each_command_fits_40_columns(self):
        for name, arguments in COMMANDS.items():
            with self.subTest(name):
                text = self.on_terminal(name, *arguments, *self.PATIENT, columns=40)
                self.assertNotRegex(COLOUR.sub("", text), "(?m)^quern: ")
                self.assertLessEqual(max(map(columns_of, text.splitlines())), 40, text)
        self.assertIn("長い名前" * 9, re.sub(r"\s", "", self.on_terminal("grains", *self.PATIENT, columns=40)))


class SteeringTest(ClusterTest):
    def test_end_frees_a_stuck_grain(self):
        self.quern("ask", "account/stuck", "Nap", "--timeout", "100ms", code=4)
        until("the handler", lambda: "account/stuck" in run("stack", "account/stuck", env=self.variables).stdout)

        self.assertRegex(self.quern("end", "account/stuck", "--timeout", "20s").stdout, r"^account/stuck has ended on [ab]\.\n$")

        self.assertEqual(self.quern("ask", "account/stuck", "Balance").stdout, "0\n")
        self.assertIn("is not active", self.quern("end", "account/never", code=3).stderr)

    def levels(self, *arguments):
        return {(row["node"], row["kind"]): row["level"] for row in self.json("log-level", *arguments)["levels"]}

    def test_log_level_changes_a_node_or_a_kind_and_shows_on_the_timeline(self):
        self.quern("log-level", "WARNING", "--node", "b")
        self.quern("log-level", "trace", "--kind", "account")
        self.assertEqual(self.levels(), {("a", ""): "info", ("b", ""): "warn", ("a", "account"): "trace", ("b", "account"): "trace"})
        self.assertEqual(self.levels("default", "--kind", "account"), {("a", ""): "info", ("b", ""): "warn"})
        self.assertIn('Did you mean "account"', self.quern("log-level", "debug", "--kind", "accoont").stderr)
        self.assertRegex(self.quern("timeline").stdout, r"(?s)\n\d\d-\d\d \d\d:\d\d:\d\d\.\d{3} +change .*joined +b")

    def test_drain_moves_the_grains_until_it_is_undone(self):
        self.quern("ask", "/keeper", "Open", '{"prefix": "d", "count": 40}', "--node", "a")
        self.assertTrue(self.json("grains", "--node", "a")["grains"])

        self.assertEqual(self.quern("drain", "a").stdout, "a is drained.\n")
        self.assertEqual(self.json("grains", "--node", "a")["grains"], [])
        self.assertRegex(self.quern("members").stdout, r"\na +drained")
        self.quern("check", "--ready", code=5)

        self.assertEqual(self.quern("drain", "a", "--undo").stdout, "a takes grains again.\n")
        until("the end of the drain", lambda: run("check", "--ready", env=self.variables).returncode == 0)
        self.assertEqual(self.quern("drain", "a", "--undo").stdout, "a was not drained.\n")

    def test_a_paused_node_is_skipped_and_named(self):
        with self.cluster.paused("a"):
            done = self.quern("members", "--timeout", "1s", code=4)
            self.assertRegex(done.stdout, r"\nb +active.*\na +silent")
            self.assertIn("no answer from a", done.stderr)
            self.assertNotEqual(self.json("check", "--strict", "--timeout", "1s", code=5)["status"], "OK")
            with self.cluster.paused("b"):
                self.assertIn("is paused", self.quern("members", code=4).stderr)
        self.wait_for_nodes()


class AccessTest(CommandTest):
    def start(self, **variables):
        self.cluster = Cluster()
        self.addCleanup(self.cluster.close)
        self.cluster.start("a", CONTROL_PLANE="embedded", **variables)
        self.variables = {"QUERN_CLUSTER": self.cluster.name}
        return self.cluster.addresses["a"]

    def test_a_read_only_node_refuses_changes(self):
        self.start(ADMIN_WRITABLE="no")
        for name in ("ask", "tell", "bench", "drain", "log-level"):
            self.assertIn("QUERN_ADMIN_WRITABLE", self.quern(name, *COMMANDS[name], code=1).stderr)
        self.quern("log-level")

    def test_each_command_needs_the_token(self):
        folder = self.temporary_folder()
        (folder / "token").write_text("a-token-of-some-length\n")
        (folder / "wrong").write_text("another-token-as-long\n")
        address = self.start(ADMIN_LISTEN="127.0.0.1:0", ADMIN_TOKEN_FILE=folder / "token")
        for name, arguments in COMMANDS.items():
            with self.subTest(name):
                self.assertIn("needs a token", self.quern(name, *arguments, "--admin", address, code=1).stderr)
                self.quern(name, *arguments, env={"QUERN_ADMIN_LISTEN": address, "QUERN_ADMIN_TOKEN_FILE": str(folder / "token")})
        self.assertIn("refuses the token", self.quern("members", "--admin", address, "--token-file", folder / "wrong", code=1).stderr)
        self.quern("check", "--ready", "--admin", address)

    def test_a_socket_with_a_path(self):
        address = f"unix:{self.temporary_folder()}/admin"
        self.start(ADMIN_LISTEN=address, ADMIN_LOCAL_SOCKET="no")
        self.quern("members", code=4)
        self.quern("members", "--admin", address)

    def test_tls_checks_both_certificates(self):
        folder = self.temporary_folder()
        new = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
        signed = ["-CA", "ca.pem", "-CAkey", "ca.key"]
        for name, more in (("ca", []), ("node", [*signed, "-addext", "subjectAltName=DNS:node.test"]), ("client", signed), ("stranger", [])):
            subprocess.run([*new, "-subj", f"/CN={name}", "-out", f"{name}.pem", "-keyout", f"{name}.key", *more], cwd=folder,
                           capture_output=True, check=True)
        address = self.start(ADMIN_LISTEN="127.0.0.1:0", ADMIN_CERTIFICATE_FILE=folder / "node.pem", ADMIN_PRIVATE_KEY_FILE=folder / "node.key",
                             ADMIN_CA_FILE=folder / "ca.pem").split("://")[-1]

        def members(*options, code):
            return self.quern("members", "--admin", f"https://{address}", *options, cwd=folder, code=code).stderr

        trust = ("--ca-file", "ca.pem", "--server-name", "node.test")
        self.assertIn("--ca-file", members(code=1))
        self.assertIn("--server-name", members("--ca-file", "ca.pem", code=1))
        self.assertIn("Name it with --certificate-file", members(*trust, code=1))
        members(*trust, "--certificate-file", "stranger.pem", "--private-key-file", "stranger.key", code=1)
        members(*trust, "--certificate-file", "client.pem", "--private-key-file", "client.key", code=0)
        self.assertIn("certificate", self.quern("members", "--admin", address, code=1).stderr)

    def test_a_token_is_not_sent_to_another_machine_in_clear_text(self):
        said = self.quern("members", "--admin", "shop.invalid:7070", "--token-file", "unread", code=2).stderr
        self.assertIn("in clear text: write https://", said)

    @unittest.skipUnless(os.geteuid() == 0, "only root can run a program as another user")
    def test_another_user_is_told_whose_cluster_it_is(self):
        self.start()
        folder = self.temporary_folder()
        folder.chmod(0o755)
        copy = shutil.copy(PROGRAM, folder)
        for name, arguments in COMMANDS.items():
            with self.subTest(name):
                self.assertIn("runs as user 0", self.quern(name, *arguments, executable=copy, user=65534, code=1).stderr)

    @unittest.skipUnless(os.geteuid() == 0, "only root can run a program as another user")
    def test_a_node_is_found_by_its_user_and_by_root(self):
        folder = self.temporary_folder()
        folder.chmod(0o755)
        self.variables = {"QUERN_CLUSTER": unique_name()}
        with subprocess.Popen([shutil.copy(NODE_PROGRAM, folder)], env=ENVIRONMENT | self.variables, user=65534, stdout=subprocess.PIPE,
                              stderr=subprocess.DEVNULL) as node:
            try:
                node.stdout.readline()
                self.quern("members", executable=shutil.copy(PROGRAM, folder), user=65534)
                self.quern("members")
            finally:
                node.kill()


class GuideTest(CommandTest):
    """A node with a named actor that has subscribed to a topic."""

    def setUp(self):
        super().setUp()
        self.cluster = Cluster()
        self.addCleanup(self.cluster.close)
        self.cluster.start("a", ZOO_GUIDE="yes")
        self.variables = {"QUERN_CLUSTER": self.cluster.name}

    def test_a_subscription_is_no_waiting_handler(self):
        until("the feed", lambda: "FeedWatch" in run("actors", "--all", env=self.variables).stdout)

        self.assertEqual(self.json("waits", "--timeout", "20s")["waits"], [])
        actors = self.quern("actors", "--timeout", "20s")
        self.assertNotIn("Feed", actors.stdout)
        self.assertIn("--all also shows 2 actors", actors.stderr)
        self.assertEqual(len(self.quern("actors", "--limit", "1", "--timeout", "20s").stdout.splitlines()), 2)
        self.quern("ask", "account/a", "Nap", "--timeout", "100ms", code=4)
        until("a stack", lambda: "account/a" in run("stack", "--limit", "1", "--timeout", "20s", env=self.variables).stdout)

    def test_a_kind_of_named_actors_is_known(self):
        self.assertIn("is a kind of named actors", self.quern("log-level", "debug", "--kind", "guide").stderr)
        self.assertEqual([grain["key"] for grain in self.json("grains", "guide", "--timeout", "20s")["grains"]], ["main"])

    def test_one_line_of_the_log_names_all_variables(self):
        lines = [line for line in self.cluster.log("a").splitlines() if re.search("QUERN_(NODE|LEASE|WORKERS)", line)]

        self.assertEqual(len(lines), 1, lines)


class DatacentersTest(CommandTest):
    def test_one_node_answers_for_both(self):
        cluster = Cluster()
        self.addCleanup(cluster.close)
        for datacenter in ("east", "west"):
            cluster.start(datacenter, NODE="n", DATACENTER=datacenter, CONTROL_PLANE=f"local:{cluster.folder}/{datacenter}",
                          GLOBAL_CONTROL_PLANE=f"local:{cluster.folder}/global")
        self.variables = {"QUERN_CLUSTER": cluster.name}

        until("both datacenters", lambda: re.search("east/n +active.*\nwest/n +active", run("members", env=self.variables).stdout))
        self.assertEqual([node["name"] for node in self.json("members", "--dc", "west", "--timeout", "20s")["nodes"]], ["west/n"])
        self.assertEqual(self.json("ask", "account/a", "Balance", "--node", "west/n")["sent_by"], "west/n")


class WithoutNodeTest(CommandTest):
    def test_bench_local(self):
        figures = self.json("bench", "local", "--duration", "50ms", "--workers", "2")
        self.assertEqual(figures["workers"], 2)
        for name in ("tells_per_second", "asks_per_second", "spawns_per_second", "bytes_per_actor", "ask_p50_ns"):
            self.assertGreater(figures[name], 0, name)
        text = self.on_terminal("bench", "local", "--duration", "10ms", columns=40)
        self.assertLessEqual(max(map(columns_of, text.splitlines())), 40, text)

    def test_config_check(self):
        file = self.temporary_folder() / "quern.toml"
        self.quern("config", "check", file, code=3)
        file.write_text('cluster = "shop"\n')
        self.assertIn("is valid", self.quern("config", "check", file).stdout)
        file.write_text('clutser = "shop"\n')
        self.assertRegex(self.quern("config", "check", file, code=1).stderr, "(?si)quern.toml:1.*did you mean.*cluster")


if __name__ == "__main__":
    unittest.main()
