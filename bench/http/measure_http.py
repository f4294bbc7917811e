"""Measures the HTTP port against its targets (bench/http/RESULTS.md), and prints the tables.

The stores are below TMPDIR, or /var/tmp. A peer that does not install is skipped. The exit code is 1 if a call fails or is miscounted.
"""

import argparse
import json
import os
import resource
import select
import signal
import socket
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path
from statistics import median

import restate_peer
import workerd_peer
from http_servers import Programs, QuernServer, Running
from loopback_only import leave_network
from measure_peers import FAILURES, Peer, install, report_failure
from save_loads import LOADS, PeerFailure, Server, Tally, measure_run
from wrk_callers import call_with_wrk, run_wrk

PARTS = ("asks", "counters", "streams")
ORDER = '{"request_id":"7f3c9a52-order-1042","item":"green tea","count":3,"price":4.5,"gift":true,"tags":["organic","loose"]}'
ORDER_PATH = "/v1/echo/a/Order"
ASK_CONNECTIONS = 64
STREAMS = 10_000

Target = tuple[str, str, str, bool]  # the title, the result, the target, and whether it is met


def print_header(*titles: str) -> None:
    print(f"\n| {' | '.join(titles)} |\n| --- |{' ---: |' * (len(titles) - 1)}")


def print_row(*cells: object) -> None:
    print(f"| {' | '.join(map(str, cells))} |", flush=True)


def spread(rates: list[float]) -> tuple[str, str]:
    return f"{median(rates):.0f}", f"{min(rates):.0f} to {max(rates):.0f}"


def ask_round(server: Running, count_path: str, seconds: int) -> tuple[float, float]:
    """Returns the rate, and the server's microseconds per call."""
    if json.loads(server.post_each([ORDER_PATH], ORDER)[0]) != json.loads(ORDER):
        raise PeerFailure("the reply is not the request")
    count, cpu = int(server.post_each([count_path])[0]), server.cpu_seconds()
    answered, took = run_wrk(server.port, ORDER_PATH, "echo.lua", [ORDER], connections=ASK_CONNECTIONS, seconds=seconds)
    handled = int(server.post_each([count_path])[0]) - count
    if not answered <= handled <= answered + ASK_CONNECTIONS:  # wrk abandons one call per connection
        raise PeerFailure(f"the server has handled {handled} calls, but wrk counts {answered:.0f}")
    return answered / took, 1e6 * (server.cpu_seconds() - cpu) / answered


def measure_asks(programs: Programs, rounds: int, seconds: int) -> list[Target]:
    with programs.node(workers=1) as node, programs.bare() as bare:
        servers = {"Quern": (node, "/v1/echo/a/Count"), "bare Beast": (bare, "/count")}
        for server in servers.values():
            ask_round(*server, 1)
        turns = [[ask_round(*server, seconds) for server in servers.values()] for _ in range(rounds)]
    print_header("JSON asks", "Calls/s", "Range", "CPU µs per call")
    for title, runs in zip(servers, zip(*turns, strict=True), strict=True):
        print_row(title, *spread([rate for rate, _ in runs]), f"{median(cpu for _, cpu in runs):.1f}")
    ratio = median(ours[0] for ours, _ in turns) / median(floor[0] for _, floor in turns)
    return [("JSON asks, against bare Beast", f"{ratio:.2f}", "0.6", ratio >= 0.6)]


def start_counters(programs: Programs, peers: dict[str, Peer], stack: ExitStack) -> dict[str, Server]:
    restate_peer.call_over_http = workerd_peer.call_over_http = call_with_wrk  # their own callers are too slow for Quern
    servers: dict[str, Server] = {"Quern": QuernServer(programs, stack.enter_context(ExitStack()))}
    for title, peer in peers.items():
        servers[title.removesuffix(" (HTTP)")] = stack.enter_context(peer.start(programs.folder))
    return servers


def measure_counters(programs: Programs, peers: dict[str, Peer], rounds: int, seconds: int) -> list[Target]:
    targets = []
    print_header("Durable counter", "Keys", "Calls/s", "Range", "Syncs per call")
    with ExitStack() as stack:
        servers = start_counters(programs, peers, stack)
        # The larger load runs first, so that its activations warm up the JIT compilers of the peers.
        for load in (load for load in reversed(LOADS) if load.prefix in ("hot", "many")):
            tallies = [Tally(server, load) for server in servers.values()]
            for tally in tallies:
                tally.activate()
                tally.call(1)
            turns = [[measure_run(tally, seconds, programs.folder) for tally in tallies] for _ in range(rounds)]
            medians = []
            for title, tally, runs in zip(servers, tallies, zip(*turns, strict=True), strict=True):
                tally.check()
                syncs = [run.syncs_per_call for run in runs if run.syncs_per_call is not None]
                rates = [run.per_second for run in runs]
                print_row(title, f"{load.grains:,}", *spread(rates), f"{median(syncs):.3f}" if syncs else "unknown")
                medians.append((median(rates), title))
            if peers:
                best, name = max(medians[1:])
                ratio = medians[0][0] / best
                targets.append((f"Durable counter, {load.name}, against {name}", f"{ratio:.1f}", "3", ratio >= 3))
    return targets


