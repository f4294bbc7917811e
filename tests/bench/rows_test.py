"""Tests the row that all benchmarks share: its verdict, its text, its chart and its place in the pages."""

import unittest
from xml.etree import ElementTree

from suite_kit import Folder, results_of

import plot  # noqa: E402
import tables  # noqa: E402
import written  # noqa: E402
from groups import GROUPS  # noqa: E402
from row import Figure, Row, Table, at_least, at_most, of  # noqa: E402


class VerdictTest(unittest.TestCase):
    def test_the_median_decides(self):
        self.assertEqual([Row("a", "ms", of(runs), at_most(10)).verdict for runs in ((9, 10, 14), (9, 11, 14))], ["met", "missed"])

    def test_a_few_runs_far_apart_are_too_noisy_only_if_they_disagree(self):
        found = [Row("a", "ms", of(runs), at_most(10)).verdict for runs in ((4, 11, 12), (1, 2, 9), (11, 12, 99), (4, 11, 12) * 5)]
        self.assertEqual(found, ["too noisy", "met", "missed", "missed"])

    def test_a_small_cost_is_met_only_if_every_run_reaches_the_target(self) -> None:
        rows = [Row("a", "x", of(runs * 15), at_least(1), is_small_cost=True) for runs in ((1, 1.1, 1.2), (0.9, 1, 1.1), (0.8, 0.9, 1.1))]
        self.assertEqual([row.verdict for row in rows], ["met", "too noisy", "missed"])

    def test_a_disturbed_comparison_is_too_noisy(self):
        self.assertEqual(Row("a", "/s", of([9]), at_least(2), "b", Figure([1], disturbed=True)).verdict, "too noisy")

    def test_a_missing_figure_or_comparison_is_not_measured(self):
        self.assertEqual([row.verdict for row in (Row("a", "s", Figure()), Row("a", "s", of([1]), at_most(2), "b"), Row("a", "s", of([1])))],
                         ["not measured", "not measured", ""])


class TextTest(unittest.TestCase):
    def test_a_table_needs_no_legend(self):
        rows = [Row("ask", "ns", of([47_600, 53_800, 53_800, 60_000, 71_100]), at_most(1.15), "TCP", of([26_100])),
                Row("a | b", "messages/s", of([1.3e6, 1.5e6, 1.6e6]), at_least(500_000)),
                Row("close", "/s", of([3999]), at_least(4), "CAF", of([1000]))]

        text = tables.markdown(tables.cells_of(Table("", "", rows), {"a": "wrong", "as": "four threads"}))

        self.assertEqual(text.splitlines()[2:], [
            "| ask | 53.8 µs (47.6 to 71.1) | TCP: 26.1 µs | 2.06 x | at most 1.15 x | **missed** | Four threads |",
            "| a \\| b | 1.50 M messages/s (1.30 to 1.60, 3 runs) |  |  | at least 500,000 messages/s | met |  |",
            "| close | 3,999/s | CAF: 1,000/s | 3.9990 x | at least 4 x | **missed** | The cause of the miss is not known |"])

    def test_the_chart_has_the_best_system_first_and_bars_in_proportion(self):
        row = Row("ask", "ns", of([200]), peers={"A & B": of([100]), "broken": Figure(trouble="hangs")}, charted=True)

        panel = ElementTree.fromstring(plot.chart("Title", "Origin", [row])).find("{*}g")

        self.assertEqual([text.text for text in panel.findall("{*}text")], ["Ask", "shorter is better", "A & B", "100 ns", "Quern", "200 ns"])
        self.assertEqual([float(bar.get("width")) for bar in panel.findall("{*}rect")], [plot.BARS / 2, plot.BARS])


class WrittenTest(Folder):
    def publish(self, group, title, value):
        row = Row("a", "/s", of([value]), at_least(200), peers={"CAF": of([1])}, charted=True)
        written.publish(self.folder, GROUPS[group], results_of({}, group=group, tables=[Table(title, "Method.", [row])]))
        return (self.folder / "bench/RESULTS.md").read_text()

    def test_a_run_replaces_only_its_own_tables_and_counts_the_verdicts(self):
        self.program("bench/RESULTS.md", "Prose.\n")
        summary = self.program("docs/performance.md", "| Local | `./dev bench local` | stale |\n")
        (self.folder / "docs/images").mkdir()
        self.publish("local", "First", 111)
        self.publish("remote", "First", 555)
        page = self.publish("local", "Second", 222)

        self.assertRegex(page, r"(?s)Prose.*\(\.\./docs/images/bench-local\.svg\).*111.*222.*555")
        self.assertIn("| `./dev bench local` | 1 met, 1 missed |", summary.read_text())
        self.assertEqual(self.publish("local", "First", 123), page.replace("111", "123"))
        self.assertIn("123/s", (self.folder / "docs/images/bench-local.svg").read_text())


if __name__ == "__main__":
    unittest.main()
