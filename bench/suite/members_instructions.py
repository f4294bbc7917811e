"""The instructions per message between two members of a cluster, beside those of an earlier commit: about 3 minutes."""

import argparse
import pathlib
import tomllib
from typing import Any

import instructions
import systems
from results import Results
from row import Row, Table, at_most, of

BASELINE = pathlib.Path(__file__).with_suffix(".toml")
TOOL = "cachegrind"  # callgrind is so slow that a lane never becomes busy, and each message is written alone
OPTIONS = ("--cache-sim=no", "--trace-children=yes", "--trace-children-skip=*nats-server*", "--fair-sched=yes")
PER_TELL, PER_ASK = at_most(1 / 2), at_most(2 / 3)
ROWS = {"remote-members-tell": ("one-way, 32 B, to an actor", PER_TELL), "remote-members-grain-tell": ("one-way, 32 B, to a grain", PER_TELL),
        "remote-members-ask-64": ("64 asks in flight, of an actor", PER_ASK), "remote-members-grain-ask-64": ("64 asks in flight, of a grain", PER_ASK)}


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--runs", type=int, choices=range(1, 10), default=1, metavar="N", help="counts per row, up to 9 (default: 1)")


def row_of(workload: str, counts: list[float], compiler: str, baseline: dict[str, Any]) -> Row:
    title, target = ROWS[workload]
    before = baseline["workloads"][workload]["instructions"]
    objection = "" if compiler == baseline["compiler"] else f"the compiler of the comparison is {baseline['compiler']}"
    return Row(title, "instructions", of(counts), target, f"commit {baseline['commit']}", of([before]), objection=objection)


def measure(arguments: argparse.Namespace, results: Results) -> None:
    baseline, compiler = tomllib.loads(BASELINE.read_text()), instructions.compiler_of(results)
    workers, rows = baseline["workers"], []
    for workload in ROWS:
        method = instructions.Method(tuple(baseline["workloads"][workload]["sizes"]), workers, TOOL, OPTIONS, processes=2, warm_up_share=0.1)
        counts = [method.per_message(arguments.build / "bench" / systems.REMOTE.quern, workload) for _ in range(arguments.runs)]
        rows.append(row_of(workload, counts, compiler, baseline))
    text = (f"Cachegrind counts both members together, without the kernel and nats-server, as the difference of two sizes. Each member has "
            f"{workers} worker thread{'s' * (workers > 1)}. Asks form smaller batches under valgrind, and their counts vary by about 10 %. "
            f"The compiler is {compiler}. Commit {baseline['commit']} was counted on {baseline['date']}.")
    results.tables = [Table("Instructions per remote message", text, rows)]
