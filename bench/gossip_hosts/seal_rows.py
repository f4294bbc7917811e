"""The time to seal and to open one datagram of gossip, in each cipher suite."""

import argparse

import micro
from results import Results
from row import Figure, Row, Table, at_most

SUITES = {"aes_256_gcm": "AES-256-GCM, the default", "aes_192_gcm": "AES-192-GCM", "aes_128_gcm": "AES-128-GCM",
          "chacha20_poly1305": "ChaCha20-Poly1305"}


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--benchmark_filter", default="", metavar="TEXT", help=f"a part of one of {', '.join(SUITES)}")


def table_of(nanoseconds: dict[str, list[float]]) -> Table:
    rows = [Row(SUITES[suite], "ns", Figure(values), at_most(2000)) for suite, values in nanoseconds.items()]
    return Table("Time per datagram", "One datagram of 1 KiB is sealed and opened, with the header and the replay window.", rows)


def measure(arguments: argparse.Namespace, results: Results) -> None:
    names = [name for suite in SUITES if arguments.benchmark_filter in (name := f"SealAndOpen/{suite}")]
    cases = micro.run(arguments.build / "bench/gossip_hosts/quern_gossip_seal", names, arguments.quick, arguments.out)
    results.tables = [table_of({case["name"].partition("/")[2]: case["values"] for case in cases})]
