"""Quern, its peers and the floor of the machine, in one process each.

    ./dev bench                          everything: at most 40 minutes
    ./dev bench --short                  the same at a quarter of the sizes
    ./dev bench --quick                  three runs of the rows with targets, beside a few peers: at most 3 minutes
    ./dev bench ping-pong features       these workloads alone
    ./dev bench --workers 1,2,4,8        how Quern scales
    ./dev bench --soak [MINUTES]         everything at once for 10 minutes: does memory grow?
    ./dev bench --against COMMIT         this tree and that commit, built and run in turns; exit code 1 if this one is slower
"""

import argparse
import dataclasses
import pathlib
import sys

import against
import catalog
import earlier
import micro
import results as results_module
import side_by_side
import soak
import systems
from results import Results, WrongUsage
from row import Figure, Row, Table, at_most


def add_arguments(parser: argparse.ArgumentParser) -> None:
    side_by_side.add_arguments(parser)
    parser.add_argument("--against", metavar="COMMIT", help="a hash, tag or branch; Quern's own workloads alone")
    parser.add_argument("--against-build", type=pathlib.Path, help=argparse.SUPPRESS)  # the build folder, set by ./dev
    parser.add_argument("--soak", nargs="?", type=float, const=soak.MINUTES, metavar="MINUTES")


def check(arguments: argparse.Namespace) -> None:
    side_by_side.check(arguments)
    if arguments.against is not None and (arguments.compare or arguments.source or arguments.write or arguments.systems
                                          or arguments.workers != [catalog.WORKERS]):
        raise WrongUsage("--against stands alone: with it go workloads, --quick, --json and --patience")


def _plan(at_hand: list[systems.System], chosen: list[str], whole_floor: bool) -> list:
    """Returns the workloads with the systems that run each: the floor first, then Quern in turns with its peers."""
    own = [system for system in at_hand if system.name.startswith("quern")]
    floor = [system for system in at_hand if system.name == "floor"]
    peers = [system for system in at_hand if system not in own + floor]
    specs = [spec for spec in catalog.SPECS if spec.workload in chosen]
    stood_on = {name for spec in specs for name in spec.floor} | ({catalog.PAUSES} if set(chosen) & set(catalog.LOADS) else set())
    of_peers = dict.fromkeys(spec.peers_workload for spec in specs)

    def having(name: object) -> list[systems.System]:
        return [peer for peer in peers if name in of_peers and name in peer.sizes]

    plan = [(name, floor) for system in floor for name in system.sizes if whole_floor or name in stood_on]
    plan += [(name, own + having(name)) for name in catalog.grouped(chosen)]
    return plan + [(name, having(name)) for name in of_peers if name not in chosen and having(name)]


def measure(arguments: argparse.Namespace, results: Results) -> None:
    if arguments.soak is not None:
        sys.exit(soak.main(arguments))
    if arguments.against is not None:
        sys.exit(against.main(arguments))
    own = side_by_side.own_system("quern", "Quern", arguments.build)
    is_sweep = len(arguments.workers) > 1
    micro_cases = [] if is_sweep else micro.cases(arguments.build / "bench")
    chosen = side_by_side.choose(arguments.filters, [*own.sizes, *(name for _, names in micro_cases for name in names)])
    is_all = not (arguments.filters or arguments.quick or is_sweep)
    if is_all:
        chosen = [name for name in chosen if not name.startswith("features-")]  # feature_costs.py counts their instructions
    elif not arguments.filters:
        chosen = catalog.target_workloads()
    runner = side_by_side.new_runner()
    usual = catalog.QUICK_PEERS if arguments.quick else [peer.name for peer in systems.LOCAL.peers]
    at_hand = side_by_side.find_systems(arguments, results, systems.LOCAL, usual)
    micro_cases = [(program, wanted) for program, names in micro_cases if (wanted := [name for name in names if name in chosen])]
    seconds = arguments.seconds or (catalog.QUICK_SECONDS if arguments.quick else catalog.WHOLE_SECONDS)
    seconds -= sum(len(names) for _, names in micro_cases) * (0.5 if arguments.quick else 5.0)
    plan = _plan(at_hand, [name for name in own.sizes if name in chosen], is_all)
    side_by_side.run_plan(plan, max(10.0, seconds), arguments, results, runner)
    results_module.save(results, arguments.out / results.file_name(".json"))  # a micro case that fails must not cost these runs
    for program, names in micro_cases:
        results.micro += micro.run(program, names, arguments.quick, arguments.out)
    results.tables = tables_of(results)


