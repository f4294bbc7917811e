"""Decides what a failure means, and whether, when and where a call is repeated. Does no I/O and reads no clock."""

import itertools
import json
import math
import random
from collections.abc import Sequence
from dataclasses import dataclass

import httpx

from ._errors import Error, HandlerError, NotRun, OutcomeUnknown

# All times are seconds.
BACKOFF_FIRST = 0.01
BACKOFF_MAX = 1.0
ATTEMPT_MIN = 0.05  # a shorter retry would mostly turn a known outcome into an unknown one
AVOID_FAILED_URL = 5.0


@dataclass(frozen=True)
class Failure:
    """The end of one attempt."""

    error: Error
    is_transient: bool


def failure_of_exception(url: str, cause: Exception) -> Failure:
    """Classifies an exception of httpx. httpcore raises the two of connecting before it has written a byte of the request."""
    what = str(cause) or type(cause).__name__
    error: Error
    if isinstance(cause, (httpx.ConnectError, httpx.ConnectTimeout)):
        error = NotRun("UNAVAILABLE", f"cannot connect to {url}: {what}")
    elif isinstance(cause, httpx.TimeoutException):
        error = OutcomeUnknown("DEADLINE_EXCEEDED", f"{url} has not answered in time")
    else:
        error = OutcomeUnknown("DEADLINE_EXCEEDED", f"lost the connection to {url}: {what}")
    error.__cause__ = cause
    return Failure(error, is_transient=True)


def failure_of_response(url: str, status: int, body: bytes) -> Failure:
    """Classifies a response. Only Quern's own body proves anything, because a proxy may have forwarded the request."""
    try:
        said = json.loads(body)["error"]
        source, code, message = said["source"], str(said["code"]), str(said["message"])
    except (ValueError, LookupError, TypeError):
        source = None
    if source not in ("quern", "handler"):
        text = f"{url} has answered with status {status}, but not as Quern does: {body[:200].decode(errors='replace')!r}"
        return Failure(OutcomeUnknown("UNKNOWN", text, status=status), is_transient=status >= 500 or status in (408, 429))
    kind: type[Error]
    if code == "DEADLINE_EXCEEDED" and said.get("reason") == "resumable":
        kind, is_transient = OutcomeUnknown, True
    elif source == "handler" or said.get("reason") == "final":
        kind, is_transient = HandlerError, False
    elif status in (408, 429, 503):
        kind, is_transient = NotRun, True
    elif status in (400, 401, 403, 404, 405, 413, 431):
        kind, is_transient = NotRun, False
    else:
        kind, is_transient = OutcomeUnknown, code in ("DEADLINE_EXCEEDED", "ABORTED", "CANCELLED")
    return Failure(kind(code, message, status=status, field=said.get("field", ""), reason=said.get("reason", "")), is_transient)


class Rotation:
    """The URLs of a service, which calls take in turn. Thread-safe."""

    def __init__(self, urls: Sequence[str]) -> None:
        self._avoid_until = dict.fromkeys(urls, -math.inf)
        self._turns = itertools.count(random.randrange(len(urls)))

    def pick(self, now: float) -> str:
        """Returns the next URL that has not failed lately, or else the one whose failure is oldest."""
        good = [url for url, until in self._avoid_until.items() if until <= now]
        return good[next(self._turns) % len(good)] if good else min(self._avoid_until, key=self._avoid_until.__getitem__)

    def avoid(self, url: str, now: float) -> None:
        self._avoid_until[url] = now + AVOID_FAILED_URL


class Retries:
    """The attempts of one call. `may_repeat` says that a second run does no harm."""

    def __init__(self, *, deadline: float, attempt_timeout: float, may_repeat: bool) -> None:
        self._deadline = deadline
        self._attempt_timeout = attempt_timeout if may_repeat else math.inf
        self._may_repeat = may_repeat
        self._backoff = BACKOFF_FIRST
        self._unknown: Error | None = None

    def timeout(self, now: float) -> float:
        """Returns how long the next attempt may wait for its response."""
        return max(min(self._deadline - now, self._attempt_timeout), 0.001)

    def pause_after(self, failure: Failure, now: float) -> float:
        """Returns the pause before the next attempt, or raises the error of the call."""
        error = failure.error
        if isinstance(error, OutcomeUnknown):
            self._unknown = error
        time_left = self._deadline - now - ATTEMPT_MIN
        if failure.is_transient and (self._may_repeat or isinstance(error, NotRun)) and time_left > 0:
            pause = random.uniform(self._backoff / 2, self._backoff)
            self._backoff = min(2 * self._backoff, BACKOFF_MAX)
            if pause < time_left:
                return pause
        if isinstance(error, NotRun) and self._unknown is not None:
            first = self._unknown
            text = f"{first.message}; the last attempt: {error.message}"
            raise OutcomeUnknown(first.code, text, status=first.status, reason=first.reason) from error
        raise error
