"""Presses Tab in real shells, with a real node behind them.

completion_test.py PROGRAM NODE_PROGRAM
"""

import os
import re
import shutil
import unittest

from harness import PROGRAM, ClusterTest, Terminal, run

ODD_KEY = "o d'd\"$(touch ran)`touch ran`;*!x:y=z"

# The line before Tab, and the last word after it.
CASES = (
    ("quern dead-l", "dead-letters"),
    ("quern config ch", "check"),
    ("quern dev part", "partition"),
    ("quern dev kill al", "alpha"),
    ("quern bench local --wor", "--workers"),
    ("quern members --output jsonl --datac", "--datacenter"),
    ("quern check --output=nag", "--output=nagios"),
    ("quern log-level deb", "debug"),
    ("quern drain al", "alpha"),
    ("quern grains libr", "library"),
    ("quern ask acc\tal", "account/alice"),
    ("quern ask account/alice Dep", "Deposit"),
    ("quern tell account/alice zoo.", "zoo.Note"),
    ("quern state acc\tal", "account/alice"),
    ("quern explain /kee", "/keeper"),
    ("quern explain account/o", f"account/{ODD_KEY}"),
    ("quern explain 'account/o d", f"account/{ODD_KEY}"),
    ("quern explain account/e", "account/e"),
    ("quern config check some", "some file.toml"),
    ("quern members --token-file some", "some file.toml"),
    ("quern members --token-file=some", "--token-file=some file.toml"),
    ("quern dev -- ./some", "./some file.toml"),
)

# Each script makes `quern` record its last argument, and leaves `quern completion` to the program.
POSIX_SETUP = """
quern() { if [ "$1" = completion ]; then "$PROGRAM" "$@"; else printf '<<%s>>\\n' "${@: -1}"; fi; }
"""
FISH_SETUP = """
function quern; if test "$argv[1]" = completion; $PROGRAM $argv; else; printf '<<%s>>\\n' $argv[-1]; end; end
set -g fish_autosuggestion_enabled 0
quern completion fish | source
"""


class CompletionTest(ClusterTest):
    NODES = ("alpha",)

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        for key in ("alice", ODD_KEY, "e\u202ealpha"):
            run("ask", f"account/{key}", "Balance", env=cls.variables).check_returncode()

    def check(self, command, setup, cases=CASES):
        if not shutil.which(command[0]):
            self.skipTest(f"it needs {command[0]}")
        folder = self.temporary_folder()
        (folder / "some file.toml").touch()
        (folder / "rc").write_text(setup)
        # Without this, fish would start a background job that reads all man pages.
        (folder / ".local/share/fish/generated_completions").mkdir(parents=True)
        env = self.variables | {"PROGRAM": PROGRAM, "HOME": str(folder), "PATH": f"{os.path.dirname(PROGRAM)}:{os.environ['PATH']}"}
        with Terminal(command, columns=200, env=env, cwd=folder) as terminal:
            def enter(line):
                terminal.shown = b""
                terminal.type(line + "\n")
                return re.search("<<(.*)>>\n", terminal.read_until(lambda text: ">>\n" in text))[1]

            enter("source ./rc; quern ready")
            for line, word in cases:
                with self.subTest(line):
                    self.assertEqual(enter(line + "\t"), word)
        self.assertFalse((folder / "ran").exists())

    def test_bash(self):
        self.check(["bash", "--norc", "-i"], POSIX_SETUP + "source <(quern completion bash)\n",
                   (*CASES, ('quern explain "account/o d', f"account/{ODD_KEY}")))

    def test_zsh(self):
        self.check(["zsh", "-f", "-i"], POSIX_SETUP + "autoload -U compinit; compinit -u -D; source <(quern completion zsh)\n")

    def test_fish(self):
        self.check(["fish", "-i"], FISH_SETUP)

    def test_the_options_on_the_line_choose_the_cluster(self):
        def words(*line):
            done = self.quern("completion", "--words", "quern", *line, env={"QUERN_CLUSTER": "none-" + self.cluster.name})
            self.assertEqual(done.stderr, "")
            return done.stdout.splitlines()[1:]

        self.assertEqual(words("drain", ""), ["dc"])
        self.assertEqual(words("--cluster", self.cluster.name, "drain", ""), ["alpha", "dc"])
        self.assertEqual(words("drain", "--cluster", self.cluster.name[:-1]), [self.cluster.name])


if __name__ == "__main__":
    unittest.main()
