"""Starts and stops the processes of the peers."""

import os
import signal
import socket
import subprocess
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from pathlib import Path

from save_loads import PeerFailure

START_SECONDS = 60
STOP_SECONDS = 20


def free_ports(count: int) -> list[int]:
    with ExitStack() as stack:
        return [stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(count)]


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def bare_environment() -> dict[str, str]:
    """Returns an environment without the user's proxies and settings, which could lead a peer away from loopback."""
    return {"LC_ALL": "C", **{name: os.environ[name] for name in ("PATH", "LD_LIBRARY_PATH") if name in os.environ}}


class PeerProcess:
    """A child process that writes to a log. It ends with its `with` block, or when the driver is killed."""

    def __init__(self, command: Sequence[str | Path], log: Path, *, environment: dict[str, str] | None = None,
                 user: int | None = None, piped: bool = False, stop_signal: signal.Signals = signal.SIGKILL) -> None:
        self._name = Path(command[0]).name
        self._stop_signal = stop_signal
        with log.open("ab") as output:
            self.child = subprocess.Popen(
                ["setpriv", "--pdeathsig", stop_signal.name, *command], cwd=log.parent, text=True, process_group=0,
                env={**bare_environment(), **(environment or {})}, user=user, group=user, extra_groups=None if user is None else [],
                stdin=subprocess.PIPE if piped else subprocess.DEVNULL, stdout=subprocess.PIPE if piped else output, stderr=output)

    def __enter__(self) -> PeerProcess:
        return self

    def __exit__(self, *_: object) -> None:
        self.child.send_signal(self._stop_signal)
        try:
            self.child.wait(STOP_SECONDS)
        except subprocess.TimeoutExpired:
            self.child.kill()
            self.child.wait()

    def await_ready(self, is_ready: Callable[[], bool]) -> None:
        deadline = time.monotonic() + START_SECONDS
        while not is_ready():
            if self.child.poll() is not None and not is_ready():  # for initdb, ending is the goal
                raise PeerFailure(f"{self._name} ended with code {self.child.returncode}")
            if time.monotonic() > deadline:
                raise PeerFailure(f"{self._name} was not ready within {START_SECONDS} s")
            time.sleep(0.1)
