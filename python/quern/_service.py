"""The part that both clients share: it makes requests and reads responses, but does no I/O."""

import dataclasses
import ipaddress
import json
import math
import os
import re
import ssl
import time
import uuid
from collections.abc import Mapping, Sequence
from typing import Any, TypedDict
from urllib.parse import quote, urlencode

import httpx

from ._errors import BadReply, Error
from ._json import from_json, text_of, to_json
from ._policy import Retries, Rotation, failure_of_exception, failure_of_response

CONNECT_TIMEOUT = 3.0
STREAM_SILENCE_MAX = 60.0  # three heartbeats of a node
IDLE_TRANSPORTS_MAX = 64

# httpcore's asyncio backend lets the errors of TLS through when it reads.
NETWORK_ERRORS = (httpx.RequestError, ssl.SSLError)


class CallOptions(TypedDict, total=False):
    """The keyword arguments of ask() and tell()."""

    idempotency_key: str | uuid.UUID | bool | None  # True generates one
    read_only: bool  # the caller declares that a second run does no harm
    max_age: float  # seconds; the node may answer a read with a reply that is so old
    timeout: float  # seconds, for all attempts together
    headers: Mapping[str, str]  # such as traceparent


def name_of(message: object) -> str:
    if not dataclasses.is_dataclass(message) or isinstance(message, type):
        raise TypeError(f"a message is a dataclass object, or a name and a body, not {message!r}")
    return type(message).__name__


def _seconds(name: str, value: float) -> float:
    if not isinstance(value, (int, float)) or not 0 < value < math.inf:
        raise ValueError(f"{name} must be a number of seconds above zero, not {value!r}")
    return value


def _base_url(text: str) -> str:
    try:
        url = httpx.URL(text.strip() if "://" in text else "http://" + text.strip())
    except httpx.InvalidURL as error:
        raise ValueError(f"{text!r} is no URL: {error}") from None
    if url.userinfo:
        raise ValueError(f"the URL of {url.host} has a user or password: pass token= or headers= instead")
    if url.scheme not in ("http", "https") or not url.host or url.query or url.fragment or not 0 < (url.port or 80) < 65536:
        raise ValueError(f"{text!r} is no URL such as http://localhost:8080")
    return str(url).rstrip("/")


def _crosses_network_in_clear_text(base: str) -> bool:
    url = httpx.URL(base)
    try:
        is_local = ipaddress.ip_address(url.host).is_loopback
    except ValueError:
        is_local = url.host == "localhost"
    return url.scheme == "http" and not is_local


def _checked(headers: Mapping[str, str]) -> dict[bytes, bytes]:
    for name, value in headers.items():
        if not re.fullmatch(r"[\w!#$%&'*+.^`|~-]+", name, re.ASCII) or re.search(r"[\x00-\x1f\x7f]", value.strip()):
            raise ValueError(f"the header {name!r} has a character that HTTP does not allow, such as a line break")
    return {name.lower().encode(): value.strip().encode() for name, value in headers.items()}


