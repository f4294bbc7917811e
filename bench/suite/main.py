"""./dev bench: Quern, its peers and the floor of the machine, in one run.

    ./dev bench                          everything in one process: at most 40 minutes
    ./dev bench --quick                  smaller, Quern and the peers that the table must have: at most 3 minutes
    ./dev bench ping-pong skynet         these workloads alone; a name stands for those that begin with it
    ./dev bench features                 what features cost those who do not use them: these rows alone
    ./dev bench remote                   between two processes, beside the peers that can: at most 10 minutes
    ./dev bench --soak [MINUTES]         everything at once for 10 minutes: does memory grow?
    ./dev bench --against COMMIT         this tree and that commit, built and run in turns; exit code 1 if this one is slower
    ./dev bench --compare old.json       the change since then, with its significance; exit code 1 on a regression
    ./dev bench --from new.json          measures nothing: report or comparison from a file

./dev help names the other benchmarks, such as `cluster`, `datacenters` and `admin`.
Results go to build/bench/results.json and build/bench/report.html; those of `remote` to remote.json and remote.html.
"""

import argparse
import datetime
import json
import pathlib
import signal
import subprocess
import sys
import time

import against
import catalog
import compare
import figures
import fingerprint
import measure
import micro
import page
import remote
import results as results_module
import schedule
import soak
import systems
import tables
import targets
import written

ROOT = systems.ROOT
PUBLISHED = ROOT / "bench" / "RESULTS.md"


def say(text):
    print(text, file=sys.stderr, flush=True)


def progress(text):
    if sys.stderr.isatty():
        print(f"\r\033[K    {text}", end="", file=sys.stderr, flush=True)


def say_over_progress(text):
    if sys.stderr.isatty():
        print("\r\033[K", end="", file=sys.stderr)
    say(text)


def wrong_usage(text):
    say(f"./dev bench: {text}")
    raise SystemExit(2)