def _ran(figures: dict[str, Figure]) -> dict[str, Figure]:
    return {name: figure for name, figure in figures.items() if figure.values or figure.trouble}


def _target_row(results: Results, spec: catalog.Spec) -> Row:
    def peers(names: tuple[str, ...]) -> dict[str, Figure]:
        return _ran({results.title_of(name): results.figure(name, spec.peers_workload, spec.key) for name in names})

    spreading, by_hand = peers(catalog.SPREADING), peers(spec.by_hand)
    row = Row(spec.title, spec.unit, results.figure("quern", spec.workload, spec.key), spec.target, peers=spreading | by_hand,
              charted=spec.charted, objection=spec.objection)
    if spec.against_peers:
        row.against_best(spreading)
        earlier.include(results, row, spec.workload, spec.key)
    if (best := row.best_of({"Quern": row.figure, **by_hand})) and best[0] != "Quern":
        row.note = f"slower than {best[0]}"
    if floor := row.best_of({name: results.figure("floor", name) for name in spec.floor}):
        row.peers[catalog.BARE_LOOP] = floor[1]
    return row


def _own_rows(results: Results, pairs: tuple[catalog.Pair, ...]) -> list[Row]:
    rows = [Row(pair.title, "messages/s", results.figure("quern", pair.workload), pair.target, pair.against, results.figure("quern", pair.plain))
            for pair in pairs if pair.workload in results.workloads_of("quern")]
    baselines = {pair.plain: results.figure("quern", pair.plain) for pair in pairs}
    return rows + [Row(name, "messages/s", figure) for name, figure in baselines.items() if figure.trouble]


def _latency_rows(results: Results) -> list[Row]:
    rows = [Row(f"at {share} of the peak: {what}", unit, results.figure("quern", load, key),
                peers=_ran({results.title_of(name): results.figure(name, load, key) for name in catalog.SPREADING}))
            for load, share in catalog.LOADS.items() if load in results.workloads_of("quern") for key, what, unit in catalog.LOAD_FIGURES]
    pauses = results.figure("floor", catalog.PAUSES, "max_ns")
    return rows + ([Row("the machine's longest pause in a second, without Quern", "ns", pauses)] if rows and pauses.values else [])


def _other_rows(results: Results, system: str, shown: set[str]) -> list[Row]:
    return [Row(name, "/s", results.figure(system, name)) for name in results.workloads_of(system) if name not in shown]


def _micro_rows(results: Results) -> list[Row]:
    cases = {case["name"]: Figure(case.get("values") or [case["ns"]]) for case in results.micro}
    rows = []
    for name, figure in cases.items():
        twin = cases.get(name.replace(" struct ", " protobuf ")) if " struct " in name else None
        rows.append(Row(name, "ns", figure, at_most(1), "protobuf", twin, is_small_cost=True) if twin else Row(name, "ns", figure))
    return rows


def tables_of(results: Results) -> list[Table]:
    def sweep_rows(system: str) -> list[Row]:
        return [Row(spec.title, spec.unit, results.figure(system, name, spec.key))
                for name in results.workloads_of(system) for spec in catalog.specs_of(name)]

    if results.is_sweep():
        return [side_by_side.sweep_table(results, sweep_rows)]
    method = side_by_side.method_line(results)
    targets = [_target_row(results, spec) for spec in catalog.SPECS if spec.workload in results.workloads_of("quern")]
    found = (
        Table("Targets in one process", f"{method} The best peer is one that spreads its actors over the threads by itself, as Quern does; "
              f"those of actix are placed by hand.{side_by_side.peers_line(results)}", targets + _own_rows(results, catalog.GRAINS)),
        Table("Rates with features", f"The same two actors run with and without a feature, in turns. `feature-costs` has the verdicts. {method}",
              [dataclasses.replace(row, target=None) for row in _own_rows(results, catalog.FEATURES)]),
        Table("Latency under load", f"Asks follow a schedule, and count from the moment at which they were due. {method}", _latency_rows(results)),
        Table("Further workloads", f"The names are those of bench/workloads, and of the Savina suite where it has them. {method}",
              _other_rows(results, "quern", set(catalog.workloads_with_rows()))),
        Table("The floor of the machine", "The operations of bench/floor run without Quern." + side_by_side.sizes_line(results),
              _other_rows(results, "floor", {catalog.PAUSES, *(name for spec in catalog.SPECS for name in spec.floor)}), "The machine"),
        Table("Micro cases", "Google Benchmark times one operation.", _micro_rows(results)))
    return [table for table in found if table.rows]
