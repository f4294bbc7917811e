#!/usr/bin/env python3
"""Checks the units of a build (cmake/units.cmake): `python3 tools/lint/units.py build/release`.

Two sources of a unit must not define the same local name. The compiler refuses most such pairs, but it takes two functions for
overloads, and a call may then reach that of the other source.

Two files of a test program must not define the same type. The linker would silently take the inline functions of one for both.

Exit code 0: clean, 1: findings.
"""

import collections
import json
import pathlib
import re
import sys
from collections.abc import Callable

from analyse import ROOT, local_names

ALIAS = re.compile(r"^using .*", re.MULTILINE)  # may be repeated; the compiler refuses two that differ
NAMESPACE = re.compile(r"^namespace ([\w:]+) \{$|^\}  // namespace ([\w:]+)$|^namespace \{$.*?^\}  // namespace$", re.MULTILINE | re.DOTALL)
TYPE = r"^(?:struct|class|enum class|enum) (\w+)(?: final)?(?: \{| :|$)"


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


def shared_types(text: str) -> set[str]:
    """Returns the types that a file defines outside anonymous namespaces, each with the namespaces around it."""
    found: set[str] = set()
    around: list[str] = []
    for match in re.finditer(f"{NAMESPACE.pattern}|{TYPE}", text, NAMESPACE.flags):
        if match[1]:
            around.append(match[1])
        elif match[2]:
            del around[-1:]
        elif match[3]:
            found.add("::".join([*around, match[3]]))
    return found


def with_headers(paths: set[pathlib.Path]) -> dict[str, str]:
    """Returns {path: text} for the files, and for the headers that they include by a relative path."""
    texts: dict[str, str] = {}
    while paths:
        path = paths.pop()
        if path.is_file() and (name := str(path.relative_to(ROOT))) not in texts:
            texts[name] = path.read_text()
            paths |= {(path.parent / header).resolve() for header in re.findall(r'^#include "(.*)"', texts[name], re.MULTILINE)}
    return texts


def clashes(sources: dict[str, str], names_of: Callable[[str], set[str]] = qualified_local_names) -> dict[str, list[str]]:
    """Returns, for {path: text}, each name that several sources define, with their paths."""
    homes = collections.defaultdict(list)
    for path, text in sources.items():
        for name in names_of(text):
            homes[name].append(path)
    return {name: paths for name, paths in sorted(homes.items()) if len(paths) > 1}


def main(build: pathlib.Path) -> int:
    files = [pathlib.Path(entry["file"]) for entry in json.loads((build / "compile_commands.json").read_text())]
    units = [path for path in files if path.parent.name == "units"]
    found: list[tuple[str, list[str]]] = []
    programs = collections.defaultdict(set)
    for unit in units:
        paths = re.findall(r'"(.*)"', unit.read_text())
        found += clashes({path: (ROOT / path).read_text() for path in paths}).items()
        programs[unit.name.partition(".")[0]].update(ROOT / path for path in paths if path.startswith("tests/"))
    for sources in programs.values():
        found += clashes(with_headers(sources), shared_types).items()
    for name, paths in found:
        print(f"{name} is defined in {' and '.join(paths)}; share it or rename it")
    findings = len(found)
    print(f"{len(units)} units, {findings} findings")
    return 1 if findings or not units else 0


if __name__ == "__main__":
    sys.exit(main(pathlib.Path(sys.argv[1])))
