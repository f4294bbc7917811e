"""Conversions between Python's values and JSON, and the installed package."""

import enum
import math
import pathlib
import sys
import unittest
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, timedelta, timezone
from decimal import Decimal
from typing import NewType

import quern
from quern import from_json, to_json
from quern._events import EventParser
from quern._service import Service


class Color(enum.Enum):
    RED = 0
    DARK_GREEN = 1


class Language(str, enum.Enum):  # noqa: UP042 - unlike that of a StrEnum, its str() is the name
    GERMAN = "de"


class Priority(enum.IntEnum):
    HIGH = 7


@dataclass
class Cash:
    pass


@dataclass
class Card:
    number: str


@dataclass
class Order:
    request_id: int = 0
    at: datetime | None = None
    payments: list[Cash | Card] = field(default_factory=list)
    parts: list[Order] = field(default_factory=list)


class ValuesTest(unittest.TestCase):
    def test_values_survive_both_directions(self):
        for annotation, value, text in (
            (float, -math.inf, "-Infinity"),
            (bytes, b"\xff\x00", "/wA="),
            (Color, Color.RED, "RED"),
            (timedelta, timedelta(), "0s"),
            (timedelta, timedelta(seconds=100), "100s"),
            (timedelta, timedelta(seconds=-0.5), "-0.5s"),
            (timedelta, timedelta(days=1_000_000, microseconds=1), "86400000000.000001s"),
            (datetime, datetime(1, 1, 1, tzinfo=UTC), "0001-01-01T00:00:00Z"),
            (datetime, datetime(2026, 3, 4, 9, 30, 0, 5, timezone(timedelta(hours=1))), "2026-03-04T08:30:00.000005Z"),
            (dict[int, bool | None], {-1: False, 2: None}, {"-1": False, "2": None}),
            (dict[str, Cash | Card], {"a": Cash()}, {"a": {"Cash": {}}}),
            (Cash | Card | None, Card("7"), {"Card": {"number": "7"}}),
            (tuple[int, ...], (1, 2), [1, 2]),
            (set[NewType("Id", int)], {1}, [1]),
        ):
            with self.subTest(value):
                self.assertEqual(to_json(value, annotation), text)
                self.assertEqual(from_json(text, annotation), value)

    def test_replies_are_read_as_a_node_writes_them(self):
        self.assertEqual(from_json("18446744073709551615", int), 2**64 - 1)
        self.assertEqual(from_json(["DarkGreen", 1], list[Color]), [Color.DARK_GREEN] * 2)
        self.assertEqual(from_json("9999-12-31T23:59:59.999999999Z", datetime), datetime.max.replace(tzinfo=UTC))
        self.assertEqual(from_json(["1.500s", 1.5], list[timedelta]), [timedelta(seconds=1.5)] * 2)
        self.assertTrue(math.isnan(from_json("NaN", float)))
        self.assertEqual(from_json({"requestId": "7", "newer": 1, "parts": [{}]}, Order), Order(7, parts=[Order()]))

    def test_a_member_that_is_a_string_or_a_number_is_sent_as_that_unless_its_enum_is_the_annotation(self):
        for annotation, value, text in (
            (str, Language.GERMAN, "de"),
            (int | None, Priority.HIGH, 7),
            (dict, {Language.GERMAN: [Priority.HIGH], Priority.HIGH: Color.RED}, {"de": [7], "7": "RED"}),
            (Language | None, Language.GERMAN, "GERMAN"),
            (dict[Priority, list[Language]], {Priority.HIGH: [Language.GERMAN]}, {"HIGH": ["GERMAN"]}),
        ):
            with self.subTest(annotation):
                self.assertEqual(repr(to_json(value, annotation)), repr(text))

    def test_such_a_member_names_the_same_grain_and_call_as_its_value(self):
        call = Service("localhost")._call("page", Language.GERMAN, "Show", None, {"idempotency_key": Language.GERMAN}, is_tell=False)

        self.assertEqual((call.path, call.idempotency_key), ("page/de/Show", "de"))

    def test_a_datetime_for_a_date_keeps_its_own_day(self):
        self.assertEqual(to_json(datetime(2026, 3, 4, 0, 30, tzinfo=timezone(timedelta(hours=1))), date), "2026-03-04")

    def test_values_that_would_arrive_as_others_are_refused(self):
        self.assertRaisesRegex(TypeError, "^number: a bytes is no str", to_json, Card(b"1234"))
        self.assertRaisesRegex(TypeError, "a str is no bytes", to_json, "text", bytes)
        self.assertRaisesRegex(ValueError, "^counts: two keys become '1'", to_json, {"counts": {1: 2, "1": 3}})
        self.assertRaisesRegex(TypeError, "None cannot be a key", to_json, {None: 1})

    def test_a_value_without_json_is_refused_with_its_field(self):
        naive = Order(parts=[Order(at=datetime(2026, 3, 4))])

        self.assertRaisesRegex(ValueError, r"^parts\[0\]\.at: .* has no time zone", to_json, naive)
        self.assertRaisesRegex(TypeError, "^price: a Decimal", to_json, {"price": Decimal(1)})

    def test_json_that_does_not_fit_is_refused_with_its_field(self):
        for text, why in (
            ({"request_id": 1.5}, "request_id: 1.5 is no int"),
            ({"request_id": True}, "request_id: True is no int"),
            ({"request_id": None}, "request_id: None is no int"),
            ({"at": "2026-03-04T09:30:00"}, "at: .* is no datetime"),
            ({"payments": [{"Coupon": {}}]}, r"payments\[0\]: .* names none of Cash, Card"),
            ({"payments": [{"Card": {}}]}, r"payments\[0\].Card.number: the field is missing"),
            ({"parts": {}}, "parts: {} is no list"),
        ):
            self.assertRaisesRegex(ValueError, why, from_json, text, Order)

    def test_events_may_be_split_at_any_byte(self):
        stream = 'retry: 1000\n\n:\n\ndata: {"topic":"t","value":"ä\u2028b"}\r\n\r\nevent: lost\ndata: {}\n\ndata: {"to'.encode()
        parser = EventParser(str)

        events = [event for byte in stream for event in parser.feed(bytes([byte]))]

        self.assertEqual(events, [quern.Event("t", "ä\u2028b"), quern.Lost()])

    def test_pip_has_installed_the_package_with_its_types(self):
        folder = pathlib.Path(quern.__file__).parent

        self.assertTrue(folder.is_relative_to(sys.prefix))
        self.assertTrue((folder / "py.typed").exists())


if __name__ == "__main__":
    unittest.main()