def read_arguments(words):
    parser = argparse.ArgumentParser(prog="./dev bench", usage=__doc__, add_help=True, allow_abbrev=False)
    parser.add_argument("filters", nargs="*")
    parser.add_argument("--quick", action="store_true")
    parser.add_argument("--json", action="store_true", help="results to standard output")
    parser.add_argument("--against", metavar="COMMIT", help="a hash, tag or branch; Quern's own workloads alone")
    parser.add_argument("--against-build", type=pathlib.Path, help=argparse.SUPPRESS)  # the build folder, set by ./dev
    parser.add_argument("--compare", type=pathlib.Path)
    parser.add_argument("--from", dest="source", type=pathlib.Path)
    parser.add_argument("--systems", default="", help="names of peers, with commas; none: Quern and the floor alone")
    # Called before anything is built.
    parser.add_argument("--check-arguments", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument("--soak", nargs="?", type=float, const=soak.MINUTES, metavar="MINUTES")
    parser.add_argument("--write", action="store_true", help="bench/RESULTS.md, too")
    parser.add_argument("--seconds", type=float, help="instead of 40 or 3 minutes")
    parser.add_argument("--patience", type=float, default=schedule.QUIET_WAIT_SECONDS,
                        help="seconds to wait for a quiet machine before a run")
    parser.add_argument("--out", type=pathlib.Path, default=ROOT / "build" / "bench", help="the folder for the results")
    parser.add_argument("--build", type=pathlib.Path, default=ROOT / "build" / "release", help="the folder of the build to measure")
    return parser.parse_args(words)


def choose(filters, known):
    """The known names that a filter is, or begins; all without filters."""
    chosen = []
    for word in filters:
        found = [name for name in known if name == word or name.startswith((word + "-", word + "/", word + " "))]
        if not found:
            wrong_usage(f'no workload "{word}".{figures.did_you_mean(word, known)} There are: ' + ", ".join(known))
        chosen += found
    return list(dict.fromkeys(chosen)) or list(known)


def wanted_peers(arguments):
    names = [peer.name for peer in systems.PEERS_ALL]
    if not arguments.systems:
        return catalog.REQUIRED if arguments.quick else names
    if arguments.systems == "none":
        return ()
    for word in arguments.systems.split(","):
        if word not in names:
            wrong_usage(f'no system "{word}".{figures.did_you_mean(word, names)} There are: ' + ", ".join(names) +
                        "; none: Quern and the floor alone")
    return arguments.systems.split(",")


def plan_for(all_systems, chosen, arguments, seconds):
    """Target rows first, side by side with everybody; the floor beside them; then what Quern alone runs."""
    at_hand = [system for system in all_systems if not system.missing]
    quern, floor = at_hand[0], at_hand[1]
    workloads = []
    for name in catalog.grouped(chosen):
        if not isinstance(name, str):
            workloads.append((name, [quern]))
            continue
        peers_name = next((row.peers_workload for row in catalog.rows_of(name)), None)
        beside = [system for system in at_hand[2:] if peers_name == name and name in system.sizes]
        workloads.append((name, [quern, *beside]))
    for name in dict.fromkeys(row.peers_workload for row in catalog.ROWS
                              if row.name in chosen and row.peers_workload not in chosen):
        workloads.append((name, [system for system in at_hand[2:] if name in system.sizes]))
    floors = [name for name in floor.sizes if _needed(name, chosen, arguments)]
    workloads = [(name, [floor]) for name in floors] + [pair for pair in workloads if pair[1]]
    return schedule.Plan(workloads, seconds, rounds=catalog.QUICK_ROUNDS if arguments.quick else catalog.ROUNDS,
                         rounds_of={} if arguments.quick else catalog.ROUNDS_OF,
                         divide=catalog.QUICK_DIVIDES if arguments.quick else 1)


def _needed(floor, chosen, arguments):
    """The whole floor with the whole suite; else what the chosen rows stand on."""
    if not arguments.filters and not arguments.quick:
        return True
    stands_on = set(catalog.SCALE_BY)
    for row in catalog.ROWS:
        if row.name in chosen:
            stands_on.update(row.floor)
        if row.name in chosen and row.name in dict(catalog.LOADS):
            stands_on.add(catalog.PAUSES)
    return floor in stands_on


def measure_all(arguments):
    seconds = arguments.seconds or (catalog.QUICK_SECONDS if arguments.quick else catalog.WHOLE_SECONDS)
    wanted = wanted_peers(arguments)
    own = own_system("quern", "Quern", arguments.build)
    micro_cases = micro.cases(arguments.build / "bench")
    known = [*own.sizes, *(name for _, names in micro_cases for name in names)]
    chosen = choose(arguments.filters, known)
    if arguments.quick and not arguments.filters:
        chosen = catalog.target_workloads()
    runner = measure.Runner(catalog.LIMIT_SECONDS, catalog.OTHER_LOAD_MAX)
    forward_signals(runner)
    say("==> peers")
    all_systems = systems.find_all(arguments.build / "bench", arguments.out.parent / "peers", wanted, say)

    begin = time.monotonic()
    results = empty_results(all_systems, arguments)
    with_micro = [(program, [name for name in names if name in chosen]) for program, names in micro_cases]
    with_micro = [(program, names) for program, names in with_micro if names]
    for_micro = sum(len(names) for _, names in with_micro) * (0.5 if arguments.quick else 5.0)
    own_chosen = [name for name in own.sizes if name in chosen]
    say(f"==> {len(own_chosen)} workloads, at most {figures.duration(seconds)}")
    plan = plan_for(all_systems, own_chosen, arguments, max(10.0, seconds - for_micro))
    quiet = schedule.Quiet(patience=arguments.patience)
    results.runs = schedule.Schedule(plan, runner, say_over_progress, progress, quiet).run()
    results_module.save(results, arguments.out / "results.json")  # a micro case that fails must not cost these runs
    for program, names in with_micro:
        say(f"==> {program.name}")
        output = arguments.out / f"{program.name}.json"
        results.micro += micro.run(program, names, arguments.quick, output, lambda command: run_shown(runner, command))
    results.seconds = time.monotonic() - begin
    return results


def measure_remote(arguments):
    seconds = arguments.seconds or (catalog.QUICK_SECONDS if arguments.quick else remote.SECONDS)
    chosen = choose(arguments.filters, list(own_system("quern", "Quern", arguments.build, systems.REMOTE).sizes))
    runner = measure.Runner(catalog.LIMIT_SECONDS, catalog.OTHER_LOAD_MAX)
    forward_signals(runner)
    say("==> peers")
    wanted = wanted_peers(arguments) if arguments.systems else remote.PEERS
    all_systems = systems.find_all(arguments.build / "bench", arguments.out.parent / "peers", wanted, say, systems.REMOTE)

    begin = time.monotonic()
    results = empty_results(all_systems, arguments)
    say(f"==> {len(chosen)} workloads, at most {figures.duration(seconds)}")
    plan = remote.plan(all_systems, chosen, seconds, arguments.quick)
    results.runs = schedule.Schedule(plan, runner, say_over_progress, progress, schedule.Quiet(patience=arguments.patience)).run()
    results.seconds = time.monotonic() - begin
    return results


def wants_remote(arguments):
    kinds = {remote.is_remote(word) for word in arguments.filters}
    if len(kinds) > 1:
        wrong_usage("remote workloads have a run of their own; name the others in a second command")
    if True in kinds and arguments.against is not None:
        wrong_usage("--against has no remote workloads; keep a remote.json of that commit and use --compare")
    return True in kinds


def empty_results(all_systems, arguments):
    started = datetime.datetime.now().astimezone().strftime("%Y-%m-%d %H:%M %Z")
    described = [{"name": system.name, "title": system.title, "version": system.version, "missing": system.missing}
                 for system in all_systems]
    return results_module.Results(fingerprint.take(arguments.build), described, [], started, arguments.quick)


def run_shown(runner, command):
    """A program that reports to people; ended with us."""
    child = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=sys.stderr, start_new_session=True)
    runner.adopt(child)
    code = child.wait()
    runner.adopt(None)
    if code != 0:
        say(f"{command[0]} failed with exit code {code}")
        raise SystemExit(1)


