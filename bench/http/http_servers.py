"""Starts the programs of this folder, and reads what they use."""

import http.client
import os
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass
from pathlib import Path

from peer_process import PeerProcess, free_ports
from restate_peer import is_accepted
from save_loads import Answers, Calls, Load, PeerFailure, Server
from wrk_callers import call_with_wrk


@dataclass(frozen=True)
class Running:
    port: int
    pid: int

    def status(self, name: str) -> int:
        """Returns a number of proc_pid_status(5). Sizes are KiB."""
        return int(Path(f"/proc/{self.pid}/status").read_text().partition(f"\n{name}:")[2].split()[0])

    def cpu_seconds(self) -> float:
        fields = Path(f"/proc/{self.pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def post_each(self, paths: list[str], body: str = "") -> list[bytes]:
        replies = []
        with closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=30)) as connection:
            for path in paths:
                connection.request("POST", path, body.encode())
                response = connection.getresponse()
                replies.append(response.read())
                if response.status >= 300:
                    raise PeerFailure(f"{path} answered with status {response.status}: {replies[-1]!r}")
        return replies


@dataclass(frozen=True)
class Programs:
    """Each server is killed at the end of its `with` block."""

    built: Path
    folder: Path  # for logs and data

    @contextmanager
    def node(self, **settings: object) -> Iterator[Running]:
        [port] = free_ports(1)
        variables = {
            f"QUERN_{name.upper()}": str(value) for name, value in {"http_listen": f"127.0.0.1:{port}", **settings}.items()
        }
        with PeerProcess([self.built / "quern_http_bench_node"], self.folder / "quern.log", environment=variables) as process:
            process.await_ready(lambda: is_accepted(port, "/v1/echo/a/Count"))
            yield Running(port, process.child.pid)

    @contextmanager
    def bare(self) -> Iterator[Running]:
        [port] = free_ports(1)
        with PeerProcess([self.built / "quern_http_bare_server", str(port)], self.folder / "bare.log") as process:
            process.await_ready(lambda: is_accepted(port, "/count"))
            yield Running(port, process.child.pid)


class QuernServer(Server):
    """Counters on SQLite, with one process per load."""

    def __init__(self, programs: Programs, running: ExitStack) -> None:
        self._programs = programs
        self._running = running

    def begin(self, load: Load) -> None:
        self._running.close()
        self._node = self._running.enter_context(self._programs.node(data=self._programs.folder / f"quern-{load.prefix}"))

    def call(self, calls: Calls) -> Answers:
        return call_with_wrk(self._node.port, "/v1/counter/{}/Save", calls)

    def count_saved(self, load: Load) -> int:
        """Kills the process, and asks a new one."""
        self.begin(load)
        total = sum(map(int, self._node.post_each([f"/v1/counter/{load.prefix}-{key}/Count" for key in range(load.grains)])))
        self._running.close()
        return total
