"""Installs a build, makes a project with the installed `quern new`, and follows the steps that it prints.

new_test.py PROGRAM BUILD_FOLDER
"""

import os
import pathlib
import signal
import subprocess
import sys
import unittest
import urllib.request

from harness import ENVIRONMENT, CommandTest, unique_name

BUILD = sys.argv.pop(1)
SHOP = pathlib.Path(__file__).resolve().parents[2] / "samples/shop"


class NewTest(CommandTest):
    def shell(self, command, folder):
        done = subprocess.run(["sh", "-ec", command], cwd=folder, env=ENVIRONMENT, text=True, capture_output=True, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def test_the_project_builds_passes_its_test_and_answers(self):
        folder, name = self.temporary_folder(), unique_name()
        subprocess.run(["cmake", "--install", BUILD, "--prefix", folder / "quern"], capture_output=True, check=True)
        for installed in ("man/man1/quern.1.gz", "bash-completion/completions/quern", "zsh/site-functions/_quern"):
            self.assertTrue((folder / "quern/share" / installed).is_file(), installed)

        *steps, program = (line.strip() for line in self.shell(f"quern/bin/quern new 'my projects/{name}'", folder).splitlines()[1:])
        self.assertIn("100% tests passed out of 1", self.shell("\n".join(steps), folder))

        project = folder / "my projects" / name
        with subprocess.Popen([project / program], cwd=project, env=ENVIRONMENT | {"QUERN_ADMIN_WRITABLE": "yes"}, stdout=subprocess.PIPE,
                              stderr=subprocess.DEVNULL, text=True) as node:
            try:
                self.assertEqual(node.stdout.readline(), "Hello, world!\n")
                commands = [line for line in (project / "README.md").read_text().splitlines() if line.startswith("quern ")]
                shown = self.shell("\n".join(f"quern/bin/{command} --timeout 20s" for command in commands), folder)
                self.assertRegex(shown, '(?s)^"Good morning, Ada!"\n.*greeter/Ada.*greeter/world')
            finally:
                node.send_signal(signal.SIGINT)
        self.assertEqual(node.returncode, 0)

    def test_the_service_builds_passes_its_test_and_serves_its_page(self):
        folder, name = self.temporary_folder(), unique_name()
        subprocess.run(["cmake", "--install", BUILD, "--prefix", folder / "quern"], capture_output=True, check=True)

        *steps, program = (line.strip() for line in self.shell(f"quern/bin/quern new --service 'my projects/{name}'", folder).splitlines()[1:])
        self.assertIn("100% tests passed out of 1", self.shell("\n".join(steps), folder))

        project = folder / "my projects" / name
        with subprocess.Popen([project / program], cwd=project, env=ENVIRONMENT | {"QUERN_HTTP_LISTEN": "127.0.0.1:0"},
                              stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as node:
            try:
                url = node.stdout.readline().removeprefix("The shop is open at ").strip()
                with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url) as page:
                    self.assertEqual(page.read(), (SHOP / "page.html").read_bytes())
            finally:
                node.send_signal(signal.SIGINT)
        self.assertEqual(node.returncode, 0)
        self.assertTrue((project / f"{name}-data/state.db").is_file())

    def test_the_service_is_the_sample_under_its_own_name(self):
        folder = self.temporary_folder()
        self.quern("new", "--service", "bakery", cwd=folder)
        made = {file.name: file.read_text() for file in (folder / "bakery").iterdir()}

        for file in [*SHOP.with_name("market").iterdir(), SHOP / "page.html"]:
            if file.name not in ("CMakeLists.txt", "README.md", "main.cc"):
                self.assertEqual(made[file.name], file.read_text().replace("QUERN_SAMPLES_MARKET_", "SHOP_"))
        self.assertIn('.cluster = "bakery", .data = "bakery-data"', made["main.cc"])
        self.assertRegex(made["README.md"], r"(?s)^# bakery\n.*\ncurl .* -- build/bakery\n")
        self.assertNotRegex("".join(made.values()), r"@[A-Z]+@|samples/|\./dev")

    def test_it_overwrites_nothing(self):
        folder = self.temporary_folder()
        (folder / "main.cc").write_text("mine")
        self.assertIn("main.cc exists", self.quern("new", ".", "--name", "shop", cwd=folder, code=1).stderr)
        self.assertEqual([(file.name, file.read_text()) for file in folder.iterdir()], [("main.cc", "mine")])
        self.assertIn("cannot create", self.quern("new", "main.cc/shop", cwd=folder, code=1).stderr)

    def test_the_files_follow_the_umask(self):
        folder = self.temporary_folder()
        self.addCleanup(os.umask, os.umask(0o077))
        self.quern("new", "shop", cwd=folder)
        self.assertEqual({file.stat().st_mode & 0o777 for file in (folder / "shop").iterdir()}, {0o600})

    def test_names_that_would_not_build_are_refused(self):
        folder = self.temporary_folder()
        for name in ("my shop", "test", "ALL_BUILD", "1st", 'a")', "x" * 61):
            self.assertIn("--name", self.quern("new", name, cwd=folder, code=2).stderr)
        self.assertIn("--name before --", self.quern("new", "--", "-x", "--name", "x", cwd=folder, code=2).stderr)
        self.assertEqual(list(folder.iterdir()), [])


if __name__ == "__main__":
    unittest.main()
