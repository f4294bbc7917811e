"""./dev bench [NAME..] [OPTIONS]: measures Quern against its targets.

    ./dev bench remote cluster           these benchmarks; without a name, `local`
    ./dev bench all --write              all published tables that are stale; it continues where it has stopped
    ./dev bench --stale                  lists those tables; exit code 1 if there are any
    ./dev bench NAME --help              the options of one
    ./dev bench NAME --compare old.json  the change since then, with its significance; exit code 1 on a regression
    ./dev bench --from new.json          measures nothing: the tables or the comparison from a file

Results go to build/bench/NAME.json and NAME.html; those of `local` to results.json and report.html, and those of a sweep to
NAME-workers.json. The exit code is 1 if a measurement fails. A missed target is marked in its table.
"""

import argparse
import datetime
import pathlib
import signal
import subprocess
import sys
import time

import catalog
import compare
import figures
import fingerprint
import page
import programs
import publication
import results as results_module
import tables
import written
from console import say
from groups import GROUPS, ROOT, Group
from publication import Part, Step
from results import Failed, Results, WrongUsage
from row import MISSED

SKIPPED = 77  # the exit code of a benchmark that cannot run on this machine
STOP_SECONDS = 60  # for a step to end its own children


def common_options() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="./dev bench", add_help=False, allow_abbrev=False)
    length = parser.add_mutually_exclusive_group()
    length.add_argument("--quick", action="store_true", help="fewer and smaller runs, for a first impression")
    length.add_argument("--short", action="store_true", help="at least five runs per row, but smaller ones; the tables say so")
    parser.add_argument("--write", action="store_true", help="replace the published tables")
    parser.add_argument("--stale", action="store_true", help="list the published tables that must be measured again")
    parser.add_argument("--json", action="store_true", help="results to standard output")
    parser.add_argument("--compare", type=pathlib.Path, metavar="FILE")
    parser.add_argument("--from", dest="source", type=pathlib.Path, metavar="FILE")
    parser.add_argument("--out", type=pathlib.Path, default=ROOT / "build" / "bench", help="the folder for the results")
    parser.add_argument("--build", type=pathlib.Path, default=ROOT / "build" / "release", help="the folder of the build to measure")
    parser.add_argument("--needs", action="store_true", help=argparse.SUPPRESS)  # checks the words, and tells ./dev what to build
    return parser


def choose_groups(words: list[str]) -> tuple[list[Group], list[str]]:
    """Returns the groups that the first words name, and the other words. Workloads imply their group."""
    words = ["compile", *(word for word in words if word != "--compile")] if "--compile" in words else list(words)
    names: list[str] = []
    while words and (words[0] in GROUPS or words[0] == "all"):
        word = words.pop(0)
        names += GROUPS if word == "all" else [word]
    implied = "members" if any(map(catalog.is_between_members, words)) else "remote" if any(map(catalog.is_remote, words)) else "local"
    return [GROUPS[name] for name in dict.fromkeys(names or [implied])], words


def read_arguments(group: Group, words: list[str], common: argparse.Namespace) -> argparse.Namespace:
    module = group.load()
    parser = argparse.ArgumentParser(prog=f"./dev bench {group.name}", description=module.__doc__, parents=[common_options()],
                                     formatter_class=argparse.RawDescriptionHelpFormatter, allow_abbrev=False)
    module.add_arguments(parser)
    arguments = parser.parse_intermixed_args(words, argparse.Namespace(**vars(common)))
    if hasattr(module, "check"):
        module.check(arguments)
    return arguments


def words_of(step: Step, common: argparse.Namespace) -> list[str]:
    group, part = step
    return [group.name, *part.arguments(common.quick or common.short)]


def run_step(step: Step, words: list[str], common: argparse.Namespace, has_deadline: bool) -> int:
    """Runs a step in a process of its own, because some groups leave the machine's network."""
    _, part = step
    flags = [f"--{name}" for name in ("quick", "short", "write", "json") if getattr(common, name)]
    command = [sys.executable, "-B", __file__, *words_of(step, common), *words, *flags, "--out", common.out / part.folder, "--build", common.build]
    with subprocess.Popen(command) as child:
        try:
            return child.wait(60 * part.minutes_max if has_deadline else None)
        except subprocess.TimeoutExpired:
            say(f"FAILED  the benchmark has not ended within {part.minutes_max} minutes")
            return 1
        finally:
            programs.stop(child, STOP_SECONDS)


def run_apart(steps: list[Step], words: list[str], common: argparse.Namespace, commit: str = "") -> int:
    """Continues after a step that fails. With a commit, stops when the sources are no longer those that were built."""
    failed = []
    for number, step in enumerate(steps, 1):
        name = " ".join(words_of(step, common))
        if commit and (fingerprint.measured_commit(ROOT) != commit or fingerprint.has_changes(ROOT)):
            failed.append(f"{name} and all later ones, because measured files have changed since the build")
            break
        say(f"\n==> {name} ({number} of {len(steps)}, at {time.strftime('%H:%M')})")
        if run_step(step, words, common, bool(commit)) not in (0, SKIPPED):
            failed.append(name)
    if commit:
        report_stale(list(GROUPS.values()))
    if failed:
        say(f"FAILED  {', '.join(failed)}")
    return 1 if failed else 0


