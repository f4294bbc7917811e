"""Gives each command wrong arguments, no node, and nodes that hang or answer nonsense.

bad_input_test.py PROGRAM
"""

import concurrent.futures
import gzip
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import sys
import threading
import unittest

from harness import (
    COMMANDS,
    ENVIRONMENT,
    NEED_A_STATE,
    NEED_DATACENTERS,
    PROGRAM,
    REMOVE_NODES,
    WITHOUT_NODE,
    CommandTest,
    FakeNode,
    Terminal,
    run,
    unique_name,
)

NASTY = "a\x1b]0;title\x07\x1b[2J\r\n\x9b31m\u202e\u2066|\"\\z"
SHOWN = r'a\x1b]0;title\x07\x1b[2J\r\n\u009b31m\u202e\u2066|"\z'
CONTROL = re.compile("[\x00-\x09\x0b-\x1f\x7f-\x9f\u202e\u2066]")


def socket_name(cluster, number=0, user=None):
    return f"quern-admin/{os.geteuid() if user is None else user}/{os.getpid()}-{number}/{cluster}"


class NoNodeTest(CommandTest):
    def setUp(self):
        self.variables = {"QUERN_CLUSTER": unique_name()}

    def each_command(self, *options, code, says, names=COMMANDS):
        """Runs all commands at once, since some of them wait."""
        with concurrent.futures.ThreadPoolExecutor(len(COMMANDS)) as pool:
            runs = {name: pool.submit(self.quern, name, *COMMANDS[name], *options, code=code) for name in names}
        for name, done in runs.items():
            with self.subTest(name):
                self.assertRegex(done.result().stderr, says)
                self.assertEqual(done.result().stdout, "")


class ArgumentsTest(NoNodeTest):
    def test_these_tests_know_every_command(self):
        listed = set(re.findall(r"^  (\S+) ", self.quern("--help").stdout, re.MULTILINE))
        self.assertEqual(listed - set(WITHOUT_NODE + NEED_A_STATE + NEED_DATACENTERS + REMOVE_NODES), set(COMMANDS))

    def test_a_misspelled_option_gets_a_suggestion(self):
        self.each_command("--clutser", "x", code=2, says='Did you mean "--cluster"')

    def test_a_word_with_one_dash_is_not_taken_for_the_help(self):
        self.assertIn("begins with --", self.quern("check", "-host", "x", code=2).stderr)

    def test_an_empty_value_does_not_mean_all(self):
        self.assertIn("--node is empty", self.quern("log-level", "debug", "--node", "", code=2).stderr)
        self.assertIn("--kind is empty", self.quern("log-level", "debug", "--kind=", "--json", code=2).stderr)
        self.assertIn("--kind needs a value", self.quern("log-level", "debug", "--kind", "--json", code=2).stderr)
        self.assertIn("--json is empty", self.quern("members", "--json=", code=2).stderr)
        self.assertIn("NODE is empty", self.quern("drain", "", code=2).stderr)

    def test_wrong_values_say_what_to_write(self):
        for arguments, says in (
            (["members", "-o", "jsn"], 'Did you mean "json"'),
            (["members", "--limit", "-1"], "from 0 to 1000000"),
            (["members", "--timeout", "5"], "such as 500ms or 5s"),
            (["members", "--admin", "localhost"], "the port is missing"),
            (["members", "--admin", "ftp://localhost:1"], "scheme"),
            (["members", "--admin", "localhost:99999"], "1 to 65535"),
            (["members", "--admin", "unix:/" + "x" * 200], "too long"),
            (["members", "--admin", "@x", "--cluster", "x"], "exclude each other"),
            (["members", "--admin", "@x", "--token-file", "missing"], "cannot read the token: missing"),
            (["members", "surplus"], 'unexpected argument "surplus"'),
            (["log-level", "debuk"], 'Did you mean "debug"'),
            (["ask", "account/a"], "MESSAGE is required"),
            (["ask", "account/a", "M", "--header", "x"], "NAME=VALUE"),
            (["bench", "account/a", "M", "--duration", "1h"], "to 10s"),
            (["check", "--ready", "--alive"], "exclude each other"),
            (["parked", "--discard"], "by their ids or with --all"),
            (["parked", "--replay", "--all", "x"], "by their ids or with --all"),
            (["parked", "--replay", "--discard", "--all"], "either --replay or --discard"),
            (["parked", "--all"], "needs --replay or --discard"),
            (["completion", "tcsh"], "bash, zsh, fish"),
            (["\x1b[2J"], r'"\x1b[2J"'),
        ):
            with self.subTest(arguments):
                self.assertIn(says, self.quern(*arguments, code=2).stderr)

    def test_wrong_json_is_refused_with_its_place_before_a_node_is_needed(self):
        for command in ("ask", "tell", "bench"):
            with self.subTest(command):
                self.assertIn("line 1, column 2. Quote it", self.quern(command, "a/b", "M", "{cents: 5}", code=2).stderr)
                self.assertIn("line 2, column", self.quern(command, "a/b", "M", "-", input='{\n"a" 1}', code=2).stderr)
                self.assertIn("is empty", self.quern(command, "a/b", "M", "-", input="", code=2).stderr)
                self.assertIn("1 MiB", self.quern(command, "a/b", "M", "-", input=" " * 2_000_000, code=2).stderr)
                self.assertIn("too deep", self.quern(command, "a/b", "M", "[" * 100_000, code=2).stderr)
                self.assertIn("missing.json", self.quern(command, "a/b", "M", "@missing.json", code=2).stderr)

    def test_options_are_taken_as_people_write_them(self):
        token = self.temporary_folder() / "token"
        token.write_bytes(b"\xef\xbb\xbfsecret \r\nsecond line\r\n")
        with FakeNode(lambda *_: {}) as node:
            self.quern("--admin", f"HTTP://{node.address}/proxy/#/grains", "kinds", "--timeout", "5 Seconds", "--output=JSON",
                       "--token-file", str(token))
            self.quern("ask", "--header", "a=b=c", "k/1", "M", "-5", env={"QUERN_ADMIN_LISTEN": node.address.replace("127.0.0.1", "0.0.0.0")})
            self.assertIn("target is not UTF-8", self.quern("explain", b"k/\xff", "--admin", node.address, code=2).stderr)
        (path, kinds, headers), (_, ask, _) = node.requests
        self.assertEqual((path, kinds["timeoutMs"], headers["Authorization"]), ("/proxy/api/v1/kinds", 5000, "Bearer secret"))
        self.assertEqual(ask, {"target": "k/1", "message": "M", "body": "-5", "headers": {"a": "b=c"}})


