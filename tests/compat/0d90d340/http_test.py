"""The routes of the HTTP port of commit 0d90d340, their JSON, and programs of its Python client keep working."""

import asyncio
import contextlib
import dataclasses
import datetime
import enum
import http.client
import json
import unittest

import quern
from bank_port import PATIENCE
from bank_world import DATA, BankWorld
from operation_test import has

FORM = {"form_id": "9007199254740993", "urgent": True, "rate": "NaN", "ink": "DarkGreen", "at": "2026-03-04T09:30:00Z", "valid": "1.500s",
        "seal": "+/8=", "note": "é", "notices": [{"text": "a"}], "boxes": {"-1": "b"}, "room": {"first": 4, "second": "c"},
        "answer": {"option2": 5}}
EMPTY_FORM = {"form_id": 7, "urgent": False, "rate": 0, "ink": "Black", "at": "1970-01-01T00:00:00Z", "valid": "0s", "seal": "",
              "note": None, "notices": [], "boxes": {}, "room": {"first": 0, "second": ""}, "answer": {"Notice": {"text": ""}}}
# The codes of a handler, from 1, with their statuses.
STATUSES = {"CANCELLED": 500, "UNKNOWN": 500, "INVALID_ARGUMENT": 400, "DEADLINE_EXCEEDED": 504, "NOT_FOUND": 404, "ALREADY_EXISTS": 409,
            "PERMISSION_DENIED": 403, "RESOURCE_EXHAUSTED": 429, "FAILED_PRECONDITION": 409, "ABORTED": 409, "OUT_OF_RANGE": 400,
            "UNIMPLEMENTED": 501, "INTERNAL": 500, "UNAVAILABLE": 502, "DATA_LOSS": 500, "UNAUTHENTICATED": 401}


class Ink(enum.Enum):
    BLACK = 0
    DARK_GREEN = 1


@dataclasses.dataclass
class Notice:
    text: str


@dataclasses.dataclass
class Form:
    form_id: int
    ink: Ink
    at: datetime.datetime
    valid: datetime.timedelta
    seal: bytes
    note: str | None
    notices: list[Notice]
    boxes: dict[int, str]


