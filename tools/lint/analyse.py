#!/usr/bin/env python3
"""Runs clang-tidy on C++ sources, many at once: `python3 tools/lint/analyse.py --build build/alone FILE..`.

Nearly all the time that clang-tidy takes goes into headers, which a source shares with its neighbours. So sources that are
compiled alike are included in one unit, which takes hardly longer than one of them. Sources that define the same names beside
each other go into different units; a unit that does not compile is split in two until the reason is found.

Exit code 0: clean, 1: findings.
"""

import argparse
import json
import os
import pathlib
import re
import shlex
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field

ROOT = pathlib.Path(__file__).resolve().parents[2]
UNIT_SOURCES_MAX = 16
# A unit is a source that includes others; what they say about themselves counts as if it came from headers.
UNIT_OPTIONS = ("--quiet", f"--config-file={ROOT}/.clang-tidy", "--checks=-bugprone-suspicious-include",
                f"--header-filter=^{ROOT}/", f"--exclude-header-filter=^{ROOT}/build/")
FINDING = re.compile(r"^[^\s:][^:\n]*:\d+:\d+: (?:error|warning): .*$", re.MULTILINE)
# "class Counter final : public Actor {", "using Names = ..", "constexpr int kMax = 3;", "std::string Print(..": the name.
DEFINITION = re.compile(r"(?!using [^=]+;|template|static_assert|TEST|TYPED_TEST|INSTANTIATE|namespace)"
                        r"[^=({;]*?(?<![\w:])(\w+)(?: final)?\s*(?:[=({;\[]|: |$)")
RAW_STRING = re.compile(r'R"(\w*)\(.*?\)\1"', re.DOTALL)
# Makes no difference to what a source says.
INDIFFERENT = re.compile(r"-[OWgf]|-munroll|-mvzeroupper$|--param|-DNDEBUG$|-DBOOST_\w+_NO_LIB$")
DOES_NOT_COMPILE = "[clang-diagnostic-error]"


@dataclass(frozen=True)
class Source:
    path: str  # below ROOT
    alike: tuple[str, ...]  # options that all sources of a unit share
    folders: tuple[str, ...]  # -I and -isystem, in their order
    header: str = ""  # that the build includes in front of everything
    names: frozenset[str] = frozenset()


@dataclass
class Unit:
    sources: list[Source] = field(default_factory=list)
    names: set[str] = field(default_factory=set)

    def takes(self, source: Source) -> bool:
        return (len(self.sources) < UNIT_SOURCES_MAX and source.alike == self.sources[0].alike
                and source.header == self.sources[0].header and not source.names & self.names)

    def add(self, source: Source) -> None:
        self.sources.append(source)
        self.names |= source.names


def local_names(text: str) -> frozenset[str]:
    """Names that a source defines in anonymous namespaces, as clang-format leaves them: at the beginning of a line."""
    found = set()
    text = RAW_STRING.sub('""', text)
    for inside in re.findall(r"^namespace \{$(.*?)^\}  // namespace$", text, re.MULTILINE | re.DOTALL):
        for line in re.findall(r"^[A-Za-z].*$", inside, re.MULTILINE):
            if name := DEFINITION.match(line):
                found.add(name.group(1))
    return frozenset(found)


def read_command(path: str, command: str, text: str) -> Source:
    """What the compiler is told about a source, taken apart."""
    words = iter(shlex.split(command)[1:])
    alike, folders, header = [], [], ""
    for word in words:
        if word in ("-o", "-c"):
            next(words)
        elif word == "-include":
            header = next(words)
        elif word == "-isystem":
            folders += [word, next(words)]
        elif word.startswith("-I"):
            folders.append(word)
        elif not INDIFFERENT.match(word):
            alike.append(word)
    return Source(path, tuple(alike), tuple(folders), header, local_names(text))


def make_units(sources: list[Source]) -> list[Unit]:
    units: list[Unit] = []
    for source in sources:
        unit = next((unit for unit in units if unit.takes(source)), None)
        if unit is None:
            unit = Unit()
            units.append(unit)
        unit.add(source)
    return units


class Analysis:
    def __init__(self, clang_tidy: str, folder: pathlib.Path, options: tuple[str, ...] = ()):
        self._clang_tidy = clang_tidy
        self._options = options
        self._folder = folder

    def check(self, sources: list[Source]) -> set[str]:
        """The findings. A unit that does not compile is split; a single source that does not is a finding."""
        output = self._run(sources)
        if DOES_NOT_COMPILE in output and len(sources) > 1:
            half = len(sources) // 2
            return self.check(sources[:half]) | self.check(sources[half:])
        return {finding.replace(f"{ROOT}/", "") for finding in FINDING.findall(output)}

    def _run(self, sources: list[Source]) -> str:
        name = re.sub(r"\W", "_", f"{sources[0].path}_{len(sources)}")
        unit = self._folder / f"{name}.cc"
        headers = [sources[0].header] if sources[0].header else []
        unit.write_text("".join(f'#include "{path}"\n' for path in [*headers, *(ROOT / source.path for source in sources)]))
        folders = dict.fromkeys(word for source in sources for word in pairs(source.folders))
        options = [word for pair in folders for word in pair]
        command = [self._clang_tidy, *UNIT_OPTIONS, str(unit), "--", *self._options, *sources[0].alike, *options]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        if done.returncode != 0 and not FINDING.search(done.stdout):
            return f"{sources[0].path}:1:1: error: clang-tidy failed: {done.stderr.strip()[-400:]}\n"
        return done.stdout


def pairs(folders: tuple[str, ...]) -> list[tuple[str, ...]]:
    """("-Ia", "-isystem", "b") -> [("-Ia",), ("-isystem", "b")]"""
    words = iter(folders)
    return [(word, next(words)) if word == "-isystem" else (word,) for word in words]


def library_options(command: str) -> tuple[str, ...]:
    """Makes clang read the standard library of the compiler in `command`. The system's may be older."""
    library = subprocess.check_output([shlex.split(command)[0], "-print-libgcc-file-name"], text=True)
    return (f"--gcc-install-dir={pathlib.Path(library.strip()).parent}",)


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--clang-tidy", default="clang-tidy")
    parser.add_argument("--build", type=pathlib.Path, default=ROOT / "build" / "alone")
    parser.add_argument("--jobs", type=int, default=os.cpu_count() or 2)
    parser.add_argument("files", nargs="*", help="below the root; those that the build does not compile are left out")
    arguments = parser.parse_args(words)

    wanted = {str(ROOT / path) for path in arguments.files}
    commands = {entry["file"]: entry["command"] for entry in json.loads((arguments.build / "compile_commands.json").read_text())}
    sources = [read_command(os.path.relpath(path, ROOT), commands[path], pathlib.Path(path).read_text())
               for path in sorted(wanted & set(commands))]
    units = make_units(sources)
    print(f"{len(sources)} sources in {len(units)} units", flush=True)

    folder = arguments.build / "clang-tidy"
    folder.mkdir(exist_ok=True)
    analysis = Analysis(arguments.clang_tidy, folder.resolve(), library_options(next(iter(commands.values()))))
    findings: set[str] = set()
    with ThreadPoolExecutor(arguments.jobs) as pool:
        for found in pool.map(lambda unit: analysis.check(unit.sources), units):
            findings |= found
    for finding in sorted(findings):
        print(finding)
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