def forward_signals(runner):
    def end(number, _):
        runner.kill()
        say("\ninterrupted; nothing is left running")
        raise SystemExit(128 + number)

    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, end)


def run_soak(arguments):
    program = arguments.build / "bench" / "soak" / "quern_soak"
    runner = measure.Runner(catalog.LIMIT_SECONDS, catalog.OTHER_LOAD_MAX)
    forward_signals(runner)
    try:
        found = soak.run([str(program)], arguments.soak * 60, catalog.WORKERS, runner.adopt, progress)
    except soak.Broken as broken:
        say_over_progress(f"FAILED  {broken}")
        return 1
    machine = fingerprint.take(arguments.build)
    path = arguments.out / "soak.json"
    path.write_text(json.dumps({"machine": machine, **found.as_json()}, indent=1) + "\n")
    (arguments.out / "soak.html").write_text(page.render_soak(found, machine))
    say_over_progress(tables.aligned(found.table()))
    say(tables.aligned(found.alive()))
    say(f"{found.heap}\n{found.verdict}\nreport: {path.with_suffix('.html')}")
    return 0 if found.flat else 1


def own_system(name, title, build, lineup=systems.LOCAL):
    """Quern's own program in a build folder, with the workloads that it has."""
    system = systems.System(name, title, [str(build / "bench" / lineup.quern)])
    try:
        systems.read_sizes(system)
    except systems.Missing as missing:
        wrong_usage(f"{title}: {missing}; ./dev build {pathlib.Path(lineup.quern).name} {pathlib.Path(lineup.floor).name}")
    return system


def run_against(arguments):
    if arguments.against_build is None:
        wrong_usage("--against: ./dev bench builds the other commit; bench/suite/main.py alone does not")
    machine = fingerprint.take(arguments.build)
    changed = " with changes" if machine["changed"] else ""
    new = own_system("quern", f"{machine['commit'][:10] or 'this tree'}{changed}", arguments.build)
    old = own_system("other", arguments.against, arguments.against_build)
    chosen = choose(arguments.filters, list(dict.fromkeys([*new.sizes, *old.sizes])))
    if not arguments.filters:
        chosen = [name for name in catalog.target_workloads() if name in new.sizes or name in old.sizes]
    runner = measure.Runner(catalog.LIMIT_SECONDS, catalog.OTHER_LOAD_MAX)
    forward_signals(runner)
    say(f"==> {len(chosen)} workloads, {old.title} and {new.title} in turns")
    begin = time.monotonic()

    def with_time(text):
        progress(f"{text}; {figures.duration(time.monotonic() - begin)} so far")

    match = against.Match(old, new, runner, schedule.Quiet(patience=arguments.patience), with_time,
                          divide=catalog.QUICK_DIVIDES if arguments.quick else 1)
    found = against.compare(old, new, chosen, match, say_over_progress)
    path = arguments.out / "against.json"
    against.save(found, machine, old, new, path)
    say("\n" + against.table(found, old, new) + "\n")
    for line in against.closing_lines(found):
        say(line)
    if arguments.json:
        print(path.read_text(), end="")
    return 1 if found.regression else 0


