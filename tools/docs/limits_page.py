"""Makes the pages of limits and of all constants from the headers that are named limits.h or *_limits.h."""

import re
import tomllib
from dataclasses import dataclass

import comments
import constants
import declarations
import tree
from declarations import Declaration

MODULES = {"runtime": "Actors and grains", "remoting": "Messages between nodes", "gossip": "Gossip", "cluster": "Clusters",
           "channel": "Channels", "durable": "Delivery, schedules and the outbox",
           "datacenter": "Datacenters", "web": "Admin port and HTTP port", "admin": "Export of spans", "node": "Nodes",
           "tools": "The program quern"}
CAPTION_WORDS_MAX = 4  # a comment that begins with so short a sentence, such as "Frames.", is the caption of a table
SHARED_ROW_MAX = 3  # so many constants under one comment share a row, if none has a comment of its own

INTRODUCTION = """\
# Constants

This page lists the named bounds of queues, tables, retries and frames by header. A constant that initialises an
option names that option in its row. [Limits](limits.md) has those that programs meet most often.
"""

SELECTION = "tools/docs/limits.toml"
SELECTION_INTRODUCTION = """\
# Limits

<!-- tools/docs/reference.py writes this page from the headers and tools/docs/limits.toml. -->

These are the limits that programs meet most often. The page *Constants* of the built manual (`./dev docs`) has more. The
[size of a state](../use/state-stores.md#the-size-of-a-state) depends on its store. Mailboxes have no bound unless you
[set one](../guide/overload.md), and the number of stored records has none.
"""


@dataclass
class Row:
    names: list[str]
    values: list[str]
    meaning: str


def _module(path: str) -> str:
    """Returns "channel" for a file in cluster/channel/src, and "cluster" for one in cluster/src."""
    top, below = path.split("/")[:2]
    return below if below in MODULES else top


def is_limits_header(path: str) -> bool:
    return bool(re.search(r"[/_]limits\.h$", path)) and path.split("/")[0] not in ("samples", "tests", "bench")


def _prose(text: str) -> str:
    text = re.sub(r"(?<![`\w:])(?:\w+::)*(?:k[A-Z]\w+|\w+::\w+)(?:\(\))?(?![`\w])", r"`\g<0>`", text)
    return text.replace("|", "\\|").replace("<", "&lt;")


def _options(files: tree.Files) -> dict[tuple[str, str], list[str]]:
    """Returns the options by their module and the constant that is their default."""
    found: dict[tuple[str, str], list[str]] = {}
    for path in sorted(filter(tree.is_public_header, files)):
        for scope, member in declarations.walk(declarations.parse(path, files[path]).members):
            default = re.fullmatch(r"[\w:]+ ([a-z]\w*[a-z]) = (?:\w+::)*(k\w+);", member.flat)
            if default and "internal" not in scope:
                found.setdefault((_module(path), default[2]), []).append(f"`{scope[-1]}::{default[1]}`")
    return found


def _groups(members: list[Declaration]) -> list[list[Declaration]]:
    """Returns the constants in runs: each begins with a comment or after an empty line."""
    groups: list[list[Declaration]] = []
    begins = True
    for member in members:
        begins = begins or member.after_gap or bool(member.comment)
        if re.search(r"\bconstexpr\b", member.flat) and not member.kind:
            groups += [[]] if begins else []
            groups[-1].append(member)
            begins = False
    return groups


def _table(rows: list[Row]) -> str:
    lines = [f"| {'<br>'.join(f'`{name}`' for name in row.names)} | {'<br>'.join(row.values)} | {row.meaning} |" for row in rows]
    return "\n| Constant | Value | Meaning |\n| --- | --- | --- |\n" + "\n".join(lines).replace("|  |", "| |") + "\n" if rows else ""


def _row(path: str, member: Declaration, known: dict[str, int], options: list[str]) -> Row:
    try:
        value = constants.readable(member.flat, known)
    except ValueError as error:
        raise tree.DocsError(f"{path}:{member.line}: {error}; tools/docs/constants.py says what it can read") from None
    notes = [_prose(member.trailing)] if member.trailing else []
    return Row([member.name], [value], "; ".join(notes + ([f"default of {', '.join(options)}"] if options else [])))


