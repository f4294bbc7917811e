"""Translates the plain text of a comment into Doxygen's markup.

A comment consists of paragraphs, lists whose items begin with "- ", and blocks that are indented. Such a block is a table if
each row has two columns, as a list of failure codes does; else it is an example if it looks like C++; else it is shown as it
is. No character of the text has a meaning for Doxygen, except that `backticks` mark code.
"""

import itertools
import re
import textwrap

TERM = re.compile(r"(\S(?:\S| (?! ))*) {2,}(\S.*)")  # two columns, at least two spaces apart
STATUS_CODE = re.compile(r"[A-Z]+(?:_[A-Z]+)+|UNAVAILABLE|ABORTED|CANCELLED|UNKNOWN|INTERNAL|UNIMPLEMENTED")
SENTENCE_END = re.compile(r"(?<!\.)(?<!\be\.g)(?<!\bi\.e)\.(?= [A-Z`\"]|$)")


def escape(text: str) -> str:
    """Returns one line of prose in which Doxygen finds no command, and links the names that it knows.

    The name of a page, such as docs/use/wire.md, becomes a link to that page of the site.
    """
    text = re.sub(r"""[\\@&$#<>%"]""", r"\\\g<0>", text)
    text = re.sub(r"-{2,3}", r"\\\g<0>", text)
    text = re.sub(r"(?<!\w)::", r"\\::", text)
    text = text.replace("*/", "*&zwj;/").replace("/*", "/&zwj;*")
    text = re.sub(r"\b(?=(?:https?|ftps?|file|news|ircs?)://)(\w+):", r"\1&zwj;:", text)  # an example, not a link
    text = re.sub(r"\b((?:docs|runtime)/[\w/-]+|ARCHITECTURE)\.md\b", r'<a href="../\1.html">\g<0></a>', text)
    return re.sub(r"`([^`]+)`", r"<code>\1</code>", text)


def first_sentence(lines: list[str]) -> str:
    """Returns the beginning of the first paragraph, as plain text."""
    text = " ".join(itertools.takewhile(lambda line: line and not line.startswith((" ", "- ")), lines))
    end = SENTENCE_END.search(text)
    return text[:end.end()] if end else text


def terms(lines: list[str]) -> list[tuple[str, str]]:
    """Returns the rows of a block with two columns, or nothing if it is another kind of block."""
    rows: list[tuple[str, str]] = []
    column = 0
    for line in lines:
        row = TERM.fullmatch(line)
        if rows and len(line) - len(line.lstrip()) == column:
            rows[-1] = (rows[-1][0], f"{rows[-1][1]} {line.strip()}")
        elif row and not row[2].startswith("//") and "  " not in row[2] and column in (0, row.start(2)):
            rows.append((row[1], row[2]))
            column = row.start(2)
        else:
            return []
    return rows


def _bullets(lines: list[str]) -> str:
    items = re.split(r"^- ", "\n".join(lines), flags=re.MULTILINE)[1:]
    return "<ul>\n" + "".join(f"<li>{escape(' '.join(item.split()))}</li>\n" for item in items) + "</ul>"


def _table(rows: list[tuple[str, str]]) -> str:
    head = "<tr><th>Code</th><th>Cause</th></tr>\n" if STATUS_CODE.fullmatch(rows[0][0]) else ""
    body = "".join(f"<tr><td><code>{escape(term)}</code></td><td>{escape(text)}</td></tr>\n" for term, text in rows)
    return f'<table class="terms">\n{head}{body}</table>'


def _is_cxx(lines: list[str]) -> bool:
    return any(re.search(r"(?:[;{]|\})(?:\s+//.*)?$|^#(?:include|if)", line) for line in lines)


def _indented(lines: list[str]) -> list[str]:
    """Translates indented lines. Empty lines separate tables from examples, and stay within an example."""
    parts: list[str] = []
    example: list[str] = []

    def end_example() -> None:
        text = "\n".join(example).strip("\n")
        if text:
            parts.append(f"\\code{{.cpp}}\n{text}\n\\endcode" if _is_cxx(example) else f"\\verbatim\n{text}\n\\endverbatim")
        example.clear()

    for piece in textwrap.dedent("\n".join(lines)).strip("\n").split("\n\n"):
        block = piece.split("\n")
        rows = terms(block)
        if rows or block[0].startswith("- "):
            end_example()
            parts.append(_table(rows) if rows else _bullets(block))
        else:
            example += [*block, ""]
    end_example()
    return parts


def markup(lines: list[str]) -> list[str]:
    """Returns the blocks of a comment in Doxygen's markup."""
    parts: list[str] = []
    text = "\n".join(lines) + "\n"
    for block in re.finditer(r"(?P<list>(?:- .*\n(?:  .*\n)*)+)|(?P<indented>(?: .*\n+)+)|(?:(?!- )\S.*\n)+", text):
        content = block.group().strip("\n").split("\n")
        if block["list"]:
            parts.append(_bullets(content))
        elif block["indented"]:
            parts += _indented(content)
        else:
            parts.append(escape(" ".join(content)))
    return parts


def doxygen(lines: list[str], command: str = "") -> str:
    """Returns a whole comment for Doxygen. Its first sentence is the brief description."""
    parts = markup(lines)
    brief = escape(first_sentence(lines))
    if brief and parts[0].startswith(brief) and brief.count("`") == 0:
        parts[:1] = [f"\\brief {brief}", parts[0][len(brief):].strip()]
    text = "\n\n".join(part for part in (command, *parts) if part)
    return "".join(f"/// {line}".rstrip() + "\n" for line in text.split("\n"))
