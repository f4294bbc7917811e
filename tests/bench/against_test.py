"""Tests ./dev bench --against: the verdicts, and the whole command in a small repository where a script replaces cmake."""

import os
import shutil
import subprocess
import unittest

from suite_kit import SUITE, Folder, line

import against  # noqa: E402
import catalog  # noqa: E402
import systems  # noqa: E402
from measure import Run  # noqa: E402


class NoWait:
    def wait(self):
        pass


class Scripted:
    """A runner with prepared results: {system: [rate or error text]}. The last one is repeated."""

    def __init__(self, **runs):
        self.runs = runs
        self.order = []

    def run(self, system, workload, command, environment=None):
        self.order.append(system)
        count = self.order.count(system)
        result = self.runs[system][min(count, len(self.runs[system])) - 1]
        return Run(system, workload, trouble=result) if isinstance(result, str) else Run(system, workload, line(result))


def compared(workload="w", old_has=True, new_has=True, **runs):
    old, new = (systems.System(name, f"the {name} one", ["x"], sizes={workload: 100} if has else {})
                for name, has in (("old", old_has), ("new", new_has)))
    runner = Scripted(**runs)
    match = against.Match(old, new, runner, NoWait(), lambda text: None)
    return against.compare(old, new, [workload], match, lambda text: None), runner


class AgainstTest(unittest.TestCase):
    def test_builds_take_turns_and_neither_is_always_first(self):
        _, runner = compared(old=[100], new=[100])
        self.assertEqual(runner.order, ["old", "new", "new", "old"] * 2 + ["old", "new"])

    def test_equal_builds_are_the_same(self):
        report, _ = compared(old=[100, 102, 98, 101, 99], new=[99, 101, 100, 98, 102])
        self.assertEqual([row.verdict for row in report.rows], ["same"])
        self.assertFalse(report.regression)

    def test_a_repeated_loss_is_a_regression(self):
        report, runner = compared(old=[100], new=[80, 82, 81, 79, 80])
        self.assertEqual([(row.verdict, round(row.ratio, 2), row.pairs) for row in report.rows], [("SLOWER", 0.8, 10)])
        self.assertTrue(report.regression)
        self.assertEqual(len(runner.order), 20, "a loss is measured a second time before it counts")

    def test_a_loss_that_is_not_repeated_is_noise(self):
        report, _ = compared(old=[100], new=[90] * 5 + [100] * 5)
        self.assertEqual([row.verdict for row in report.rows], ["same"])

    def test_a_drift_of_both_builds_does_not_hide_a_loss(self):
        drift = [100, 50, 200, 75, 150, 100, 50, 200, 75, 150]
        report, _ = compared(old=drift, new=[0.9 * rate for rate in drift])
        self.assertEqual([row.verdict for row in report.rows], ["SLOWER"])

    def test_small_and_uncertain_losses_are_noise(self):
        certain, _ = compared(old=[100], new=[98])
        uncertain, _ = compared(old=[100], new=[70, 110, 75, 120, 80])
        self.assertFalse(certain.regression or uncertain.regression)

    def test_fewer_nanoseconds_are_faster(self):
        pairs = [against.Pair(Run("old", "ask", line(1, p50_ns=200)), Run("new", "ask", line(1, p50_ns=100)))] * 5
        outcome = against.outcome_of(catalog.specs_of("ask")[0], pairs)
        self.assertEqual((outcome.ratio, outcome.verdict), (2.0, "faster"))

    def test_a_workload_missing_in_one_build_is_reported(self):
        report, runner = compared(old_has=False, old=[1], new=[1])
        self.assertEqual(report.absent, ["w: the new one has it, the old one has not"])
        self.assertFalse(report.regression or runner.order)

    def test_a_failure_is_a_regression_only_in_the_new_build(self):
        now, runner = compared(old=[100], new=["crashes: SIGABRT"])
        before, _ = compared(old=["crashes: SIGABRT"], new=[100])
        self.assertEqual(now.broken, ["w: the new one: crashes: SIGABRT"])
        self.assertTrue(now.regression)
        self.assertEqual(before.unclear, ["w: the old one: crashes: SIGABRT"])
        self.assertFalse(before.regression)
        self.assertEqual(len(runner.order), 4, "a workload that fails is not run again")

    def test_the_interval_holds_the_median(self):
        self.assertEqual(against.interval([5, 1, 3, 2, 4]), (1, 5))
        self.assertEqual(against.interval(list(range(10))), (1, 8))
        self.assertEqual(against.interval([7]), (7, 7))


