"""Runs ./dev bench service for moments on real databases. Each run checks its own books."""

import json
import subprocess
import sys
import unittest

from suite_kit import SUITE, Folder

BUILD = sys.argv.pop(1)


class ServiceTest(Folder):
    def bench(self, words: str, build: object = BUILD, code: int = 0) -> dict[str, dict]:
        """Returns the rows by their names."""
        ended = subprocess.run([sys.executable, "-B", SUITE / "main.py", "service", *words.split(), "--trials=1", "--seconds=0.5", "--entries=200",
                                "--json", f"--build={build}", "--out", self.folder], capture_output=True, text=True, timeout=250)
        self.assertEqual(ended.returncode, code, ended.stderr)
        return {row["name"]: row for table in json.loads(ended.stdout or '{"tables": []}')["tables"] for row in table["rows"]}

    def test_both_databases_count_the_five_rows_and_one_commit_of_plain_sql(self) -> None:
        for words in ("--store sqlite --caller http", "--store postgres --caller cpp --nodes 3"):
            with self.subTest(words):
                rows = self.bench(f"checkout --products 3 {words}")

                self.assertAlmostEqual(rows["3 products: rows written per order"]["other"]["values"][0], 5, delta=0.5)
                self.assertAlmostEqual(rows["3 products: commits per order"]["other"]["values"][0], 1, delta=0.1)
                self.assertGreater(rows["3 products: rows written per order"]["median"], 3)  # the order, the wallet and its event
                self.assertGreater(rows["3 products: log per order"]["median"], 0)

    def test_the_other_loads_balance_and_fill_their_rows(self) -> None:
        rows = self.bench("call keys map pages large --store sqlite")

        self.assertEqual([row["median"] is not None for row in rows.values()], [True] * 17)

    def test_transactions_workflows_and_fetches_balance_and_fill_their_rows(self) -> None:
        rows = self.bench("market bank sleepers crowds fetches --products 3")

        self.assertEqual([row["median"] is not None for row in rows.values()], [True] * 15)

    def test_a_run_whose_books_are_wrong_has_no_figure(self) -> None:
        self.program("bench/service/quern_service_bench", """echo '{"first": 1, "last": 1}'; exit 1""", "/bin/sh")

        [row] = self.bench("keys --store sqlite", build=self.folder, code=1).values()

        self.assertEqual((row["median"], row["verdict"]), (None, "missed"))

    def test_plain_sql_counts_with_its_faster_number_of_connections(self) -> None:
        for fast in (16, 64):
            with self.subTest(fast):
                self.program("bench/service/quern_service_bench", f"""[ "$1 $7" = "sql {fast}" ] && n=200 || n=100
                             printf '{{"rate": %s, "p99_ms": %s, "rows": 5, "kib": 1, "commits": 1}}\\n' $n $n""", "/bin/sh")

                rate, p99, *_ = self.bench("market --products 3", build=self.folder).values()

                self.assertEqual((rate["against"], rate["other"]["values"]), (f"plain SQL on {fast} connections", [200]))
                self.assertEqual(p99["other"]["values"], [200])

    def test_cells_that_do_not_exist_are_refused(self) -> None:
        for words in ("refund", "--store sqlite --nodes 3"):
            self.bench(words, code=2)


if __name__ == "__main__":
    unittest.main()
