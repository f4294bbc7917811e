#!/usr/bin/env python3
"""Checks that sources compile alone, without their unit and without precompiled headers. `./dev lint --alone` runs it.

Exit code 0: all of them compile, 1: one does not.
"""

import argparse
import json
import pathlib
import shlex
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

from analyse import ROOT


def errors_of(entry: dict[str, str]) -> str:
    """Returns the compiler's errors for an entry of compile_commands.json, or an empty text."""
    command = [*shlex.split(entry["command"]), "-fsyntax-only", "-fmax-errors=3"]
    done = subprocess.run(command, cwd=entry["directory"], capture_output=True, text=True, check=False)
    return f"{entry['file']} does not compile alone:\n{done.stderr}" if done.returncode else ""


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=pathlib.Path, required=True, help="configured with -DQUERN_UNITY=OFF")
    parser.add_argument("--jobs", type=int, default=2)
    parser.add_argument("files", nargs="+", help="below the root; those that the build does not compile are left out")
    arguments = parser.parse_args(words)

    known = {entry["file"]: entry for entry in json.loads((arguments.build / "compile_commands.json").read_text())}
    entries = [known[str(ROOT / path)] for path in arguments.files if str(ROOT / path) in known]
    failed = 0
    with ThreadPoolExecutor(arguments.jobs) as pool:
        for count, errors in enumerate(pool.map(errors_of, entries), 1):
            print(f"{errors}[{count}/{len(entries)}] checked", flush=True)
            failed += bool(errors)
    print(f"{len(entries) - failed} of {len(entries)} sources compile alone")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