# Replaces cmake: it "builds" the workloads by copying a file of the tree.
CMAKE = """
    import pathlib, shutil, sys
    build = pathlib.Path("build/release")
    if "--preset" in sys.argv:
        (build / "build.ninja").write_text("")
        sys.exit()
    program = build / "bench/workloads/quern_workloads"
    program.parent.mkdir(parents=True, exist_ok=True)
    shutil.copy("program.sh", program)
    program.chmod(0o755)
    print("[1/1] copied")
"""
PROGRAM = """#!/bin/sh
case "$*" in
  *--list*) printf 'ping-pong 100\\n{extra}\\n' ;;
  *) echo '{{"messages":100,"seconds":{seconds},"cpu_seconds":0.001,"rss_bytes":1,"ok":true}}' ;;
esac
"""


class CommandTest(Folder):
    def setUp(self):
        super().setUp()
        self.tree = self.folder / "tree"
        shutil.copytree(SUITE, self.tree / "bench" / "suite", ignore=shutil.ignore_patterns("__pycache__"))
        shutil.copy(SUITE.parents[1] / "dev", self.tree)
        shutil.copytree(SUITE.parents[1] / "tools/drivers", self.tree / "tools/drivers")
        (self.tree / ".gitignore").write_text("/build/\n")
        self.program("tools/cmake", CMAKE)
        self.write_program(seconds=0.001)
        self.git("init", "-q", "-b", "main")
        self.git("add", ".")
        self.git("commit", "-q", "-m", "first")
        self.git("tag", "v1")

    def write_program(self, seconds, extra="skynet 10"):
        (self.tree / "program.sh").write_text(PROGRAM.format(seconds=seconds, extra=extra))

    def git(self, *words):
        return subprocess.run(["git", "-c", "user.name=t", "-c", "user.email=t@t", *words], cwd=self.tree, check=True,
                              capture_output=True, text=True).stdout.strip()

    def bench(self, *words):
        environment = {**os.environ, "PATH": f"{self.folder / 'tools'}:{os.environ['PATH']}"}
        ended = subprocess.run(["./dev", "bench", "--no-install", *words], cwd=self.tree, env=environment,
                               capture_output=True, text=True, timeout=60)
        return ended.returncode, ended.stderr

    def test_a_slower_tree_exits_with_1_for_any_name_of_the_commit(self):
        self.write_program(seconds=0.002)  # not committed
        for name in ("v1", "main", self.git("rev-parse", "--short", "HEAD")):
            code, said = self.bench("--against", name, "ping-pong", "--patience", "0")
            self.assertEqual(code, 1, said)
            self.assertRegex(said, r"ping-pong, 1 pair .* 0\.50 .*SLOWER")
            self.assertIn("with changes", said)

    def test_an_equal_tree_exits_with_0_and_missing_workloads_are_named(self):
        self.write_program(seconds=0.001, extra="big 7")
        code, said = self.bench("--against=v1", "--patience", "0")
        self.assertEqual(code, 0, said)
        self.assertRegex(said, r"NOT COMPARED  skynet: v1 has it, \w+ with changes has not")
        self.assertRegex(said, r"NOT COMPARED  big: \w+ with changes has it, v1 has not")

    def test_a_wrong_commit_is_wrong_usage_and_builds_nothing(self):
        for words in (["--against", "v2"], ["--against"], ["--against", "v1:dev"]):
            code, said = self.bench(*words)
            self.assertEqual(code, 2, said)
            self.assertRegex(said, "hash, tag or branch")
            self.assertNotIn("==>", said)

    def test_a_clean_removes_the_worktree_of_the_commit(self):
        self.bench("--against", "v1", "ping-pong", "--patience", "0")
        self.assertEqual(len(self.git("worktree", "list").splitlines()), 2)
        subprocess.run(["./dev", "clean"], cwd=self.tree, check=True, capture_output=True)
        self.assertEqual(len(self.git("worktree", "list").splitlines()), 1)


if __name__ == "__main__":
    unittest.main()
