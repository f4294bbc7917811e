"""Kills, pauses and starves the processes of a real cluster, and checks that it keeps its promises.

    main.py --program quern_faults --nats-server PATH [--quick] [--list] [CASE..]

The cases are in *_cases.py. A case that fails names the promise that broke and shows the history around it.
"""

from __future__ import annotations

import argparse
import pathlib
import signal
import sys
import tempfile
import time

import cases
from processes import Failure, Skipped, find_nats_server
from stage import Stage


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--program", type=pathlib.Path, help="quern_faults, as it was built")
    parser.add_argument("--nats-server", default=find_nats_server(), help="the broker to use")
    parser.add_argument("--quick", action="store_true", help="only the cases that take a few seconds")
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
    for case in chosen:
        names[run(case, options.program, options.nats_server)].append(case.name)
    others = "".join(f"; {outcome}: {' '.join(names[outcome])}" for outcome in ("skipped", "failed") if names[outcome])
    print(f"{len(names['passed'])} of {len(chosen)} cases passed{others}")
    return 1 if names["failed"] else 0


def run(case: cases.Case, program: pathlib.Path, nats_server: str) -> str:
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
        except Skipped as missing:
            say(f"SKIPPED: {missing}")
            return "skipped"
        finally:
            stage.clear()
    say("passed")
    return "passed"


if __name__ == "__main__":
    sys.exit(main())
