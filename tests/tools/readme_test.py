"""Runs the commands of the CLI that the README shows, as they stand there.

readme_test.py QUERN
"""

import os
import pathlib
import re
import shlex
import subprocess
import unittest

from dev_harness import PATIENCE, QUERN, DevTest

README = pathlib.Path(__file__).resolve().parents[2] / "README.md"


class ReadmeTest(DevTest):
    def test_its_cluster_takes_a_deposit_and_the_check_names_the_killed_node(self):
        start, deposit, kill = re.findall(r"^quern .*", README.read_text(), re.MULTILINE)
        dev = self.dev(*shlex.split(start, comments=True)[2:])
        dev.wait_until_printed("Dashboard: http://")
        path = os.path.dirname(QUERN) + os.pathsep + os.environ["PATH"]

        def run(line):
            return subprocess.run(line, shell=True, env={**os.environ, "PATH": path, "QUERN_CLUSTER": dev.name}, text=True,
                                  capture_output=True, check=False, timeout=PATIENCE)

        paid, checked = run(deposit), run(kill)

        self.assertEqual(paid.returncode, 0, paid.stderr)
        self.assertRegex(paid.stdout, r'"cents": ?500\b')
        self.assertEqual(dev.node("eu-west/node-2")["state"], "killed")
        self.assertRegex(checked.stdout, r"(?s)node-2.*\n(OK|WARNING|CRITICAL)")


if __name__ == "__main__":
    unittest.main()
