"""The links of the Markdown pages, and the anchors that a code host gives a page."""

import os
import re
from collections import Counter
from collections.abc import Iterator

FENCED = re.compile(r"^ *(`{3,}).*?^ *\1", re.DOTALL | re.MULTILINE)
CODE_OR_LINK = re.compile(r"`[^`\n]*`|\]\(([^)\s]+)[^)]*\)")  # a lambda of C++ looks like a link


def prose(text: str) -> str:
    """Returns a page without its blocks of code; line numbers stay."""
    return FENCED.sub(lambda block: "\n" * block.group().count("\n"), text)


def anchors(text: str) -> set[str]:
    """Returns the anchors of the headings, as GitHub makes them, and those that are written as HTML."""
    found = set(re.findall(r'<a (?:id|name)="([^"]+)"', text))
    seen: Counter[str] = Counter()
    for heading in re.findall(r"^#{1,6} +(.*?) *$", prose(text), re.MULTILINE):
        plain = re.sub(r"</?a\b[^>]*>|\]\([^)]*\)", "", heading)
        slug = re.sub(r"[^\w\- ]", "", plain.lower()).replace(" ", "-")
        found.add(f"{slug}-{seen[slug]}" if seen[slug] else slug)
        seen[slug] += 1
    return found


def broken(files: dict[str, str]) -> Iterator[tuple[str, int, str]]:
    """Yields the page, the line and the problem of each relative link that leads nowhere."""
    pages = {path: anchors(text) for path, text in files.items() if path.endswith(".md")}
    for page in pages:
        for number, line in enumerate(prose(files[page]).split("\n"), 1):
            for link in filter(None, CODE_OR_LINK.findall(line)):
                if re.match(r"[a-z]+:", link):
                    continue
                name, _, anchor = link.partition("#")
                target = os.path.normpath(os.path.join(os.path.dirname(page), name)) if name else page
                if target not in files and not any(path.startswith(f"{target}/") for path in files):
                    yield page, number, f"{name} does not exist"
                elif anchor and target in pages and anchor not in pages[target]:
                    yield page, number, f"{target} has no heading #{anchor}"
