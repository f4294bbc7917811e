"""The processes of a fault case: each prints lines, and the case waits for the expected one."""

from __future__ import annotations

import collections.abc
import contextlib
import os
import pathlib
import random
import shutil
import signal
import socket
import subprocess
import threading
import time

END_PATIENCE = 10.0
LINES_SHOWN = 15
_reservations = contextlib.ExitStack()


class Failure(Exception):
    """A broken promise, and the lines that show it."""

    def __init__(self, promise: str, shown: collections.abc.Iterable[str] = ()) -> None:
        super().__init__(promise)
        self.shown = list(shown)


class Skipped(Exception):
    """This machine or user cannot run the case. The text says what is missing."""


def find_nats_server() -> str | None:
    """Searches as quern::cluster::NatsServer does: Debian installs it in /usr/sbin, which is on few users' PATH."""
    return os.environ.get("QUERN_NATS_SERVER") or shutil.which("nats-server", path=f"{os.environ['PATH']}:/usr/sbin")


def free_port() -> int:
    """Returns a free port whose successor is free, too.

    Both lie below the range from which the kernel assigns ports. An abstract socket keeps other tests from choosing them until this process ends.
    """
    while True:
        port = random.randrange(20000, 30000, 2)
        with contextlib.suppress(OSError), socket.socket() as first, socket.socket() as second:
            _reservations.enter_context(socket.socket(socket.AF_UNIX)).bind(f"\0quern-test-port-{port}")
            first.bind(("127.0.0.1", port))
            second.bind(("127.0.0.1", port + 1))
            return port


class Process:
    """A program whose output is stored line by line. It is killed when the thread that started it ends.

    With `group`, signals also reach its children, such as a program that `unshare --fork` has started.
    """

    def __init__(self, name: str, arguments: collections.abc.Sequence[str | bytes], group: bool = False) -> None:
        self.name = name
        self._group = group
        self.lines: list[str] = []
        self._read = 0  # number of lines that a wait has consumed
        self._changed = threading.Condition()
        self._process = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *arguments], stdin=subprocess.PIPE,
                                         stdout=subprocess.PIPE, stderr=subprocess.STDOUT, process_group=0 if group else None)
        self.pid = self._process.pid
        self._reader = threading.Thread(target=self._take_lines)
        self._reader.start()

    def _take_lines(self) -> None:
        assert self._process.stdout is not None
        for line in self._process.stdout:
            with self._changed:
                self.lines.append(line.decode(errors="replace").rstrip())
                self._changed.notify_all()
        self._process.wait()
        with self._changed:
            self._changed.notify_all()

    def wait_for(self, text: str | tuple[str, ...], patience: float, promise: str, times: int = 1) -> str:
        """Returns the next line that contains the text, or one of several texts; with `times`, the last of that many lines."""
        texts = (text,) if isinstance(text, str) else text
        end = time.monotonic() + patience
        with self._changed:
            while True:
                ended = not self._reader.is_alive()  # read first, so that all lines before the end are searched
                while self._read < len(self.lines):
                    line = self.lines[self._read]
                    self._read += 1
                    times -= any(text in line for text in texts)
                    if times == 0:
                        return line
                left = end - time.monotonic()
                if left <= 0 or ended:
                    why = "ended" if ended else f'said no "{" or ".join(texts)}" within {patience:.0f} s'
                    raise Failure(promise, [f"{self.name} {why}; its last lines:", *self.tail()])
                self._changed.wait(min(left, 1.0))

    def command(self, line: str | bytes, answer: str | tuple[str, ...], patience: float, promise: str) -> str:
        """Writes to its standard input and waits for the answer."""
        self.send(line)
        return self.wait_for(answer, patience, promise)

    def send(self, line: str | bytes) -> None:
        """Writes to its standard input. The next wait searches only later lines."""
        with self._changed:
            self._read = len(self.lines)
        assert self._process.stdin is not None
        try:
            self._process.stdin.write((line.encode() if isinstance(line, str) else line) + b"\n")
            self._process.stdin.flush()
        except BrokenPipeError:
            pass  # the process has ended, which wait_for reports

    def said(self, text: str) -> list[str]:
        with self._changed:
            return [line for line in self.lines if text in line]

    def tail(self) -> list[str]:
        return [f"  {self.name}: {line[:300]}" for line in self.lines[-LINES_SHOWN:]]

    def running(self) -> bool:
        return self._process.poll() is None

    def signal(self, number: signal.Signals) -> None:
        if not self._group:
            self._process.send_signal(number)
        elif self._process.poll() is None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self.pid, number)

    def end(self, patience: float = END_PATIENCE) -> int | None:
        """Sends SIGTERM, and SIGKILL after `patience`. Returns the exit status, or None if the process was killed."""
        self.signal(signal.SIGCONT)
        self.signal(signal.SIGTERM)
        return self.wait(patience)

    def wait(self, patience: float) -> int | None:
        """As end(), for a process that has its signal already."""
        try:
            status = self._process.wait(patience)
        except subprocess.TimeoutExpired:
            self.kill()
            return None
        self._reader.join()
        return status

    def kill(self) -> None:
        self.signal(signal.SIGKILL)
        self._process.wait()
        self._reader.join()


class Broker:
    """A nats-server as an operator runs it: on a fixed port, with a configuration that may change."""

    def __init__(self, program: str, folder: pathlib.Path, port: int | None = None, configuration: str = "",
                 host: str = "127.0.0.1", before: collections.abc.Sequence[str] = ()) -> None:
        self._host = host
        self._before = before
        self._program = program
        self._folder = folder
        self._configuration = folder / "nats.conf"
        self.port = port or free_port()
        self.process: Process | None = None
        self.write(configuration)

    def write(self, configuration: str) -> None:
        self._configuration.write_text(f'listen: "{self._host}:{self.port}"\n'
                                       f'jetstream {{ store_dir: "{self._folder}/jetstream" }}\n{configuration}\n')

    def url(self, user: str = "") -> str:
        return f"nats://{user}{self._host}:{self.port}"

    def start(self) -> Process:
        self.process = Process("broker", [*self._before, self._program, "-c", os.fspath(self._configuration)], bool(self._before))
        self.process.wait_for("Server is ready", 30, "nats-server starts")
        return self.process

    def stop(self) -> None:
        assert self.process is not None
        self.process.end()


class Refuser:
    """Listens at the broker's port and closes every connection, as a proxy without its server does."""

    def __init__(self, port: int) -> None:
        self._socket = socket.socket()
        self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self._socket.bind(("127.0.0.1", port))
        self._socket.listen(64)

    def refuse(self, times: int, patience: float) -> None:
        """Closes `times` connections, then returns."""
        end = time.monotonic() + patience
        for refused in range(times):
            self._socket.settimeout(max(0.001, end - time.monotonic()))
            try:
                self._socket.accept()[0].close()
            except TimeoutError:
                raise Failure("a refused connection is tried again", [f"{refused} tries in {patience:.0f} s"]) from None

    def close(self) -> None:
        self._socket.close()
