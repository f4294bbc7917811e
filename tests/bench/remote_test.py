"""Tests ./dev bench remote with fake systems: its order of runs, its verdicts, and its section of RESULTS.md."""

import json
import subprocess
import sys
import unittest

from suite_kit import SUITE, Folder, line

import remote  # noqa: E402
import written  # noqa: E402
from measure import Run  # noqa: E402
from results import Results  # noqa: E402


def results_of(*runs):
    return Results({}, [], list(runs))


def goals(*runs):
    """Returns "against; ratio; verdict" of each row."""
    return ["; ".join((row[3], row[4], row[6])) for row in remote.goal_table(results_of(*runs))[1:]]


class GoalsTest(unittest.TestCase):
    QUERN = Run("quern", "remote-tell", line(300))
    PEERS = [Run(name, "remote-tell", line(100)) for name in remote.PEERS]

    def test_the_best_variant_of_the_best_peer_counts(self):
        self.assertEqual(goals(self.QUERN, *self.PEERS, Run("ergo", "remote-tell/paced", line(150))), ["150 (ergo); 2.00; met"])
        self.assertEqual(goals(self.QUERN, *self.PEERS, Run("caf", "remote-tell/paced", line(200))), ["200 (caf); 1.50; missed"])

    def test_a_verdict_names_the_peers_that_have_no_figure(self):
        others = [run for run in self.PEERS if run.system != "ergo"]
        self.assertEqual(goals(self.QUERN, *others, Run("ergo", "remote-tell", trouble="hangs")),
                         ["100 (goakt); 3.00; met without ergo"])
        self.assertEqual(goals(self.QUERN), ["-; -; not measured"])

    def test_one_run_that_loses_messages_fails_the_row(self):
        self.assertEqual(goals(self.QUERN, Run("quern", "remote-tell", trouble="wrong"), *self.PEERS), ["100 (goakt); 3.00; failed"])

    def test_an_ask_is_held_to_each_floor_and_to_its_own_median(self):
        found = goals(Run("quern", "remote-ask", line(1, p50_ns=300, p99_ns=600)),
                      Run("floor", "remote-ask/blocking", line(1, p50_ns=400)),
                      Run("floor", "remote-ask/spinning", line(1, p50_ns=100)))
        self.assertEqual(found, ["400; 0.750; met", "100; 3.00; missed", "300; 2.00; met"])

    def test_zero_is_a_figure(self):
        found = goals(Run("quern", "remote-allocations-ask", line(1, sender_allocations=0, receiver_allocations=1)))
        self.assertEqual(found, ["-; -; met", "-; -; missed"])


class WrittenTest(unittest.TestCase):
    def test_each_kind_of_run_replaces_only_its_own_rows(self):
        def local(page, rate):
            return written.with_local(page, results_of(Run("quern", "ping-pong", line(rate))), [])

        def between(page, rate):
            return written.with_remote(page, results_of(Run("quern", "remote-tell", line(rate))))

        page = between(local("", 111), 222)

        self.assertRegex(page, "(?s)111.*222")
        self.assertEqual(between(page, 333), page.replace("222", "333"))
        self.assertEqual(local(page, 444), page.replace("111", "444"))

        page = written.with_datacenters(page, "555")

        self.assertRegex(page, "(?s)111.*222.*555")
        self.assertEqual(between(page, 333), page.replace("222", "333"))
        self.assertEqual(local(page, 444), page.replace("111", "444"))
        self.assertEqual(written.with_datacenters(page, "666"), page.replace("555", "666"))


class CommandTest(Folder):
    def fake(self, name, *workloads):
        self.program(f"bench/remote/{name}", f"""
            if [ "$1" = --list ]; then printf '%s 100\\n' {" ".join(workloads)}; exit; fi
            echo "$1" >> {self.folder}/order
            echo '{json.dumps(line(100, p50_ns=5))}'
        """, interpreter="/bin/sh")

    def bench(self, *words):
        return subprocess.run([sys.executable, "-B", SUITE / "main.py", *words, "--quick", "--systems", "none", "--patience", "0",
                               "--build", self.folder, "--out", self.folder / "out"], capture_output=True, text=True, timeout=60)

    def test_quern_and_the_floor_take_turns(self):
        self.fake("quern_remote_workloads", "remote-tell", "remote-ask")
        self.fake("quern_remote_floor", "remote-ask/blocking")

        ended = self.bench("remote-ask")

        self.assertEqual(ended.returncode, 0, ended.stderr)
        self.assertEqual((self.folder / "order").read_text().split()[:6], ["remote-ask", "remote-ask/blocking"] * 3)
        self.assertEqual(sorted(path.name for path in (self.folder / "out").iterdir()), ["remote.html", "remote.json"])
        self.assertRegex(self.bench("--from", self.folder / "out" / "remote.json").stderr, "blocking TCP .* met")

    def test_remote_and_local_workloads_do_not_mix(self):
        ended = self.bench("remote", "ping-pong")
        self.assertEqual(ended.returncode, 2)
        self.assertIn("second command", ended.stderr)


if __name__ == "__main__":
    unittest.main()
