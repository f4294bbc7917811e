"""Computes the constants of the headers of limits, and writes their values as people do: "16 MiB", "5 s"."""

import ast
import math
import operator
import re
from collections.abc import Callable

SECOND = 10**9  # a duration is a number of nanoseconds
CHRONO_UNITS = {"nanoseconds": 1, "microseconds": 10**3, "milliseconds": 10**6, "seconds": SECOND, "minutes": 60 * SECOND,
                "hours": 3600 * SECOND}
TIME_UNITS = (("years", 365 * 86400 * SECOND), ("days", 86400 * SECOND), ("h", 3600 * SECOND), ("min", 60 * SECOND),
              ("s", SECOND), ("ms", 10**6), ("µs", 10**3), ("ns", 1))
BYTE_UNITS = (("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10))
OPERATORS: dict[type, Callable[[int, int], int]] = {
    ast.Add: operator.add, ast.Sub: operator.sub, ast.Mult: operator.mul, ast.Div: operator.floordiv, ast.LShift: operator.lshift}
NEVER = 2**63 - 1

CONSTANT = re.compile(r"(?:inline |static )*constexpr (?P<type>[\w:]+) (?P<name>k\w+)(?: = (?P<value>.+)|(?P<direct>[({].*[)}]));")


def _compute(node: ast.expr, known: dict[str, int]) -> int:
    match node:
        case ast.Constant(int(value)):
            return value
        case ast.Name(name) if name in known:
            return known[name]
        case ast.BinOp(left, sign, right) if type(sign) in OPERATORS:
            return OPERATORS[type(sign)](_compute(left, known), _compute(right, known))
        case ast.Call(ast.Name(unit), [count]) if unit in CHRONO_UNITS:
            return CHRONO_UNITS[unit] * _compute(count, known)
    raise ValueError(f"cannot compute {ast.unparse(node)}")


def compute(expression: str, known: dict[str, int]) -> int:
    """Returns the value of integer arithmetic in C++ over numbers, durations and `known` constants. Raises ValueError."""
    text = expression.replace("Duration::max()", str(NEVER)).replace("'", "").replace("{", "(").replace("}", ")")
    text = text.replace("UINT32_MAX", str(2**32 - 1))
    text = re.sub(r"\b(?:\w+::)+|\b(?:size_t|u?int\d+_t)\b", "", text)
    text = re.sub(r"(?<=\d)[uUlL]+\b", "", text)
    try:
        return _compute(ast.parse(text.strip(), mode="eval").body, known)
    except SyntaxError:
        raise ValueError(f"cannot compute {expression}") from None


def duration(nanoseconds: int) -> str:
    if nanoseconds == NEVER:
        return "never"
    unit, size = next((unit, size) for unit, size in TIME_UNITS if nanoseconds % size == 0)
    count = nanoseconds // size
    return f"{count:,} {unit.removesuffix('s') if count == 1 and len(unit) > 3 else unit}" if count else "0 s"


def size(count: int) -> str:
    for unit, factor in BYTE_UNITS:
        if count and math.gcd(count, factor) == factor:
            return f"{count // factor:,} {unit}"
    return f"{count:,} bytes"


def readable(code: str, known: dict[str, int]) -> str:
    """Returns the value of the constant that `code` defines, and adds it to `known`. Raises ValueError.

    The type says whether it is a duration; the name says whether it counts bytes or milliseconds.
    """
    constant = CONSTANT.fullmatch(code)
    if constant is None:
        raise ValueError("cannot read this constant")
    name, expression = constant["name"], constant["value"] or constant["direct"]
    if fields := re.findall(r"\.(\w+) = ([^,}]+)", expression):
        return ", ".join(f"{field}: {compute(value, known):,}" for field, value in fields)
    unit = constant["type"].removeprefix("std::chrono::")
    value = known[name] = compute(expression, known) * (CHRONO_UNITS.get(unit, 1) if "chrono" not in expression else 1)
    if unit in CHRONO_UNITS or unit.endswith("Duration"):
        return duration(value)
    if name.endswith("Ms"):
        return duration(value * CHRONO_UNITS["milliseconds"])
    is_size = "Bytes" in name or (re.search("Memory|Backlog", name) and "<<" in expression)
    return size(value) if is_size else f"{value:,}"
