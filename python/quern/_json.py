"""Converts between Python's values and the JSON of the HTTP port, by type annotations."""

import base64
import dataclasses
import enum
import functools
import math
import re
from collections import abc
from datetime import UTC, date, datetime, timedelta
from typing import Any, Union, get_args, get_origin, get_type_hints

_TIME = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)")
_DURATION = re.compile(r"(-?)(\d+)(?:\.(\d+))?s")


def to_json(value: object, annotation: Any = Any) -> Any:
    """Returns what json.dumps() takes. Raises TypeError or ValueError with the path of the field."""
    return _write(value, annotation, "")


def from_json(value: Any, annotation: Any) -> Any:
    """Converts what json.loads() returns. Raises TypeError or ValueError with the path of the field."""
    return _read(value, annotation, "")


def _at(path: str, why: str) -> str:
    return f"{path.removeprefix('.')}: {why}" if path else why


def _loose(name: str) -> str:
    """Returns a name as the node compares it: requestId is request_id, and PAID is Paid."""
    return name.replace("_", "").replace("-", "").lower()


@functools.lru_cache(maxsize=1024)
def _fields(cls: Any) -> list[tuple[dataclasses.Field[Any], Any]]:
    hints = get_type_hints(cls)
    return [(field, hints[field.name]) for field in dataclasses.fields(cls)]


def _alternatives(annotation: Any) -> list[Any]:
    """Returns the types of a Union except None, or else the one type."""
    choices = get_args(annotation) if get_origin(annotation) is Union else (annotation,)
    return [getattr(choice, "__supertype__", choice) for choice in choices if choice is not type(None)]


def _element(annotation: Any, index: int) -> Any:
    """Returns the type of an element of a list, set or tuple."""
    arguments = get_args(annotation)
    if get_origin(annotation) is not tuple or ... in arguments:
        index = 0
    return arguments[index] if index < len(arguments) else Any


def _write(value: Any, annotation: Any, path: str) -> Any:
    if value is None:
        return None
    choices = _alternatives(annotation)
    annotation = choices[0] if len(choices) == 1 else Any
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        cls: Any = type(value)
        fields = {field.name: _write(getattr(value, field.name), hint, f"{path}.{field.name}") for field, hint in _fields(cls)}
        return {cls.__name__: fields} if len(choices) > 1 else fields
    if isinstance(value, abc.Mapping):
        return _write_mapping(value, annotation, path)
    if isinstance(value, (list, tuple, abc.Set)):
        return [_write(item, _element(annotation, i), f"{path}[{i}]") for i, item in enumerate(value)]
    return _write_scalar(value, choices, path)


def _write_mapping(value: abc.Mapping[Any, Any], annotation: Any, path: str) -> dict[str, Any]:
    arguments = get_args(annotation) or (Any,)
    written: dict[str, Any] = {}
    for key, item in value.items():
        name = _write(key, arguments[0], path)
        if not isinstance(name, (str, int, float)):
            raise TypeError(_at(path, f"{key!r} cannot be a key: convert it to a string or an integer"))
        if (name := text_of(name)) in written:
            raise ValueError(_at(path, f"two keys become {name!r}"))
        written[name] = _write(item, arguments[-1], f"{path}.{name}")
    return written


def text_of(value: object) -> str:
    """Returns the text of a string, a number or a UUID. str() would return the name of an enum member that is one."""
    value = value.value if isinstance(value, enum.Enum) else value
    return str.__str__(value) if isinstance(value, str) else str(value)


