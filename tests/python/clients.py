"""Gives the asyncio client the methods of the blocking one, so that each test runs on both."""

import asyncio
import inspect
import threading

import quern


class Awaited:
    """Runs the methods of an object on the event loop of another thread."""

    def __init__(self, target, loop):
        self._target = target
        self._loop = loop

    def __getattr__(self, name):
        async def call(*arguments, **options):
            result = getattr(self._target, name)(*arguments, **options)
            result = await result if inspect.isawaitable(result) else result
            return Awaited(result, self._loop) if isinstance(result, quern.AsyncGrain) or inspect.isasyncgen(result) else result

        return lambda *arguments, **options: asyncio.run_coroutine_threadsafe(call(*arguments, **options), self._loop).result()

    def __next__(self):
        return self.__getattr__("__anext__")()

    def close(self):
        self.aclose()


class Blocking:
    def client(self, urls, **options):
        client = quern.Client(urls, **options)
        self.addCleanup(client.close)
        return client


class Asyncio:
    def client(self, urls, **options):
        loop = asyncio.new_event_loop()
        thread = threading.Thread(target=loop.run_forever, daemon=True)
        thread.start()
        self.addCleanup(loop.close)
        self.addCleanup(thread.join)
        self.addCleanup(loop.call_soon_threadsafe, loop.stop)
        client = Awaited(quern.AsyncClient(urls, **options), loop)
        self.addCleanup(client.close)
        return client