class UnreachableTest(NoNodeTest):
    def test_no_node_runs(self):
        self.each_command(code=4, says="no node of the cluster .* --admin")

    def test_nothing_listens(self):
        with socket.socket() as closed:
            closed.bind(("127.0.0.1", 0))
            self.each_command("--admin", f"127.0.0.1:{closed.getsockname()[1]}", code=4, says="cannot reach .*: connection refused")

    def test_a_node_hangs(self):
        with socket.create_server(("127.0.0.1", 0), backlog=64) as silent:
            self.each_command("--admin", f"127.0.0.1:{silent.getsockname()[1]}", "--timeout", "10ms", code=4, says="has not answered within")

    def test_ctrl_c_ends_a_wait(self):
        asked, release = threading.Event(), threading.Event()
        with FakeNode(lambda *_: asked.set() or release.wait() and b"") as node:
            with Terminal([PROGRAM, "members", "--admin", node.address, "--timeout", "1min"]) as terminal:
                asked.wait()
                terminal.type("\x03")
                self.assertEqual(terminal.process.wait(), -signal.SIGINT)
            release.set()

    def test_monitoring_gets_a_result_all_the_same(self):
        self.assertRegex(self.quern("check", "-o", "nagios", code=2).stdout, "^QUERN CRITICAL - no node")
        self.assertIn('quern_check_status{cluster=""} 2\n', self.quern("check", "-o", "prometheus").stdout)
        self.assertEqual(self.json("check", code=4)["problems"][0]["id"], "unreachable")
        self.quern("check", "--ready", code=4)


