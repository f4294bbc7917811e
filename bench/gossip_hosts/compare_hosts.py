"""Measures clusters of real processes in network namespaces: Quern's gossip, and two libraries for Go if they are at hand.

RESULTS.md has the method. It needs root and ip, and ends with status 77 without them.
"""

from __future__ import annotations

import argparse
import base64
import collections
import os
import pathlib
import random
import shutil
import subprocess
import sys
import tempfile
import threading
import time

import hosts

from console import say
from results import Failed, Results, WrongUsage
from row import Row, Table, at_most, of

PATIENCE = 180.0
SETTLE = 10.0  # before the traffic at rest is counted
SKIPPED = 77
SIZE_MAX = 200
PEERS = ("memberlist", "paularlott")
BUILT_PEERS = ("memberlist",)  # from their Go modules; the others need a ready program
ROOT = pathlib.Path(__file__).resolve().parents[2]


class Cluster:
    """One member per host. Host 0 is the seed, and is never a victim. The methods return the seconds until all agree."""

    def __init__(self, program: str, network: hosts.Hosts, key_file: pathlib.Path) -> None:
        self._program = program
        self._network = network
        self._key_file = key_file
        self._changed = threading.Condition()
        self._started = 0
        self._left: set[str] = set()
        self.members: dict[int, hosts.Member] = {}

    def _start(self, host: int) -> hosts.Member:
        self._started += 1
        name = f"m{self._started}"
        self.members[host] = hosts.Member(name, ["ip", "netns", "exec", self._network.names[host], self._program, name,
                                                 hosts.address_of(host), hosts.address_of(0), str(self._key_file)], self._changed)
        return self.members[host]

    def _await(self, member: hosts.Member, kinds: tuple[str, ...], name: str) -> float:
        """Returns the time at which `member` has reported one of these events about `name`."""
        def times() -> list[float]:
            return [member.events[kind, name] for kind in kinds if (kind, name) in member.events]

        with self._changed:
            if not self._changed.wait_for(times, PATIENCE):
                raise hosts.Failure("\n".join([f"{member.name} has not reported {name} as {kinds[0]} within {PATIENCE:.0f} s",
                                               str([kind for kind, other in member.events if other == name]),
                                               *member.other_lines[-10:]]))
            return min(times())

    def _await_all(self, kinds: tuple[str, ...], names: list[str]) -> float:
        return max(self._await(member, kinds, name) for member in self.members.values() for name in names)

    def join(self, newcomers: list[int]) -> float:
        """Counts from the start of the last process."""
        started = [self._start(host) for host in newcomers]
        began = max(self._await(member, ("starting",), member.name) for member in started)
        return self._await_all(("joined",), [member.name for member in self.members.values()]) - began

    def kill(self, host: int) -> float:
        victim = self.members.pop(host)
        began = time.time()
        victim.kill()
        return self._await_all(("failed", "gone"), [victim.name]) - began

    def cut(self, host: int) -> float:
        victim = self.members.pop(host)
        self._network.plug(host, False)
        began = time.time()
        try:
            return self._await_all(("failed", "gone"), [victim.name]) - began
        finally:
            victim.kill()
            self._network.plug(host, True)

    def leave(self, host: int) -> float:
        victim = self.members.pop(host)
        began = time.time()
        victim.leave()
        try:
            ended = self._await_all(("left", "gone", "failed"), [victim.name])
            self._left.add(victim.name)
            return ended - began
        finally:
            victim.kill()

    def at_rest(self, seconds: float) -> dict[str, float]:
        """Returns the means per member."""
        def totals() -> list[float]:
            rows = [(*member.sent(), member.cpu_seconds()) for member in self.members.values()]
            return [sum(column) for column in zip(*rows, strict=True)]

        time.sleep(SETTLE)
        before = totals()
        time.sleep(seconds)
        sent, packets, cpu = ((after - first) / seconds / len(self.members)
                              for first, after in zip(before, totals(), strict=True))
        return {"sent at rest, bytes/s": sent, "datagrams at rest, packets/s": packets, "CPU at rest, % of a core": 100 * cpu}

    def wrong_verdicts(self) -> set[tuple[str, str]]:
        """Returns author and subject of each report that a running member has ended, or that a leaver has failed."""
        running = {member.name for member in self.members.values()}
        with self._changed:
            return {(member.name, name) for member in self.members.values() for kind, name in member.events
                    if (kind in ("failed", "left", "gone") and name in running) or (kind == "failed" and name in self._left)}

    def stop(self) -> None:
        while self.members:
            self.members.popitem()[1].kill()


