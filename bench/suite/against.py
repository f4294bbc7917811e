"""./dev bench --against COMMIT: the workloads of two builds in turns, and whether this one is slower.

A pair is one run of either build, right after one another; the order changes from pair to pair. Whatever else the machine
does strikes both, so the ratio within a pair tells more than two medians do.
"""

import argparse
import json
import math
import time
from dataclasses import dataclass, field

import catalog
import figures
import fingerprint
import measure
import results
import schedule
import side_by_side
import tables
from console import progress, say
from schedule import BROKEN_AFTER

PAIRS = 5          # per workload; if one looks slower, the same number is measured again
SPARE_PAIRS = 2    # additional pairs to replace disturbed ones
CHANGE_MIN = 0.05  # smaller changes are ignored, however significant
DOUBT = 0.0625     # probability that the true ratio is outside the interval shown; the minimum with five pairs


@dataclass
class Pair:
    old: measure.Run
    new: measure.Run

    @property
    def good(self):
        return not self.old.trouble and not self.new.trouble

    @property
    def kept(self):
        return self.good and self.old.kept and self.new.kept


@dataclass
class Outcome:
    """One row of the table."""

    title: str
    unit: str
    old: float
    new: float
    ratio: float  # speed of the new build relative to the old one: above 1 is faster, whatever the unit
    low: float
    high: float
    pairs: int
    disturbed: bool = False

    @property
    def verdict(self):
        if self.high < 1 and self.ratio <= 1 - CHANGE_MIN:
            return "SLOWER"
        if self.low > 1 and self.ratio >= 1 + CHANGE_MIN:
            return "faster"
        return "same"

    @property
    def noise(self):
        return max(self.high - self.ratio, self.ratio - self.low)


@dataclass
class Report:
    rows: list = field(default_factory=list)     # list of Outcome
    absent: list = field(default_factory=list)   # sentences: a workload exists on one side only
    broken: list = field(default_factory=list)   # sentences: this build fails where the other one did not
    unclear: list = field(default_factory=list)  # sentences: the other build fails

    @property
    def regression(self):
        return bool(self.broken) or any(row.verdict == "SLOWER" for row in self.rows)


def interval(ratios):
    """The order statistics between which the true median lies, but for a DOUBT. Binomial: no assumption about the noise."""
    count, outside, tail = len(ratios), 0, 0.0
    while True:
        tail += math.comb(count, outside) / 2**count
        if 2 * tail > DOUBT + 1e-9 or 2 * (outside + 1) > count:
            break
        outside += 1
    ordered = sorted(ratios)
    cut = max(0, outside - 1)
    return ordered[cut], ordered[count - 1 - cut]


def outcome_of(row, pairs):
    """None: one of the builds has no such figure."""
    kept = [pair for pair in pairs if pair.kept]
    shown = kept if len(kept) >= PAIRS else [pair for pair in pairs if pair.good]
    both = [(results.value_of(row.key, pair.old.line), results.value_of(row.key, pair.new.line)) for pair in shown]
    values = [(old, new) for old, new in both if old and new]
    if not values:
        return None
    ratios = [new / old if row.key == "rate" else old / new for old, new in values]
    low, high = interval(ratios)
    return Outcome(row.title, row.unit, figures.median(old for old, _ in values), figures.median(new for _, new in values),
                   figures.median(ratios), low, high, len(values), disturbed=len(kept) < PAIRS)


class Match:
    """Runs the pairs of one workload after another."""

    def __init__(self, old, new, runner, quiet, progress, divide=1):
        self._old = old
        self._new = new
        self._runner = runner
        self._quiet = quiet
        self._progress = progress
        self._divide = divide

    def outcomes(self, workload):
        """([Outcome], [Pair])"""
        pairs: list[Pair] = []
        self._play(workload, pairs, PAIRS)
        found = self._outcomes(workload, pairs)
        if any(outcome.verdict == "SLOWER" for outcome in found):
            self._play(workload, pairs, 2 * PAIRS)
            found = self._outcomes(workload, pairs)
        return found, pairs

    def _play(self, workload, pairs, wanted):
        most = len(pairs) + PAIRS + SPARE_PAIRS
        while sum(pair.kept for pair in pairs) < wanted and len(pairs) < most:
            if any(sum(bool(run.trouble) for run in side) >= BROKEN_AFTER
                   for side in ([pair.old for pair in pairs], [pair.new for pair in pairs])):
                return
            self._progress(f"{workload}, pair {len(pairs) + 1}")
            self._quiet.wait()
            sides = [self._old, self._new] if len(pairs) % 2 == 0 else [self._new, self._old]
            runs = {system.name: self._run(system, workload) for system in sides}
            pairs.append(Pair(runs[self._old.name], runs[self._new.name]))

    def _run(self, system, workload):
        return self._runner.run(system.name, workload, system.command_for(workload, self._divide))

    @staticmethod
    def _outcomes(workload, pairs):
        rows = catalog.specs_of(workload)
        return [outcome for outcome in (outcome_of(row, pairs) for row in rows) if outcome is not None]


