"""Limits the instructions per message, which valgrind counts, and the bytes per idle actor. No time is measured.

    instructions_test.py PROGRAM

The limits are for GCC 16 on x86-64. A commit that raises one states the reason.
"""

import json
import pathlib
import platform
import shutil
import subprocess
import sys
import unittest

import suite_kit  # noqa: F401

import instructions

PROGRAM = sys.argv.pop()
LIMITS = {"ask": 1826, "ping-pong": 500, "fan-in-1": 946, "grain-tell-1": 1133, "create": 3740}
IDLE_ACTOR_BYTES_MAX = 120


class InstructionsTest(unittest.TestCase):
    @unittest.skipUnless(shutil.which("valgrind") and platform.machine() == "x86_64", "needs valgrind on x86-64")
    def test_a_message_costs_no_more_instructions_than_before(self):
        for workload, limit in LIMITS.items():
            with self.subTest(workload=workload):
                each = instructions.Method().per_message(pathlib.Path(PROGRAM), workload)
                print(f"{workload}: {each:.0f} instructions per message, at most {limit}", flush=True)
                self.assertLessEqual(each, limit)

    def test_an_idle_actor_takes_little_memory(self):
        # With fewer actors the stacks would decide the rounding. A second worker adds up to 1 MB, depending on what it steals.
        command = [PROGRAM, "idle-actors", "--size", "1000000", "--workers", "1"]
        runs = [subprocess.run(command, timeout=60, capture_output=True, check=True) for _ in range(3)]
        # On a busy machine the watchdog reports the spawning handler, and its stack trace takes about 1 MB.
        median = sorted(json.loads(run.stdout)["bytes_each"] - (b"holds its worker" in run.stderr) for run in runs)[1]
        self.assertLessEqual(round(median), IDLE_ACTOR_BYTES_MAX)  # whole pages are counted


if __name__ == "__main__":
    unittest.main()
