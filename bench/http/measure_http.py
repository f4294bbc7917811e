"""JSON asks, durable counters, idle event streams and workflows on the HTTP port: about 20 minutes. RESULTS.md has the method.

The stores are below TMPDIR, or /var/tmp. A peer that does not install is skipped. The exit code is 1 if a call fails or is miscounted.
"""

import argparse
import json
import os
import resource
import select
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
from save_loads import LOADS, WARM_UP_SECONDS, Load, PeerFailure, Server, Tally, measure_run, warm_up
from wrk_callers import call_with_wrk, run_wrk

from results import Failed, Results, WrongUsage
from row import Figure, Row, Table, at_least, at_most, of

PARTS = ("asks", "counters", "streams", "workflows")
ORDER = '{"request_id":"7f3c9a52-order-1042","item":"green tea","count":3,"price":4.5,"gift":true,"tags":["organic","loose"]}'
ORDER_PATH = "/v1/echo/a/Order"
ASK_CONNECTIONS = 64
STREAMS = 10_000
WORKFLOWS_MAX = 10_000_000  # per round
SECONDS = 10  # per round. A shorter one is mostly ramp-up for a peer whose calls take a second or two.
PLAIN_LOADS = [load for load in reversed(LOADS) if load.prefix in ("hot", "many")]
COUNTER_LOADS = [*PLAIN_LOADS, *(Load(f"{load.name}, with idempotency keys", f"keyed-{load.prefix}", load.grains, load.callers, keyed=True)
                                 for load in PLAIN_LOADS)]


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


def measure_asks(programs: Programs, rounds: int, seconds: int) -> list[Row]:
    with programs.node(workers=1) as node, programs.bare() as bare:
        servers = {"Quern": (node, "/v1/echo/a/Count"), "bare Beast": (bare, "/count")}
        for server in servers.values():
            ask_round(*server, 1)
        turns = [[ask_round(*server, seconds) for server in servers.values()] for _ in range(rounds)]
    (rates, cpu), (bare_rates, bare_cpu) = (zip(*runs, strict=True) for runs in zip(*turns, strict=True))
    return [Row("JSON asks", "calls/s", of(rates), at_least(0.6), "bare Beast", of(bare_rates)),
            Row("CPU time per JSON ask", "µs", of(cpu), at_most(1.7), "bare Beast", of(bare_cpu))]


def start_counters(programs: Programs, peers: dict[str, Peer], stack: ExitStack) -> dict[str, Server]:
    restate_peer.call_over_http = workerd_peer.call_over_http = call_with_wrk  # their own callers are too slow for Quern
    servers: dict[str, Server] = {"Quern": QuernServer(programs, stack.enter_context(ExitStack()))}
    for title, peer in peers.items():
        servers[title.removesuffix(" (HTTP)")] = server = stack.enter_context(peer.start(programs.folder))
        if peer.needs_warm_up:
            warm_up(server, WARM_UP_SECONDS)
    return servers


def peers_of(load: Load) -> tuple[str, ...]:
    return ("Restate",) if load.keyed else ("Restate", "workerd")  # workerd has no idempotency keys


def objection_to(seconds: int) -> str:
    return f"runs of less than {SECONDS} s may understate the peers" if seconds < SECONDS else ""


def counter_row(load: Load, own: Figure, peers: dict[str, Figure], seconds: int) -> Row:
    absent = " and ".join(title for title in peers_of(load) if title not in peers)
    objection = f"the run lacks {absent}" if absent else objection_to(seconds)
    return Row(f"durable counter, {load.name}", "calls/s", own, at_least(3), peers=peers, objection=objection).against_best(peers)


def measure_counters(programs: Programs, peers: dict[str, Peer], rounds: int, seconds: int) -> list[Row]:
    rows = []
    with ExitStack() as stack:
        running = start_counters(programs, peers, stack)
        for load in COUNTER_LOADS:
            servers = {title: server for title, server in running.items() if title in ("Quern", *peers_of(load))}
            tallies = [Tally(server, load) for server in servers.values()]
            for tally in tallies:
                tally.activate()
                tally.call(seconds)
            turns = [[measure_run(tally, seconds, programs.folder) for tally in tallies] for _ in range(rounds)]
            for tally in tallies:
                tally.check()
            rates = {title: of(run.per_second for run in runs) for title, runs in zip(servers, zip(*turns, strict=True), strict=True)}
            syncs = [own.syncs_per_call for own, *_ in turns if own.syncs_per_call is not None]
            row = counter_row(load, rates.pop("Quern"), rates, seconds)
            row.note = f"there are {median(syncs):.3f} syncs per call" if syncs else ""
            rows.append(row)
    return rows


