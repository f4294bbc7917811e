"""The client for asyncio."""

import asyncio
import random
from collections.abc import AsyncGenerator, AsyncIterator, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from typing import Any, Self, Unpack

import httpx

from ._events import RECONNECT_PAUSE, Event, EventParser, Lost
from ._service import IDLE_TRANSPORTS_MAX, NETWORK_ERRORS, Call, CallOptions, Service, name_of


class AsyncClient(Service):
    """A Client for the tasks of one event loop. The outcome of a cancelled call is unknown."""

    async def ask[T = Any](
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
        async with self._transport() as transport:
            result: T = call.reply(await _send(call, transport), reply)
        return result

    async def tell(self, kind: str, key: str | int, message: str, body: object = None, **options: Unpack[CallOptions]) -> None:
        """Returns once a node has accepted the message. Nothing reports what happens to it afterwards."""
        call = self._call(kind, key, message, body, options, is_tell=True)
        async with self._transport() as transport:
            await _send(call, transport)

    def grain(self, kind: str, key: str | int) -> AsyncGrain:
        return AsyncGrain(self, kind, key)

    async def events[T = Any](self, topic: str | Sequence[str], value: type[T] | None = None) -> AsyncGenerator[Event[T] | Lost]:
        """Subscribes and returns the events; aclose() ends them. They raise quern.Error if no node is reached within the timeout."""
        events = self._events(topic, value)
        await anext(events)
        return events

    async def aclose(self) -> None:
        """Closes the idle connections. Calls in flight close theirs when they end."""
        self._is_closed = True
        while self._idle:
            await self._idle.pop().aclose()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    async def _events(self, topic: str | Sequence[str], value: Any) -> AsyncGenerator[Event[Any] | Lost]:
        while True:
            async with httpx.AsyncHTTPTransport(verify=self._tls) as transport:
                response = await _send(self._subscription(topic), transport)
                yield Lost()  # events() takes the first one
                parser = EventParser(value)
                with suppress(*NETWORK_ERRORS):
                    async for chunk in response.aiter_bytes():
                        for event in parser.feed(chunk):
                            yield event
            await asyncio.sleep(random.uniform(*RECONNECT_PAUSE))

    @asynccontextmanager
    async def _transport(self) -> AsyncIterator[httpx.AsyncHTTPTransport]:
        transport = self._idle.pop() if self._idle else httpx.AsyncHTTPTransport(verify=self._tls)
        try:
            yield transport
        finally:
            if self._is_closed or len(self._idle) >= IDLE_TRANSPORTS_MAX:
                await transport.aclose()
            else:
                self._idle.append(transport)


@dataclass(frozen=True)
class AsyncGrain:
    """One grain. Its messages are dataclasses with the names of their structs."""

    client: AsyncClient
    kind: str
    key: str | int

    async def ask[T = Any](self, message: object, *, reply: type[T] | None = None, **options: Unpack[CallOptions]) -> T:
        return await self.client.ask(self.kind, self.key, name_of(message), message, reply=reply, **options)

    async def tell(self, message: object, **options: Unpack[CallOptions]) -> None:
        await self.client.tell(self.kind, self.key, name_of(message), message, **options)


async def _send(call: Call, transport: httpx.AsyncHTTPTransport) -> httpx.Response:
    """Returns the response of the attempt that succeeds. Only the body of an event stream is left unread."""
    while True:
        request = call.next_request()
        end: httpx.Response | Exception
        try:
            end = response = await transport.handle_async_request(request)
            if call.begins_stream(request, response):
                return response
            try:
                await response.aread()
            finally:
                await response.aclose()
            if call.has_replied(response):
                return response
        except NETWORK_ERRORS as error:
            end = error
        await asyncio.sleep(call.pause_after(end))
