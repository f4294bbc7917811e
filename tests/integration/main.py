"""Kills, pauses and starves the processes of a real cluster, and checks that it keeps its promises.

    main.py --program quern_faults --nats-server PATH [--quick] [--jobs N] [--logs FOLDER] [--list] [CASE..]

The cases are in *_cases.py. A case that fails names the promise that broke and shows the history around it.
"""

from __future__ import annotations

import argparse
import collections.abc
import pathlib
import signal
import sys
import tempfile
import time
import traceback

import cases
from processes import Failure, Process, Skipped, find_nats_server
from stage import Stage


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--program", type=pathlib.Path, help="quern_faults, as it was built")
    parser.add_argument("--nats-server", default=find_nats_server(), help="the broker to use")
    parser.add_argument("--quick", action="store_true", help="only the cases that take a few seconds")
    parser.add_argument("--jobs", type=int, default=1, metavar="N", help="run up to N cases side by side")
    parser.add_argument("--logs", type=pathlib.Path, metavar="FOLDER", help="keep the output of all processes in FOLDER/CASE")
    parser.add_argument("--list", action="store_true", help="name the cases and run none")
    parser.add_argument("cases", nargs="*", metavar="CASE")
    options = parser.parse_args()

    cases.load()
    unknown = set(options.cases) - set(cases.CASES)
    if unknown:
        parser.error(f"no such case: {', '.join(sorted(unknown))} (--list names them)")
    chosen = [case for case in cases.CASES.values()
              if (not options.cases or case.name in options.cases) and (case.quick or not options.quick)]
    if options.list:
        for case in chosen:
            print(f"{case.name:36} {'quick ' if case.quick else '      '} {case.about}")
        return 0
    if options.program is None:
        parser.error("--program is missing")
    if options.nats_server is None:
        parser.error("no nats-server was found: apt-get install nats-server, or set QUERN_NATS_SERVER")

    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the namespaces of a case are removed
    names: dict[str, list[str]] = {"passed": [], "skipped": [], "failed": []}
    waiting = [case for case in chosen if not case.alone and min(options.jobs, len(chosen)) > 1]
    for case, outcome in run_side_by_side(waiting, options):
        names[outcome].append(case.name)
    for case in chosen:
        if case not in waiting:
            names[run(case, options.program, options.nats_server, options.logs)].append(case.name)
    others = "".join(f"; {outcome}: {' '.join(names[outcome])}" for outcome in ("skipped", "failed") if names[outcome])
    print(f"{len(names['passed'])} of {len(chosen)} cases passed{others}")
    return 1 if names["failed"] else 0


def run_side_by_side(waiting: list[cases.Case], options: argparse.Namespace) -> collections.abc.Iterator[tuple[cases.Case, str]]:
    """Runs each case in a process of its own, and prints its output when it has ended. Yields the outcomes, as run() names them."""
    command = [sys.executable, "-B", __file__, f"--program={options.program}", f"--nats-server={options.nats_server}",
               *([f"--logs={options.logs}"] if options.logs else [])]
    left = list(waiting)
    running: dict[cases.Case, Process] = {}
    try:
        while left or running:
            if left and len(running) < options.jobs:
                case = left.pop(0)
                running[case] = Process(case.name, [*command, case.name], group=True)
            time.sleep(1)  # also keeps the clusters from starting at the same moment
            for case in [case for case, process in running.items() if not process.running()]:
                process = running.pop(case)
                status = process.wait(0)
                print(*(line for line in process.lines if " of 1 cases passed" not in line), sep="\n", flush=True)
                yield case, "failed" if status != 0 else "skipped" if process.said("SKIPPED: ") else "passed"
    finally:
        for process in running.values():
            process.end()


def run(case: cases.Case, program: pathlib.Path, nats_server: str, logs: pathlib.Path | None = None) -> str:
    """Returns "passed", "skipped" or "failed"."""
    begin = time.monotonic()

    def say(text: str) -> None:
        print(f"{time.monotonic() - begin:7.1f} s  {text}", flush=True)

    print(f"==> {case.name}: {case.about}", flush=True)
    with tempfile.TemporaryDirectory(prefix="quern-faults-") as folder:
        stage = Stage(program, nats_server, pathlib.Path(folder), say)
        try:
            case.play(stage)
        except Failure as failure:
            say(f"BROKEN: {failure}")
            for line in failure.shown:
                print(f"           {line}", flush=True)
            return "failed"
        except AssertionError as failure:
            say(f"BROKEN: {failure}\n{traceback.format_exc()}")
            return "failed"
        except Skipped as missing:
            say(f"SKIPPED: {missing}")
            return "skipped"
        finally:
            stage.clear()
            if logs:
                stage.save_logs(logs / case.name)
    say("passed")
    return "passed"


if __name__ == "__main__":
    sys.exit(main())