def report_remote(results, arguments):
    all_tables = remote.all_tables(results)
    path = arguments.out / "remote.html"
    path.write_text(page.render_tables(remote.TITLE, results, all_tables))
    if arguments.write:
        PUBLISHED.write_text(written.with_remote(PUBLISHED.read_text(), results))
    for rows in all_tables:
        say("\n" + tables.aligned(rows))
    say("\n" + "\n".join([*tables.machine_lines(results), tables.disturbed_line(results), f"report: {path}"]))


def report_local(results, arguments):
    standings = targets.standings(results)
    (arguments.out / "report.html").write_text(page.render(results, standings))
    if arguments.write:
        PUBLISHED.write_text(written.with_local(PUBLISHED.read_text(), results, standings))
    for rows in (tables.target_table(standings), tables.ratio_table(results), tables.feature_table(results),
                 tables.latency_table(results), tables.peer_table(results, standings),
                 tables.own_table(results), tables.floor_table(results)):
        if len(rows) > 1:
            say("\n" + tables.aligned(rows))
    say("\n" + "\n".join([*tables.machine_lines(results), tables.disturbed_line(results)]))
    if pauses := tables.pause_line(results):
        say(pauses)
    say(f"report: {arguments.out / 'report.html'}")


def report(results, arguments):
    """Returns 1 if a run of Quern has failed."""
    if any(remote.is_remote(run.workload) for run in results.runs):
        report_remote(results, arguments)
    else:
        report_local(results, arguments)
    broken = [f"{run.system}, {run.workload}: {run.trouble}" for run in results.runs if run.trouble and run.system == "quern"]
    for text in dict.fromkeys(broken):
        say(f"FAILED  {text}")
    return 1 if broken else 0


def report_changes(old, new):
    """1 on a regression beyond noise."""
    found = compare.changes(old, new)
    rows = [["change", "old", "new", "unit", "by", "p", ""]]
    rows += [[change.title, figures.readable(change.old), figures.readable(change.new), change.unit,
              f"{change.better:+.1%}", f"{change.probability:.3f}", change.verdict] for change in found]
    say("\n" + tables.aligned(rows))
    lost = compare.lost(old, new)
    for text in lost:
        say(f"LOST  {text}")
    if not found:
        say("the two have no figure in common")
    return 1 if lost or any(change.verdict == "WORSE" for change in found) else 0


def main(words):
    arguments = read_arguments(words)
    wanted_peers(arguments)
    measure_them, file_name = (measure_remote, "remote.json") if wants_remote(arguments) else (measure_all, "results.json")
    if arguments.check_arguments:
        return 0
    arguments.out.mkdir(parents=True, exist_ok=True)
    if arguments.soak is not None:
        return run_soak(arguments)
    if arguments.against is not None:
        for other in ("compare", "source", "write", "systems"):
            if getattr(arguments, other):
                wrong_usage("--against stands alone: with it go workloads, --quick, --json and --patience")
        return run_against(arguments)
    try:
        old = results_module.load(arguments.compare) if arguments.compare else None
        results = results_module.load(arguments.source) if arguments.source else None
        if old is not None and results is None:  # fails before the measurements, which take an hour, and not after them
            probe = results_module.Results(fingerprint.take(arguments.build), [], [], quick=arguments.quick)
            compare.check_machines(old, probe, arguments.compare)
        if results is None:
            results = measure_them(arguments)
            results_module.save(results, arguments.out / file_name)
        if old is not None:
            compare.check_machines(old, results, arguments.compare)
    except results_module.Unreadable as unreadable:
        wrong_usage(str(unreadable))
    code = report(results, arguments)
    if arguments.json:
        print((arguments.source or arguments.out / file_name).read_text(), end="")
    if old is not None:
        code = max(code, report_changes(old, results))
    return code


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
