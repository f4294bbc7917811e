"""Common parts of the tests of the benchmark driver."""

import pathlib
import stat
import sys
import tempfile
import textwrap
import time
import unittest

SUITE = pathlib.Path(__file__).resolve().parents[2] / "bench" / "suite"
sys.path.insert(0, str(SUITE))

from measure import Run  # noqa: E402
from results import Results  # noqa: E402

MACHINE = {"cpu": "Test CPU", "cpu_family_model": "1/1", "cpus": 2, "commit": "0123456789"}


def results_of(rates, **more):
    """Returns the results of {(system, workload): [rates]}, without tables."""
    runs = [Run(system, workload, line(rate)) for (system, workload), of_cell in rates.items() for rate in of_cell]
    return Results(**{"machine": MACHINE, "runs": runs, "started": "today", **more})


def line(rate, **more):
    return {"messages": int(rate), "seconds": 1.0, "cpu_seconds": 1.0, "rss_bytes": 2**20, "ok": True, **more}


class Folder(unittest.TestCase):
    def setUp(self):
        self._folder = tempfile.TemporaryDirectory()
        self.folder = pathlib.Path(self._folder.name)

    def tearDown(self):
        self._folder.cleanup()

    def program(self, name, text, interpreter=sys.executable):
        path = self.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(f"#!{interpreter}\n" + textwrap.dedent(text))
        path.chmod(path.stat().st_mode | stat.S_IXUSR)
        return path


def ended(pid):
    """Waits up to 10 s for the process to end. Returns whether it has ended."""
    deadline = time.monotonic() + 10
    while time.monotonic() < deadline:  # a Python that was built against old kernel headers has no os.pidfd_open()
        try:
            if "State:\tZ" in pathlib.Path(f"/proc/{pid}/status").read_text():
                return True
        except FileNotFoundError, ProcessLookupError:
            return True
        time.sleep(0.01)
    return False
