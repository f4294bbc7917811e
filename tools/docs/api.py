"""Builds the API reference with Doxygen, and lists the names in it."""

import shutil
import subprocess
import xml.etree.ElementTree as ElementTree
from dataclasses import dataclass
from pathlib import Path

import comments
import declarations
import header_filter
import tree

HERE = Path(__file__).resolve().parent


@dataclass(frozen=True)
class Name:
    """An entry of the reference."""

    name: str  # "quern::Ref::Ask"; of a header, "quern/runtime/ref.h"
    kind: str  # Doxygen's word: file, class, function, variable and so on
    page: str  # the name of its file
    anchor: str = ""


def _front_page(headers: tree.Files) -> str:
    """Returns the first page: each header with its first sentence, by folder."""
    text = '\\mainpage API reference\n\n<a href="../docs/reference/api.html">Where to begin</a> | '
    text += '<a href="../index.html">The guide and the manuals</a>\n'
    folders: dict[str, str] = {}
    for path in sorted(headers, key=tree.include_name):
        name = tree.include_name(path)
        summary = comments.escape(comments.first_sentence(declarations.parse(path, headers[path]).banner))
        folder, _, file = name.rpartition("/")
        folders[folder] = folders.get(folder, "") + f'<tr><td>\\ref {name} "{file}"</td><td>{summary}</td></tr>\n'
    for folder in sorted(folders, key=lambda folder: (folder not in ("quern", "quern/runtime"), folder)):
        text += f'\n<h2>{folder}/</h2>\n<table class="terms">\n{folders[folder]}</table>\n'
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
    (work / "include/front.dox").write_text(_front_page(headers), encoding="utf-8")
    shutil.copy(HERE / "api.css", work)
    if shutil.which("doxygen") is None:
        raise tree.DocsError("doxygen: command not found")
    if subprocess.run(["doxygen", str(HERE / "Doxyfile")], cwd=work).returncode != 0:
        raise tree.DocsError("Doxygen has warned about the lines above; correct the header, or tools/docs/header_filter.py")
    shutil.move(work / "html", out)
    return _names(work / "names.xml", work / "include")
