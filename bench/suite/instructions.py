"""Counts the instructions per message with valgrind. The difference of two sizes leaves out what a program needs to start and to stop."""

import json
import os
import pathlib
import platform
import re
import signal
import subprocess
import tempfile
from collections.abc import Iterable
from dataclasses import dataclass

from console import say
from results import Failed, Results

LIMIT_SECONDS = 300  # per run


@dataclass(frozen=True)
class Method:
    sizes: tuple[int, int] = (4_000, 24_000)
    workers: int = 1
    tool: str = "callgrind"
    options: tuple[str, ...] = ()  # of valgrind
    processes: int = 1  # only the busiest count, because a fork repeats the instructions of its parent
    warm_up_share: float = 0  # further messages that a workload always sends, and does not report
    words: tuple[str, ...] = ()  # further options of the program

    def per_message(self, program: pathlib.Path, workload: str) -> float:
        """Returns the instructions of the processes together. Raises Failed."""
        (few, first), (many, second) = (self._count(program, workload, size) for size in self.sizes)
        if many <= few or second <= first:
            raise Failed(f"{workload}: the larger run has no more instructions or messages than the smaller one")
        return (many - few) / ((second - first) * (1 + self.warm_up_share))

    def _count(self, program: pathlib.Path, workload: str, size: int) -> tuple[int, int]:
        """Returns the instructions of a whole run and the messages that it handled."""
        with tempfile.TemporaryDirectory() as folder:
            output = _run(workload, ["valgrind", f"--tool={self.tool}", f"--{self.tool}-out-file={folder}/%p", *self.options, str(program),
                                     workload, *self.words, "--size", str(size), "--workers", str(self.workers), "--warm-up", "0"])
            counts = sorted(_summaries(pathlib.Path(folder).iterdir()))
        if len(counts) < self.processes:
            raise Failed(f"{workload}: valgrind has counted {len(counts)} of {self.processes} processes")
        return sum(counts[-self.processes:]), json.loads(output)["messages"]


def total(program: pathlib.Path, commands: str, variables: dict[str, str]) -> tuple[int, str]:
    """Returns the instructions and the output of a program that reads `commands` from its standard input. Raises Failed."""
    with tempfile.TemporaryDirectory() as folder:
        output = _run(program.name, ["valgrind", "--tool=cachegrind", f"--cachegrind-out-file={folder}/count", "--cache-sim=no", str(program)],
                      commands, variables)
        return sum(_summaries(pathlib.Path(folder).iterdir())), output


def per_call(command: list[str], function: str, calls: int) -> list[int]:
    """Returns the instructions of all threads from each call of `function` to the next, or to the end of the program. Raises Failed.

    `function` may have wildcards. Callgrind can mistake a switch of fibers for a call, so their number is checked.
    """
    name = os.path.basename(command[0])
    with tempfile.TemporaryDirectory() as folder:
        _run(name, ["valgrind", "--tool=callgrind", f"--callgrind-out-file={folder}/count", f"--dump-before={function}", "--fair-sched=yes", *command])
        dumps = sorted(pathlib.Path(folder).iterdir(), key=lambda path: float(path.suffix[1:] or "inf"))  # the last has no number
        counts = _summaries(dumps)[1:]
    if len(counts) != calls:
        raise Failed(f"{name}: callgrind has seen {len(counts)} calls of {function}, not {calls}")
    return counts


def compiler_of(results: Results) -> str:
    """Returns the compiler and the architecture, which must be equal for counts to be comparable."""
    return f"{results.machine['compiler']}, on {platform.machine()}"


def _summaries(paths: Iterable[pathlib.Path]) -> list[int]:
    return [int(found[1]) for path in paths if (found := re.search(rb"(?m)^summary: (\d+)", path.read_bytes()))]


def _run(workload: str, command: list[str], commands: str = "", variables: dict[str, str] | None = None) -> str:
    say(f"    {workload} runs under valgrind, for at most {LIMIT_SECONDS} s")
    environment = {**os.environ, "SSL_CERT_FILE": os.devnull}  # libnats would read all CAs, which takes a minute under valgrind
    try:
        child = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                                 start_new_session=True, env=environment | (variables or {}))
    except OSError as error:
        raise Failed(f"valgrind: {error.strerror}") from error
    with child:
        try:
            output, errors = child.communicate(commands, timeout=LIMIT_SECONDS)
        except subprocess.TimeoutExpired as error:
            raise Failed(f"{workload} has not ended within {LIMIT_SECONDS} s under valgrind") from error
        finally:
            if child.returncode is None:
                os.killpg(child.pid, signal.SIGKILL)
    if child.returncode != 0:
        own = [line for line in (errors + output).splitlines() if not line.startswith("==")]
        raise Failed(f"{workload} has ended with code {child.returncode} under valgrind: {own[-1] if own else 'no output'}")
    return output
