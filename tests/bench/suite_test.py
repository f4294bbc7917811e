"""Tests the driver of ./dev bench with fake systems: its statistics, reports, comparisons and errors."""

import json
import os
import signal
import subprocess
import sys
import unittest

from suite_kit import MACHINE, SUITE, Folder, ended, line, results_of

import catalog  # noqa: E402
import compare  # noqa: E402
import figures  # noqa: E402
import local  # noqa: E402
import page  # noqa: E402
import results as results_module  # noqa: E402
import soak  # noqa: E402
import systems  # noqa: E402
import written  # noqa: E402
from measure import Run  # noqa: E402


def with_tables(rates, *more_runs):
    results = results_of(rates)
    results.runs += more_runs
    results.tables = local.tables_of(results)
    return results


class FiguresTest(unittest.TestCase):
    def test_the_probability_is_exact_for_small_samples(self):
        self.assertAlmostEqual(figures.mann_whitney([1, 2, 3, 4, 5], [6, 7, 8, 9, 10]), 2 / 252)

    def test_equal_samples_do_not_differ(self):
        self.assertEqual(figures.mann_whitney([1, 2, 3], [1, 2, 3]), 1.0)
        self.assertEqual(figures.mann_whitney([7, 7], [7, 7, 7]), 1.0)

    def test_large_samples_take_the_normal_approximation(self):
        low, high = [float(i) for i in range(30)], [float(i) + 0.5 for i in range(30)]
        self.assertGreater(figures.mann_whitney(low, high), 0.5)
        self.assertLess(figures.mann_whitney(low, [value + 100 for value in high]), 1e-6)

    def test_figures_are_short(self):
        self.assertEqual([figures.readable(v) for v in (63123456, 19500, 128, 0.5, None)],
                         ["63.1 M", "19.5 k", "128", "0.500", "-"])

    def test_a_similar_name_is_suggested(self):
        names = ["ping-pong", "skynet", "thread-ring"]
        self.assertEqual(figures.did_you_mean("pingpong", names), ' Did you mean "ping-pong"?')
        self.assertEqual(figures.did_you_mean("quicksort", names), "")


class TargetsTest(unittest.TestCase):
    def ping_pong(self, quern, **others):
        rates = {(name.replace("_", "-"), "loop-pair" if name == "floor" else "ping-pong"): [rate] * 3 for name, rate in others.items()}
        return with_tables({("quern", "ping-pong"): [quern] * 3, **rates}).rows()[0]

    def test_only_the_multiple_of_the_best_peer_decides(self):
        self.assertEqual(self.ping_pong(40, caf=10, sobjectizer=1, ergo=5, floor=1000).verdict, "met")
        self.assertEqual(self.ping_pong(39, caf=10, sobjectizer=1, ergo=5, floor=10).verdict, "missed")

    def test_dropping_the_best_peer_does_not_make_a_row_met(self) -> None:
        for absent in ([], [Run("sobjectizer", "ping-pong", trouble="hangs")], [Run("sobjectizer", "ping-pong", line(1), kept=False)]):
            results = with_tables({("quern", "ping-pong"): [50], ("caf", "ping-pong"): [10]}, *absent)
            self.assertRegex(written.render(results.tables[0], results), r"SObjectizer.*2026-12-28.*8.07 M/s.* 3.56 x .*missed.* 5.00 x \(caf")

    def test_an_earlier_ratio_hides_no_worse_one_and_meets_no_target_alone(self) -> None:
        self.assertEqual(self.ping_pong(20, caf=10).reached, 2)
        self.assertEqual(with_tables({("quern", "big"): [1]}).rows()[0].verdict, "not measured")

    def test_an_older_release_says_so_and_does_not_replace_the_earlier_ratio(self) -> None:
        for version, expected in (("Debian 0.17.6", ("missed", True)), ("1.1.0", ("met", False)), ("1.2.0", ("met", False))):
            caf = {"name": "caf", "title": "CAF", "version": version, "missing": ""}
            [table] = local.tables_of(results_of({("quern", "skynet"): [60], ("caf", "skynet"): [10]}, systems=[{**caf, "name": "quern"}, caf]))
            self.assertEqual((table.rows[0].verdict, "Not current: CAF" in table.method), expected)

    def test_every_row_against_peers_has_an_earlier_ratio(self) -> None:
        runs = [Run("quern", name, line(1, p50_ns=1, p999_ns=1)) for name in catalog.target_workloads()]
        self.assertEqual([row.name for row in with_tables({}, *runs).rows() if row.earlier], [spec.title for spec in catalog.SPECS if spec.against_peers])

    def test_a_tell_beside_a_call_that_waits_can_only_be_missed(self) -> None:
        rows = [with_tables({("quern", "grain-tell-1"): [rate], ("goakt", "grain-tell-1"): [1]}).rows()[0] for rate in (21, 9)]
        self.assertEqual([row.verdict for row in rows], ["not measured", "missed"])

    def test_a_faster_peer_with_placement_by_hand_is_named_but_does_not_decide(self):
        row = self.ping_pong(40, caf=10, sobjectizer=1, actix_together=50)
        self.assertEqual((row.verdict, row.note), ("met", "slower than actix-together"))

    def test_lower_latency_is_better(self):
        runs = [Run(system, "ask", line(1e6, p50_ns=p50, p999_ns=p999))
                for system, p50, p999 in (("quern", 100, 900), ("caf", 300, 700), ("goakt", 250, 9000), ("sobjectizer", 900, 900), ("ractor", 900, 900))]
        self.assertEqual([(row.verdict, row.against) for row in with_tables({}, *runs).rows()],
                         [("met", "goakt, the best peer"), ("missed", "caf, the best peer")])

    def test_a_grain_is_compared_with_a_plain_actor(self):
        row = with_tables({("quern", "grain-ask"): [4e6], ("quern", "ask"): [5e6]}).rows()[-1]
        self.assertEqual((row.reached, row.verdict), (0.8, "met"))

    def test_the_rate_with_a_feature_has_no_verdict(self) -> None:
        [row] = with_tables({("quern", "features-tell"): [20], ("quern", "features-tell-stash"): [10]}).rows()
        self.assertEqual((row.reached, row.verdict), (0.5, ""))

    def test_every_workload_that_has_failed_is_in_a_row(self):
        for workload in (*catalog.workloads_with_rows(), "bank"):
            rows = with_tables({}, Run("quern", workload, trouble="hangs")).rows()
            self.assertTrue(any(row.figure.trouble for row in rows), workload)


