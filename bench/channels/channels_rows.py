"""Channels between two processes with TLS: 2 minutes. RESULTS.md has the method."""

import argparse

import programs
from results import Results
from row import Row, Table, Target, at_least, at_most

STREAM = "beside 1 GiB in a channel of byte streams"
SLOW = "a consumer of 1,000 values/s"


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("trials", nargs="?", type=int, default=5)
    parser.add_argument("workloads", nargs="*", help="such as at_most_once, default_buffer, latency or stream")


def table_of(runs: programs.Runs) -> Table:
    def row(name: str, workload: str, target: Target | None = None, key: str = "rate", unit: str = "values/s",
            against: tuple[str, str] | None = None) -> Row:
        other = (against[0], runs.figure(against[1], key)) if against else ()
        return Row(name, unit, runs.figure(workload, key), target, *other)

    rows = [
        row("at most once, with the default buffer of 64", "default_buffer", at_least(500_000)),
        row("at most once", "at_most_once", at_least(500_000)),
        row("at least once", "at_least_once", at_least(300_000)),
        row("effectively once", "effectively_once", at_least(300_000)),
        row("the gain of pipelining", "at_most_once", at_least(50), against=("one value in flight", "one_in_flight")),
        row("the gain of pipelining, with a round trip of 1 ms", "rtt_1ms", at_least(50), against=("one value in flight", "rtt_1ms_one")),
        *(row(f"latency at 50,000 values/s, {quantile}", "latency", at_most(bound), key, "µs")
          for quantile, key, bound in (("p50", "p50_us", 60), ("p99", "p99_us", 300), ("p99.9", "p999_us", 2000))),
        row(f"{SLOW}: rate of its producer", "slow_consumer", at_most(1010)),
        *(row(f"{what}: further memory in the {side}", workload, at_most(16), f"{side}_mib", "MiB")
          for what, workload in ((SLOW, "slow_consumer"), (STREAM, "stream")) for side in ("sender", "receiver")),
        row(f"{STREAM}: p99 of small values", "stream", at_most(3), "p99_us", "µs", ("idle", "idle")),
        row("rate of that byte stream", "stream", None, "stream_mib_per_s", "MiB/s")]
    return Table("Targets of channels", "Values have 64 bytes. The buffer holds 8,192 of them, unless a row says otherwise.",
                 [row for row in rows if row.figure.values])


def measure(arguments: argparse.Namespace, results: Results) -> None:
    program = arguments.build / "bench/channels/quern_channels_bench"
    results.tables = [table_of(programs.Runs(programs.read_lines([program, str(1 if arguments.quick else arguments.trials), *arguments.workloads])))]
