"""Builds the API reference with Doxygen, and lists the names in it."""

import shutil
import subprocess
import tomllib
import xml.etree.ElementTree as ElementTree
from dataclasses import dataclass
from pathlib import Path

import comments
import declarations
import header_filter
import tree

HERE = Path(__file__).resolve().parent
HEADER_LIST = "tools/lint/headers.toml"
TITLES = {"programs": "For programs", "providers": "For providers", "internal": "Internal"}


@dataclass(frozen=True)
class Name:
    """An entry of the reference."""

    name: str  # "quern::Ref::Ask"; of a header, "quern/runtime/ref.h"
    kind: str  # Doxygen's word: file, class, function, variable and so on
    page: str  # the name of its file
    anchor: str = ""


def _folder_tables(headers: tree.Files) -> str:
    """Returns a table per folder, which has each header with its first sentence."""
    folders: dict[str, str] = {}
    for path in sorted(headers, key=tree.include_name):
        name = tree.include_name(path)
        summary = comments.escape(comments.first_sentence(declarations.parse(path, headers[path]).banner))
        folder, _, file = name.rpartition("/")
        folders[folder] = folders.get(folder, "") + f'<tr><td>\\ref {name} "{file}"</td><td>{summary}</td></tr>\n'
    return "".join(f'\n<h3>{folder}/</h3>\n<table class="terms">\n{folders[folder]}</table>\n'
                   for folder in sorted(folders, key=lambda folder: (folder not in ("quern", "quern/runtime"), folder)))


def front_page(headers: tree.Files, groups: dict[str, list[str]]) -> str:
    """Returns the first page, which begins with the headers for programs."""
    if unlisted := set(map(tree.include_name, headers)).difference(*(groups[group] for group in TITLES)):
        raise tree.DocsError(f"{HEADER_LIST} lacks {', '.join(sorted(unlisted))}")
    text = '\\mainpage API reference\n\n<a href="../docs/reference/api.html">Where to begin</a> | '
    text += '<a href="../index.html">The guide and the manuals</a>\n'
    for group, title in TITLES.items():
        text += f"\n<h2>{title}</h2>\n"
        text += _folder_tables({path: code for path, code in headers.items() if tree.include_name(path) in groups[group]})
    return "".join(f"/// {line}\n" for line in text.split("\n"))


def _names(tag_file: Path, include: Path) -> list[Name]:
    found: dict[tuple[str, str], Name] = {}  # overloads are one entry
    for compound in ElementTree.parse(tag_file).getroot():
        kind, name, page = compound.get("kind", ""), compound.findtext("name", ""), compound.findtext("filename", "")
        if kind == "file":
            name = (compound.findtext("path", "") + name).removeprefix(f"{include}/")
        if kind == "page" or name.endswith(".dox"):
            continue
        found[name, kind] = Name(name, kind, page)
        for member in compound.iter("member"):
            what, own = member.get("kind", ""), member.findtext("name", "")
            if (kind != "file" or what == "define") and not own.startswith(("~", "operator")) and not name.endswith(f"::{own}"):
                full = own if kind == "file" else f"{name}::{own}"
                found.setdefault((full, what), Name(full, what, member.findtext("anchorfile", ""), member.findtext("anchor", "")))
                for value in member.iter("enumvalue"):
                    found[f"{full}::{value.text}", what] = Name(f"{full}::{value.text}", "enumerator", value.get("file", ""), value.get("anchor", ""))
    return list(found.values())


def build(headers: tree.Files, work: Path, out: Path) -> list[Name]:
    """Writes the reference into `out`. The filtered headers stay in `work`, because Doxygen's warnings name their lines."""
    bases = header_filter.internal_classes(headers)
    for path, text in headers.items():
        filtered = work / "include" / tree.include_name(path)
        filtered.parent.mkdir(parents=True, exist_ok=True)
        filtered.write_text(header_filter.convert(path, text, bases), encoding="utf-8")
    groups = tomllib.loads((tree.ROOT / HEADER_LIST).read_text(encoding="utf-8"))
    (work / "include/front.dox").write_text(front_page(headers, groups), encoding="utf-8")
    shutil.copy(HERE / "api.css", work)
    if shutil.which("doxygen") is None:
        raise tree.DocsError("doxygen: command not found")
    if subprocess.run(["doxygen", str(HERE / "Doxyfile")], cwd=work).returncode != 0:
        raise tree.DocsError("Doxygen has warned about the lines above; correct the header, or tools/docs/header_filter.py")
    shutil.move(work / "html", out)
    return _names(work / "names.xml", work / "include")