class SoakTest(Folder):
    def program_with(self, memory, last=""):
        return [str(self.program("soak", f"""
            import sys
            for second in range(1, int(sys.argv[1]) + 1):
                rss = {memory}
                print('{{"second":%d,"rss_bytes":%d,"heap_bytes":1048576,"transient":7,"active_grains":8,"tells":1,"asks":1,"grain_asks":1,"spawns":1,"ticks":1,"refused":0}}' % (second, rss))
            {last}
        """))]

    def run_with(self, *program, seconds=100):
        return soak.run(self.program_with(*program), seconds, 2, lambda child: None, lambda text: None)

    def test_constant_memory_is_flat_despite_the_warm_up(self):
        found = self.run_with("2**20 * (1 if second < 30 else 100)")
        self.assertTrue(found.flat, found.verdict)
        self.assertIn("polyline", soak.render(found, MACHINE))
        self.assertEqual(found.heap, "malloc has handed out 1.0 MiB at the end, 1.0 at half time")
        self.assertIn(["active grains", "8.00", "8.00"], found.alive())

    def test_growing_memory_is_reported(self):
        found = self.run_with("2**20 * (100 + second)")
        self.assertFalse(found.flat)
        self.assertIn("GROWS", found.verdict)

    def test_a_short_run_has_no_verdict(self):
        found = self.run_with("2**20", seconds=5)
        self.assertFalse(found.flat)
        self.assertIn("too short", found.verdict)

    def test_a_failure_is_named_by_its_cause(self):
        with self.assertRaisesRegex(soak.Broken, "crashed or hung: SIGABRT"):
            self.run_with("1", "import os; sys.stdout.flush(); os.abort()")
        with self.assertRaisesRegex(soak.Broken, "exit code 1"):
            self.run_with("1", "sys.exit(1)")
        with self.assertRaisesRegex(soak.Broken, "dev build quern_soak"):
            soak.run([str(self.folder / "nothing")], 5, 2, lambda child: None, lambda text: None)


