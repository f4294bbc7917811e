"""The instructions that the layout of a struct adds to a remote tell."""

import argparse

import instructions
from results import Results, WrongUsage
from row import Row, Table, at_most, of

ROUND = "*MarkRound*"  # main.cc calls it before the tells of one kind
WINDOW = 2000  # as in main.cc
ROUNDS = 4  # per run. The lowest count is kept, because wake-ups and periodic work add up to a tenth to some rounds.


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("pairs", nargs="?", type=int, default=5)
    parser.add_argument("tells", nargs="?", type=int, default=WINDOW, help=f"per round; rounded up to a multiple of {WINDOW:,}")


def check(arguments: argparse.Namespace) -> None:
    if min(arguments.pairs, arguments.tells) < 1:
        raise WrongUsage("it needs at least one pair and one tell")


def row_of(counts: list[float]) -> Row:
    """Takes the counts in the program's order: with, without, without, with, and so on. The first and the last pair are dropped."""
    measured = list(enumerate(counts))[2:-2]
    kinds = ([count for index, count in measured if index % 4 in places] for places in ((0, 3), (1, 2)))
    runs = len(measured) // (2 * ROUNDS)
    with_layout, without = (of(min(rounds[run::runs]) for run in range(runs)) for rounds in kinds)  # a disturbance spans adjacent rounds
    return Row("a remote tell with a layout", "instructions", with_layout, at_most(1.03), "without one", without, is_small_cost=True)


def measure(arguments: argparse.Namespace, results: Results) -> None:
    pairs, tells = ROUNDS * arguments.pairs + 2, arguments.tells + -arguments.tells % WINDOW
    counts = instructions.per_call([str(arguments.build / "bench/layouts/quern_layouts_bench"), str(pairs), str(tells)], ROUND, 2 * pairs)
    method = (f"Two nodes of one process exchange {tells:,} tells of each kind in turns. Callgrind counts the instructions of both, without the "
              f"kernel. A run is the lowest count of {ROUNDS} such rounds. Under callgrind, tells are hardly batched and cost more, which moves "
              f"the ratio towards 1. The compiler is {instructions.compiler_of(results)}.")
    results.tables = [Table("Cost of a layout", method, [row_of([count / tells for count in counts])])]
