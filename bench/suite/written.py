"""Writes results into the pages of the repository.

A group's tables stand between two comments. Each table names its own commit, so a run replaces only those that it has measured.
"""

import pathlib
import posixpath
import re

import plot
import tables
from groups import Group
from results import Results
from row import VERDICTS, Table

SUMMARY = "docs/performance.md"
END = "<!-- end of results -->"


def render(table: Table, results: Results) -> str:
    grids = tables.grids_of(table, tables.read_causes(results.group))
    return "\n\n".join([f"### {table.title}", "\n".join(filter(None, (table.method, results.origin()))), *map(tables.markdown, grids)])


def _split(page: str, group: Group) -> tuple[str, str, str]:
    """Returns the text before the group's tables, these, and the text after them. A page without them gets a new section."""
    begin = f"<!-- written by ./dev bench {group.name} --write -->"
    if begin not in page:
        page += f"\n## {group.title}\n\n{begin}\n{END}\n"
    before, _, rest = page.partition(begin)
    inside, _, after = rest.partition(END)
    return before + begin, inside, END + after


def tables_in(page: str, group: Group) -> dict[str, str]:
    """Returns the texts of the group's tables by their titles."""
    texts = re.split(r"^(?=### )", _split(page, group)[1], flags=re.MULTILINE)[1:]
    return {text.partition("\n")[0].removeprefix("### "): text.strip() for text in texts}


def with_tables(page: str, group: Group, results: Results, picture: str = "") -> str:
    before, inside, after = _split(page, group)
    head = inside.partition("\n### ")[0]
    by_title = tables_in(page, group) | {table.title: render(table, results) for table in results.tables}
    return "\n\n".join(filter(None, (before, picture or head.strip(), *by_title.values(), after)))


def with_verdicts(summary: str, page: str, group: Group) -> str:
    """Returns the summary with new counts in the last cell of the group's line."""
    inside = _split(page, group)[1]
    counts = [(len(re.findall(rf"\| \**{verdict}\** \|", inside)), verdict) for verdict in VERDICTS]
    text = ", ".join(f"{count} {verdict}" for count, verdict in counts if count) or "no targets"
    return re.sub(rf"(\| `\./dev bench {group.name}` \|).*", rf"\1 {text} |", summary)


def publish(root: pathlib.Path, group: Group, results: Results) -> None:
    picture = ""
    if chart := plot.chart(f"{group.title}: Quern beside its peers", results.measured_on(), results.rows()):
        path = f"docs/images/bench-{group.name}.svg"
        (root / path).write_text(chart)
        picture = f"![Quern beside its peers]({posixpath.relpath(path, posixpath.dirname(group.page))})"
    page = with_tables((root / group.page).read_text(), group, results, picture)
    (root / group.page).write_text(page)
    (root / SUMMARY).write_text(with_verdicts((root / SUMMARY).read_text(), page, group))