class CompareTest(Folder):
    def changes(self, old, new, workload="ping-pong"):
        before, after = (with_tables({("quern", workload): rates}) for rates in (old, new))
        return compare.changes(before, after)

    def test_a_clear_loss_is_a_regression(self):
        [change] = self.changes([100, 101, 102, 103, 104], [80, 81, 82, 83, 84])
        self.assertEqual(change.verdict, "WORSE")

    def test_a_clear_gain_is_no_regression(self):
        [change] = self.changes([80, 81, 82, 83, 84], [100, 101, 102, 103, 104])
        self.assertEqual(change.verdict, "better")

    def test_overlap_and_small_changes_are_noise(self):
        [wide] = self.changes([100, 60, 90, 120, 80], [70, 95, 65, 85, 75])
        [small] = self.changes([100, 100.1, 100.2, 100.3, 100.4], [99, 98.9, 98.8, 98.7, 98.6])
        self.assertEqual((wide.verdict, small.verdict), ("noise", "noise"))

    def test_three_runs_are_too_few(self):
        [change] = self.changes([100, 101, 102], [50, 51, 52])
        self.assertEqual(change.verdict, "too few runs")

    def test_more_bytes_are_worse(self):
        before, after = (with_tables({}, *(Run("quern", "idle-actors", line(1e6, bytes_each=size + i / 10)) for i in range(5))) for size in (100, 150))
        [change] = compare.changes(before, after)
        self.assertEqual(change.verdict, "WORSE")

    def test_a_workload_that_now_fails_is_reported_as_lost(self):
        before = with_tables({("quern", "bank"): [1.0] * 5})
        after = with_tables({}, Run("quern", "bank", trouble="crashes: SIGABRT"))
        self.assertEqual(compare.lost(before, after), ["bank: crashes: SIGABRT"])

    def test_results_that_are_not_comparable_and_unreadable_files_are_refused(self):
        for other, why in (({"machine": {**MACHINE, "cpu": "Other"}}, "another machine"), ({"quick": True}, "a quick run"),
                           ({"divide": 4}, "a short run"), ({"group": "cluster"}, "results of cluster")):
            with self.assertRaisesRegex(results_module.WrongUsage, why):
                compare.check_comparable(results_of({}, **other), results_of({}), "old.json")
        with self.assertRaisesRegex(results_module.WrongUsage, "No such file"):
            results_module.load(self.folder / "nothing.json")
        for text in ("", "{", "[]", '{"format": 1}', '{"format": 1, "machine": 7}', "\x00"):
            (self.folder / "bad.json").write_text(text)
            with self.subTest(text=text), self.assertRaisesRegex(results_module.WrongUsage, "damaged|format"):
                results_module.load(self.folder / "bad.json")
        (self.folder / "old.json").write_text('{"format": 99}')
        with self.assertRaisesRegex(results_module.WrongUsage, "another version"):
            results_module.load(self.folder / "old.json")

    def test_saved_results_are_loaded_unchanged(self):
        before = with_tables({("quern", "big"): [1.0, 2.0], ("caf", "big"): [3.0], ("quern", "skynet"): [1.0]})
        results_module.save(before, self.folder / "new.json")
        self.assertEqual(results_module.load(self.folder / "new.json"), before)


class ReportTest(unittest.TestCase):
    def results(self):
        return with_tables({("quern", "ping-pong"): [9e6, 10e6, 11e6], ("caf", "ping-pong"): [20e6] * 3},
                           Run("goakt", "ping-pong", trouble="crashes: <SIGSEGV>"),
                           *(Run(system, "big", line(5e6), kept=False) for system in ("quern", "caf")))

    def test_missed_targets_failed_peers_and_disturbed_runs_are_shown(self):
        results = self.results()
        for text in (page.render("Title", results), written.render(results.tables[0], results)):
            for expected in ("missed", "SIGSEGV", "20.0 M", "too noisy", "Other processes used the cores", "Commit 01234567", "Test CPU"):
                self.assertIn(expected, text)

    def test_the_page_loads_no_other_resource(self):
        text = page.render("Title", self.results())
        self.assertNotRegex(text, r"(src|href)=|@import|<script|<SIGSEGV")
        self.assertIn("prefers-color-scheme: dark", text)

    def test_every_required_peer_can_be_found(self):
        names = {peer.name for peer in systems.PEERS_ALL}
        self.assertLessEqual(set(catalog.QUICK_PEERS), names)


