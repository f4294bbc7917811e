"""What the admin port costs, with and without a viewer and with a million actors: 6 minutes. RESULTS.md explains each row."""

from __future__ import annotations

import argparse
import collections.abc
import contextlib
import functools
import json
import os
import pathlib
import re
import signal
import statistics
import subprocess
import tempfile
import time
import typing
import urllib.request

import processes
import real_nodes

from results import Results
from row import Figure, Row, Table, at_most, of

RUNS = 5
PATIENCE = 120.0
CLUSTER = f"admin-bench-{os.getpid()}"
# The requests of the dashboard's pages.
PAGES = ("overview", "actors?under=/clerk&children_only=1", "top", "kinds", "grains?kind=account", "timeline", "waits", "dead-letters")


class Node(processes.Process):
    def __init__(self, build: pathlib.Path, name: str, control_plane: str) -> None:
        super().__init__(name, ["env", f"QUERN_NODE={name}", f"QUERN_CLUSTER={CLUSTER}", f"QUERN_CONTROL_PLANE={control_plane}",
                                "QUERN_ADMIN_LISTEN=0", "QUERN_ADMIN_WRITABLE=yes", os.fspath(build / "tests/service/admin/quern_admin_node")])
        self.url = "http://" + self.wait_for("serving: ", PATIENCE, "the node starts").split()[1] + "/api/v1/"

    def call(self, method: str, body: object = None) -> dict[str, typing.Any]:
        request = urllib.request.Request(self.url + method, None if body is None else json.dumps(body).encode(), {"Content-Type": "application/json"})
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=PATIENCE) as response:
            answer: dict[str, typing.Any] = json.load(response)
            return answer

    def fill(self, actors: int, grains: int) -> None:
        for part in range(10):
            body = json.dumps({"actors": actors // 10, "grains": grains // 10, "prefix": f"{part}-"})
            self.call("ask", {"node": self.name, "target": "/clerk", "message": "Fill", "body": body, "timeout_ms": 60_000})

    def admin_seconds(self) -> float:
        """Returns the CPU time of the threads of the admin port."""
        threads = pathlib.Path(f"/proc/{self.pid}/task").iterdir()
        return sum(int((thread / "schedstat").read_text().split()[0]) for thread in threads
                   if (thread / "comm").read_text().startswith("quern-admin")) / 1e9

    def memory_mib(self, field: str) -> float:
        return int(re.findall(rf"{field}:\s*(\d+)", pathlib.Path(f"/proc/{self.pid}/status").read_text())[0]) / 1024


@contextlib.contextmanager
def cluster(build: pathlib.Path, size: int) -> collections.abc.Iterator[list[Node]]:
    with contextlib.ExitStack() as stack:
        broker = processes.Broker(processes.find_nats_server() or "nats-server", pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory())))
        broker.start()
        stack.callback(broker.stop)
        nodes = []
        for number in range(size):
            nodes.append(Node(build, f"node-{number}", broker.url()))
            stack.callback(nodes[-1].kill)
        yield nodes


def milliseconds(work: collections.abc.Callable[[], object]) -> float:
    began = time.perf_counter()
    work()
    return (time.perf_counter() - began) * 1000


def tells(build: pathlib.Path) -> list[Row]:
    def instructions(where: str, count: int) -> int:
        ran = subprocess.run(["valgrind", "--tool=cachegrind", "--cache-sim=no", "--cachegrind-out-file=/dev/null",
                              build / "bench/admin/quern_admin_tells", where, str(count)], check=True, capture_output=True, text=True)
        return int(re.findall(r"I\s+refs:\s+([\d,]+)", ran.stderr)[0].replace(",", ""))

    def per_tell(where: str) -> Figure:
        return of((instructions(where, 5_500_000) - instructions(where, 500_000)) / 5e6 for _ in range(RUNS))

    return [Row("instructions per tell on a node without a viewer", "", per_tell("node"), at_most(1.001), "a bare System", per_tell("system"))]


def share_of_a_core(nodes: list[Node], page: str) -> float:
    """Polls as the dashboard does, and returns the percentage of a core that the admin threads of the asked node take."""
    before, began = nodes[0].admin_seconds(), time.monotonic()
    for _ in range(RUNS):
        time.sleep(max(1.0, nodes[0].call(page)["cost_ms"] / 10))
    return 100 * (nodes[0].admin_seconds() - before) / (time.monotonic() - began)


def viewer(build: pathlib.Path) -> list[Row]:
    with cluster(build, 4) as nodes:
        nodes[0].fill(10_000, 10_000)
        shares = {page.partition("?")[0]: share_of_a_core(nodes, page) for page in PAGES}
    worst = max(shares, key=lambda page: shares[page])
    return [Row("four nodes, 10,000 actors and 10,000 grains: admin threads with one viewer of the costliest page", "% of a core",
                of([shares[worst]]), at_most(1), note=f"that page is `{worst}`")]


def a_million(build: pathlib.Path) -> list[Row]:
    with cluster(build, 1) as nodes:
        node = nodes[0]
        node.fill(1_000_000, 1_000_000)
        pathlib.Path(f"/proc/{node.pid}/clear_refs").write_text("5")  # resets the peak (proc_pid_clear_refs(5))
        before = node.memory_mib("VmRSS")
        times = {page: [milliseconds(functools.partial(node.call, page)) for _ in range(RUNS)] for page in PAGES}
        grown = node.memory_mib("VmHWM") - before
        share = max(share_of_a_core(nodes, page) for page in ("overview", PAGES[1]))
    slowest = max(PAGES, key=lambda page: statistics.median(times[page]))
    name = "a million actors and a million grains"
    return [Row(f"{name}: the slowest request", "ms", of(times[slowest]), at_most(300), note=f"that is `{slowest.partition('?')[0]}`"),
            Row(f"{name}: growth of the node's peak memory through all requests", "MiB", of([grown]), at_most(16)),
            Row(f"{name}: admin threads with one viewer of the overview or the actors", "% of a core", of([share]), at_most(1))]


def answers(build: pathlib.Path) -> list[Row]:
    with cluster(build, 4) as nodes:
        nodes[0].fill(1_000, 1_000)
        rows = []
        for command in (["members"], ["grains"], ["ask", "account/alice", "Deposit", "{}"]):
            run = functools.partial(subprocess.run, [os.fspath(build / "tools/quern"), *command, "--cluster", CLUSTER], check=True, capture_output=True)
            times = [milliseconds(run) for _ in range(3 * RUNS)]
            rows.append(Row(f"`quern {command[0]}` on four quiet nodes, with the start of the process", "ms", of(times), at_most(100)))
        nodes[-1].signal(signal.SIGSTOP)
        times = [milliseconds(lambda: nodes[0].call("overview")) for _ in range(RUNS)]
    return [*rows, Row("`overview` while one of four nodes is paused", "ms", of(times), at_most(300))]


MEASUREMENTS = (tells, viewer, a_million, answers)
check = real_nodes.check


def add_arguments(parser: argparse.ArgumentParser) -> None:
    real_nodes.add_arguments(parser, MEASUREMENTS)


def measure(arguments: argparse.Namespace, results: Results) -> None:
    method = real_nodes.describe(real_nodes.nats_server())
    results.tables = [Table("Targets of the admin port", method, real_nodes.measure(MEASUREMENTS, arguments.names, arguments.build.resolve()))]
