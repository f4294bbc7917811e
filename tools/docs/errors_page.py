"""Makes docs/reference/errors.md. The headers say which codes and reasons exist; advice.toml says what to do about each."""

import re
import tomllib
from collections.abc import Iterable

import comments
import declarations
import tree

STATUS = "runtime/include/quern/runtime/status.h"
TELL_RESULT = "runtime/include/quern/runtime/tell_result.h"
DEAD_LETTER = "runtime/include/quern/runtime/dead_letter.h"
DEAD_LETTER_TEXTS = "runtime/src/cell/dead_letters.cc"
ADVICE = "tools/docs/advice.toml"

PAGE = """\
# Errors and what to do about them

<!-- tools/docs/reference.py writes this page from the headers and tools/docs/advice.toml. -->

A call that can fail returns a `quern::Status` or a `quern::StatusOr<T>` ([status.h](../../{status})). It has three parts:

- `code()` says what kind of failure it is. Branch on it.
- `quern::ReasonOf(status)` says more where the code is too coarse. Most errors have `Reason::kNone`.
- `message()` is for people. It says what was tried, on what, and why that failed. Do not parse it.

An error that your handler returns reaches the asker with your code. The [API reference](api.md) lists the codes of each call,
and [Troubleshooting](../operate/troubleshooting.md) goes by symptom. The HTTP port
[maps the codes to statuses](../use/http.md#calls).

## Codes

In C++, NOT_FOUND is `absl::StatusCode::kNotFound`, and `absl::IsNotFound(status)` tests for it.

| Code | Meaning | What to do |
| --- | --- | --- |
{codes}

## Reasons

The first column has the `Reason`, the name that `ReasonName()` returns for it, and the code that it comes with.

| Reason | Meaning | What to do |
| --- | --- | --- |
{reasons}

## Results of a tell

`Tell()` never waits. It returns a [`TellResult`](../../{tell_result}).

| `TellResult` | Meaning | What to do |
| --- | --- | --- |
{results}

## Dead letters

A message that was not handled is a [dead letter](../../{dead_letter}). The log shows its reason with this advice, and
`System::RecentDeadLetters()` returns the latest ones.

| `DeadLetterReason`, and its name in the log | Meaning | What to do |
| --- | --- | --- |
{dead_letters}
"""


def _enumerators(files: tree.Files, path: str, enum: str) -> dict[str, str]:
    """Returns the comment of each enumerator."""
    return {member.name: member.trailing for scope, member in declarations.walk(declarations.parse(path, files[path]).members)
            if scope[-1:] == (enum,) and member.code}


def _codes(files: tree.Files) -> dict[str, str]:
    """Returns the codes that status.h explains, and without a meaning those that other public headers list."""
    listed = re.compile(rf"^ *//   ({comments.STATUS_CODE.pattern})  +(.*)", re.MULTILINE)
    others = {code for path in filter(tree.is_public_header, files) for code, _ in listed.findall(files[path])
              if not code.startswith("QUERN_")}
    codes = dict(listed.findall(files[STATUS]))
    return codes | dict.fromkeys(sorted(others - set(codes)), "")


def _advice(files: tree.Files, table: str, names: Iterable[str]) -> dict[str, dict[str, str]]:
    advice: dict[str, dict[str, str]] = tomllib.loads(files[ADVICE]).get(table, {})
    for name in names:
        if not advice.get(name, {}).get("do"):
            raise tree.DocsError(f'{ADVICE}: {name} has no advice; add [{table}.{name}] with do = ".."')
    for name in advice.keys() - set(names):
        raise tree.DocsError(f"{ADVICE}: no public header has {name} any more; delete [{table}.{name}]")
    return advice


def _meaning(table: str, name: str, advice: dict[str, str], from_header: str = "") -> str:
    if not from_header and not advice.get("means"):
        raise tree.DocsError(f'{ADVICE}: {name} has no meaning; add means = ".." to [{table}.{name}]')
    return f"{from_header} {advice.get('means', '')}"


def _rows(rows: Iterable[tuple[str, ...]]) -> str:
    return "\n".join("| " + " | ".join(" ".join(cell.split()) for cell in row) + " |" for row in rows)


def _snake_case(enumerator: str) -> str:
    return re.sub(r"(?<=.)[A-Z]", r"_\g<0>", enumerator[1:]).lower()


def _dead_letters(files: tree.Files) -> list[tuple[str, ...]]:
    """Takes the advice from the runtime, so that the page and the log agree."""
    texts = {name: "".join(re.findall(r'"(.*?)"', literals))
             for name, literals in re.findall(r'\{"(\w+)",((?:\s*"[^"]*")+)\}', files[DEAD_LETTER_TEXTS])}
    rows: list[tuple[str, ...]] = []
    for name, meaning in _enumerators(files, DEAD_LETTER, "DeadLetterReason").items():
        if _snake_case(name) not in texts:
            raise tree.DocsError(f"{DEAD_LETTER_TEXTS}: {name} has no advice")
        rows.append((f"`{name}`<br>`{_snake_case(name)}`", meaning, texts[_snake_case(name)]))
    return rows


def make(files: tree.Files) -> str:
    codes = _codes(files)
    reasons = {name: code for name, code in _enumerators(files, STATUS, "Reason").items() if name != "kNone"}
    results = _enumerators(files, TELL_RESULT, "TellResult")
    for_codes, for_reasons = _advice(files, "code", codes), _advice(files, "reason", reasons)
    for_results = _advice(files, "tell", results)
    return PAGE.format(
        status=STATUS, tell_result=TELL_RESULT, dead_letter=DEAD_LETTER,
        codes=_rows((code, _meaning("code", code, for_codes[code], text), for_codes[code]["do"]) for code, text in codes.items()),
        reasons=_rows((f"`{name}`<br>`{_snake_case(name)}`<br>{code}", _meaning("reason", name, for_reasons[name]),
                       for_reasons[name]["do"]) for name, code in reasons.items()),
        results=_rows((f"`{name}`", text, for_results[name]["do"]) for name, text in results.items()),
        dead_letters=_rows(_dead_letters(files)))
