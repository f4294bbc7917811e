#!/usr/bin/env python3
"""Writes the committed pages that are made from the headers. With --check it only fails if one of them is stale."""

import argparse
import sys

import errors_page
import limits_page
import tree

PAGES = {"docs/reference/limits.md": limits_page.make_selection, "docs/reference/errors.md": errors_page.make}
SITE_PAGES = {"docs/reference/constants.md": limits_page.make}  # not committed; build.py adds them to the site
SOURCES = "|".join([r"/include/.*\.h$", r"limits\.h$", r"/postgres/src/call\.h$",
                    *(f"^{path}$" for path in (*PAGES, limits_page.SELECTION, errors_page.ADVICE, errors_page.DEAD_LETTER_TEXTS))])


def stale(files: tree.Files) -> tree.Files:
    """Returns the right text of each page that has another one."""
    made = {path: make(files) for path, make in PAGES.items()}
    return {path: text for path, text in made.items() if files.get(path) != text}


def site_pages(files: tree.Files) -> tree.Files:
    """Returns the pages that only the built site has."""
    return {path: make(files) for path, make in SITE_PAGES.items()}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--check", action="store_true", help="write nothing; exit code 1 if a page is stale")
    check = parser.parse_args().check
    try:
        pages = stale(tree.read(SOURCES))
    except tree.DocsError as error:
        print(f"error: {error}", file=sys.stderr)
        return 1
    for path, text in pages.items():
        if check:
            print(f"{path}: error: the page is stale; run python3 tools/docs/reference.py", file=sys.stderr)
        else:
            (tree.ROOT / path).write_text(text, encoding="utf-8")
            print(f"wrote {path}")
    return 1 if check and pages else 0


if __name__ == "__main__":
    sys.exit(main())
