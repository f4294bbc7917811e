"""Ordinary shapes of messaging over many receivers, beside the peers, by wall time and by CPU time.

    ./dev bench shapes --short           a quarter of the sizes
    ./dev bench shapes --quick           also fewer runs, without `scale` and `instructions`, and Pekko only in one process
    ./dev bench shapes topic timers      these shapes, with their variants
    ./dev bench shapes scale             a million grains beside 10,000
    ./dev bench shapes instructions      the counts of valgrind
"""

import argparse
import dataclasses
import time
from dataclasses import dataclass

import catalog
import instructions
import members_instructions
import schedule
import side_by_side
import systems
from console import progress, say
from measure import Run, Runner
from results import Results, WrongUsage, value_of
from row import Figure, Row, Table, at_least, at_most

SECONDS, SHORT_SECONDS, QUICK_SECONDS = 30 * 60, 8 * 60, 4 * 60  # for the timed runs; each system gets its first run in any case
LIMIT_SECONDS = 180  # per run
PACED, WAVE = "/paced", 20_000  # a peer's tells also run with at most so many messages under way
CONTENDER = 2 / 3  # a peer runs again if its first run has this share of the best peer's rate, by wall time or CPU time
KEYS = {"wall time": "rate", "CPU time": "cpu_rate"}


@dataclass(frozen=True)
class Shape:
    name: str  # of the workload, and after a slash that of a variant
    title: str
    size: int
    population: int = 1000
    options: str = ""
    times: float = 2  # the target, as a multiple of the best peer's rate

    @property
    def workload(self) -> str:
        return self.name.split("/")[0]

    @property
    def floods(self) -> bool:
        return self.workload in ("payloads", "children", "timers") or self.workload.endswith("-tells")

    def words(self, seed: int) -> list[str]:
        return [self.workload, "--population", str(self.population), "--seed", str(seed), *self.options.split()]


LARGE = "--bytes 1024"
SHAPES = (
    Shape("topic", "a topic with 1,000 subscribers", 8_000_000),
    Shape("events", "events for 100 actors", 8_000_000, 100),
    Shape("payloads", "strings and vectors for 10,000 actors", 4_000_000, 10_000),
    Shape("restarts", "restarts of 1,000 actors after a throw", 400_000),
    Shape("children", "short-lived children of 1,000 actors", 1_000_000),
    Shape("timers", "timers of 10,000 actors", 2_000_000, 10_000),
    Shape("nested-asks", "nested asks of 10,000 pairs of actors", 1_000_000, 10_000),
    Shape("remote-actor-tells", "remote tells to 10,000 actors", 2_000_000, 10_000),
    Shape("remote-grain-tells", "remote tells to 100,000 grains, by kept Refs", 2_000_000, 100_000, times=4),
    Shape("remote-key-tells", "remote tells to 100,000 grains, by their keys", 2_000_000, 100_000, times=4),
    Shape("remote-asks", "remote asks of 10,000 grains", 400_000, 10_000, times=4),
    Shape("remote-first-asks", "first asks of remote grains", 200_000),
    Shape("remote-nested-asks", "nested remote asks of 10,000 grains", 200_000, 10_000),
    Shape("topic/large", "a topic with 100 subscribers, 1 KiB", 4_000_000, 100, LARGE),
    Shape("payloads/million", "strings and vectors for a million actors", 4_000_000, 1_000_000),
    Shape("nested-asks/skewed", "nested asks of 10,000 pairs of actors, skewed", 1_000_000, 10_000, "--skew 1"),
    Shape("remote-grain-tells/skewed", "remote tells to 10,000 grains, skewed", 2_000_000, 10_000, "--skew 1"),
    Shape("remote-asks/large", "remote asks of 100 grains, 1 KiB", 200_000, 100, LARGE, times=4),
)
FEW, MANY = SCALE = (Shape("remote-grain-tells/10000", "10,000 grains", 8_000_000, 10_000),
                     Shape("remote-grain-tells/million", "a million grains", 8_000_000, 1_000_000))
