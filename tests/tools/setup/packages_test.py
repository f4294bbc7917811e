"""Runs ./dev and tools/install_packages on a pretended machine: a folder, with small scripts in place of apt, dpkg and CMake."""

import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
# apt-get does what the script of a server's package does: it enables the service, and starts it unless the policy refuses.
PROGRAMS = {
    "id": "echo 0",
    "nproc": "cat cores",
    "ctest": "true",
    "cmake": """echo "$*" >>cmake.log
[ "$1" = --preset ] || exit 0
case "$*" in *WERROR=ON*) echo QUERN_WERROR:BOOL=ON ;; esac >build/release/CMakeCache.txt
echo "CMAKE_CACHEFILE_DIR:INTERNAL=$PWD/build/release" >>build/release/CMakeCache.txt
touch build/release/build.ninja
[ ! -e broken ]""",
    "dpkg-query": "sed 's/^/installed /' installed",
    "apt-cache": '[ ! -e updated ] || sed -n "s/^$2 /  Candidate: /p" index',
    "apt-get": """echo "$*" >>apt.log
[ "$1" = install ] || exec touch updated
shift
start() { [ -x usr/sbin/policy-rc.d ] && ! usr/sbin/policy-rc.d "$1.service" start || echo "$1" >>started; }
for name; do
  case $name in -*) continue ;; esac
  echo "$name" >>installed
  case $name in etcd-server) name=etcd ;; nats-server | prometheus) ;; *) continue ;; esac
  ln -s "/lib/systemd/system/$name.service" etc/systemd/system/multi-user.target.wants/
  ln -s "../init.d/$name" "etc/rc2.d/S01$name"
  start "$name"
done
start unrelated
[ ! -e interrupted ] || kill -TERM $PPID
[ ! -e broken ]""",
}


