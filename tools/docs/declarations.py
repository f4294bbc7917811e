"""Splits a header into declarations, each with the comments that belong to it.

This is no parser of C++. It counts brackets and relies on clang-format: a declaration begins on a line of its own, and the
brace that opens a namespace, a class or an enum ends its line.
"""

import re
from dataclasses import dataclass, field

from tree import DocsError

COMMENT_OR_LITERAL = re.compile(r"""//.*|/\*.*?\*/|"(?:\\.|[^"\\])*"|(?<!\w)'(?:\\.|[^'\\])+'""")
SCOPE = re.compile(r"(?:^|>\s|\)\s)(?:inline )?(namespace|class|struct|enum)(?: class)?"
                   r"(?: (?:\[\[\w+\]\]|ABSL_\w+|alignas\(\w+\)))* ([\w:]+)[^;{=]*\{$")
ACCESS = ("public:", "protected:", "private:")


@dataclass
class Declaration:
    """A declaration, a label such as `public:`, a directive of the preprocessor, or a comment that stands alone."""

    line: int
    code: str = ""  # without comments; of a scope, the head with its opening brace
    comment: list[str] = field(default_factory=list)  # the lines above it, without "// "
    trailing: str = ""  # the comment behind it
    after_gap: bool = False  # it begins a paragraph of the header
    kind: str = ""  # of a scope: namespace, class, struct or enum
    scope_name: str = ""
    members: list[Declaration] = field(default_factory=list)

    @property
    def flat(self) -> str:
        """Returns the code as one line."""
        return " ".join(self.code.split())

    @property
    def signature(self) -> str:
        """Returns the code without attributes and template arguments, up to an initialiser or a body."""
        text = re.sub(r"\bABSL_\w+\([^()]*\)|\[\[.*?\]\]", "", _blank(self.flat))
        text = re.sub(r"\boperator\s*(?:\(\)|[^\w\s(]+)", "operator", text)
        text = _without(r"<[^<>]*>", text)
        text = re.sub(r"\brequires\s*\((?:[^()]|\([^()]*\))*\)", "", text)
        return re.split(r"[={;]", text)[0].strip()

    @property
    def is_function(self) -> bool:
        return not self.kind and "(" in self.signature

    @property
    def name(self) -> str:
        if self.kind:
            return self.scope_name
        words = re.findall(r"~?\w+", re.split(r"[(\[]", self.signature)[0])
        return words[-1] if words else ""


@dataclass
class Header:
    banner: list[str]
    members: list[Declaration]


def _without(pattern: str, text: str) -> str:
    """Removes the matches of `pattern`, and those that appear by that."""
    while (shorter := re.sub(pattern, "", text)) != text:
        text = shorter
    return text


def _blank(line: str) -> str:
    return COMMENT_OR_LITERAL.sub(lambda match: " " * len(match.group()), line)


def _split(line: str) -> tuple[str, str | None]:
    """Returns the code of a line, and its comment without "// "."""
    for match in COMMENT_OR_LITERAL.finditer(line):
        if match.group().startswith("//"):
            return line[:match.start()].rstrip(), match.group()[2:].removeprefix(" ")
    return line.rstrip(), None


class _Reader:
    def __init__(self, path: str, text: str) -> None:
        self.path = path
        self.lines = text.split("\n")
        self.at = 0

    def comment(self) -> list[str]:
        """Takes the lines of the comment that begins here."""
        found = []
        while self.at < len(self.lines) and self.lines[self.at].lstrip().startswith("//"):
            found.append(_split(self.lines[self.at])[1] or "")
            self.at += 1
        return found

    def members(self, kind: str) -> list[Declaration]:
        """Takes the declarations up to the end of the scope or the file."""
        found: list[Declaration] = []
        after_gap = True
        while self.at < len(self.lines):
            line = self.lines[self.at].strip()
            if not line or line.startswith("}"):
                self.at += 1
                if line:
                    break
                after_gap = True
                continue
            declaration = Declaration(self.at + 1, comment=self.comment(), after_gap=after_gap)
            if self.at < len(self.lines) and self.lines[self.at].strip()[:1] not in ("", "}"):
                self.code(declaration, in_enum=kind == "enum")
            found.append(declaration)
            after_gap = declaration.code.strip() in ACCESS
        return found

    def code(self, declaration: Declaration, in_enum: bool) -> None:
        declaration.line = self.at + 1
        bare = ""
        while self.at < len(self.lines):
            line = self.lines[self.at]
            code, comment = _split(line)
            self.at += 1
            declaration.code += ("\n" if declaration.code else "") + code
            bare = f"{bare} {_blank(code).strip()}".strip()
            is_closed = sum(map(bare.count, "({")) == sum(map(bare.count, ")}"))
            if bare.count("{") == 1 and "(" not in _without(r"\([^()]*\)", bare) and (scope := SCOPE.search(bare)):
                declaration.kind, declaration.scope_name = scope.groups()
                declaration.trailing = comment or ""
                declaration.members = self.members(declaration.kind)
                return
            if bare.startswith("#"):
                if not code.endswith("\\"):
                    return
            elif is_closed and (in_enum or bare in ACCESS or bare.endswith((";", "}"))):
                if comment is not None:
                    declaration.trailing = self.rest_of_trailing(comment, line.index("//", len(code)))
                return
        raise DocsError(f"{self.path}:{declaration.line}: this declaration does not end; run clang-format on the file")

    def rest_of_trailing(self, text: str, column: int) -> str:
        """Takes the lines in which a trailing comment continues, in its column."""
        while self.at < len(self.lines) and self.lines[self.at].startswith(" " * column + "//"):
            text += " " + (_split(self.lines[self.at])[1] or "").strip()
            self.at += 1
        return text


def parse(path: str, text: str) -> Header:
    reader = _Reader(path, text)
    banner = reader.comment()
    members = reader.members("")
    if reader.at < len(reader.lines):
        raise DocsError(f"{path}:{reader.at}: this brace closes no namespace, class or enum; run clang-format on the file")
    return Header(banner, members)


def walk(members: list[Declaration], scope: tuple[str, ...] = ()) -> list[tuple[tuple[str, ...], Declaration]]:
    """Returns all declarations at any depth, each with the names of the scopes around it."""
    found = []
    for member in members:
        found.append((scope, member))
        if member.kind:
            found += walk(member.members, (*scope, *member.scope_name.split("::")))
    return found
