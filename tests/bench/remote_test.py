"""Tests ./dev bench remote with fake systems: its order of runs, its verdicts, and the sweep over workers."""

import json
import subprocess
import sys
import unittest

from suite_kit import SUITE, Folder, line, results_of

import remote  # noqa: E402
from measure import Run  # noqa: E402


def goals(*runs):
    """Returns the comparison, the ratio and the verdict of each row that has a target."""
    return [(row.against, row.reached, row.verdict) for row in remote.tables_of(results_of({}, runs=list(runs)))[0].rows]


class GoalsTest(unittest.TestCase):
    QUERN = Run("quern", "remote-tell", line(600))
    PEERS = [Run(name, "remote-tell", line(100)) for name in remote.PEERS]

    def test_the_best_variant_of_the_best_peer_counts(self):
        self.assertEqual(goals(self.QUERN, *self.PEERS, Run("ergo", "remote-tell/paced", line(150))), [("ergo, the best peer", 4, "met")])
        self.assertEqual(goals(self.QUERN, *self.PEERS, Run("caf", "remote-tell/paced", line(200))), [("caf, the best peer", 3, "missed")])

    def test_a_row_without_peers_is_not_measured(self):
        self.assertEqual(goals(self.QUERN, Run("ergo", "remote-tell", trouble="hangs")), [("no peer", None, "not measured")])

    def test_one_run_that_loses_messages_fails_the_row(self):
        self.assertEqual(goals(self.QUERN, Run("quern", "remote-tell", trouble="wrong"), *self.PEERS)[0][2], "missed")

    def test_the_asks_of_an_actor_and_of_a_grain_are_held_to_blocking_sockets(self):
        found = goals(Run("quern", "remote-ask", line(1, p50_ns=460)), Run("quern", "remote-grain-ask", line(1, p50_ns=480)),
                      Run("floor", "remote-ask/blocking", line(1, p50_ns=400)), Run("floor", "remote-ask/spinning", line(1, p50_ns=100)))
        self.assertEqual(found, [("blocking TCP", 1.15, "met"), ("blocking TCP", 1.2, "missed")])

    def test_zero_is_a_figure(self):
        found = goals(Run("quern", "remote-allocations-ask", line(1, sender_allocations=0, receiver_allocations=1)))
        self.assertEqual(found, [("", 0, "met"), ("", 1, "missed")])

    def test_every_workload_that_has_failed_is_in_a_row(self):
        for workload in ("remote-1k", "remote-stream"):  # they are only comparisons
            rows = results_of({("quern", f"{workload}-tls"): [1]})
            rows.runs.append(Run("quern", workload, trouble="hangs"))
            self.assertEqual(remote.tables_of(rows)[0].rows[0].figure.trouble, "hangs")


class CommandTest(Folder):
    def fake(self, name, *workloads):
        self.program(f"bench/remote/{name}", f"""
            if [ "$1" = --list ]; then printf '%s 100\\n' {" ".join(workloads)}; exit; fi
            echo "$*" >> {self.folder}/order
            echo '{json.dumps(line(100, p50_ns=5, sender_serial_percent=40))}'
        """, interpreter="/bin/sh")

    def bench(self, *words, length="--quick"):
        return subprocess.run([sys.executable, "-B", SUITE / "main.py", *words, length, "--systems", "none", "--patience", "0",
                               "--build", self.folder, "--out", self.folder / "out"], capture_output=True, text=True, timeout=60)

    def calls(self):
        return (self.folder / "order").read_text().splitlines()

    def test_a_sweep_runs_each_number_of_workers_in_turns(self):
        self.fake("quern_remote_workloads", "remote-tell", "remote-ask-64")

        ended = self.bench("remote", "--workers", "4, 1")

        self.assertEqual(self.calls()[:4], [f"remote-ask-64 --workers {count} --size 25" for count in (1, 4, 1, 4)])
        self.assertRegex(ended.stderr, r"64 asks in flight; 4 workers .* 1 worker: 100/s.* 1.00 x")
        self.assertRegex(ended.stderr, r"serial share: 64 asks in flight, in the sender; 1 worker +40 %")
        self.assertIn("such as 1,2,4,8", self.bench("remote", "--workers", "0").stderr)

    def test_a_short_run_has_five_rounds_and_keeps_the_sizes_that_rows_name(self):
        self.fake("quern_remote_workloads", "remote-tell", "remote-beside-slow")
        self.fake("quern_remote_floor", "remote-ask/blocking")

        ended = self.bench("remote", length="--short")

        self.assertEqual(set(self.calls()), {"remote-tell --workers 2 --size 25", "remote-beside-slow --workers 2 --size 100"})
        self.assertGreaterEqual(len(self.calls()), 10)
        self.assertIn("1/4 of their usual sizes", ended.stderr)

    def test_quern_and_the_floor_take_turns(self):
        self.fake("quern_remote_workloads", "remote-tell", "remote-ask")
        self.fake("quern_remote_floor", "remote-ask/blocking")

        ended = self.bench("remote-ask")

        self.assertEqual(ended.returncode, 0, ended.stderr)
        self.assertEqual([call.split()[0] for call in self.calls()[:6]], ["remote-ask", "remote-ask/blocking"] * 3)
        self.assertEqual(sorted(path.name for path in (self.folder / "out").iterdir()), ["remote.html", "remote.json"])
        self.assertRegex(self.bench("--from", self.folder / "out" / "remote.json").stderr, "blocking TCP.* at most 1.15 x")

    def test_remote_and_local_workloads_do_not_mix(self):
        ended = self.bench("remote", "ping-pong")
        self.assertEqual(ended.returncode, 2)
        self.assertIn("second command", ended.stderr)


if __name__ == "__main__":
    unittest.main()
