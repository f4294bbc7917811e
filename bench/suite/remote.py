"""./dev bench remote: the workloads between two processes, their targets and their tables.

A workload NAME/VARIANT runs in turns with NAME. Of a peer's variants, the best one counts.
"""

from collections.abc import Callable
from dataclasses import dataclass

import catalog
import schedule
import tables
from figures import readable
from systems import REMOTE

TITLE = "Between two processes"
SECONDS = 10 * 60
SPARE_ATTEMPTS = 2
IO_THREADS = (1, 2, 4)
PEERS = tuple(peer.name for peer in REMOTE.peers)
# Workloads whose names begin with the same one of these are compared, so they take turns.
IN_TURNS = ("remote-1k", "remote-threads")


def is_remote(workload):
    return workload.split("-")[0] == "remote"


def plan(systems, chosen, seconds, quick):
    """Returns the order of the runs. The long ones come last, where they get the time that the others have left."""
    at_hand = [system for system in systems if not system.missing]
    groups: dict[str, dict] = {}
    for name in (name for system in at_hand for name in system.sizes):
        base = name.split("/")[0]
        if base in chosen:
            groups.setdefault(next((start for start in IN_TURNS if base.startswith(start)), base), {})[name] = None

    def length(names):
        return "remote-systems" in names, sum(name in system.sizes for name in names for system in at_hand)

    return schedule.Plan([(tuple(names), at_hand) for names in sorted(groups.values(), key=length)], seconds,
                         rounds=catalog.QUICK_ROUNDS if quick else catalog.ROUNDS, spare=SPARE_ATTEMPTS,
                         divide=catalog.QUICK_DIVIDES if quick else 1)


@dataclass(frozen=True)
class Figure:
    """A figure of a workload, from the best of some systems."""

    workload: str
    key: str = "rate"   # as catalog.Row.figure
    systems: tuple = ("quern",)

    def cells(self, results):
        row = catalog.Row(self.workload, "", "", self.key)
        return [results.cell(row, system, name) for system in self.systems for name in results.workloads_of(system)
                if self.workload in (name, name.split("/")[0])]

    def best(self, results):
        """Returns None if nothing has run, and a cell without a value if everything has failed."""
        sign = -1 if self.key == "rate" else 1
        return min(self.cells(results), key=lambda cell: (cell.value is None, sign * (cell.value or 0)), default=None)

    def lacks(self, results):
        """Returns the systems that have no figure."""
        measured = {cell.system for cell in self.cells(results) if cell.value is not None}
        return [system for system in self.systems if system not in measured]


@dataclass(frozen=True)
class Bound:
    text: str
    holds: Callable


def at_least(value):
    return Bound(f"at least {value:,g}", lambda reached: reached >= value)


def at_most(value):
    return Bound(f"at most {value:g}", lambda reached: reached <= value)


@dataclass(frozen=True)
class Goal:
    title: str
    figure: Figure
    bound: Bound | None = None      # of the figure, or of its ratio to `beside`
    beside: Figure | None = None


def _against_peers(title, workload, times, peers=PEERS):
    return Goal(title + ", messages/s", Figure(workload), at_least(times), Figure(workload, systems=peers))


def _against_idle(title, workload, bound=None):
    return Goal(f"ask beside {title}, p99 ns, against idle", Figure(workload, "p99_ns"), bound, Figure(workload, "idle_p99_ns"))


def _on_each_side(title, workload, key, bound):
    return [Goal(f"{title}, {side}", Figure(workload, f"{side}_{key}"), bound) for side in ("sender", "receiver")]


ASK = Figure("remote-ask", "p50_ns")
# Pings and the client's polls allocate now and then. One allocation per hundred messages is none per message.
NO_ALLOCATIONS = at_most(0.01)