def report_stale(groups: list[Group]) -> int:
    """Returns 1 if a table is stale."""
    commit = fingerprint.measured_commit(ROOT)
    lines = [[group.name, group.page, *found] for group in groups for found in publication.stale_tables(ROOT, group, commit).items()]
    if lines:
        say(tables.aligned([["Benchmark", "Page", "Table", "Why it is stale"], *lines]))
    changed = " Measured files also have uncommitted changes." if fingerprint.has_changes(ROOT) else ""
    say(f"Stale tables: {len(lines)}. The last commit that changed anything measured is {commit[:8] or 'unknown'}.{changed}")
    return 1 if lines else 0


def skip_published(steps: list[Step], commit: str, common: argparse.Namespace) -> list[Step]:
    if fingerprint.has_changes(ROOT):
        raise WrongUsage("measured files have uncommitted changes, so all tables would be stale; commit them, or leave out --write")
    left = publication.pending(ROOT, steps, commit)
    for step in steps:
        if step not in left and not common.needs:
            say(f"skipped {' '.join(words_of(step, common))}: its tables state commit {commit[:8]}")
    return left


def load(path: pathlib.Path) -> Results:
    results = results_module.load(path)
    if results.group not in GROUPS:
        raise WrongUsage(f'{path}: has results of "{results.group}", which is no benchmark here')
    if results.runs or results.micro:
        results.tables = GROUPS[results.group].load().tables_of(results)
    return results


def new_results(group: Group, arguments: argparse.Namespace) -> Results:
    started = datetime.datetime.now().astimezone().strftime("%Y-%m-%d %H:%M %Z")
    divide = catalog.QUICK_DIVIDES if arguments.quick or arguments.short else 1
    return Results(fingerprint.take(arguments.build), started=started, quick=arguments.quick, group=group.name, divide=divide)


def report(results: Results, arguments: argparse.Namespace) -> int:
    """Returns 1 if a run of Quern has failed."""
    group = GROUPS[results.group]
    for table in results.tables:
        say(f"\n{table.title}. {table.method}")
        for cells in tables.grids_of(table, {}, remarks=False):
            say("\n" + tables.aligned(cells))
    path = arguments.out / results.file_name(".html")
    path.write_text(page.render(group.title, results))
    say(f"\n{results.origin()}\nThis took {figures.duration(results.seconds)}. The report, with remarks: {path}")
    broken = [f"{row.name}: {row.figure.trouble}" for row in results.rows() if row.figure.trouble]
    for text in broken:
        say(f"FAILED  {text}")
    if arguments.write:
        written.publish(ROOT, group, results)
    return 1 if broken or (group.must_meet and any(row.verdict == MISSED for row in results.rows())) else 0


def report_changes(old: Results, new: Results) -> int:
    """Returns 1 on a regression beyond noise."""
    found, lost = compare.changes(old, new), compare.lost(old, new)
    lines = [[change.name, figures.quantity(change.old, change.unit), figures.quantity(change.new, change.unit),
              f"{change.better:+.1%}", f"{change.probability:.3f}", change.verdict] for change in found]
    say("\n" + tables.aligned([["Change", "Old", "New", "Better by", "p", ""], *lines]))
    for text in lost:
        say(f"LOST  {text}")
    if not found:
        say("the two have no figure in common")
    return 1 if lost or any(change.verdict == "WORSE" for change in found) else 0


def run(group: Group, arguments: argparse.Namespace) -> int:
    arguments.out.mkdir(parents=True, exist_ok=True)
    old = load(arguments.compare) if arguments.compare else None
    results = load(arguments.source) if arguments.source else new_results(group, arguments)
    if old is not None:
        compare.check_comparable(old, results, arguments.compare)
    if not (path := arguments.source):
        began = time.monotonic()
        group.load().measure(arguments, results)
        results.seconds = time.monotonic() - began
        path = arguments.out / results.file_name(".json")
        results_module.save(results, path)
    code = report(results, arguments)
    if arguments.json:
        print(path.read_text(), end="")
    return code if old is None else max(code, report_changes(old, results))


def main(all_words: list[str]) -> int:
    common, words = common_options().parse_known_args(all_words)
    if words in (["--help"], ["-h"]):
        print(f"{__doc__}\n{tables.aligned([[group.name, group.title] for group in GROUPS.values()])}\n")
    groups, rest = choose_groups(words or ["all"] * common.stale)
    is_all = "all" in words and "all" not in rest
    steps = publication.steps_of(groups) if is_all else [(group, Part()) for group in groups]
    arguments = [read_arguments(group, [*part.arguments(common.quick or common.short), *rest], common) for group, part in steps]
    if common.stale:
        return 0 if common.needs else report_stale(groups)
    if len(groups) > 1 and (common.source or common.compare):
        raise WrongUsage("--from and --compare take the file of one benchmark")
    if commit := fingerprint.measured_commit(ROOT) if is_all and common.write else "":
        steps = skip_published(steps, commit, common)
    if common.needs:
        for group in [] if common.source else dict(steps):
            print(f"{group.packages};{'quern_soak' if getattr(arguments[0], 'soak', None) else group.targets};{group.prepare}")
        return 0
    return run(groups[0], arguments[0]) if len(groups) == 1 else run_apart(steps, rest, common, commit)


if __name__ == "__main__":
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)  # so that processes and namespaces are removed
    try:
        sys.exit(main(sys.argv[1:]))
    except WrongUsage as wrong:
        say(f"./dev bench: {wrong}")
        sys.exit(2)
    except Failed as failure:
        say(f"FAILED  {failure}")
        sys.exit(1)
    except KeyboardInterrupt:
        say("\ninterrupted")
        sys.exit(130)