# The population is small, because its activation is the noise in the difference of two sizes.
COUNTED = ((Shape("remote-grain-tells", "a remote tell to one of 1,000 grains", 220_000), 2_500),
           (Shape("remote-first-asks", "a first ask of a remote grain", 11_000), 20_000),
           (Shape("topic", "a topic's delivery to one of 100 local subscribers", 220_000, 100), 400))
PEERS = tuple(peer.name for peer in systems.SHAPES.peers)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    side_by_side.add_arguments(parser)
    parser.add_argument("--seed", type=int, default=1, help="of the keys and values (default: 1)")


def check(arguments: argparse.Namespace) -> None:
    _chosen(arguments)
    if unknown := set(arguments.systems.split(",")) - {"", "none", *PEERS}:
        raise WrongUsage(f'no system "{min(unknown)}". There are: {", ".join(PEERS)}; none: Quern alone')
    if len(arguments.workers) > 1:
        raise WrongUsage("`shapes` takes one number of --workers")
    if not 0 < arguments.seed < 2**31:
        raise WrongUsage("--seed takes a positive number of 31 bits")


def _chosen(arguments: argparse.Namespace) -> list[str]:
    further = [] if arguments.quick and not arguments.filters else ["scale", "instructions"]
    return side_by_side.choose(arguments.filters, [*(shape.name for shape in SHAPES), *further])


def entrants(shape: Shape, at_hand: list[systems.System], seed: int) -> list[systems.System]:
    """Returns the systems that have a shape, each with only the ways in which it runs that shape."""
    found = []
    for system in at_hand:
        ways = {shape.name: shape.words(seed)}
        if shape.floods and system.name != "quern":
            paced = {shape.name + PACED: [*shape.words(seed), "--wave", str(WAVE)]}
            ways = paced if system.name == "pekko" else ways | paced  # Pekko's remoting drops messages beyond its queue
        if shape.workload in system.sizes:
            found.append(dataclasses.replace(system, sizes=dict.fromkeys(ways, shape.size), words=ways))
    return found


def contenders(entered: list[systems.System], first: list[Run]) -> list[systems.System]:
    """Returns the systems without the ways of peers that have failed in their first run, or were far behind the best peer."""
    good = [run for run in first if run.system != "quern" and not run.trouble and any(run.workload in system.sizes for system in entered)]
    close = set()
    for key in KEYS.values():
        rates = {(run.system, run.workload): value_of(key, run.line) or 0 for run in good}
        close |= {way for way, rate in rates.items() if rate >= CONTENDER * max(rates.values())}
    return [dataclasses.replace(system, sizes=sizes) for system in entered
            if (sizes := {name: size for name, size in system.sizes.items() if system.name == "quern" or (system.name, name) in close})]


def _in_one_process(system: systems.System) -> systems.System:
    return dataclasses.replace(system, sizes={name: size for name, size in system.sizes.items() if not catalog.is_remote(name)})


def _run(lineups: list[list[systems.System]], rounds: int, seconds: float, arguments: argparse.Namespace, results: Results, runner: Runner) -> None:
    groups = [(tuple(dict.fromkeys(name for system in lineup for name in system.sizes)), lineup) for lineup in lineups]
    plan = schedule.Plan(groups, seconds, rounds, spare=int(rounds > 1), divide=results.divide)
    results.runs += schedule.Schedule(plan, runner, say, progress, schedule.Quiet(patience=arguments.patience)).run()


