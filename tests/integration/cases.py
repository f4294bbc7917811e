"""The list of the fault cases. A case is one function with @case, in a file whose name ends in _cases.py."""

from __future__ import annotations

import collections.abc
import dataclasses
import importlib
import pathlib

from stage import Stage


@dataclasses.dataclass(frozen=True)
class Case:
    name: str
    about: str
    quick: bool
    play: collections.abc.Callable[[Stage], None]
    alone: bool = False  # it fills the cores, so no other case may run beside it


CASES: dict[str, Case] = {}


def case(quick: bool, alone: bool = False) -> collections.abc.Callable[[collections.abc.Callable[[Stage], None]], None]:
    def register(play: collections.abc.Callable[[Stage], None]) -> None:
        assert play.__doc__
        CASES[play.__name__] = Case(play.__name__, play.__doc__.splitlines()[0].rstrip("."), quick, play, alone)
    return register


def load() -> None:
    """Fills CASES."""
    for path in sorted(pathlib.Path(__file__).parent.glob("*_cases.py")):
        importlib.import_module(path.stem)
