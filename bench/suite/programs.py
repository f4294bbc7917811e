"""Runs a program that chooses its runs by itself, and prints each as a line of JSON (harness/include/quern/bench/print_run.h)."""

import json
import os
import subprocess
from collections.abc import Sequence
from typing import Any

from console import progress
from results import Failed, WrongUsage
from row import Figure


def stop(child: subprocess.Popen[Any], seconds: float = 10) -> None:
    """Lets a process shut down gracefully, and kills it after `seconds`."""
    child.terminate()
    try:
        child.wait(seconds)
    except subprocess.TimeoutExpired:
        child.kill()


def read_lines(command: Sequence[str | os.PathLike[str]], good_codes: Sequence[int] = (0,)) -> list[dict[str, Any]]:
    name = os.path.basename(command[0])
    try:
        child = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True)
    except OSError as error:
        raise Failed(f"{command[0]}: {error.strerror}; ./dev build {name}") from error
    lines = []
    with child:
        try:
            for text in child.stdout or ():
                if text.startswith("{"):
                    lines.append(json.loads(text))
                    progress(f"{len(lines)} runs so far")
        except ValueError as error:
            stop(child)
            raise Failed(f"{name} has printed a damaged result: {error}") from error
        except KeyboardInterrupt:
            stop(child)
            raise
    if child.returncode == 2:
        raise WrongUsage(f"{name} refuses these arguments")
    if child.returncode not in good_codes:
        raise Failed(f"{name} has ended with code {child.returncode}")
    return lines


class Runs:
    """The lines of a program, by their names."""

    def __init__(self, lines: list[dict[str, Any]]) -> None:
        self._lines = lines
        self.names: list[str] = list(dict.fromkeys(line["name"] for line in lines))

    def figure(self, name: str, key: str) -> Figure:
        return Figure([line[key] for line in self._lines if line["name"] == name])
