"""Tests snippets.py on small guides with planted mistakes."""

import os
import select
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import snippets

SOURCE = "int main() {\n  // begin: one\n  if (a) {\n    One();\n  }\n  // end: one\n}\n"
CODE = "<!-- code: one -->\n```cpp\nif (a) {\n  One();\n}\n```\n"


class GuideTest(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.root / snippets.PAGES).mkdir(parents=True)
        (self.root / snippets.SOURCES).mkdir(parents=True)
        self.page = self.root / snippets.PAGES / "a.md"

    def check(self, page: str, source: str = "", write: bool = False, run: bool = True) -> list[str]:
        """Returns the first line of each problem."""
        self.page.write_text(page)
        (self.root / snippets.SOURCES / "a.cc").write_text(source)
        outputs = snippets.Outputs(lambda command: snippets.run_command(command, self.root, self.root)) if run else None
        return [problem.split("\n")[0] for problem in snippets.check(self.root, outputs, write=write)]

    def test_a_page_with_the_code_of_its_source_passes(self) -> None:
        self.assertEqual(self.check(CODE, SOURCE), [])

    def test_a_stale_block_is_reported_and_left_as_it_is(self) -> None:
        self.assertEqual(self.check(CODE, SOURCE.replace("One", "Two")), ["docs/guide/a.md:2: this block is stale; --write refreshes it"])
        self.assertEqual(self.page.read_text(), CODE)

    def test_write_fills_all_blocks_and_keeps_the_prose(self) -> None:
        page = "# Title\n{}\nText\n\n- Item\n  <!-- output: echo é -->\n  ```text\n{}  ```\nEnd\n"
        self.assertEqual(self.check(page.format("<!-- code: one -->\n```cpp\n```\n", "  old\n  lines\n"), SOURCE, write=True), [])
        self.assertEqual(self.page.read_text(), page.format(CODE, "  é\n"))

    def test_pieces_are_joined_and_inner_tags_are_left_out(self) -> None:
        source = "// begin: all\nA\n  # begin: b\n  B\n  # end: b\n// end: all\nhidden\n  // begin: all\n  C\n  // end: all\n"
        self.assertEqual(self.check("<!-- code: all -->\n```\nA\n  B\nC\n```\n<!-- code: b -->\n```\nB\n```\n", source), [])

    def test_a_missing_tag_and_an_unused_one_are_reported(self) -> None:
        self.assertEqual(self.check(CODE.replace("one", "once"), SOURCE),
                         ["docs/guide/a.md:2: no file in samples/guide has the tag once; did you mean one?",
                          "samples/guide/a.cc:2: no page shows the tag one"])

    def test_a_block_without_a_source_is_reported(self) -> None:
        for block in ("```cpp\nint a;\n```\n", "~~~ c++\nint a;\n~~~\n", "  ```\n  ls\n  ```\n"):
            (problem,) = self.check(block)
            self.assertIn("docs/guide/a.md:1: this block has no source", problem)

    def test_a_malformed_page_is_reported(self) -> None:
        self.assertEqual(self.check("<!-- output: true -->\n\n"), ["docs/guide/a.md:1: the next line has to open a block"])
        self.assertEqual(self.check("<!-- output: true -->\n```\n"), ["docs/guide/a.md:2: this block has no end"])

    def test_malformed_tags_are_reported_and_nothing_is_written(self) -> None:
        for source, problem in (("// begin: one\nA\n", "1: one has no end"), ("// end: one\n", "1: one has not begun"),
                                ("// begin: one\n// begin: one\n// end: one\n", "2: one has begun already")):
            self.assertEqual(self.check(CODE, source, write=True), [f"samples/guide/a.cc:{problem}"])
            self.assertEqual(self.page.read_text(), CODE)

    def test_two_files_cannot_share_a_tag(self) -> None:
        (self.root / snippets.SOURCES / "b.h").write_text(SOURCE)
        self.assertEqual(self.check(CODE, SOURCE), ["samples/guide/b.h:2: samples/guide/a.cc has the tag one, too"])

    def test_output_is_compared_only_if_programs_run(self) -> None:
        page = "<!-- output: echo 1 -->\n```text\n2\n```\n"
        self.assertEqual(self.check(page), ["docs/guide/a.md:2: this block is stale; --write refreshes it"])
        self.assertEqual(self.check(page, run=False), [])

    def test_a_command_runs_once_for_all_its_sections(self) -> None:
        command = f"echo >>{self.root}/runs; printf '== a\\n1\\n== b\\n2\\n'"
        self.assertEqual(self.check(f"<!-- output: {command} #b -->\n```\n2\n```\n<!-- output: {command} #a -->\n```\n1\n```\n"), [])
        self.assertEqual((self.root / "runs").read_text(), "\n")

    def test_a_missing_section_and_one_that_is_not_shown_are_reported(self) -> None:
        self.assertEqual(self.check("<!-- output: echo == a; echo 1 #b -->\n```\n```\n"),
                         ['docs/guide/a.md:2: `echo == a; echo 1` prints nothing under "== b"',
                          'no page shows what `echo == a; echo 1` prints under "== a"'])

    def test_a_failed_command_is_reported_once_and_changes_no_block(self) -> None:
        page = "<!-- output: echo 1; exit 3 -->\n```\nold\n```\n" * 2
        self.assertEqual(self.check(page, write=True), ["docs/guide/a.md:2: `echo 1; exit 3` ended with 3"])
        self.assertEqual(self.page.read_text(), page)

    def test_a_command_that_hangs_is_ended(self) -> None:
        with self.assertRaisesRegex(snippets.Problem, "has not ended"):
            snippets.run_command("mkfifo never; read <never", self.root, self.root, seconds=0.05)

    def test_processes_that_a_command_leaves_behind_are_ended(self) -> None:
        os.mkfifo(self.root / "held")
        reader = os.open(self.root / "held", os.O_RDONLY | os.O_NONBLOCK)
        self.addCleanup(os.close, reader)
        snippets.run_command(f"exec 3>{self.root}/held; tail -f /dev/null &", self.root, self.root)
        self.assertTrue(select.select([reader], [], [], 30)[0])
        self.assertEqual(os.read(reader, 1), b"")  # the last writer is gone

    def test_a_command_does_not_see_the_cluster_of_its_caller(self) -> None:
        with mock.patch.dict(os.environ, {"QUERN_CLUSTER": "production"}):
            self.assertEqual(snippets.run_command('[ ~ -ef . ] && echo "[$QUERN_CLUSTER]"', self.root, self.root), "[]\n")


if __name__ == "__main__":
    unittest.main()