def _count(shape: Shape, arguments: argparse.Namespace) -> Run:
    method = instructions.Method((shape.size // 11, shape.size), arguments.workers[0], members_instructions.TOOL, members_instructions.OPTIONS,
                                 processes=2 if catalog.is_remote(shape.name) else 1, warm_up_share=0.1, words=tuple(shape.words(arguments.seed)[1:]))
    count = method.per_message(arguments.build / "bench" / systems.SHAPES.quern, shape.workload)
    return Run("quern", f"{shape.name}/instructions", {"instructions": count})


def measure(arguments: argparse.Namespace, results: Results) -> None:
    chosen, runner = _chosen(arguments), side_by_side.new_runner()
    runner.limit_seconds = LIMIT_SECONDS
    shapes = [shape for shape in SHAPES if shape.name in chosen]
    usual = [name for name in PEERS if shapes and not (arguments.quick and name == "erlang-no-spin")]
    own, *peers = side_by_side.find_systems(arguments, results, systems.SHAPES, usual)
    if arguments.quick and not arguments.systems:  # two JVMs need longer to start and warm up than all other systems to run
        peers = [_in_one_process(peer) if peer.name == "pekko" else peer for peer in peers]
    lineups = [entrants(shape, [own, *peers], arguments.seed) for shape in shapes]
    if "scale" in chosen:
        lineups.append([system for shape in SCALE for system in entrants(shape, [own], arguments.seed)])

    end = time.monotonic() + (arguments.seconds or (QUICK_SECONDS if arguments.quick else SHORT_SECONDS if arguments.short else SECONDS))
    say("==> a first run of each system")
    _run(lineups, 1, end - time.monotonic(), arguments, results, runner)
    if (left := end - time.monotonic()) > 0:
        say("==> further runs of Quern and the best peers")
        rounds = catalog.QUICK_ROUNDS if arguments.quick else catalog.ROUNDS
        _run([contenders(lineup, results.runs) for lineup in lineups], rounds - 1, left, arguments, results, runner)
    if "instructions" in chosen:
        results.runs += [_count(shape, arguments) for shape, _ in COUNTED]
    results.tables = tables_of(results)


def _row(results: Results, shape: Shape, key: str) -> Row:
    row = Row(shape.title, "operations/s", results.figure("quern", shape.name, key), at_least(shape.times))
    for peer in PEERS:
        ways = {name: results.figure(peer, name, key) for name in results.workloads_of(peer) if name.removesuffix(PACED) == shape.name}
        if ways:
            row.peers[results.title_of(peer)] = (row.best_of(ways) or ways.popitem())[1]
    if failed := [title for title, figure in row.peers.items() if not figure.values]:
        row.objection = f"no result of {' and '.join(failed)}"
    return row.against_best(row.peers)


def _cost(results: Results, shape: Shape, key: str) -> Figure:
    rates = results.figure("quern", shape.name, key)
    return dataclasses.replace(rates, values=[1e9 / rate for rate in rates.values])


def tables_of(results: Results) -> list[Table]:
    ran = results.workloads_of("quern")
    sizes = f" The runs had 1/{results.divide} of their usual sizes." if results.divide > 1 else ""
    threads = f"Each process has {results.systems[0]['workers']} worker threads.{sizes}"
    found = [Table(f"By {time_}", f"The rates are per second of {time_}. {threads}{side_by_side.peers_line(results)}",
                   [_row(results, shape, key) for shape in SHAPES if shape.name in ran]) for time_, key in KEYS.items()]
    found.append(Table("A million grains", f"The senders keep their Refs. {threads}",
                       [Row(f"{time_} of a remote tell to one of {MANY.title}", "ns", _cost(results, MANY, key), at_most(2), FEW.title,
                            _cost(results, FEW, key)) for time_, key in KEYS.items() if MANY.name in ran]))
    found.append(Table("Instructions", "Cachegrind counts all of Quern's processes, without the kernel and nats-server, as the difference of two sizes.",
                       [Row(shape.title, "instructions", results.figure("quern", name, "instructions"), at_most(bound))
                        for shape, bound in COUNTED if (name := f"{shape.name}/instructions") in ran]))
    return [table for table in found if table.rows]
