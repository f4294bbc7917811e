"""The report: one page of HTML that needs nothing but itself, in the light and in the dark."""

import dataclasses
import html

import plot
import tables
from results import Results
from row import MET, MISSED

STYLE = """
:root { color-scheme: light dark; --ink: #1c1e21; --soft: #5b6169; --paper: #ffffff; --line: #d9dce1; --quern: #b5541c;
        --good: #1d7a3d; --bad: #b3261e; }
@media (prefers-color-scheme: dark) {
  :root { --ink: #e6e7e9; --soft: #a2a8b0; --paper: #16181b; --line: #363b42; --quern: #e58a4f; --good: #62c584; --bad: #f2867e; }
}
body { font: 15px/1.5 system-ui, sans-serif; color: var(--ink); background: var(--paper); max-width: 1080px;
       margin: 2rem auto; padding: 0 1rem; }
h1 { font-size: 1.6rem; } h2 { font-size: 1.2rem; margin-top: 2.4rem; } p { max-width: 75ch; }
.wide { overflow-x: auto; margin: 1rem 0; } table { border-collapse: collapse; font-size: 13px; font-variant-numeric: tabular-nums; }
th, td { border-bottom: 1px solid var(--line); padding: .3rem .6rem; text-align: left; vertical-align: top; }
th { color: var(--soft); font-weight: 600; }
.met { color: var(--good); font-weight: 600; } .missed { color: var(--bad); font-weight: 600; }
svg { width: 100%; max-width: 900px; height: auto; } .mark-label { fill: var(--soft); font-size: 12px; }
.line { fill: none; stroke: var(--quern); stroke-width: 2; } .axis { stroke: var(--line); }
"""


def render(title: str, results: Results) -> str:
    body = [paragraph(results.origin())]
    for table in results.tables:
        body += [f"<h2>{html.escape(table.title)}</h2>", paragraph(table.method),
                 *map(grid, tables.grids_of(table, tables.read_causes(results.group)))]
    every_row = [dataclasses.replace(row, charted=True) for row in results.rows()]
    return whole(title, [*body, plot.chart("Quern beside its peers", results.measured_on(), every_row)])


def whole(title: str, body: list[str]) -> str:
    return (f'<!doctype html>\n<html lang="en"><head><meta charset="utf-8"><title>{html.escape(title)}</title>'
            f'<meta name="viewport" content="width=device-width"><style>{STYLE}</style></head>\n<body>\n<h1>{html.escape(title)}</h1>\n'
            + "\n".join(body) + "\n</body></html>\n")


def paragraph(text: str) -> str:
    return f"<p>{html.escape(text)}</p>"


def grid(cells: tables.Cells) -> str:
    def cell(text: str) -> str:
        return f'<td class="{text}">{text}</td>' if text in (MET, MISSED) else f"<td>{html.escape(text)}</td>"

    head = "".join(f"<th>{html.escape(text)}</th>" for text in cells[0])
    lines = "".join(f"<tr>{''.join(map(cell, line))}</tr>" for line in cells[1:])
    return f'<div class="wide"><table><tr>{head}</tr>{lines}</table></div>'