GOALS = (
    _against_peers("one-way, 32 B, 1 sender", "remote-tell", 2),
    _against_peers("one-way, 32 B, 20 senders", "remote-tell-20", 2),
    _against_peers("10 systems of 2,000 actors", "remote-systems", 3, ("goakt",)),
    Goal("ask, p50 ns, against blocking TCP", ASK, at_most(1), Figure("remote-ask/blocking", "p50_ns", ("floor",))),
    Goal("ask, p50 ns, against spinning epoll", ASK, at_most(2), Figure("remote-ask/spinning", "p50_ns", ("floor",))),
    Goal("ask, p99 ns, against p50", Figure("remote-ask", "p99_ns"), at_most(3), ASK),
    Goal("64 asks in flight, asks/s", Figure("remote-ask-64"), at_least(500_000)),
    Goal("TLS, 1 KiB, messages/s, against plain", Figure("remote-1k-tls"), at_least(0.7), Figure("remote-1k")),
    Goal("TLS stream, bytes/s, against plain", Figure("remote-stream-tls"), None, Figure("remote-stream")),
    *_on_each_side("TLS stream, CPU seconds per GB", "remote-stream-tls", "cpu_ns", at_most(1)),
    _against_idle("a stream of 1 GiB", "remote-beside-stream", at_most(3)),
    *_on_each_side("stream of 1 GiB, MiB more memory", "remote-beside-stream", "more_mib", at_most(16)),
    _against_idle("messages of 16 MiB", "remote-beside-large"),
    _against_idle("10,000 slow connections", "remote-beside-slow", at_most(2)),
    *_on_each_side("allocations per tell", "remote-allocations-tell", "allocations", NO_ALLOCATIONS),
    *_on_each_side("allocations per ask", "remote-allocations-ask", "allocations", NO_ALLOCATIONS),
)

SIDE_BY_SIDE = (
    ("one-way, 32 B, 1 sender, messages/s", "remote-tell", "rate"),
    ("one-way, 32 B, 20 senders, messages/s", "remote-tell-20", "rate"),
    ("10 systems of 2,000 actors, messages/s", "remote-systems", "rate"),
    ("ask, p50 ns", "remote-ask", "p50_ns"),
    ("ask, p99 ns", "remote-ask", "p99_ns"),
    ("64 asks in flight, asks/s", "remote-ask-64", "rate"),
)


def _verdict(goal, own, reached, results):
    if own.troubles:
        return "failed"
    if goal.bound is None:
        return "-"
    if reached is None:
        return "not measured"
    if not goal.bound.holds(reached):
        return "missed"
    lacking = goal.beside.lacks(results) if goal.beside else []
    return "met" + (" without " + ", ".join(map(results.title_of, lacking)) if lacking else "")


def goal_table(results):
    rows = [["row", "Quern", "min–max", "against", "ratio", "target", "verdict"]]
    for goal in GOALS:
        if (own := goal.figure.best(results)) is None:
            continue
        reached, against = own.value, "-"
        if goal.beside:
            other = goal.beside.best(results)
            reached = own.value / other.value if own.value and other and other.value else None
            against = tables.cell_text(other) + (f" ({results.title_of(other.system)})" if other and other.system in PEERS else "")
        rows.append([goal.title, tables.cell_text(own), tables.spread_text(own), against, readable(reached if goal.beside else None),
                     goal.bound.text if goal.bound else "-", _verdict(goal, own, reached, results)])
    return rows


def _grid(results, head, lines):
    """Returns a table of the lines, pairs of a title and figures, that have been measured."""
    rows = [[title, *(tables.cell_text(figure.best(results)) for figure in row)] for title, row in lines]
    return [head, *(row for row in rows if set(row[1:]) != {"-"})]


def all_tables(results):
    """Returns the tables that have rows."""
    everybody = ("quern", *PEERS)
    found = (
        goal_table(results),
        _grid(results, ["side by side", *map(results.title_of, everybody)],
              [(title, [Figure(workload, key, (system,)) for system in everybody]) for title, workload, key in SIDE_BY_SIDE]),
        _grid(results, ["1 KiB, 20 senders, 4 lanes, messages/s", *(f"io_threads {count}" for count in IO_THREADS)],
              [(title, [Figure(f"remote-threads-{kind}-{count}") for count in IO_THREADS])
               for title, kind in (("TLS", "tls"), ("TLS and zstd", "zstd"))]),
        _grid(results, ["CPU ns per message", "sender", "receiver"],
              [(name, [Figure(name, "sender_cpu_ns"), Figure(name, "receiver_cpu_ns")])
               for name in ("remote-tell", "remote-tell-20", "remote-systems", "remote-ask-64", "remote-1k", "remote-1k-tls")]),
    )
    return [rows for rows in found if len(rows) > 1]