class BrokenNodeTest(NoNodeTest):
    def test_answers_that_are_not_those_of_a_node(self):
        # All commands share the client that judges an answer, so each sees one answer per exit code. `check` has exit codes of its own.
        codes = set()
        for answer, code, says in (
            (b"SSH-2.0-OpenSSH\r\n\r\n", 1, "does not speak HTTP"),
            (b"", 4, "closed the connection"),
            (b"HTTP/1.1 200 OK\r\nContent-Length: 99\r\n\r\n{", 4, "closed the connection"),
            (b"HTTP/1.1 200 OK\r\nContent-Length: 99999999999\r\n\r\n{", 1, "longer than 16 MiB"),
            (b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n0\r\nX: " + b"x" * 70_000 + b"\r\n\r\n", 1, "does not speak HTTP"),
            (b"HTTP/1.1 103 Early Hints\r\n\r\nHTTP/1.1 404 X\r\nContent-Length: 0\r\n\r\n", 1, "status 404"),
            ((200, "<html>"), 1, "not as an admin port"),
            ((404, "<html>"), 1, "status 404"),
            ((502, "<html>"), 4, "status 502"),
            ((401, ""), 1, "--token-file"),
        ):
            with self.subTest(answer), FakeNode(lambda *_, answer=answer: answer) as node:
                self.each_command("--admin", node.address, code=code, says=says, names=("members", "ask", "check") if code in codes else COMMANDS)
            codes.add(code)

    def test_a_list_that_does_not_advance_ends(self):
        with FakeNode(lambda *_: {"next": "same"}) as node:
            self.assertIn("repeats a page", self.quern("grains", "--admin", node.address, code=1).stderr)

    def test_a_read_is_repeated_once_and_a_change_never(self):
        late = {"unanswered": [{"node": "eu/", "why": "too slow"}]}
        answers = iter([late, {"kinds": [{"kind": "cart", "a_newer_field": 1}]}, late, late, late])
        with FakeNode(lambda *_: next(answers)) as node:
            self.assertIn("cart", self.quern("kinds", "--admin", node.address).stdout)
            self.assertIn("no answer from eu/: too slow", self.quern("kinds", "--admin", node.address, code=4).stderr)
            self.quern("log-level", "info", "--admin", node.address, code=4)
        self.assertEqual(len(node.requests), 5)

    def test_a_drain_that_does_not_end_shows_progress_and_times_out(self):
        left = iter([100, 95, 50])
        with FakeNode(lambda path, _: {"node": "a", "grains": next(left, 50)} if path.endswith("/drain") else {}) as node:
            done = self.quern("drain", "a", "--timeout", "3s", "--admin", node.address, code=4)
        self.assertRegex(done.stderr, "^100 grains left\n50 grains left\nquern: a still has 50 grains")

    def test_down_shows_progress_and_times_out(self):
        waits = iter([0, 19_000, 12_000])
        answer = {"node": "eu/a", "incarnation": 7}
        with FakeNode(lambda path, _: answer | {"peer_lease_ms": next(waits, 9000)} if path.endswith("/down") else {}) as node:
            done = self.quern("down", "a", "--timeout", "3s", "--admin", node.address, code=4)
        self.assertRegex(done.stderr, "^The lease of eu/a is revoked.*\n.*at most 20.*\n.*at most 10.*\nquern: eu/a is still a member.*\n$")
        self.assertIn("NODE", self.quern("down", code=2).stderr)

    def test_a_failing_health_check_is_named(self):
        health = {"checks": [{"name": "joined", "ok": True}, {"name": "lease", "detail": "it has run out", "failing_for_ms": 1500}]}
        with FakeNode(lambda *_: (503, health)) as node:
            done = self.quern("check", "--alive", "--admin", node.address, env={"QUERN_ADMIN_TOKEN_FILE": "missing"}, code=5)
        self.assertEqual(done.stdout, "CRITICAL: not alive\n\nCRITICAL: it has run out (for 1.5s) [lease]\n")

    def test_no_field_reaches_the_terminal_as_it_is(self):
        row = dict.fromkeys(("name", "node", "state", "kind", "key", "path", "target", "message", "reason", "advice", "text", "why", "id",
                             "example", "definition", "value", "level", "waits_for", "subject"), NASTY) | {"frames": [NASTY], "targets": [NASTY]}
        lists = ("nodes", "problems", "kinds", "grains", "actors", "spots", "waits", "cycles", "stacks", "groups", "events", "settings",
                 "messages", "levels", "datacenters", "workflows")
        whole = dict.fromkeys(("cluster", "node", "why", "sent_by"), NASTY) | {"reply": json.dumps(NASTY, ensure_ascii=False)}
        whole["nodes_answered"] = 1

        def answer(path, _):
            return whole | ({} if path.endswith("drain") else {name: [row] for name in lists})

        with FakeNode(answer) as node:
            for name, arguments in COMMANDS.items():
                for output in ([], ["-o", "json"]):
                    with self.subTest(name=name, output=output):
                        done = self.quern(name, *arguments, *output, "--admin", node.address)
                        self.assertNotRegex(done.stdout + done.stderr, CONTROL)
                        if output:
                            self.assertIn(json.dumps(NASTY), json.dumps(json.loads(done.stdout)))
                        else:
                            self.assertIn(SHOWN, done.stdout + done.stderr)
            nagios = self.quern("check", "-o", "nagios", "--admin", node.address, code=1).stdout
            self.assertEqual((nagios.count("|"), nagios.count("\n")), (1, 2))
        with FakeNode(lambda *_: (404, {"code": "NOT_FOUND", "message": NASTY})) as node:
            self.each_command("--admin", node.address, code=3, says=f"^quern: {re.escape(SHOWN)}\n$")


class DiscoveryTest(NoNodeTest):
    def test_a_node_that_hangs_is_skipped(self):
        cluster = self.variables["QUERN_CLUSTER"]
        with socket.socket(socket.AF_UNIX) as silent, FakeNode(lambda *_: {}, socket_name(cluster, 1)) as node:
            silent.bind("\0" + socket_name(cluster))
            silent.listen()
            self.quern("kinds")
            self.assertIn("2 nodes run on this machine", self.quern("drain", code=2).stderr)
            self.quern("check", "--alive", "--timeout", "10ms", code=4)
        self.assertEqual(node.requests[-1][0], "/api/v1/kinds")

    def test_a_socket_whose_name_claims_another_user_gets_no_request(self):
        with FakeNode(lambda *_: {}, socket_name(self.variables["QUERN_CLUSTER"], user=os.geteuid() + 1)) as node:
            self.assertRegex(self.quern("kinds", code=1).stderr, "belongs to user|runs as user")
            self.assertIn("belongs to user", self.quern("kinds", "--admin", node.address, code=1).stderr)
        self.assertEqual(node.requests, [])

    def test_several_clusters_need_a_choice(self):
        if subprocess.run(["unshare", "-rn", "true"], capture_output=True, check=False).returncode != 0:
            self.skipTest("it needs a network namespace")
        script = """if True:
            import subprocess, harness
            print(harness.run("kinds").stderr)
            with harness.FakeNode(lambda *_: {"kinds": [{"kind": "cart"}]}, "quern-admin/0/1-0/my shop"):
                print(harness.run("kinds").stdout)
                with harness.FakeNode(lambda *_: {}, "quern-admin/0/2-0/bank"):
                    print(harness.run("kinds").stderr)"""
        shown = subprocess.check_output(["unshare", "-rn", sys.executable, "-B", "-c", script, PROGRAM], cwd=pathlib.Path(__file__).parent,
                                        text=True)
        self.assertRegex(shown, "(?s)no node runs on this machine.*cart.*several clusters run on this machine: bank, my shop.*--cluster")


class ManualTest(CommandTest):
    def test_the_man_page_has_every_command_and_option_of_the_help(self):
        source = self.quern("manual").stdout
        self.assertEqual(gzip.decompress((pathlib.Path(PROGRAM).parent / "quern.1.gz").read_bytes()).decode(), source)
        if not shutil.which("groff"):
            self.skipTest("it needs groff")
        page = subprocess.run(["groff", "-man", "-ww", "-Tutf8", "-P-cbou", "-rLL=300n"], input=source, env=ENVIRONMENT, text=True,
                              capture_output=True, check=True)
        self.assertEqual(page.stderr, "")
        for command in [*re.findall(r"^  (\S+) ", run("--help").stdout, re.MULTILINE), "bench local", "config check"]:
            text = self.quern("help", *command.split()).stdout
            for part in (text.splitlines()[0], *re.findall(r"--(?!help)[\w-]+", text), *re.findall(r"^  (quern .*?)(?:  |$)", text, re.MULTILINE)):
                self.assertIn(part, page.stdout)


if __name__ == "__main__":
    unittest.main()
