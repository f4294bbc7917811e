"""What `local` and `remote` share: their options, the runs of all systems in turns, and the sweep over workers."""

import argparse
import dataclasses
import pathlib
import re
import signal
from collections.abc import Callable, Sequence

import catalog
import earlier
import figures
import measure
import schedule
import systems
from console import progress, say
from results import Results, WrongUsage
from row import Row, Table

WORKERS_MAX = 1024


def worker_counts(text: str) -> list[int]:
    words = [word for word in re.split(r"[,\s]+", text) if word]
    if not words or not all(word.isdecimal() and 1 <= int(word) <= WORKERS_MAX for word in words):
        raise argparse.ArgumentTypeError(f"takes numbers from 1 to {WORKERS_MAX}, such as 1,2,4,8")
    return sorted(set(map(int, words)))


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("filters", nargs="*", metavar="WORKLOAD", help="a name also stands for those that begin with it")
    parser.add_argument("--systems", default="", help="names of peers, with commas; none: Quern and the floor alone")
    parser.add_argument("--workers", type=worker_counts, default=[catalog.WORKERS], metavar="N[,N..]",
                        help="threads per process (default: 2); with several numbers, Quern is compared with itself")
    parser.add_argument("--seconds", type=float, help="the time for all runs together")
    parser.add_argument("--patience", type=float, default=schedule.QUIET_WAIT_SECONDS, help="seconds to wait for a quiet machine before a run")


def check(arguments: argparse.Namespace) -> None:
    names = list(dict.fromkeys(peer.name for lineup in (systems.LOCAL, systems.REMOTE) for peer in lineup.peers))
    for word in arguments.systems.split(",") if arguments.systems not in ("", "none") else ():
        if word not in names:
            raise WrongUsage(f'no system "{word}".{figures.did_you_mean(word, names)} There are: {", ".join(names)}; none: Quern and the floor alone')
    if len(set(map(catalog.is_remote, arguments.filters))) > 1:
        raise WrongUsage("remote workloads have a run of their own; name the others in a second command")
    if len(arguments.workers) > 1 and arguments.systems not in ("", "none"):
        raise WrongUsage("a sweep over --workers runs Quern alone; give one number to compare with peers")


def choose(filters: Sequence[str], known: Sequence[str]) -> list[str]:
    """Returns the known names that a filter is or begins; all of them without filters."""
    chosen = []
    for word in filters:
        found = [name for name in known if name == word or name.startswith((word + "-", word + "/", word + " "))]
        if not found:
            raise WrongUsage(f'no workload "{word}".{figures.did_you_mean(word, known)} There are: ' + ", ".join(known))
        chosen += found
    return list(dict.fromkeys(chosen)) or list(known)


def own_system(name: str, title: str, build: pathlib.Path, lineup: systems.Lineup = systems.LOCAL) -> systems.System:
    """Returns Quern's own program in a build folder, with the workloads that it has."""
    system = systems.System(name, title, [str(build / "bench" / lineup.quern)])
    try:
        systems.read_sizes(system)
    except systems.Missing as missing:
        raise WrongUsage(f"{title}: {missing}; ./dev build {pathlib.Path(lineup.quern).name} {pathlib.Path(lineup.floor).name}") from missing
    return system


def new_runner() -> measure.Runner:
    """Returns a runner whose program ends when a signal ends this process."""
    runner = measure.Runner(catalog.LIMIT_SECONDS, catalog.OTHER_LOAD_MAX)

    def end(number: int, _: object) -> None:
        runner.kill()
        say("\ninterrupted; nothing is left running")
        raise SystemExit(128 + number)

    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, end)
    return runner


def find_systems(arguments: argparse.Namespace, results: Results, lineup: systems.Lineup, usual: Sequence[str]) -> list[systems.System]:
    """Returns the systems at hand, Quern first, and describes all of them in `results`. A sweep has one Quern per number of workers."""
    if len(arguments.workers) > 1:
        own = own_system("quern", "Quern", arguments.build, lineup)
        found = [dataclasses.replace(own, name=f"quern-{count}", title=f"{count} worker{'s' * (count > 1)}", workers=count)
                 for count in arguments.workers]
    else:
        wanted = arguments.systems.split(",") if arguments.systems else usual
        say("==> peers")
        found = systems.find_all(arguments.build / "bench", arguments.out.parent / "peers", wanted, say, lineup)
        found = [dataclasses.replace(system, workers=arguments.workers[0]) for system in found]
    results.systems = [{key: getattr(system, key) for key in ("name", "title", "version", "missing", "workers")} for system in found]
    return [system for system in found if not system.missing]


def run_plan(workloads: list, seconds: float, arguments: argparse.Namespace, results: Results, runner: measure.Runner) -> None:
    """Runs `workloads`, as schedule.Plan has them, and stores the runs in `results`."""
    say(f"==> at most {figures.duration(seconds)}")
    is_whole = results.divide == 1
    plan = schedule.Plan(workloads, seconds, rounds=catalog.QUICK_ROUNDS if arguments.quick else catalog.ROUNDS,
                         rounds_of=catalog.ROUNDS_OF if is_whole else {}, spare=1 if arguments.quick else catalog.SPARE_ATTEMPTS, divide=results.divide)
    results.runs = schedule.Schedule(plan, runner, say, progress, schedule.Quiet(patience=arguments.patience)).run()


def sizes_line(results: Results) -> str:
    return f" The runs had 1/{results.divide} of their usual sizes, except on the JVM, for memory, and where a row names a size." if results.divide > 1 else ""


def method_line(results: Results) -> str:
    workers = results.systems[0].get("workers", catalog.WORKERS) if results.systems else catalog.WORKERS
    return f"Each process has {workers} worker thread{'s' * (workers > 1)}.{sizes_line(results)}"


def peers_line(results: Results) -> str:
    peers = [system for system in results.systems if system["name"] not in ("quern", "floor")]
    present = ", ".join(f"{peer['title']} ({peer['version']})" for peer in peers if not peer["missing"])
    absent = ", ".join(peer["title"] for peer in peers if peer["missing"])
    outdated = "; ".join(f"{peer['title']} {why}" for peer in peers if not peer["missing"] and (why := earlier.why_outdated(peer["name"], peer["version"])))
    return "".join(f" {label}: {text}." for label, text in (("Peers", present), ("Not current", outdated), ("Not measured", absent)) if text)


def sweep_table(results: Results, rows_of: Callable[[str], list[Row]]) -> Table:
    """Returns each of the rows once per number of workers, beside the lowest number. `rows_of` takes the name of a system."""
    by_title = {system["title"]: {row.name: row for row in rows_of(system["name"])} for system in results.systems}
    (base_title, base), *_ = by_title.items()
    rows = [Row(f"{name}; {title}", first.unit, own[name].figure, None, *(() if own is base else (base_title, first.figure)))
            for name, first in base.items() for title, own in by_title.items() if name in own]
    return Table("With more workers", f"The numbers of workers take turns. More workers than cores show no scaling.{sizes_line(results)}", rows)
