"""Calls the HTTP port of the bank, and reads its database. No call is retried."""

import contextlib
import http.client
import json
import sqlite3
import subprocess
import time
import urllib.parse
from collections.abc import Callable
from typing import Any

PATIENCE = 120


class Port:
    """The port at an address."""

    def __init__(self, address: str) -> None:
        self.address = address

    def request(self, method: str, path: str, body: str | bytes | None = None, **headers: str) -> tuple[int, Any]:
        """Returns the status and the body, which is parsed if it is JSON."""
        with contextlib.closing(http.client.HTTPConnection(self.address, timeout=PATIENCE)) as connection:
            connection.request(method, path, body, {name.replace("_", "-"): value for name, value in headers.items()})
            response = connection.getresponse()
            content = response.read()
            return response.status, json.loads(content) if content and "json" in response.getheader("content-type", "") else content

    def attempt(self, grain: str, message: str, key: str = "", **fields: Any) -> tuple[int, Any]:
        kind, _, name = grain.partition("/")
        return self.request("POST", f"/v1/{kind}/{urllib.parse.quote(name, safe='')}/{message}", json.dumps(fields),
                            x_user="ann", **({"idempotency_key": key} if key else {}))

    def ask(self, grain: str, message: str, key: str = "", **fields: Any) -> Any:
        """Returns the reply to a call that has to succeed."""
        status, reply = self.attempt(grain, message, key, **fields)
        if status not in (200, 204):
            raise AssertionError(f"{message} to {grain} has failed with {status}: {reply}")
        return reply

    def totals(self, grain: str) -> tuple[int, int]:
        """Returns the payments and cents of a till or an auditor."""
        view = self.ask(grain, "Look")
        return view["payments"], view["cents"]


def await_value(read: Callable[[], Any], expected: Any) -> None:
    """Polls for the result of work in the background."""
    end = time.monotonic() + PATIENCE
    while (found := read()) != expected:
        if time.monotonic() > end:
            raise AssertionError(f"found {found} instead of {expected}")
        time.sleep(0.1)


def sql(database: str, statement: str) -> list[str]:
    """Returns the rows of a statement, with '|' between columns. `database` is a URL of PostgreSQL, or a file of SQLite."""
    if database.startswith("postgres"):
        return subprocess.run(["psql", "-XAtq", "-vON_ERROR_STOP=1", database], input=f"SET search_path = quern, public; {statement}",
                              stdout=subprocess.PIPE, text=True, check=True, timeout=PATIENCE).stdout.splitlines()
    with contextlib.closing(sqlite3.connect(database, timeout=PATIENCE, isolation_level=None)) as connection:
        return ["|".join(map(str, row)) for row in connection.execute(statement)]