class HttpTest(unittest.TestCase):
    maxDiff = None

    def setUp(self) -> None:
        self.bank = self.enterContext(BankWorld()).bank("--data=data")
        self.url = f"http://{self.bank.address}"

    def test_values(self) -> None:
        self.assertEqual(self.bank.ask("desk/a", "Form", **FORM), FORM)
        self.assertEqual(self.bank.ask("desk/a", "Form"), EMPTY_FORM)
        self.assertEqual(self.bank.ask("desk/a", "Form", formId=5.0, ink="DARK_GREEN", at="2026-03-04 10:30:00+01", valid="1500ms", seal="-_8"),
                         EMPTY_FORM | {"form_id": 5} | {name: FORM[name] for name in ("ink", "at", "valid", "seal")})

    def test_routes(self) -> None:
        request = self.bank.request
        self.assertEqual(request("POST", "/v1/desk/a%2Fb/Greet", x_user="bob", quern_timeout="30s"), (200, "bob at a/b"))
        self.assertEqual(request("POST", "/v1/desk/Greet?key=..", quern_caller="eve"), (200, " at .."))
        self.assertEqual(request("POST", "/v1/desk/a/Notice", "{}"), (204, b""))
        self.assertEqual(request("POST", "/v1/desk/a/Notice", "{}", prefer="respond-async"), (202, {}))
        self.assertEqual(request("POST", "/v1/account/a/Pay", b"\x0a\x01t\x10\x06", content_type="application/x-protobuf"),
                         (200, b"\x08\x06\x10\x01"))
        self.assertEqual(request("GET", "/"), (200, b"<p>Bank</p>"))
        described = json.loads((DATA / "openapi.json").read_text())
        schemas = described["components"]["schemas"]
        # The pattern of durations allowed more than these fields hold.
        del schemas["Form"]["properties"]["valid"]["pattern"], schemas["Remind"]["properties"]["every"]["anyOf"][0]["pattern"]
        self.assertTrue(has(request("GET", "/openapi.json?exact")[1], described))
        self.assertGreaterEqual(request("GET", "/openapi.json")[1]["paths"].keys(), described["paths"].keys(), "with stricter types")

    def test_errors(self) -> None:
        for number, (code, status) in enumerate(STATUSES.items(), 1):
            answer = self.bank.attempt("desk/a", "Fail", code=number)
            self.assertEqual(answer[0], status, code)
            self.assertTrue(has(answer[1], {"error": {"code": code, "message": "as asked", "source": "handler"}}), answer)
        for answer, status, error in (
                (self.bank.attempt("desk/a", "Form", notices=[{"text": 1}]), 400, {"code": "INVALID_ARGUMENT", "field": "notices[0].text"}),
                (self.bank.attempt("desk/a", "Greet", "a key"), 400, {"code": "INVALID_ARGUMENT"}),
                (self.bank.attempt("desk/vault", "Greet"), 403, {"code": "PERMISSION_DENIED", "message": "no Greet here"}),
                (self.bank.attempt("till/a", "ScheduleTick"), 404, {"code": "NOT_FOUND"})):
            self.assertEqual(answer[0], status, answer)
            self.assertTrue(has(answer[1], {"error": error | {"source": "quern"}}), answer)

    def test_server_sent_events(self) -> None:
        connection = self.enterContext(contextlib.closing(http.client.HTTPConnection(self.bank.address, timeout=PATIENCE)))
        connection.request("GET", "/v1/topics/notices.*")
        stream = self.enterContext(connection.getresponse())

        self.bank.ask("desk/a", "Notice", text="open")

        data = next(line.removeprefix(b"data:") for line in stream if line.startswith(b"data:"))
        self.assertTrue(has(json.loads(data), {"topic": "notices.a", "value": {"text": "open"}}), data)

    def test_client(self) -> None:
        form = Form(2**60, Ink.DARK_GREEN, datetime.datetime(2026, 3, 4, tzinfo=datetime.UTC), datetime.timedelta(seconds=1.5), b"\xff",
                    None, [Notice("a")], {1: "b"})
        self.assertEqual(quern.from_json(quern.to_json(form), Form), form)
        with quern.Client([self.url], token=None, tls=None, headers={"x-user": "bob"}, timeout=PATIENCE, attempt_timeout=PATIENCE) as client:
            desk = client.grain("desk", 1)
            self.assertIsInstance(desk, quern.Grain)
            self.assertEqual(desk.ask(form, reply=Form, **quern.CallOptions(read_only=True, timeout=PATIENCE, headers={})), form)
            self.assertEqual(client.ask("desk", "a", "Greet"), "bob at a")
            for key, payments in (("one", 1), (True, 2), ("one", 1)):
                self.assertEqual(client.ask("account", "a", "Pay", {"till": "t", "cents": 3}, idempotency_key=key)["payments"], payments)
            with contextlib.closing(client.events("notices.1", Notice)) as events:
                desk.tell(Notice("open"))
                self.assertEqual(next(event for event in events if not isinstance(event, quern.Lost)), quern.Event("notices.1", Notice("open")))

    def test_errors_of_the_client(self) -> None:
        client = self.enterContext(quern.Client(self.url))
        with self.assertRaises(quern.HandlerError) as refused:
            client.ask("account", "a", "Pay", {"till": "t"}, idempotency_key="k")
        error = refused.exception
        self.assertEqual((error.code, error.message, error.status, error.field, error.reason, error.call, error.idempotency_key),
                         ("FAILED_PRECONDITION", "payment 1 is empty", 409, "", "", "account/a/Pay", "k"))
        self.assertRaises(quern.NotRun, client.tell, "desk", "a", "Notice", {"text": 1})
        self.assertRaises(quern.BadReply, client.ask, "desk", "a", "Greet", reply=Notice)
        self.assertTrue(issubclass(quern.OutcomeUnknown, quern.Error))

    def test_async_client(self) -> None:
        async def use() -> None:
            async with quern.AsyncClient(self.url) as client, contextlib.aclosing(await client.events("notices.a")) as events:
                desk = client.grain("desk", "a")
                self.assertIsInstance(desk, quern.AsyncGrain)
                self.assertEqual(await client.ask("desk", "a", "Greet", reply=str), " at a")
                await desk.ask(Notice("open"))
                await client.tell("desk", "a", "Notice", {"text": "closed"})
                self.assertEqual([(await anext(events)).value["text"] for _ in range(2)], ["open", "closed"])

        asyncio.run(use())


if __name__ == "__main__":
    unittest.main()