def measure_cluster(cluster: Cluster, size: int, trials: int, rest: float) -> dict[str, list[float]]:
    figures: dict[str, list[float]] = collections.defaultdict(list)
    for _ in range(trials):
        cluster.stop()
        figures["cold start, s"].append(cluster.join(random.sample(range(size), size)))
    for name, value in (cluster.at_rest(rest) if rest > 0 else {}).items():
        figures[name].append(value)
    wrong: set[tuple[str, str]] = set()
    for _ in range(trials):
        for name, fault in (("kill -9, s", cluster.kill), ("partitioned host, s", cluster.cut), ("leave, s", cluster.leave)):
            time.sleep(random.uniform(0.5, 1.5))  # any moment of the probe period
            wrong |= cluster.wrong_verdicts()
            host = random.randrange(1, size)
            figures[name].append(fault(host))
            figures["join, s"].append(cluster.join([host]))
    figures["wrong verdicts"].append(len(wrong | cluster.wrong_verdicts()))
    return figures


def find_peer(name: str) -> str | None:
    """Returns the ready program that NAME_PROGRAM names, or else one that it builds, or says why there is none."""
    variable = f"{name.upper()}_PROGRAM"
    if named := os.environ.get(variable):
        if program := shutil.which(os.path.expanduser(named)):
            return os.path.abspath(program)
        say(f"without {name}: {variable} names no executable file: {named}")
        return None
    if name in BUILT_PEERS:
        return build_peer(name)
    say(f"without {name}: {variable} is not set: it names a ready program of bench/peers/{name}")
    return None


def build_peer(name: str) -> str | None:
    """Returns the program, or says why there is none."""
    if shutil.which("go") is None:
        say(f"without {name}: Go is not installed")
        return None
    folder = ROOT / "build/bench" / name
    shutil.copytree(ROOT / "bench/peers" / name, folder, dirs_exist_ok=True)
    built = subprocess.run(["go", "build", "-mod=mod", "-o", "member", "."], cwd=folder, check=False, capture_output=True, text=True)
    if built.returncode != 0:
        say(f"without {name}: {built.stderr.strip()}")
        return None
    return str(folder / "member")


def table_of(size: int, columns: dict[str, dict[str, list[float]]]) -> Table:
    """Returns the table of the figures by system and by "name, unit". The first system is compared with the others."""
    (subject, own), *peers = columns.items()
    rows = []
    for key, values in own.items():
        name, _, unit = key.partition(", ")
        rows.append(Row(name, unit, of(values), at_most(0) if name == "wrong verdicts" else None,
                        peers={system: of(figures[key]) for system, figures in peers}))
        if name == "cold start":
            rows.append(Row("slowest cold start", unit, of([max(values)]), at_most(2)))
    return Table(f"{size} members", "A time ends when every member has seen the change.", rows, "Quern" if subject == "quern" else subject)


def compare(programs: dict[str, str], network: hosts.Hosts, size: int, options: argparse.Namespace) -> Table:
    columns = {}
    with tempfile.TemporaryDirectory(prefix="quern-hosts-") as folder:
        key_file = pathlib.Path(folder, "keys")
        key_file.write_text(f"quern-key:node:{base64.urlsafe_b64encode(os.urandom(32)).decode().rstrip('=')}\n")
        for system, program in programs.items():
            say(f"==> {system}, {size} members")
            cluster = Cluster(program, network, key_file)
            try:
                columns[system] = measure_cluster(cluster, size, options.trials, options.rest)
            finally:
                cluster.stop()
    if options.check and columns["quern"]["wrong verdicts"] != [0]:
        raise hosts.Failure("a member that runs was reported as failed or left")
    return table_of(size, columns)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--member", help="the program quern_gossip_member, if it is not that of the build")
    parser.add_argument("--sizes", type=int, nargs="+", default=[5, 32], metavar="N")
    parser.add_argument("--systems", nargs="+", choices=["quern", *PEERS], default=["quern", *PEERS])
    parser.add_argument("--trials", type=int, default=5)
    parser.add_argument("--rest", type=float, default=30, help="the seconds for which the traffic at rest is counted")
    parser.add_argument("--check", action="store_true", help="a short test of Quern alone")


def check(options: argparse.Namespace) -> None:
    if options.trials < 1 or not all(3 <= size <= SIZE_MAX for size in options.sizes):
        raise WrongUsage(f"it needs at least one trial, and sizes from 3 to {SIZE_MAX}")


def measure(options: argparse.Namespace, results: Results) -> None:
    if options.check:
        options.sizes, options.systems, options.trials, options.rest = [4], ["quern"], 1, 0
    if shutil.which("ip") is None or os.geteuid() != 0:
        say("network namespaces need root and the program ip")
        sys.exit(SKIPPED)
    member = options.member or os.fspath(options.build.resolve() / "bench/gossip_hosts/quern_gossip_member")
    programs = {"quern": member} if "quern" in options.systems else {}
    programs |= {name: peer for name in PEERS if name in options.systems and (peer := find_peer(name))}
    for size in options.sizes if programs else []:
        network = hosts.Hosts(size)
        try:
            network.connect()
            results.tables.append(compare(programs, network, size, options))
        except subprocess.CalledProcessError as error:
            say(f"cannot make network namespaces: {error.stderr.strip()}")
            sys.exit(SKIPPED)
        except hosts.Failure as failure:
            raise Failed(str(failure)) from failure
        finally:
            network.remove()
