"""What Quern's headers cost a compiler, against their targets (CPU seconds and peak memory, medians).

Seven programs, compiled in turn by CXX: the standard and abseil headers that quern.h includes, and nothing of ours;
quern.h; <string_view>, which every kKind is, and all that api.h cannot do without; api.h; an actor of 64 messages and
its spawn; the same with an ask of each; 64 plain structs of ten fields that are encoded and decoded. Exit code 1 when
one is over its target.
"""

import argparse
import os
import pathlib
import re
import subprocess
import sys
import tempfile

from results import Results
from row import Figure, Row, Table, at_most, of

INCLUDE_ROOT = pathlib.Path(__file__).resolve().parents[2] / "runtime" / "include"
MESSAGES = 64

QUERN_RATIO_MAX = 1.5
API_SECONDS_MAX = 0.15
ACTOR_SECONDS_MAX = 1.5
ACTOR_MIB_MAX = 300
ASKS_SECONDS_MAX = 4.0
CODEC_MILLISECONDS_MAX = 20


def foreign_includes(header: str) -> list:
    """The <..> headers that a public header includes, directly or through ours."""
    found, seen, queue = set(), set(), [header]
    while queue:
        name = queue.pop()
        if name in seen:
            continue
        seen.add(name)
        text = (INCLUDE_ROOT / name).read_text()
        found.update(re.findall(r"^#include <([^>]+)>", text, re.MULTILINE))
        queue.extend(re.findall(r'^#include "([^"]+)"', text, re.MULTILINE))
    return sorted(found)


def actor_program(asks: bool) -> str:
    lines = ['#include "quern/quern.h"', ""]
    lines += [f"struct M{i} {{ int value = {i}; }};" for i in range(MESSAGES)]
    lines.append("struct Api : quern::Protocol<" + ", ".join(f"int(M{i})" for i in range(MESSAGES)) + "> {};")
    lines.append("struct Big : quern::Actor<Api> {")
    lines += [f"  int On(const M{i}& m) {{ return sum += m.value; }}" for i in range(MESSAGES)]
    lines += ["  int sum = 0;", "};"]
    lines.append("quern::Ref<Api> Start(quern::System& system) { return system.Spawn<Big>(\"big\").value(); }")
    if asks:
        lines.append("int AskAll(const quern::Ref<Api>& big) {")
        lines.append("  int sum = 0;")
        lines += [f"  sum += big.Ask(M{i}{{}}).value();" for i in range(MESSAGES)]
        lines += ["  return sum;", "}"]
    return "\n".join(lines) + "\n"


def codec_program() -> str:
    fields = ("bool a; int32_t b; int64_t c; uint32_t d; double e; std::string f; std::string g; "
              "std::vector<int32_t> h; std::vector<std::string> i; std::optional<int64_t> j;")
    lines = ['#include "quern/quern.h"', ""]
    for i in range(MESSAGES):
        lines.append(f"struct M{i} {{ {fields} }};")
        lines.append(f"void Write(const M{i}& m, std::string* out) {{ quern::Codec<M{i}>::Encode(m, out); }}")
        lines.append(f"bool Read(std::string_view in, M{i}* m) {{ return quern::Codec<M{i}>::Decode(in, m).ok(); }}")
    return "\n".join(lines) + "\n"


def programs() -> dict:
    return {
        "baseline": "".join(f"#include <{name}>\n" for name in foreign_includes("quern/quern.h")),
        "quern.h": '#include "quern/quern.h"\n',
        "string_view": "#include <string_view>\n",
        "api.h": '#include "quern/api.h"\n',
        "actor of 64": actor_program(asks=False),
        "64 asks": actor_program(asks=True),
        "64 codecs": codec_program(),
    }


def compile_once(command: list, source: pathlib.Path) -> tuple:
    """CPU seconds and peak MiB of the compiler and what it started."""
    pid = os.posix_spawnp(command[0], command + ["-c", str(source), "-o", str(source.with_suffix(".o"))], os.environ)
    _, status, usage = os.wait4(pid, 0)
    if status != 0:
        sys.exit(f"{source.name} does not compile")
    return usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024


def compile_all(command: list, runs: int) -> dict:
    """Returns the seconds and MiB of each run, by program."""
    samples: dict = {}
    with tempfile.TemporaryDirectory() as folder:
        for _ in range(runs):
            for number, (name, text) in enumerate(programs().items()):
                source = pathlib.Path(folder) / f"program_{number}.cc"
                source.write_text(text)
                samples.setdefault(name, []).append(compile_once(command, source))
    return samples


def rows_of(samples: dict) -> list[Row]:
    def seconds(name: str) -> Figure:
        return of(run[0] for run in samples[name])

    def added(name: str, column: int = 0, factor: float = 1) -> Figure:
        return of(factor * (run[column] - base[column]) for run, base in zip(samples[name], samples["quern.h"], strict=True))

    return [Row("`quern.h`", "s", seconds("quern.h"), at_most(QUERN_RATIO_MAX), "the foreign headers that it includes", seconds("baseline")),
            Row("`api.h`", "s", seconds("api.h"), at_most(API_SECONDS_MAX)),
            Row("further time for an actor with 64 messages", "s", added("actor of 64"), at_most(ACTOR_SECONDS_MAX)),
            Row("further memory for an actor with 64 messages", "MiB", added("actor of 64", 1), at_most(ACTOR_MIB_MAX)),
            Row("further time for that actor and 64 asks", "s", added("64 asks"), at_most(ASKS_SECONDS_MAX)),
            Row("further time for a codec of ten fields", "ms", added("64 codecs", 0, 1000 / MESSAGES), at_most(CODEC_MILLISECONDS_MAX))]


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--runs", type=int, default=5)


def measure(arguments: argparse.Namespace, results: Results) -> None:
    command = [os.environ.get("CXX", "c++"), "-std=c++23", "-O2", f"-I{INCLUDE_ROOT}"]
    version = subprocess.run([command[0], "--version"], capture_output=True, text=True, check=True).stdout.splitlines()[0]
    rows = rows_of(compile_all(command, 1 if arguments.quick else max(1, arguments.runs)))
    results.tables = [Table("Cost of compiling", f"Times are the CPU time of {version} at -O2.", rows)]
