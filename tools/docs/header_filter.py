#!/usr/bin/env python3
"""The input filter for Doxygen: `header_filter.py HEADER` prints a public header as Doxygen reads it.

- The banner describes the file, and also the class that it is about.
- A comment above or behind a declaration describes it. It also describes the following ones if it is about them, too.
- A comment that begins with "----" is the heading of a group of members.
- The namespace `internal`, private members and those "For the runtime itself" are left out. The members of an internal base
  class are shown in the class that derives from it.
"""

import re
import sys

import comments
import declarations
import tree
from declarations import ACCESS, Declaration

FOR_THE_RUNTIME = "For the runtime itself"

# Code that Doxygen would misread or that would show an internal name, and what the reference shows instead.
REPLACEMENTS = (
    (r"\binternal::ReplySlot<", "StatusOr<"),
    (r"\binternal::kDefaultTimeout\b", "SystemOptions::default_ask_timeout"),
    (r"\bABSL_[A-Z_]+(?:\([^()]*\))?", ""),
    (r"(?s)^MATCHER(?:_P\d*)?\((\w+)\b.*", r"Matcher \1(MATCHER_ARGUMENTS);"),
)

Bases = dict[str, Declaration]


def internal_classes(headers: tree.Files) -> Bases:
    """Returns the classes that public headers define in a namespace `internal`."""
    return {member.name: member for path, text in headers.items()
            for scope, member in declarations.walk(declarations.parse(path, text).members)
            if member.kind in ("class", "struct") and scope[-1:] == ("internal",)}


def _is_hidden(member: Declaration) -> bool:
    code = member.flat
    if member.kind:
        return "internal" in member.name.split("::") or member.name.startswith("std::")
    if code.startswith("#"):
        return not re.match(r"#define QUERN_(?!INTERNAL_|\w+_H_$)", code)
    return bool(re.fullmatch(r"(?:template <.*> )?(?:class|struct|enum class) \w+(?: : \w+)?;", code)  # declared elsewhere
                or re.match(r"(?:template <.*> )?friend (?:class|struct) |static_assert|template <> struct std::", code)
                or (code.endswith("= delete;") and re.search(r"\binternal::|\brequires ?\(!", code))  # a compile error's text
                or (not member.comment and re.match(r"(?:const )?internal::", code)))


def _visible(members: list[Declaration], kind: str) -> list[Declaration]:
    """Returns the members that a user may use."""
    found = []
    is_private = kind == "class"
    for_the_runtime = False
    for member in members:
        if member.flat in ACCESS:
            is_private = member.flat == "private:"
        if member.after_gap or member.flat in ACCESS:
            for_the_runtime = False
        for_the_runtime = for_the_runtime or " ".join(member.comment).startswith(FOR_THE_RUNTIME)
        if not is_private and not _is_hidden(member) and (not for_the_runtime or member.flat.endswith("= delete;")):
            found.append(member)
    return found


def _shares_comment(first: Declaration, member: Declaration) -> bool:
    """Returns true if the comment above `first` is also about `member`, which follows it in its paragraph."""
    text = " ".join(first.comment)
    if member.name == first.name:
        return not member.flat.endswith("= delete;")
    if re.search(rf"`{member.name}`|\b{member.name}\(\)", text):
        return True
    in_plural = re.match(r"These |Both |Like .*, but they |(?:Return|Put|Keep|Call|Set|Add|Make|Wait|Send|Take|Read|Write)\b", text)
    return bool(in_plural) and first.is_function and member.is_function


def _code(member: Declaration) -> str:
    code = member.code
    for pattern, replacement in REPLACEMENTS:
        code = re.sub(pattern, replacement, code)
    if matcher := re.match(r"MATCHER(?:_P(\d*))?\(", member.flat):
        count = 0 if matcher[1] is None else int(matcher[1] or 1)
        code = code.replace("MATCHER_ARGUMENTS", ", ".join("auto" + name for name in member.flat.split(",")[1:1 + count]))
    return code


