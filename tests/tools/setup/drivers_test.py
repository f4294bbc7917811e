"""Runs the commands of tools/drivers on the pretended machine, where each program only prints how it was called."""

import re
import sys
import unittest

from packages_test import ROOT, Machine

ECHO = 'echo "${0##*/} $*" | tee -a calls'
SUITE = "python3 -B bench/suite/main.py"


class DriversTest(Machine):
    def setUp(self) -> None:
        super().setUp()
        for name in ("node", "npm", "go", "nats-server", "clang-format-19"):
            self.program(f"bin/{name}", ECHO)
        self.program("bin/python3", f'if [ "$3" = --needs ]; then shift 2; exec {sys.executable} -B {ROOT}/bench/suite/main.py "$@"; fi; {ECHO}')
        self.program("bin/git", "true")
        self.program("bin/ninja", "echo 'codec/a_fuzz: CXX_EXECUTABLE_LINKER'")
        for name in ("tools/lint/requirements.txt", "build/python/requirements.txt", "tools/docs/requirements.txt", ".ci/run",
                     "build/python-docs/requirements.txt", "tests/service/admin/dashboard/package-lock.json", "build/dashboard/installed.json",
                     "build/python/bin/codespell", "build/python/bin/ruff", "build/python/bin/mypy", "build/python-docs/bin/python",
                     "build/fuzz/codec/a_fuzz", "build/asan/tests/a_test", "build/release/tests/cluster/simulation/quern_simulation_run",
                     "build/release/tests/cluster/channel/quern_channel_storm", "build/release/tests/storm/quern_storm_run"):
            self.program(name, ECHO)

    def test_each_command_builds_its_target_and_passes_its_arguments_on(self) -> None:
        for command, target, last_call in (
                ("bench", "quern_workloads", f"{SUITE}$"),
                ("bench --soak 1", "quern_soak", f"{SUITE} --soak 1"),
                ("bench remote --quick", "bench/remote/all", f"{SUITE} remote --quick"),
                ("bench --compile --quick", None, f"{SUITE} --compile --quick"),
                ("bench cluster asks", "quern_lock_bench", f"{SUITE} cluster asks"),
                ("bench topics layouts", "quern_topic_bench.*quern_layouts_bench", f"{SUITE} topics layouts"),
                ("bench admin --help", None, f"{SUITE} admin --help"),
                ("bench --from old.json", None, f"{SUITE} --from old.json"),
                ("gossip --sizes 8", "quern_gossip_member", f"{SUITE} gossip --sizes 8"),
                ("channels 9 latency", "quern_channels_bench", f"{SUITE} channels 9 latency"),
                ("channels storm 3", "quern_channel_storm", "quern_channel_storm 3"),
                ("sim 010 7", "quern_simulation_run.*quern_storm_run", "quern_storm_run 7 2"),
                ("sim service 010 7 --shrink", "quern_storm_run", "quern_storm_run --shrink 7 10"),
                ("faults pause", "build/release", "main.py --program .*/quern_faults --jobs [0-9]+ pause"),
                ("dashboard --picture", "quern_shop_node", "browser_test.js build/release --picture"),
                ("sanitize a_test", "a_test", "a_test --gtest_brief=1"),
                ("fuzz 5", "a_fuzz", "a_fuzz -max_total_time=5"),
                ("package deb", None, "tests/package/main.py deb"),
                ("docs", None, "tools/docs/build.py"),
                ("lint", None, "mypy")):
            with self.subTest(command):
                self.write(**{"cmake.log": "", "calls": ""})

                self.call(f"./dev {command} --no-install")

                self.assertRegex(self.lines("calls")[-1], last_call)
                self.assertRegex(" ".join(self.lines("cmake.log", "--build")), target or "^$")

    def test_a_race_in_a_process_whose_test_passed_fails_the_run(self) -> None:
        self.program("bin/cmake", "touch build/tsan/CMakeCache.txt")
        for report, ctest_code, code in (("WARNING: ThreadSanitizer: data race", 0, 1), ("==7==ERROR: ThreadSanitizer: SEGV", 0, 0), ("", 8, 1)):
            with self.subTest(report):
                self.program("bin/ctest", f'eval "path=${{TSAN_OPTIONS##*log_path=}}"; echo "{report}" >"$path.node.7"; exit {ctest_code}')

                output = self.call("./dev test --preset tsan --no-install", code=code)

                self.assertEqual("less build/tsan/reports/of.node.7" in output, "race" in report)

    def test_each_benchmark_is_in_the_help(self) -> None:
        names = re.findall(r'Group\("([\w-]+)"', (ROOT / "bench/suite/groups.py").read_text())
        words = re.findall(r"[\w-]+", self.call("./dev help").partition("\n  bench ")[2].partition("\n  bench ")[0])

        self.assertTrue(names)
        self.assertLessEqual(set(names), set(words))

    def test_asking_for_help_builds_nothing(self) -> None:
        self.write(**{"cmake.log": ""})

        for command in ("test --help", "test --preset asan -h", "build --help", "sanitize --help", "faults pause --help", "fuzz -h"):
            self.assertIn("Usage: ./dev COMMAND", self.call(f"./dev {command}"))
        self.assertEqual(self.lines("cmake.log"), [])
        self.assertFalse((self.root / "calls").exists())

    def test_a_wrong_argument_of_a_benchmark_builds_nothing(self) -> None:
        self.write(**{"cmake.log": ""})

        self.assertIn("no such measurement", self.call("./dev bench cluster aks --no-install", code=2))  # codespell:ignore aks
        self.assertEqual(self.lines("cmake.log"), [])

    def test_a_benchmark_passes_its_exit_code_on_and_holds_no_lock(self) -> None:
        self.program("bin/python3", "[ x$3 = x--needs ] && echo 'bench;a_target;' && exit; flock -n build/release/.lock true && exit 77")

        self.call("./dev gossip --no-install", code=77)

    def test_wrong_usage_is_explained_without_python(self) -> None:
        for command, said in (("bnch", 'mean "bench"'), ("steps", "unknown command"), ("lint --alon", 'mean "--alone"'),
                              ("clean --al", 'mean "--all"'), ("fuzz long", "number of seconds"), ("sim datacenters x", "number of seeds"),
                              ("docs x", "no argument"), ("dashboard --pictur", 'mean "--picture"'), ("bench --against", "needs a commit")):
            self.assertIn(said, self.call(f"./dev {command}", code=2))
        self.assertFalse((self.root / "calls").exists())

    def test_python_is_installed_before_it_runs(self) -> None:
        self.program("bin/python3", "grep -q ^python3 installed")
        for command in ("gossip", "bench datacenters", "package", "lint", "faults pause"):
            self.write(installed="")

            self.call(f"./dev {command}")

    def test_lint_finds_a_syntax_error_in_a_driver(self) -> None:
        self.program("tools/drivers/sim.sh", "if")

        self.assertIn("FAILED  shell syntax", self.call("./dev lint --no-install", code=1))


if __name__ == "__main__":
    unittest.main()