def receive_until(stream: socket.socket, text: bytes) -> None:
    received = b""
    while text not in received:
        received += (more := stream.recv(4096))
        if not more or received.startswith((b"HTTP/1.1 4", b"HTTP/1.1 5")):
            raise PeerFailure(f"an event stream has ended after {received!r}")


def open_streams(programs: Programs) -> tuple[int, float]:
    """Returns the further threads, and the further resident KiB per stream. Each stream has a topic of its own."""
    with programs.node() as node, ExitStack() as stack:
        threads, resident = node.status("Threads"), node.status("VmRSS")
        streams = []
        for number in range(STREAMS):
            streams.append(stack.enter_context(socket.create_connection(("127.0.0.1", node.port), 30)))
            streams[-1].sendall(f"GET /v1/topics/news.{number} HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n".encode())
            receive_until(streams[-1], b"retry:")
        result = node.status("Threads") - threads, (node.status("VmRSS") - resident) / STREAMS
        hangups = stack.enter_context(select.epoll())
        for stream in streams:
            hangups.register(stream, select.EPOLLRDHUP)
        if hangups.poll(0):
            raise PeerFailure("the node has closed an event stream")
        for number in range(0, STREAMS, 100):
            node.post_each([f"/v1/echo/{number}/Announce"])
            receive_until(streams[number], f'"news.{number}"'.encode())
        return result


def measure_streams(programs: Programs) -> list[Target]:
    files_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if files_max < 1.5 * STREAMS:
        raise PeerFailure(f"the streams need {1.5 * STREAMS:.0f} open files, and the hard limit is {files_max}")
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    threads, size = open_streams(programs)
    print_header("Idle event streams", "Further threads", "Resident KiB each")
    print_row(f"{STREAMS:,}", threads, f"{size:.1f}")
    return [
        (f"{STREAMS:,} idle event streams: further threads", f"{threads:.0f}", "0", threads <= 0),
        (f"{STREAMS:,} idle event streams: resident KiB each", f"{size:.1f}", "32", size <= 32),
    ]


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev bench http", description=__doc__)
    parser.add_argument("--build", type=Path, default=Path("build/release"), help="the build folder")
    parser.add_argument("--part", action="append", choices=PARTS, help="only this part; may be repeated")
    parser.add_argument("--no-peers", action="store_true", help="counters without Restate and workerd")
    parser.add_argument("--rounds", type=int, default=5, help="measured rounds (default: 5)")
    parser.add_argument("--seconds", type=int, default=2, help="the length of a round (default: 2)")
    arguments = parser.parse_args()
    if not (1 <= arguments.rounds <= 100 and 1 <= arguments.seconds <= 30):
        parser.error("--rounds takes a number from 1 to 100, and --seconds from 1 to 30")
    return arguments


def main() -> int:
    arguments = parse_arguments()
    parts, rounds, seconds = arguments.part or PARTS, arguments.rounds, arguments.seconds
    peers = install(["restate", "workerd"] if "counters" in parts and not arguments.no_peers else [])
    if not leave_network() and peers:
        peers = {}
        print(
            "The peers are skipped, because this system refuses the network namespace that keeps them on loopback.",
            file=sys.stderr,
        )
    load = os.getloadavg()[0]
    with tempfile.TemporaryDirectory(prefix="quern-http-", dir=os.environ.get("TMPDIR") or "/var/tmp") as name:
        programs = Programs(arguments.build.absolute() / "bench/http", Path(name).absolute())
        try:
            targets = measure_asks(programs, rounds, seconds) if "asks" in parts else []
            targets += measure_streams(programs) if "streams" in parts else []
            targets += measure_counters(programs, peers, rounds, seconds) if "counters" in parts else []
        except FAILURES as failure:
            report_failure("The benchmark", failure, programs.folder)
            return 1
    print_header("Measure", "Result", "Target")
    for title, result, target, is_met in targets:
        print_row(title, result if is_met else f"{result}, **missed**", target)
    print(f"\nThe load average was {load:.1f} at the start.", *(f"{peer.version}." for peer in peers.values()))
    return 0


if __name__ == "__main__":
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
