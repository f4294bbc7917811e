"""The driver of the benchmarks that measure real nodes, with made-up measurements."""

import contextlib
import io
import pathlib
import sys
import tempfile
import unittest
from collections.abc import Callable
from unittest import mock

sys.path[:0] = [str(pathlib.Path(__file__).resolve().parents[2] / folder) for folder in ("bench/cluster", "bench/suite", "tests/integration")]

import target_table  # noqa: E402
from processes import Failure, Skipped  # noqa: E402
from rows import Row  # noqa: E402

PAGE = "# Method\n\n## Results\n\nstale\n"


def slow(figure: str) -> list[Row]:
    return [Row("ask", figure, "1 ms", False)]


def needs_root(_: str) -> list[Row]:
    raise Skipped("no root")


def broken(_: str) -> list[Row]:
    raise Failure("a node has ended")


class TargetTableTest(unittest.TestCase):
    def setUp(self) -> None:
        self.page = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "RESULTS.md")
        self.page.write_text(PAGE)
        self.enterContext(mock.patch.multiple(target_table, find_nats_server=lambda: "server", describe_machine=lambda *_: "A machine."))
        self.said = self.enterContext(contextlib.redirect_stdout(io.StringIO()))

    def measure(self, word: str, *measurements: Callable[[str], list[Row]]) -> int:
        with mock.patch("sys.argv", ["bench", "--build", ".", word]):
            return target_table.main("", measurements, lambda *_: "2 ms", self.page)

    def test_write_replaces_the_results_and_marks_missed_and_skipped_rows(self) -> None:
        self.assertEqual(self.measure("--write", slow, needs_root), 0)
        self.assertEqual(self.page.read_text(), f"# Method\n\n## Results\n\nA machine.\n\n{target_table.HEADER}\n"
                                                "| ask | 2 ms | 1 ms | **missed** |\n| needs root | not measured: no root |  |  |\n")

    def test_a_failure_leaves_the_page_unchanged(self) -> None:
        self.assertEqual(self.measure("--write", slow, broken), 1)
        self.assertIn("broken: BROKEN: a node has ended", self.said.getvalue())
        self.assertEqual(self.page.read_text(), PAGE)

    def test_a_name_chooses_one_measurement(self) -> None:
        self.assertEqual(self.measure("slow", slow, broken), 0)
        self.assertIn("| ask |", self.said.getvalue())


if __name__ == "__main__":
    unittest.main()