def workflow_round(port: int, number: int, seconds: int) -> float:
    """Returns the rate. Each call starts a workflow with a new key, and waits for its result."""
    arguments: list[object] = [f"/steps/{number}-KEY/run", 0, WORKFLOWS_MAX, WORKFLOWS_MAX, seconds]
    answered, took, total = run_wrk(port, "/", "counters.lua", arguments, connections=256, seconds=seconds + 60)
    if total != 3 * answered:
        raise PeerFailure(f"{answered:.0f} workflows have made {total:.0f} steps")
    return answered / took


def measure_workflows(programs: Programs, restate: Peer | None, rounds: int, seconds: int) -> Row:
    (folder := programs.folder / "workflows").mkdir()
    with programs.node(data=folder / "quern") as node, ExitStack() as stack:
        peer = restate and stack.enter_context(restate.start(folder))
        ports = [node.port, peer.ingress] if isinstance(peer, restate_peer.RestateServer) else [node.port]
        _, *turns = ([workflow_round(port, number, seconds if number else min(seconds, 5)) for port in ports] for number in range(rounds + 1))
    own, *others = (of(rates) for rates in zip(*turns, strict=True))
    row = Row("workflows of three steps", "workflows/s", own, at_least(4), objection=objection_to(seconds))
    return row.against_best(dict(zip(["Restate"], others, strict=False)))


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


def measure_streams(programs: Programs) -> list[Row]:
    files_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if files_max < 1.5 * STREAMS:
        raise PeerFailure(f"the streams need {1.5 * STREAMS:.0f} open files, and the hard limit is {files_max}")
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    threads, size = open_streams(programs)
    return [Row(f"{STREAMS:,} idle event streams: further threads", "", of([threads]), at_most(0)),
            Row(f"{STREAMS:,} idle event streams: resident memory of each", "KiB", of([size]), at_most(32))]


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--part", action="append", choices=PARTS, help="only this part; may be repeated")
    parser.add_argument("--no-peers", action="store_true", help="counters without Restate and workerd")
    parser.add_argument("--rounds", type=int, default=5, help="measured rounds (default: 5)")
    parser.add_argument("--seconds", type=int, default=SECONDS, help="the length of a round (default: %(default)s)")


def check(arguments: argparse.Namespace) -> None:
    if not (1 <= arguments.rounds <= 100 and 1 <= arguments.seconds <= 30):
        raise WrongUsage("--rounds takes a number from 1 to 100, and --seconds from 1 to 30")


def measure(arguments: argparse.Namespace, results: Results) -> None:
    parts, rounds, seconds = arguments.part or PARTS, arguments.rounds, arguments.seconds
    if results.quick:  # --short keeps the length, so that its rows can be met
        seconds = max(1, seconds // results.divide)
    wanted = ["restate", "workerd"] if "counters" in parts else ["restate"] if "workflows" in parts else []
    peers = install([] if arguments.no_peers else wanted)
    if not leave_network() and peers:
        peers = {}
        print(
            "The peers are skipped, because this system refuses the network namespace that keeps them on loopback.",
            file=sys.stderr,
        )
    with tempfile.TemporaryDirectory(prefix="quern-http-", dir=os.environ.get("TMPDIR") or "/var/tmp") as name:
        programs = Programs(arguments.build.absolute() / "bench/http", Path(name).absolute())
        try:
            rows = measure_asks(programs, rounds, seconds) if "asks" in parts else []
            rows += measure_streams(programs) if "streams" in parts else []
            counters = measure_counters(programs, peers, rounds, seconds) if "counters" in parts else []
            restate = next((peer for peer in peers.values() if isinstance(peer, restate_peer.Restate)), None)
            workflows = [measure_workflows(programs, restate, rounds, seconds)] if "workflows" in parts else []
        except FAILURES as failure:
            report_failure("The benchmark", failure, programs.folder)
            raise Failed("the HTTP benchmark has no results") from failure
    versions = "".join(f" {peer.version}." for peer in peers.values())
    method = f"wrk shares the cores with the servers. A run lasts {seconds} s."
    found = (Table("Targets of the HTTP port", method, rows), Table("Durable counters through HTTP", method + versions, counters),
             Table("Workflows through HTTP", method + versions, workflows))
    results.tables = [table for table in found if table.rows]
