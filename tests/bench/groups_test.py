"""Tests the benchmarks beyond the workloads, with made-up programs and measurements."""

import contextlib
import io
import json
import os
import subprocess
import sys
import tomllib
import unittest
from unittest import mock

from suite_kit import SUITE, Folder, results_of

import earlier  # noqa: E402
import fingerprint  # noqa: E402
import main  # noqa: E402
import programs  # noqa: E402
import publication  # noqa: E402
import tables  # noqa: E402
import written  # noqa: E402
from groups import GROUPS, ROOT  # noqa: E402
from results import Failed  # noqa: E402
from row import Figure, Row, Table, of  # noqa: E402

GROUPS["cluster"].load()

import real_nodes  # noqa: E402
from processes import Failure, Skipped  # noqa: E402


class CommandTest(Folder):
    def bench(self, *words):
        return subprocess.run([sys.executable, "-B", SUITE / "main.py", *words, "--build", self.folder, "--out", self.folder / "out"],
                              capture_output=True, text=True, timeout=60)

    def fake(self, path, *lines, code=0):
        self.program(path, f"echo \"$*\" > {self.folder}/arguments\ncat <<'END'\n" + "\n".join(map(json.dumps, lines)) + f"\nEND\nexit {code}", "/bin/sh")

    def verdicts(self, group):
        stored = json.loads((self.folder / "out" / f"{group}.json").read_text())
        return {row["name"]: row["verdict"] for table in stored["tables"] for row in table["rows"]}

    def test_every_benchmark_takes_the_common_options_and_has_its_page_and_targets(self):
        needs = self.bench("all", "--short", "--needs")
        cmake = "".join(path.read_text() for folder in ("bench", "tests", "tools") for path in (ROOT / folder).rglob("CMakeLists.txt"))

        self.assertEqual(len(needs.stdout.splitlines()), len(GROUPS), needs.stderr)
        self.assertLessEqual(set(tomllib.loads(tables.CAUSES.read_text())), set(GROUPS))
        for group in GROUPS.values():
            self.assertTrue((ROOT / group.page).is_file(), group.page)
            self.assertEqual([name for name in group.targets.split() if name not in cmake and "/" not in name], [])

    def test_the_options_of_earlier_versions_are_accepted(self):
        for words in ("http --part asks --no-peers --rounds 3 --seconds 1", "saves-peers --peer restate --runs 3 --seconds 5",
                      "saves --quick --one-node sqlite", "gossip --sizes 8 9 --systems quern --trials 3", "gossip-sim --sizes 1000 crash --json",
                      "channels-local 2000 select", "layouts 11 1000", "--compile --quick", "--quick --systems none remote", "--soak"):
            self.assertEqual(self.bench(*words.split(), "--needs").returncode, 0, words)

    def test_the_runs_of_a_program_become_rows_that_a_file_restores(self):
        self.fake("bench/channels/quern_channels_bench", *({"name": "default_buffer", "rate": rate} for rate in (224e3, 237e3, 272e3)))

        measured = self.bench("channels", "3", "default_buffer")
        restored = self.bench("--from", self.folder / "out/channels.json")

        self.assertEqual((self.folder / "arguments").read_text(), "3 default_buffer\n")
        self.assertEqual(self.verdicts("channels"), {"at most once, with the default buffer of 64": "missed"})
        self.assertEqual((measured.returncode, restored.stderr), (0, measured.stderr))

    def test_a_benchmark_that_fails_has_no_results_and_the_next_one_runs(self):
        self.fake("bench/topics/quern_topic_bench", {"name": "a", "rate": 1}, code=1)
        self.fake("bench/channels/quern_channels_bench", {"name": "default_buffer", "rate": 1e9})

        ended = self.bench("topics", "channels")

        self.assertEqual((ended.returncode, ended.stderr.splitlines()[-1]), (1, "FAILED  topics"))
        self.assertFalse((self.folder / "out/topics.json").exists())
        self.assertEqual(list(self.verdicts("channels").values()), ["met"])

    def test_a_step_is_stopped_at_its_deadline(self) -> None:
        self.program("bench/topics/quern_topic_bench", "exec sleep 60", "/bin/sh")
        common = main.common_options().parse_args(["--build", str(self.folder), "--out", str(self.folder / "out")])

        with contextlib.redirect_stderr(io.StringIO()) as output:
            code = main.run_step((GROUPS["topics"], publication.Part(minutes_max=0)), [], common, True)

        self.assertEqual((code, output.getvalue()), (1, "FAILED  the benchmark has not ended within 0 minutes\n"))

    def test_a_miss_in_virtual_time_is_exit_code_1(self):
        for value, code in ((2, 0), (3, 1), (None, 1)):
            self.fake("bench/gossip/quern_gossip_sim", {"row": "join", "members": 5, "what": "s", "runs": 1, "value": value, "limit": 2}, code=code)
            self.assertEqual(self.bench("gossip-sim").returncode, code)

    def fake_valgrind(self, counts: str) -> None:
        """Installs a valgrind whose processes count `counts`, an expression of `workload` and `size`, in the shell's words."""
        self.program("tools/valgrind", f"""
            files=${{2#*=}}
            while [ "$2" != --size ]; do shift; done
            workload=$1 size=$3
            for count in {counts}; do echo "summary: $count" > "$files$count"; done
            echo '{{"messages":'$size'}}'
        """, "/bin/sh")
        self.enterContext(mock.patch.dict(os.environ, PATH=f"{self.folder / 'tools'}:{os.environ['PATH']}"))

    def test_features_are_judged_by_instructions_without_those_of_the_start(self) -> None:
        self.fake_valgrind("$((900000000 + size * $([ $workload = features-tell-stash ] && echo 106 || echo 100)))")

        self.bench("feature-costs")

        self.assertEqual([name for name, verdict in self.verdicts("feature-costs").items() if verdict == "missed"], ["tells with an empty stash"])

    def test_the_instructions_of_both_members_are_added(self) -> None:
        self.fake_valgrind("$((5000 + size * 300)) $((7000 + size * 52)) $size")
        self.assertRegex(self.bench("members-instructions").stderr, "to a grain +320 instructions")  # a tenth more messages warm up

    def test_counts_of_two_compilers_meet_no_target(self) -> None:
        row_of = GROUPS["members-instructions"].load().row_of
        baseline = {"commit": "a", "compiler": "GCC", "workloads": {"remote-members-tell": {"instructions": 100}}}

        rows = [row_of("remote-members-tell", [count], compiler, baseline) for count, compiler in ((50, "GCC"), (51, "GCC"), (50, "Clang"))]

        self.assertEqual([row.verdict for row in rows], ["met", "missed", "not measured"])

    def test_a_run_without_counts_fails(self) -> None:
        self.fake_valgrind("")
        self.assertIn("FAILED  features-tell", self.bench("feature-costs").stderr)

    def test_a_layout_is_judged_by_the_lowest_counts_between_the_first_and_the_last_pair(self) -> None:
        self.enterContext(mock.patch.dict(os.environ, PATH=f"{self.folder / 'tools'}:{os.environ['PATH']}"))
        self.program("tools/valgrind", """
            for count in 9 9 9 130 140 150 120 100 104 104 100 100 104 104 100 100 104 104 110 9; do n=$((n + 1)); echo "summary: ${count}000" > "${2#*=}.$n"; done
            echo "summary: 9" > "${2#*=}"
        """, "/bin/sh")

        self.assertRegex(self.bench("layouts", "2", "2000").stderr, r"52 instructions \(52 to 52, 2 runs\).* 1.04 x .* missed")
        self.assertRegex(self.bench("layouts", "5").stderr, "FAILED .* 20 calls of .* not 44")