def _write_scalar(value: object, choices: list[Any], path: str) -> Any:
    if isinstance(value, enum.Enum):
        # An annotation with the enum itself stands for an enum of C++, whose numbers may differ.
        is_plain_value = isinstance(value, (str, int, float)) and type(value) not in choices
        return _write_scalar(value.value, [], path) if is_plain_value or isinstance(value, enum.Flag) else value.name
    if (choices == [bytes] and isinstance(value, str)) or (choices == [str] and isinstance(value, (bytes, bytearray, memoryview))):
        raise TypeError(_at(path, f"a {type(value).__name__} is no {choices[0].__name__}: call encode() or decode()"))
    if choices == [date] and isinstance(value, datetime):
        value = value.date()  # its day in UTC may be another
    if isinstance(value, float) and not math.isfinite(value):
        return "NaN" if math.isnan(value) else "Infinity" if value > 0 else "-Infinity"
    if isinstance(value, (int, float, str)):
        return value
    if isinstance(value, (bytes, bytearray, memoryview)):
        return base64.b64encode(value).decode()
    if isinstance(value, date) and not isinstance(value, datetime):
        return value.isoformat()
    if isinstance(value, datetime):
        if value.utcoffset() is None:
            raise ValueError(_at(path, f"{value} has no time zone: give it one, as datetime.now(timezone.utc) does"))
        return value.astimezone(UTC).isoformat().replace("+00:00", "Z")
    if isinstance(value, timedelta):
        seconds, micros = divmod(abs(value) // timedelta(microseconds=1), 1_000_000)
        return f"{'-' if value < timedelta() else ''}{seconds}.{micros:06}".rstrip("0").rstrip(".") + "s"
    raise TypeError(_at(path, f"a {type(value).__name__} has no JSON: convert it to a string, a number or a dataclass"))


def _read(value: Any, annotation: Any, path: str) -> Any:
    choices = _alternatives(annotation)
    if Any in choices or object in choices or (value is None and type(None) in (annotation, *get_args(annotation))):
        return value
    if len(choices) != 1:
        return _read_variant(value, choices, path)
    annotation = choices[0]
    cls = get_origin(annotation) or annotation
    if dataclasses.is_dataclass(cls):
        if isinstance(value, dict):
            return _read_dataclass(value, cls, path)
    elif cls in (dict, abc.Mapping):
        if isinstance(value, dict):
            key_type, item_type = get_args(annotation) or (Any, Any)
            return {_read(key, key_type, path): _read(item, item_type, f"{path}.{key}") for key, item in value.items()}
    elif cls in (list, set, frozenset, tuple, abc.Sequence):
        if isinstance(value, list):
            items = [_read(item, _element(annotation, i), f"{path}[{i}]") for i, item in enumerate(value)]
            return items if cls is abc.Sequence else cls(items)
    else:
        try:
            if (scalar := _read_scalar(value, cls, path)) is not None:
                return scalar
        except (ValueError, OverflowError):
            pass
    raise ValueError(_at(path, f"{value!r:.60} is no {getattr(cls, '__name__', cls)}"))


def _read_variant(value: Any, choices: list[Any], path: str) -> Any:
    by_name = {_loose(choice.__name__): choice for choice in choices if isinstance(choice, type)}
    if isinstance(value, dict) and len(value) == 1:
        [(name, inner)] = value.items()
        if _loose(name) in by_name:
            return _read(inner, by_name[_loose(name)], f"{path}.{name}")
    raise ValueError(_at(path, f"{value!r:.60} names none of {', '.join(choice.__name__ for choice in by_name.values())}"))


def _read_dataclass(value: dict[str, Any], cls: Any, path: str) -> Any:
    names = {_loose(name): name for name in value}
    arguments = {}
    for field, hint in _fields(cls):
        name = field.name if field.name in value else names.get(_loose(field.name))
        if not field.init:
            continue
        if name is not None:
            arguments[field.name] = _read(value[name], hint, f"{path}.{field.name}")
        elif field.default is dataclasses.MISSING and field.default_factory is dataclasses.MISSING:
            raise ValueError(_at(f"{path}.{field.name}", f"the field is missing, and {cls.__name__} has no default for it"))
    return cls(**arguments)


def _micros(fraction: str | None) -> int:
    return int((fraction or "")[:6].ljust(6, "0"))


def _read_scalar(value: Any, cls: Any, path: str) -> Any:
    """Returns None or raises ValueError if the value does not fit."""
    is_text, is_number = isinstance(value, str), type(value) in (int, float)
    if cls in (bool, str):
        return value if isinstance(value, cls) else None
    if cls is int:
        return int(value) if is_text or type(value) is int else None
    if cls is float:
        return float(value) if is_number or value in ("NaN", "Infinity", "-Infinity") else None
    if cls is bytes:
        return base64.b64decode(value, validate=True) if is_text else None
    # Times and durations that C++ counts in floating point are numbers of seconds.
    if cls is date:
        return (date.min if value == "0000-00-00" else date.fromisoformat(value[:10])) if is_text else None
    if cls is datetime:
        if is_text and _TIME.fullmatch(value):
            return datetime.fromisoformat(value)
        return datetime.fromtimestamp(value, UTC) if is_number else None
    if cls is timedelta:
        if is_text and (span := _DURATION.fullmatch(value)):
            return timedelta(seconds=int(span[2]), microseconds=_micros(span[3])) * (-1 if span[1] else 1)
        return timedelta(seconds=value) if is_number else None
    if isinstance(cls, type) and issubclass(cls, enum.Enum):
        members = cls.__members__
        named = [member for name, member in members.items() if is_text and _loose(name) == _loose(value)]
        if named:
            return members.get(value, named[0])
        return cls(int(value) if is_text and value.lstrip("-").isdigit() else value)
    raise TypeError(_at(path, f"JSON cannot be converted to {cls!r}"))