class Service:
    """The addresses and settings of a client. Thread-safe."""

    def __init__(
        self,
        urls: str | Sequence[str],
        *,
        token: str | None = None,
        tls: ssl.SSLContext | None = None,
        headers: Mapping[str, str] | None = None,
        timeout: float = 30.0,
        attempt_timeout: float = 10.0,
    ) -> None:
        """Connects to nothing yet. A call that may be repeated tries another URL after `attempt_timeout` seconds."""
        bases = [_base_url(url) for url in ([urls] if isinstance(urls, str) else urls)]
        if not bases:
            raise ValueError("a client needs at least one URL")
        if token and (exposed := next(filter(_crosses_network_in_clear_text, bases), None)):
            raise ValueError(
                f"the token would reach {exposed} in clear text: write https://, or if a proxy on this machine encrypts it, "
                "pass the header Authorization in headers="
            )
        self._rotation = Rotation(bases)
        self._headers = _checked({**(headers or {}), **({"Authorization": "Bearer " + token.strip()} if token else {})})
        self._timeout = _seconds("timeout", timeout)
        self._attempt_timeout = _seconds("attempt_timeout", attempt_timeout)
        self._tls = tls or ssl.create_default_context()
        self._is_closed = False
        # Each call has a transport to itself. A shared pool of httpcore may close a connection that it has just given to
        # another request (_assign_requests_to_connections()), and the outcome of that request would be unknown.
        self._idle_by_process: dict[int, list[Any]] = {}

    @property
    def _idle(self) -> list[Any]:
        """A forked process must not use the connections of its parent, whose replies it would get (urllib3, issue 850)."""
        return self._idle_by_process.setdefault(os.getpid(), [])

    def _call(self, kind: str, key: str | int, message: str, body: object, options: CallOptions, *, is_tell: bool) -> Call:
        if unknown := options.keys() - CallOptions.__annotations__.keys():
            raise TypeError(f"there is no option {min(unknown)}; there are {', '.join(CallOptions.__annotations__)}")
        if not isinstance(key, (str, int, uuid.UUID)):
            raise TypeError(f"the key of a grain is a string or an integer, not {key!r}")
        kind_part, key_part, message_part = (quote(text_of(part), safe="") for part in (kind, key, message))
        is_in_query = key_part in ("", ".", "..")  # clients and proxies remove such segments from a path
        path = f"{kind_part}/{message_part}?key={key_part}" if is_in_query else f"{kind_part}/{key_part}/{message_part}"
        headers = {**options.get("headers", {}), "Content-Type": "application/json", "Accept": "application/json"}
        if is_tell:
            headers["Prefer"] = "respond-async"
        if options.get("max_age"):
            headers["Cache-Control"] = f"max-age={_seconds('max_age', options['max_age']):g}"
        given = options.get("idempotency_key")
        once = None if given is None or given is False else text_of(uuid.uuid4() if given is True else given)
        if once == "":
            raise ValueError("idempotency_key is empty: pass True to have one generated")
        if once is not None:  # the node removes one pair of quotes, and HTTP the blanks outside them
            headers["Idempotency-Key"] = f'"{once}"' if once != once.strip() or once.startswith('"') else once
        content = b"" if body is None else json.dumps(to_json(body), separators=(",", ":"), ensure_ascii=False).encode()
        retries = self._retries(options.get("timeout", self._timeout), may_repeat=bool(once or options.get("read_only")))
        return Call(f"{kind}/{key}/{message}", path, self._headers | _checked(headers), content, once, self._rotation, retries)

    def _subscription(self, topic: str | Sequence[str]) -> Call:
        headers = self._headers | {b"accept": b"text/event-stream"}
        retries = self._retries(self._timeout, may_repeat=True)
        if isinstance(topic, str):
            path = "topics/" + quote(topic, safe="")
        else:
            path = "topics?" + urlencode([("topic", text_of(name)) for name in topic])
        return Call(f"topics/{topic}", path, headers, None, None, self._rotation, retries)

    def _retries(self, timeout: float, *, may_repeat: bool) -> Retries:
        if self._is_closed:
            raise RuntimeError("the client is closed")
        deadline = time.monotonic() + _seconds("timeout", timeout)
        return Retries(deadline=deadline, attempt_timeout=self._attempt_timeout, may_repeat=may_repeat)


@dataclasses.dataclass
class Call:
    """One call with all its attempts, or the opening of an event stream."""

    name: str
    path: str
    headers: dict[bytes, bytes] = dataclasses.field(repr=False)
    content: bytes | None  # None: a stream
    idempotency_key: str | None
    rotation: Rotation
    retries: Retries
    url: str = ""  # of the present attempt

    def next_request(self) -> httpx.Request:
        now = time.monotonic()
        self.url = self.rotation.pick(now)
        timeout = self.retries.timeout(now)
        # The node gives up a little earlier, so that its answer still arrives.
        headers = self.headers | {b"quern-timeout": b"%dms" % math.ceil(1000 * max(0.9 * timeout, timeout - 0.1))}
        timeouts = httpx.Timeout(timeout, connect=min(CONNECT_TIMEOUT, timeout / 2)).as_dict()
        method = "GET" if self.content is None else "POST"
        return httpx.Request(
            method, f"{self.url}/v1/{self.path}", headers=headers, content=self.content, extensions={"timeout": timeouts}
        )

    def has_replied(self, response: httpx.Response) -> bool:
        return self.content is not None and response.status_code in (200, 202, 204)

    def begins_stream(self, request: httpx.Request, response: httpx.Response) -> bool:
        """Returns true if the response is the event stream that was requested, and then lets its reads wait for heartbeats."""
        is_stream = response.status_code == 200 and response.headers.get("content-type", "").startswith("text/event-stream")
        if self.content is not None or not is_stream:
            return False
        request.extensions["timeout"]["read"] = STREAM_SILENCE_MAX  # httpcore looks it up again for the body
        return True

    def pause_after(self, end: httpx.Response | Exception) -> float:
        """Returns the pause after a failed attempt, or raises the error of the call."""
        if isinstance(end, Exception):
            failure = failure_of_exception(self.url, end)
        else:
            failure = failure_of_response(self.url, end.status_code, end.content)
        now = time.monotonic()
        if failure.is_transient:
            self.rotation.avoid(self.url, now)
        try:
            return self.retries.pause_after(failure, now)
        except Error as error:
            error.call, error.idempotency_key = self.name, self.idempotency_key
            raise

    def reply(self, response: httpx.Response, annotation: Any) -> Any:
        try:
            return from_json(None if response.status_code == 204 else json.loads(response.content), annotation or Any)
        except (ValueError, TypeError, NameError) as cause:
            error = BadReply("DATA_LOSS", f"cannot read the reply: {cause}", status=response.status_code)
            error.call, error.idempotency_key = self.name, self.idempotency_key
            raise error from cause
