"""Calls the grains of a Quern service through its HTTP port, and retries only what is safe.

with quern.Client("http://localhost:8080") as client:
    client.ask("cart", "alice", "Add", {"item": "tea"})
"""

from ._asyncio import AsyncClient, AsyncGrain
from ._blocking import Client, Grain
from ._errors import BadReply, Error, HandlerError, NotRun, OutcomeUnknown
from ._events import Event, Lost
from ._json import from_json, to_json
from ._service import CallOptions

__all__ = [
    "AsyncClient",
    "AsyncGrain",
    "BadReply",
    "CallOptions",
    "Client",
    "Error",
    "Event",
    "Grain",
    "HandlerError",
    "Lost",
    "NotRun",
    "OutcomeUnknown",
    "from_json",
    "to_json",
]