def compare(old, new, workloads, match, say):
    """A Report about these workloads; `old` and `new` are systems whose sizes have been read."""
    report = Report()
    old.sizes = {name: new.sizes.get(name, size) for name, size in old.sizes.items()}  # the usual size may have changed
    for workload in workloads:
        if workload not in old.sizes or workload not in new.sizes:
            has, lacks = (new, old) if workload in new.sizes else (old, new)
            report.absent.append(f"{workload}: {has.title} has it, {lacks.title} has not")
            say(report.absent[-1])
            continue
        outcomes, pairs = match.outcomes(workload)
        report.rows += outcomes
        for side, told, system in ((lambda pair: pair.new, report.broken, new), (lambda pair: pair.old, report.unclear, old)):
            troubles = dict.fromkeys(side(pair).trouble for pair in pairs if side(pair).trouble)
            told += [f"{workload}: {system.title}: {trouble}" for trouble in troubles]
        say(f"{workload}: " + (", ".join(f"{row.ratio:.2f} ± {row.noise:.2f} {row.verdict}" for row in outcomes)
                               or "no figure"))
    return report


def table(report, old, new):
    rows = [["speed of this build", old.title, new.title, "unit", "ratio", "noise", "pairs", ""]]
    rows += [[row.title, figures.readable(row.old), figures.readable(row.new), row.unit, f"{row.ratio:.2f}",
              f"± {row.noise:.2f}", f"{row.pairs}{' †' if row.disturbed else ''}", row.verdict] for row in report.rows]
    return tables.aligned(rows)


def closing_lines(report):
    lines = [f"NOT COMPARED  {text}" for text in report.absent]
    lines += [f"FAILED  {text}" for text in report.broken]
    lines += [f"not comparable  {text}" for text in report.unclear]
    if any(row.disturbed for row in report.rows):
        lines.append("† others used the machine during these pairs; all of them are shown")
    slower = [row.title for row in report.rows if row.verdict == "SLOWER"]
    if slower:
        lines.append(f"slower beyond noise: {', '.join(slower)}")
    elif not report.rows:
        lines.append("the two builds have no figure in common")
    elif not report.broken:
        lines.append("nothing is slower beyond noise")
    return lines


def save(report, machine, old, new, path):
    path.write_text(json.dumps({
        "machine": machine, "old": old.title, "new": new.title, "regression": report.regression,
        "rows": [{"title": row.title, "unit": row.unit, "old": row.old, "new": row.new, "ratio": row.ratio, "low": row.low,
                  "high": row.high, "pairs": row.pairs, "verdict": row.verdict} for row in report.rows],
        "absent": report.absent, "broken": report.broken, "unclear": report.unclear}, indent=1) + "\n")


def main(arguments: argparse.Namespace) -> int:
    """Returns 1 if this build is slower, or fails."""
    if arguments.against_build is None:
        raise results.WrongUsage("--against: ./dev bench builds the other commit; bench/suite/main.py alone does not")
    machine = fingerprint.take(arguments.build)
    changed = " with changes" if machine["changed"] else ""
    new = side_by_side.own_system("quern", f"{machine['commit'][:10] or 'this tree'}{changed}", arguments.build)
    old = side_by_side.own_system("other", arguments.against, arguments.against_build)
    chosen = side_by_side.choose(arguments.filters, list(dict.fromkeys([*new.sizes, *old.sizes])))
    if not arguments.filters:
        chosen = [name for name in catalog.target_workloads() if name in chosen]
    say(f"==> {len(chosen)} workloads, {old.title} and {new.title} in turns")
    begin = time.monotonic()
    match = Match(old, new, side_by_side.new_runner(), schedule.Quiet(patience=arguments.patience),
                  lambda text: progress(f"{text}; {figures.duration(time.monotonic() - begin)} so far"),
                  divide=catalog.QUICK_DIVIDES if arguments.quick or arguments.short else 1)
    found = compare(old, new, chosen, match, say)
    path = arguments.out / "against.json"
    save(found, machine, old, new, path)
    say("\n".join(["", table(found, old, new), "", *closing_lines(found)]))
    if arguments.json:
        print(path.read_text(), end="")
    return 1 if found.regression else 0
