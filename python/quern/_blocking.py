"""The blocking client."""

import random
import time
from collections.abc import Generator, Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass
from typing import Any, Self, Unpack

import httpx

from ._events import RECONNECT_PAUSE, Event, EventParser, Lost
from ._service import IDLE_TRANSPORTS_MAX, NETWORK_ERRORS, Call, CallOptions, Service, name_of


class Client(Service):
    """A client of the nodes of one service. Thread-safe."""

    def ask[T = Any](
        self,
        kind: str,
        key: str | int,
        message: str,
        body: object = None,
        *,
        reply: type[T] | None = None,
        **options: Unpack[CallOptions],
    ) -> T:
        """Sends a message to a grain and returns its reply, as the type `reply` or else as plain JSON. Raises quern.Error."""
        call = self._call(kind, key, message, body, options, is_tell=False)
        with self._transport() as transport:
            result: T = call.reply(_send(call, transport), reply)
        return result

    def tell(self, kind: str, key: str | int, message: str, body: object = None, **options: Unpack[CallOptions]) -> None:
        """Returns once a node has accepted the message. Nothing reports what happens to it afterwards."""
        call = self._call(kind, key, message, body, options, is_tell=True)
        with self._transport() as transport:
            _send(call, transport)

    def grain(self, kind: str, key: str | int) -> Grain:
        return Grain(self, kind, key)

    def events[T = Any](self, topic: str | Sequence[str], value: type[T] | None = None) -> Generator[Event[T] | Lost]:
        """Subscribes and returns the events; close() ends them. They raise quern.Error if no node is reached within the timeout."""
        events = self._events(topic, value)
        next(events)
        return events

    def close(self) -> None:
        """Closes the idle connections. Calls in flight close theirs when they end."""
        self._is_closed = True
        with suppress(IndexError):
            while True:
                self._idle.pop().close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _events(self, topic: str | Sequence[str], value: Any) -> Generator[Event[Any] | Lost]:
        while True:
            with httpx.HTTPTransport(verify=self._tls) as transport:
                response = _send(self._subscription(topic), transport)
                yield Lost()  # events() takes the first one
                parser = EventParser(value)
                with suppress(*NETWORK_ERRORS):
                    for chunk in response.iter_bytes():
                        yield from parser.feed(chunk)
            time.sleep(random.uniform(*RECONNECT_PAUSE))

    @contextmanager
    def _transport(self) -> Iterator[httpx.HTTPTransport]:
        try:
            transport = self._idle.pop()
        except IndexError:
            transport = httpx.HTTPTransport(verify=self._tls)
        try:
            yield transport
        finally:
            if self._is_closed or len(self._idle) >= IDLE_TRANSPORTS_MAX:
                transport.close()
            else:
                self._idle.append(transport)


@dataclass(frozen=True)
class Grain:
    """One grain. Its messages are dataclasses with the names of their structs."""

    client: Client
    kind: str
    key: str | int

    def ask[T = Any](self, message: object, *, reply: type[T] | None = None, **options: Unpack[CallOptions]) -> T:
        return self.client.ask(self.kind, self.key, name_of(message), message, reply=reply, **options)

    def tell(self, message: object, **options: Unpack[CallOptions]) -> None:
        self.client.tell(self.kind, self.key, name_of(message), message, **options)


def _send(call: Call, transport: httpx.HTTPTransport) -> httpx.Response:
    """Returns the response of the attempt that succeeds. Only the body of an event stream is left unread."""
    while True:
        request = call.next_request()
        end: httpx.Response | Exception
        try:
            end = response = transport.handle_request(request)
            if call.begins_stream(request, response):
                return response
            with closing(response):
                response.read()
            if call.has_replied(response):
                return response
        except NETWORK_ERRORS as error:
            end = error
        time.sleep(call.pause_after(end))
