"""Checks that messages between two processes allocate nothing at steady state. It counts calls of malloc and measures no time.

    allocations_test.py PROGRAM
"""

import json
import subprocess
import sys
import unittest

import suite_kit  # noqa: F401

import remote  # noqa: E402

PROGRAM = sys.argv.pop()


def output_of(*arguments):
    return subprocess.run([PROGRAM, *arguments], stdout=subprocess.PIPE, text=True, timeout=120, check=True).stdout


@unittest.skipUnless("remote-allocations" in output_of("--list"), "a sanitized or static build cannot replace malloc")
class AllocationsTest(unittest.TestCase):
    def check(self, workload):
        line = json.loads(output_of(workload))
        self.assertTrue(remote.NO_ALLOCATIONS.holds(max(line["sender_allocations"], line["receiver_allocations"])), line)

    def test_a_tell_allocates_nothing(self):
        self.check("remote-allocations-tell")

    def test_an_ask_allocates_nothing(self):
        self.check("remote-allocations-ask")


if __name__ == "__main__":
    unittest.main()
