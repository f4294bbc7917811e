#!/usr/bin/env python3
"""Checks the units of a build (cmake/units.cmake): `python3 tools/lint/units.py build/release`.

Two sources of a unit must not define the same local name. The compiler refuses most such pairs, but it takes two functions for
overloads, and a call may then reach that of the other source.

Exit code 0: clean, 1: findings.
"""

import collections
import json
import pathlib
import re
import sys

from analyse import ROOT, local_names

ALIAS = re.compile(r"^using .*", re.MULTILINE)  # may be repeated; the compiler refuses two that differ
NAMESPACE = re.compile(r"^namespace ([\w:]+) \{$|^\}  // namespace ([\w:]+)$|^namespace \{$.*?^\}  // namespace$", re.MULTILINE | re.DOTALL)


def qualified_local_names(text: str) -> set[str]:
    """Returns the local names of a source, each with the named namespaces around it."""
    found: set[str] = set()
    around: list[str] = []
    for match in NAMESPACE.finditer(text):
        if match[1]:
            around.append(match[1])
        elif match[2]:
            del around[-1:]
        else:
            found |= {"::".join([*around, name]) for name in local_names(ALIAS.sub("", match[0]))}
    return found


def clashes(sources: dict[str, str]) -> dict[str, list[str]]:
    """Returns, for {path: text}, each local name that several sources define, with their paths."""
    homes = collections.defaultdict(list)
    for path, text in sources.items():
        for name in qualified_local_names(text):
            homes[name].append(path)
    return {name: paths for name, paths in sorted(homes.items()) if len(paths) > 1}


def main(build: pathlib.Path) -> int:
    files = [pathlib.Path(entry["file"]) for entry in json.loads((build / "compile_commands.json").read_text())]
    units = [path for path in files if path.parent.name == "units"]
    findings = 0
    for unit in units:
        sources = {path: (ROOT / path).read_text() for path in re.findall(r'"(.*)"', unit.read_text())}
        for name, paths in clashes(sources).items():
            print(f"{name} is defined in {' and '.join(paths)}; share it or rename it")
            findings += 1
    print(f"{len(units)} units, {findings} findings")
    return 1 if findings or not units else 0


if __name__ == "__main__":
    sys.exit(main(pathlib.Path(sys.argv[1])))