class _Writer:
    def __init__(self, path: str, header: declarations.Header, bases: Bases) -> None:
        self.include = tree.include_name(path)
        self.banner = header.banner
        self.bases = bases
        stem = path.rsplit("/", 1)[-1].removesuffix(".h").replace("_", "")
        classes = [member for scope, member in declarations.walk(header.members)
                   if member.kind in ("class", "struct") and "internal" not in scope and not member.comment]
        words = re.findall(r"\w+", comments.first_sentence(header.banner))
        self.subjects = [member for member in classes if member.name.lower() == stem or member.name in words[:3]]

    def description(self, member: Declaration, comment: list[str], outer_kind: str) -> str:
        lines = self.banner if any(member is subject for subject in self.subjects) else comment
        if member.trailing and not member.trailing.startswith("NOLINT"):
            lines = [member.trailing, "", *lines] if lines is not member.comment else [*lines, "", member.trailing]
        while lines and not lines[0]:
            lines = lines[1:]
        text = comments.doxygen(lines) if lines else ""
        if outer_kind == "namespace" and member.kind in ("class", "struct") and lines[:1] != self.banner[:1]:
            text += f"///\n/// \\see {self.include}\n"
        return text

    def scope(self, member: Declaration) -> str:
        head = _code(member)
        body = self.members(member.members, member.kind)
        for name in re.findall(r"\binternal::(\w+)", head.partition(" : ")[2]):
            if name in self.bases and not re.search(rf"private internal::{name}\b", head):
                base = self.bases[name]
                inherited = [other for other in base.members if other.name not in (name, f"~{name}", "operator")]
                body += "public:\n" + self.members(inherited, base.kind)
        if "internal::" in head.partition(" : ")[2]:
            head = _without_internal_bases(member.flat)
        return f"{head}\n{body}}}{'' if member.kind == 'namespace' else ';'}\n"

    def members(self, members: list[Declaration], kind: str) -> str:
        text = ""
        first: Declaration | None = None  # the last one with a comment in this paragraph
        in_group = False
        for member in _visible(members, kind):
            is_heading = member.comment[:1] != [] and member.comment[0].startswith("---- ")
            if in_group and (is_heading or member.flat in ACCESS):
                text, in_group = text + "/// \\}\n\n", False
            comment = member.comment
            if is_heading:
                text, in_group, comment = text + _heading(comment), True, []
            elif not member.code:
                continue
            if comment or member.after_gap:
                first = member if comment else None
            elif first and _shares_comment(first, member):
                comment = first.comment
            if member.kind != "namespace" and member.flat not in ACCESS:
                text += self.description(member, comment, kind)
            text += self.scope(member) if member.kind else _code(member) + "\n"
        return text + ("/// \\}\n\n" if in_group else "")


def _without_internal_bases(head: str) -> str:
    name, _, bases = head.removesuffix("{").partition(" : ")
    bases = re.sub(r"(?:(?:public|private|protected) )?(?:(?:::)?quern::)?internal::\w+(?:<.*>)?", "", bases).strip(", ")
    return f"{name} : {bases} {{" if bases else f"{name} {{"


def _heading(comment: list[str]) -> str:
    """Returns the beginning of a group of members."""
    title, *rest = re.split(r"\.(?: |$)", comment[0].removeprefix("---- "), maxsplit=1)
    lines = [line for line in (*rest, *comment[1:]) if line]
    text = "\n\n".join(comments.markup(lines))
    return f"/// \\name {title}\n" + "".join(f"/// {line}\n" for line in text.split("\n")) + "/// \\{\n\n"


def convert(path: str, text: str, bases: Bases) -> str:
    """Returns the header with comments that Doxygen reads, and without what users do not need."""
    header = declarations.parse(path, text)
    return comments.doxygen(header.banner, "\\file") + "\n" + _Writer(path, header, bases).members(header.members, "")


def public_headers() -> tree.Files:
    return {path: text for path, text in tree.read(r"/include/.*\.h$").items() if tree.is_public_header(path)}


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit("usage: header_filter.py HEADER")
    try:
        with open(sys.argv[1], encoding="utf-8") as file:
            print(convert(sys.argv[1], file.read(), internal_classes(public_headers())), end="")
    except (OSError, tree.DocsError) as error:
        sys.exit(str(error))
