"""Runs .ci/run in a small repository whose ./dev only notes its arguments, and the choice of sources for clang-tidy."""

import pathlib
import re
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[3]
SOURCE = "".join(f"int a{line};\n" for line in range(100))


class CiTest(unittest.TestCase):
    def setUp(self) -> None:
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.shell("mkdir -p .ci build/logs a/src; touch dev a/src/a.h; chmod +x dev")
        for name in ("moved", "edited"):
            (self.root / f"a/src/{name}.cc").write_text(f"// {name}\n{SOURCE}")
        (self.root / ".ci/run").write_text(re.sub(r"(checked\w*)=\w+", r"\1=HEAD", (ROOT / ".ci/run").read_text()))
        self.shell("git init -q; git add a; git -c user.name=a -c user.email=a@quern.invalid -c commit.gpgsign=false commit -qm first")

    def shell(self, script: str, code: int = 0) -> str:
        ended = subprocess.run(["bash", "-ec", script], cwd=self.root, capture_output=True, text=True, timeout=60)
        self.assertEqual(ended.returncode, code, ended.stdout + ended.stderr)
        return ended.stdout

    def steps(self, failing: str = "") -> list[str]:
        (self.root / "dev").write_text(f'#!/bin/sh\necho "$*" >>calls\n[ "$*" != "{failing}" ]\n')
        self.shell("bash .ci/run", code=1 if failing else 0)
        return (self.root / "calls").read_text().splitlines()

    def test_code_that_the_sanitizers_have_passed_is_not_sanitized_again(self) -> None:
        steps = self.steps()

        self.assertEqual([step for step in steps if step.startswith("sanitize")], [])
        self.assertEqual(steps[-1], "test")

    def test_a_changed_header_of_any_module_chooses_the_fixed_set(self) -> None:
        self.shell("echo >>a/src/a.h")

        self.assertEqual([step for step in self.steps() if step.startswith("sanitize")], ["sanitize"])

    def test_a_change_of_the_runtime_also_chooses_the_thread_sanitizer(self) -> None:
        self.shell("mkdir -p runtime/src; echo >runtime/src/b.h; git add runtime")

        self.assertIn("sanitize --preset tsan", " ".join(self.steps()))

    def test_a_failure_of_the_build_in_the_background_fails_the_run(self) -> None:
        self.assertNotIn("test", self.steps(failing="build --no-install"))

    def test_a_moved_source_counts_as_changed_only_if_it_was_edited(self) -> None:
        self.shell("git mv a b; echo >>b/src/edited.cc")

        self.assertEqual(self.shell(f"source '{ROOT}/tools/drivers/lint.sh'; changed_sources HEAD"), "b/src/edited.cc\n")


if __name__ == "__main__":
    unittest.main()
