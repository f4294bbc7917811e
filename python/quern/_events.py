"""Reads server-sent events (https://html.spec.whatwg.org/multipage/server-sent-events.html). Does no I/O."""

import json
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from ._errors import BadReply
from ._json import from_json

RECONNECT_PAUSE = (0.05, 0.25)  # seconds; the jitter spreads the clients of a node that has stopped


@dataclass(frozen=True)
class Event[T]:
    """A message of a topic."""

    topic: str
    value: T


@dataclass(frozen=True)
class Lost:
    """A gap: messages may be missing here. The stream is open, so a state that is read now misses no later change."""


class EventParser:
    """The parser of one connection. It splits bytes, because httpx's iter_lines() also splits at U+2028 within a value."""

    def __init__(self, annotation: Any) -> None:
        self._annotation = annotation or Any
        self._rest = b""
        self._name = b""
        self._data: list[bytes] = []

    def feed(self, chunk: bytes) -> Iterator[Event[Any] | Lost]:
        *lines, self._rest = (self._rest + chunk).split(b"\n")
        for line in lines:
            line = line.removesuffix(b"\r")
            field, _, value = line.partition(b":")
            if field == b"event":
                self._name = value.strip()
            elif field == b"data":
                self._data.append(value)
            elif not line:
                name, data, self._name, self._data = self._name, self._data, b"", []
                if name == b"lost":
                    yield Lost()
                elif data and name in (b"", b"message"):
                    yield self._event(b"\n".join(data))

    def _event(self, data: bytes) -> Event[Any]:
        try:
            said = json.loads(data)
            return Event(said["topic"], from_json(said["value"], self._annotation))
        except (ValueError, TypeError, NameError, KeyError) as cause:
            raise BadReply("DATA_LOSS", f"cannot read an event: {cause}") from cause