class SavesTest(unittest.TestCase):
    def test_dropping_a_peer_does_not_make_a_row_met(self) -> None:
        saves = GROUPS["saves"].load()
        loads = ("1,000 grains, 256 callers", "10,000 grains, 256 callers")
        runs = programs.Runs([{"name": f"PostgreSQL; 1; {load}", "per_second": 9} for load in loads])
        # One earlier ratio reaches the target of 3 x and one misses it, whatever the published ones are.
        commit = next(iter(earlier._DATA["commits"]))
        medians = {f"saves of {grains} grains": {"rate": {"Pekko, event-sourced": {"commit": commit, "peer": 1, "quern": ratio}}}
                   for grains, ratio in (("1,000", 4), ("10,000", 2))}
        self.enterContext(mock.patch.dict(earlier._DATA["medians"], medians))

        for absent, expected in (("none", ["met", "met"]), ("Pekko", ["not measured", "missed"]), ("workerd", ["not measured"] * 2)):
            peers = [Row(f"{title}: {load}", "saves/s", Figure(trouble="fails") if absent in title else of([1]))
                     for title, _ in saves.PEERS.values() for load in loads]
            for rows in (peers, [row for row in peers if row.figure.values]):
                self.assertEqual([row.verdict for row in saves._targets(runs, rows) if "other runtimes" in row.name], expected)


