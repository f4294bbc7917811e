"""Checks that messages between two processes allocate nothing at steady state. It counts calls of malloc.

    allocations_test.py PROGRAM
"""

import json
import subprocess
import sys
import unittest

import suite_kit  # noqa: F401

import remote  # noqa: E402

PROGRAM = sys.argv.pop()
# A node allocates about 100 times a second, in bursts, however slowly the messages go on a busy machine.
TIMER_ALLOCATIONS_PER_SECOND = 200
TIMER_PERIOD_SECONDS = 2
# When a second thread begins to read, the magazines of the first one fill once, with up to 512 blocks per size. On a busy machine that
# can happen after the warm-up. An allocation per message would show in each run.
RUNS_MAX = 5


def output_of(*arguments):
    return subprocess.run([PROGRAM, *arguments], stdout=subprocess.PIPE, text=True, timeout=120, check=True).stdout


@unittest.skipUnless("remote-allocations" in output_of("--list"), "a sanitized or static build cannot replace malloc")
class AllocationsTest(unittest.TestCase):
    def check(self, workload):
        for _ in range(RUNS_MAX):
            line = json.loads(output_of(workload))
            of_timers = TIMER_ALLOCATIONS_PER_SECOND * (line["seconds"] + TIMER_PERIOD_SECONDS) / line["messages"]
            most = max(line["sender_allocations"], line["receiver_allocations"])
            if remote.NO_ALLOCATIONS.holds(most - of_timers):
                return
        self.fail(line)

    def test_a_tell_allocates_nothing(self):
        self.check("remote-allocations-tell")

    def test_an_ask_allocates_nothing(self):
        self.check("remote-allocations-ask")


if __name__ == "__main__":
    unittest.main()
