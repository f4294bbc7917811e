#!/usr/bin/env python3
"""Builds all documentation into build/docs, which a browser opens without a network. `./dev docs` runs this with Sphinx installed."""

import json
import shutil
import subprocess
import sys
from pathlib import Path

import api
import header_filter
import pages
import reference
import site_check
import tree

HERE = Path(__file__).resolve().parent
SITE = tree.ROOT / "build/docs"
WORK = tree.ROOT / "build/docs-work"


def write_pages(names: list[api.Name], folder: Path) -> None:
    api_pages = {name.name: name.page for name in names if name.kind == "file"}
    made = reference.site_pages(tree.read(reference.SOURCES))

    def read(path: str) -> str:
        return made[path] if path in made else (tree.ROOT / path).read_text(encoding="utf-8")

    texts = pages.Pages(sorted({*tree.paths(), *made}), read, api_pages).prepare()
    texts[pages.API_PAGE] = texts[pages.API_PAGE].replace(
        "<!-- The built page links to the reference here. -->",
        "**[All headers](../../api/index.html){.external} · [All classes](../../api/annotated.html){.external}**")
    for page, text in texts.items():
        (folder / page).parent.mkdir(parents=True, exist_ok=True)
        (folder / page).write_text(text, encoding="utf-8")
    shutil.copytree(tree.ROOT / "docs/images", folder / "docs/images")


def add_to_search(names: list[api.Name], index_file: Path) -> None:
    """Adds the names of the API reference to Sphinx's index, so that one search finds both pages and names."""
    index = json.loads(index_file.read_text(encoding="utf-8").removeprefix("Search.setIndex(").removesuffix(")"))
    documents: dict[str, int] = {}
    kinds = sorted({name.kind for name in names})
    index["objnames"] = {str(number): ["cpp", kind, f"C++ {kind}"] for number, kind in enumerate(kinds)}
    index["objects"] = {"": []}
    for name in names:
        if name.page not in documents:
            documents[name.page] = len(index["docnames"])
            index["docnames"].append(f"api/{name.page.removesuffix('.html')}")
            index["filenames"].append("")
            index["titles"].append("API reference")
        priority = 1 if name.kind in ("class", "struct", "function") else 2
        index["objects"][""].append([documents[name.page], kinds.index(name.kind), priority, name.anchor or "top", name.name])
    index_file.write_text(f"Search.setIndex({json.dumps(index, separators=(',', ':'))})", encoding="utf-8")


def build() -> None:
    for folder in (SITE, WORK):
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir(parents=True)
    names = api.build(header_filter.public_headers(), WORK / "api", SITE / "api")
    write_pages(names, WORK / "pages")
    sphinx = [sys.executable, "-m", "sphinx", "--quiet", "--fail-on-warning", "--conf-dir", str(HERE), "--doctree-dir",
              str(WORK / "doctrees"), str(WORK / "pages"), str(SITE)]
    if subprocess.run(sphinx).returncode != 0:
        raise tree.DocsError("Sphinx has warned about the pages above")
    shutil.copy(SITE / "README.html", SITE / "index.html")
    add_to_search(names, SITE / "searchindex.js")
    if problems := site_check.problems(SITE):
        print("\n".join(problems), file=sys.stderr)
        raise tree.DocsError(f"{len(problems)} links of the site are broken or load from the network")


if __name__ == "__main__":
    try:
        build()
    except tree.DocsError as error:
        sys.exit(f"error: {error}")