class Machine(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.wants = self.root / "etc/systemd/system/multi-user.target.wants"
        for folder in (self.wants, "etc/rc2.d", "usr/sbin", "tools"):
            (self.root / folder).mkdir(parents=True)
        for name in ("dev", "packages.txt", "tools/install_packages"):
            shutil.copy(ROOT / name, self.root / name)
        shutil.copytree(ROOT / "tools/drivers", self.root / "tools/drivers")
        for name, text in PROGRAMS.items():
            self.program(f"bin/{name}", text)
        self.program("build/release/samples/flights/flights", "true")
        self.write(installed="", started="", cores="1", index="libboost-dev 1.74.0.3\n")

    def program(self, name: str, text: str) -> None:
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(f"#!/bin/sh\n{text}\n")
        path.chmod(0o755)

    def write(self, **files: str) -> None:
        for name, text in files.items():
            (self.root / name).write_text(text)

    def lines(self, name: str, word: str = "") -> list[str]:
        return [line for line in (self.root / name).read_text().splitlines() if word in line]

    def call(self, command: str, code: int = 0, **variables: str) -> str:
        environment = {"PATH": f"{self.root}/bin:{os.environ['PATH']}", "DPKG_ROOT": str(self.root), **variables}
        ended = subprocess.run(command.split(), cwd=self.root, env=environment, capture_output=True, text=True, timeout=60, check=False)
        self.assertEqual(ended.returncode, code, ended.stderr)
        return ended.stdout + ended.stderr


class InstallPackagesTest(Machine):
    def assert_no_service_is_left(self) -> None:
        self.assertEqual(self.lines("started"), ["unrelated"])
        self.assertEqual([*self.wants.iterdir(), *self.root.glob("etc/rc2.d/S*"), *self.root.glob("usr/sbin/*")], [])

    def test_boost_is_the_installed_one_or_the_default_unless_that_is_too_old(self) -> None:
        for present, default, chosen in (("", "1.83", "1.83"), ("", "1.74", "1.81"), ("1.88", "1.83", "1.88"), ("1.74", "1.74", "1.81")):
            self.write(installed=f"libboost{present}-dev\n", index=f"libboost-dev {default}.0.1ubuntu2\n")

            said = self.call("tools/install_packages runtime")

            self.assertEqual(self.lines("installed", "fiber"), [f"libboost-fiber{chosen}-dev"])
            self.assertEqual("--no-remove" not in self.lines("apt.log")[-1], present == "1.74")
            self.assertEqual("replacing" in said, present == "1.74")

    def test_an_alternative_is_the_installed_one_or_the_first_that_apt_knows(self) -> None:
        for present, version, chosen in (("", "2.53", "promtool"), ("", "(none)", "prometheus"), ("prometheus", "2.53", "prometheus")):
            self.write(installed=f"{present}\n", index=f"promtool {version}\n")

            self.call("tools/install_packages test")

            self.assertEqual(self.lines("installed", "prom"), [chosen])

    def test_new_services_are_neither_started_nor_enabled(self) -> None:
        self.call("tools/install_packages cluster test")

        self.assertLessEqual({"nats-server", "etcd-server", "prometheus"}, set(self.lines("installed")))
        self.assert_no_service_is_left()

    def test_a_failed_installation_leaves_no_service(self) -> None:
        self.write(broken="")

        self.call("tools/install_packages test", code=1)

        self.assert_no_service_is_left()

    def test_an_interrupted_installation_leaves_no_service(self) -> None:
        self.write(interrupted="")

        self.call("tools/install_packages test", code=130)

        self.assert_no_service_is_left()

    def test_the_services_and_the_policy_of_the_user_stay(self) -> None:
        self.write(installed="nats-server\n")
        (self.wants / "nats-server.service").symlink_to("/lib/systemd/system/nats-server.service")
        (self.wants / "etcd.service").symlink_to("/etc/systemd/system/etcd.service")  # from no package
        self.program("usr/sbin/policy-rc.d", "exit 101")

        self.call("tools/install_packages cluster test")

        self.assertEqual(sorted(link.name for link in self.wants.iterdir()), ["etcd.service", "nats-server.service"])
        self.assertEqual(self.lines("started"), [])
        self.assertEqual(self.lines("usr/sbin/policy-rc.d"), ["#!/bin/sh", "exit 101"])

    def test_an_unknown_group_is_refused(self) -> None:
        self.assertIn('no group "tset"', self.call("tools/install_packages tset", code=2))


class DevTest(Machine):
    def test_each_command_adds_only_what_it_needs(self) -> None:
        watched = {"ninja-build", "nats-server", "libcli11-dev", "python3", "libgtest-dev", "etcd-server", "fish", "chromium"}
        expected: set[str] = set()
        for command, added in (("build hello", "ninja-build"), ("demo", "nats-server libcli11-dev"), ("build cluster_hello", ""),
                               ("build quern hello", ""), ("build", "python3 libgtest-dev"), ("test", "etcd-server fish")):
            expected.update(added.split())

            self.call(f"./dev {command}")

            self.assertEqual(watched & set(self.lines("installed")), expected, command)
        self.assertEqual(len(self.lines("apt.log", "update")), 4)

    def test_a_command_that_needs_more_configures_again_and_test_demands_all(self) -> None:
        for command in ("demo", "build hello", "test", "demo"):
            self.call(f"./dev {command} --no-install")

        self.assertEqual([line.partition("=")[2] for line in self.lines("cmake.log", "--preset")], ["BENCH;TESTS", ""])
        self.assertFalse((self.root / "apt.log").exists())

    def test_hello_works_after_a_configuration_has_failed_for_the_tests(self) -> None:
        self.call("./dev build hello")
        self.write(broken="")
        self.call("./dev test --no-install", code=1)
        (self.root / "broken").unlink()

        self.call("./dev build hello")

        self.assertIn("CLUSTER", self.lines("cmake.log", "--preset")[-1])

    def test_test_names_the_programs_that_it_lacks(self) -> None:
        self.assertRegex(self.call("./dev test --no-install"), "skipped or fail without .* gdb")
        self.assertNotIn("skipped", self.call("./dev test"))

    def test_warnings_are_errors_only_on_request_and_in_ci(self) -> None:
        for switch, ci in (("", ""), ("--werror", ""), ("", ""), ("--no-werror", "true"), ("", "true"), ("", "true")):
            self.call(f"./dev build --no-install {switch}", CI=ci)

        self.assertEqual([line.partition("WERROR=")[2] for line in self.lines("cmake.log", "--preset")], ["", "ON", "OFF", "ON"])

    def test_cores_and_memory_limit_the_jobs(self) -> None:
        self.call("./dev build --no-install")
        self.write(cores="1000000")
        self.call("./dev build --no-install")

        few, many = (int(line.split()[-1]) for line in self.lines("cmake.log", "--build"))
        self.assertEqual(few, 1)
        self.assertLessEqual(many, max(1, os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / (1536 << 20)))


if __name__ == "__main__":
    unittest.main()
