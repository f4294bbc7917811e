"""Checks a built site: each link leads to a file and an anchor in the folder, and no page loads anything from elsewhere."""

import os
import re
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit

CSS_ADDRESS = re.compile(r"""url\(\s*["']?([^"')]+)|@import\s+["']([^"']+)""")
CSS_DATA = re.compile(r"""url\((["'])data:.*?\1\)""")


def _css_addresses(text: str) -> list[str]:
    return [first or second for first, second in CSS_ADDRESS.findall(CSS_DATA.sub("", text))]


class _Page(HTMLParser):
    def __init__(self, text: str) -> None:
        super().__init__()
        self.anchors: set[str] = set()
        self.links: set[str] = set()  # a reader may follow them
        self.loads: set[str] = set()  # the browser follows them by itself
        self.feed(text)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        for name, value in attrs:
            if value is None:
                continue
            if name == "id" or (tag, name) == ("a", "name"):
                self.anchors.add(value)
            elif name in ("href", "action") and tag in ("a", "area", "form"):
                self.links.add(value)
            elif name in ("href", "src", "data", "poster", "srcset"):
                self.loads.add(value)
            elif name == "style":
                self.loads.update(_css_addresses(value))

    def handle_data(self, data: str) -> None:
        if self.lasttag == "style":
            self.loads.update(_css_addresses(data))


def problems(site: Path) -> list[str]:
    """Returns one line for each broken link and for each load from outside the folder."""
    files = {str(path.relative_to(site)) for path in site.rglob("*") if path.is_file()}
    pages = {name: _Page((site / name).read_text(encoding="utf-8")) for name in files if name.endswith(".html")}
    addresses = [(name, address, address in page.loads) for name, page in pages.items() for address in page.links | page.loads]
    addresses += [(name, address, True) for name in files if name.endswith(".css")
                  for address in _css_addresses((site / name).read_text(encoding="utf-8"))]
    found = []
    for name, address, is_load in addresses:
        url = urlsplit(address)
        if url.scheme or url.netloc:
            if is_load and url.scheme not in ("data", "javascript"):
                found.append(f"{name}: it loads {address} from the network")
            continue
        target = os.path.normpath(os.path.join(os.path.dirname(name), unquote(url.path))) if url.path else name
        if target not in files:
            found.append(f"{name}: {address} is not in the folder")
        elif url.fragment and target in pages and unquote(url.fragment) not in pages[target].anchors:
            found.append(f"{name}: {address} names an anchor that does not exist")
    return sorted(found)