class PublicationTest(Folder):
    """Runs `all` with three made-up measurements, in a repository of its own."""

    def setUp(self) -> None:
        super().setUp()
        self.ran: list[str] = []
        self.failing = self.editing = ""
        self.enterContext(mock.patch.dict(os.environ, {"PATH": os.environ["PATH"]}, clear=True))  # without the caller's GIT_*
        self.git("init")
        self.first = self.commit("runtime/cell.cc", "bench/RESULTS.md", "docs/performance.md")
        self.enterContext(mock.patch.multiple(main, ROOT=self.folder, run_step=self.run_step,
                                              GROUPS={name: GROUPS[name] for name in ("topics", "layouts", "compile")}))
        self.output = self.enterContext(contextlib.redirect_stderr(io.StringIO()))

    def git(self, *words: str) -> str:
        return subprocess.run(["git", "-c", "user.name=a", "-c", "user.email=a@example.com", *words], cwd=self.folder, check=True,
                              capture_output=True, text=True).stdout.strip()

    def commit(self, *paths: str) -> str:
        for path in paths:
            self.program(path, "")
        self.git("add", ".")
        self.git("commit", "-m", "a")
        return self.git("rev-parse", "HEAD")

    def run_step(self, step: publication.Step, *_: object) -> int:
        name = step[0].name
        self.ran.append(name)
        if name != self.failing:
            self.publish(name, of([1]))
        if name == self.editing:
            self.program("runtime/cell.cc", "changed")
        return int(name == self.failing)

    def publish(self, name: str, figure: Figure, quick: bool = False, changed: bool = False) -> None:
        machine = {"commit": fingerprint.measured_commit(self.folder), "changed": changed}
        written.publish(self.folder, GROUPS[name], results_of({}, machine=machine, quick=quick, tables=[Table("T", "", [Row("a", "s", figure)])]))

    def test_only_measured_files_change_the_commit(self) -> None:
        others = ("README.md", "docs/images/a.svg", "bench/suite/causes.toml", "tests/a_test.cc", ".ci/run",
                  "cmake/tsan/a.h", "cmake/tsan_absl.cmake", "service/http/fuzz/a.cc", "tools/drivers/sanitize.sh", "tests/integration/lock_node.cc")
        self.commit(*others)
        for path in others:
            self.program(path, "changed")

        self.assertEqual((fingerprint.measured_commit(self.folder), fingerprint.has_changes(self.folder)), (self.first, False))
        for path in ("tests/service/admin/node.cc", "tests/integration/node.cc", "bench/suite/row.py"):
            self.assertEqual(self.commit(path), fingerprint.measured_commit(self.folder))

    def test_a_second_sitting_measures_only_what_has_failed(self) -> None:
        self.failing = "layouts"
        codes = [main.main(["all", "--write"]), main.main(["--stale"])]
        self.commit("README.md")
        self.failing = ""
        codes += [main.main(["all", "--write"]), main.main(["--stale"])]

        self.assertEqual((codes, self.ran), ([1, 1, 0, 0], ["topics", "layouts", "compile", "layouts"]))
        self.assertRegex(self.output.getvalue(), "(?s)FAILED  layouts.*skipped topics")

    def test_quick_failed_and_uncommitted_runs_are_repeated(self) -> None:
        self.publish("topics", of([1]), quick=True)
        self.publish("layouts", Figure(trouble="hangs"))
        self.publish("compile", of([1]), changed=True)

        self.assertEqual((main.main(["all", "--write"]), len(self.ran)), (0, 3))

    def test_a_changed_source_stops_the_run_and_prevents_the_next(self) -> None:
        self.editing = "topics"

        self.assertEqual((main.main(["all", "--write"]), self.ran), (1, ["topics"]))
        self.assertRaisesRegex(main.WrongUsage, "uncommitted", main.main, ["all", "--write"])

    def test_every_published_table_belongs_to_one_step(self) -> None:
        for group in GROUPS.values():
            covered = [title for _, part in publication.steps_of([group]) for title in publication.stale_tables(ROOT, group, "", part.titles)]
            self.assertCountEqual(covered, list(written.tables_in((ROOT / group.page).read_text(), group)))


class HttpTest(unittest.TestCase):
    def test_a_counter_is_met_only_in_long_runs_beside_all_its_peers(self) -> None:
        http = GROUPS["http"].load()
        plain, *_, keyed = http.COUNTER_LOADS
        cases = ((plain, "Restate workerd", 10), (plain, "Restate workerd", 2), (plain, "Restate", 10), (keyed, "Restate", 10))

        rows = [http.counter_row(load, of([9]), dict.fromkeys(peers.split(), of([1])), seconds) for load, peers, seconds in cases]

        self.assertEqual([row.verdict for row in rows], ["met", "not measured", "not measured", "met"])


def fast(_):
    return [Row("ask", "ms", of([1]))]


def needs_root(_):
    raise Skipped("no root")


def broken(_):
    raise Failure("a node has ended")


class RealNodesTest(unittest.TestCase):
    def test_a_skipped_measurement_keeps_its_row(self):
        rows = real_nodes.measure((fast, needs_root), [], None)
        self.assertEqual([(row.name, row.verdict, row.note) for row in rows], [("ask", "", ""), ("needs root", "not measured", "no root")])

    def test_a_failure_ends_the_benchmark_unless_other_measurements_are_named(self):
        self.assertEqual(len(real_nodes.measure((fast, broken), ["fast"], None)), 1)
        with self.assertRaisesRegex(Failed, "broken: a node has ended"):
            real_nodes.measure((fast, broken), [], None)


if __name__ == "__main__":
    unittest.main()