def _section(path: str, header: declarations.Header, known: dict[str, int], options: dict[tuple[str, str], list[str]]) -> str:
    found = [(scope, member) for scope, member in declarations.walk(header.members) if not member.kind]
    namespace = next(("::".join(scope) for scope, member in found if "constexpr" in member.code), "quern")
    summary = " ".join(header.banner[:(header.banner + [""]).index("")]).replace(" Constants only.", "")
    where = f"in the namespace `{namespace}`" if tree.is_public_header(path) else "which programs do not include"
    text = f"\n### {tree.include_name(path)}\n\n{_prose(summary)} From [{path.rsplit('/')[-1]}](../../{path}), {where}.\n"
    rows: list[Row] = []
    for group in _groups([member for _, member in found]):
        own = [_row(path, member, known, options.get((_module(path), member.name), [])) for member in group]
        comment = _prose(" ".join(group[0].comment))
        if len(own) > 1 and comment and len(comments.first_sentence([comment]).split()) <= CAPTION_WORDS_MAX:
            text += f"{_table(rows)}\n{comment}\n{_table(own)}"
            rows = []
        elif comment and len(own) <= SHARED_ROW_MAX and not any(row.meaning for row in own):
            rows.append(Row([row.names[0] for row in own], [row.values[0] for row in own], comment))
        else:
            own[0].meaning = f"{comment} ({own[0].meaning})" if comment and own[0].meaning else comment or own[0].meaning
            rows += own
    return text + _table(rows)


def _headers(files: tree.Files) -> dict[str, list[str]]:
    """Returns the headers of limits by module, in the order of the page."""
    headers = sorted(filter(is_limits_header, files), key=lambda path: (not tree.is_public_header(path), len(path), path))
    modules = [*MODULES, *sorted(map(_module, headers))]
    return {module: own for module in modules if (own := [path for path in headers if _module(path) == module])}


def make(files: tree.Files) -> str:
    options = _options(files)
    text = INTRODUCTION
    known: dict[str, int] = {}  # a later constant of the same name hides the earlier one, as an inner namespace does
    for module, own in _headers(files).items():
        text += f"\n## {MODULES.get(module, module.capitalize())}\n"
        text += "".join(_section(path, declarations.parse(path, files[path]), known, options) for path in own)
    return text


def _values(files: tree.Files) -> dict[tuple[str, str], str]:
    """Returns the value of each constant, by the name of its header and its own."""
    known: dict[str, int] = {}
    values = {}
    for path in (path for own in _headers(files).values() for path in own):
        members = [member for _, member in declarations.walk(declarations.parse(path, files[path]).members)]
        for member in (member for group in _groups(members) for member in group):
            values[tree.include_name(path), member.name] = _row(path, member, known, []).values[0]
    return values


def _value_beside_its_feature(files: tree.Files, header: str, name: str) -> str | None:
    """Returns the value of a constant, or the default of "Struct::field", in a header other than one of limits."""
    for path in (path for path in files if tree.include_name(path) == header):
        for scope, member in declarations.walk(declarations.parse(path, files[path]).members):
            if member.name == name and not member.kind:
                return _row(path, member, {}, []).values[0]
            field = re.fullmatch(r"([\w:]+) (\w+) = (.+);", member.flat)
            if field and scope and name == f"{scope[-1]}::{field[2]}":  # the name of a constant gives its unit
                return constants.readable(f"constexpr {field[1]} k{field[2].title()} = {field[3]};", {})
    return None


def make_selection(files: tree.Files) -> str:
    values = _values(files)
    text = SELECTION_INTRODUCTION
    for heading, headers in tomllib.loads(files[SELECTION]).items():
        text += f"\n## {heading}\n\n| Limit | Value |\n| --- | --- |\n"
        for header, rows in headers.items():
            for name, meaning in rows.items():
                value = values.get((header, name)) or _value_beside_its_feature(files, header, name)
                if value is None:
                    raise tree.DocsError(f"{SELECTION}: {header} has no {name}; correct or delete that row")
                text += f"| {meaning} | {value} |\n"
    return text