class MainTest(Folder):
    """Tests the whole command. Small scripts replace the programs."""

    FAKE = """
        import sys, time
        if "--list" in sys.argv:
            print("ping-pong 100"); print("skynet 10")
            sys.exit()
        {body}
        print('{{"messages":100,"seconds":0.001,"cpu_seconds":0.001,"rss_bytes":1,"ok":true}}')
    """

    def start(self, *arguments, body="", environment=None):
        self.program("bench/workloads/quern_workloads", self.FAKE.format(body=body))
        self.program("bench/floor/quern_floor", "print('loop-pair 1')" if body else """
            import sys
            if "--list" in sys.argv:
                print("loop-pair 1")
            else:
                print('{"messages":100,"seconds":0.001,"ok":true}')
        """)
        return subprocess.Popen(
            [sys.executable, "-B", str(SUITE / "main.py"), "--build", str(self.folder), "--out", str(self.folder / "out"),
             "--systems", "none", "--seconds", "5", "--patience", "0", "--quick", *arguments],
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, env=environment)

    def finish(self, *arguments):
        ended_with = self.start(*arguments)
        output, errors = ended_with.communicate(timeout=60)
        return ended_with.returncode, output, errors

    def test_a_run_leaves_results_and_a_report(self):
        code, output, errors = self.finish("--json", "ping-pong")
        self.assertEqual(code, 0, errors)
        self.assertEqual({run["workload"] for run in json.loads(output)["runs"]}, {"ping-pong", "loop-pair"})
        self.assertIn("<svg", (self.folder / "out" / "report.html").read_text())

    def test_an_unknown_workload_is_wrong_usage(self):
        code, _, errors = self.finish("pingpong")
        self.assertEqual(code, 2)
        self.assertIn('Did you mean "ping-pong"?', errors)

    def test_an_unknown_peer_is_wrong_usage(self):
        code, _, errors = self.finish("--systems", "goact")
        self.assertEqual(code, 2)
        self.assertIn('Did you mean "goakt"?', errors)

    def test_an_unknown_system_is_refused_with_the_list_before_building(self):
        checked = subprocess.run([sys.executable, "-B", str(SUITE / "main.py"), "--needs", "--systems", "caf,x",
                                  "--build", str(self.folder / "nothing")], capture_output=True, text=True, check=False)
        self.assertEqual(checked.returncode, 2)
        self.assertIn('no system "x". There are: caf, goakt, erlang,', checked.stderr)

    def test_comparison_with_itself_is_no_regression(self):
        self.assertEqual(self.finish("ping-pong")[0], 0)
        old = self.folder / "old.json"
        old.write_text((self.folder / "out" / "results.json").read_text())
        code, _, errors = self.finish("--from", str(old), "--compare", str(old))
        self.assertEqual(code, 0, errors)

    def test_a_regression_since_a_file_of_the_first_format_exits_with_1(self):
        old, new = (results_of({("quern", "ping-pong"): rates, ("floor", "loop-pair"): [1]})
                    for rates in ([100, 101, 102, 103, 104], [50, 51, 52, 53, 54]))
        (self.folder / "old.json").write_text(json.dumps({
            "format": 1, "started": "", "quick": False, "seconds": 1, "machine": MACHINE, "systems": [], "micro": [{"name": "a", "ns": 1, "rate": None}],
            "runs": [vars(run) for run in old.runs]}))
        results_module.save(new, self.folder / "new.json")
        code, _, errors = self.finish("--from", str(self.folder / "new.json"), "--compare", str(self.folder / "old.json"))
        self.assertEqual(code, 1)
        self.assertIn("WORSE", errors)

    def test_a_missing_file_to_compare_with_is_reported_before_measuring(self):
        code, _, errors = self.finish("--compare", str(self.folder / "nothing.json"))
        self.assertEqual(code, 2)
        self.assertIn("No such file", errors)
        self.assertNotIn("==>", errors)

    def test_an_interrupt_while_a_peer_is_built_leaves_nothing_running(self):
        note = self.pipe()
        self.program("tools/go", f'''
            import os, signal
            open({str(note)!r}, "w").write(str(os.getpid()))
            signal.pause()
        ''')
        tools = f"{self.folder / 'tools'}:{os.environ['PATH']}"
        started = self.start("ping-pong", "--systems", "proto-actor", environment={**os.environ, "PATH": tools})
        self.interrupt(started, note)

    def test_an_interrupt_leaves_nothing_running(self):
        note = self.pipe()
        started = self.start("ping-pong", body=f'import os, signal; open({str(note)!r}, "w").write(str(os.getpid())); signal.pause()')
        self.interrupt(started, note)

    def pipe(self):
        path = self.folder / "pid"
        os.mkfifo(path)
        return path

    def interrupt(self, started, note):
        """Sends SIGINT when the program that writes its process id to `note` runs, and expects both to end."""
        pid = int(note.read_text())  # blocks until it is written
        started.send_signal(signal.SIGINT)
        _, errors = started.communicate(timeout=30)
        self.assertEqual(started.returncode, 130, errors)
        self.assertTrue(ended(pid))


if __name__ == "__main__":
    os.environ.pop("CAF_PROGRAM", None)
    unittest.main()
