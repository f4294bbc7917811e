"""bench/RESULTS.md: the latest table, with its date and machine."""

import remote
import tables

# The page ends with these two sections, which commands of their own write.
REMOTE_HEADING = f"\n## {remote.TITLE}\n"
DATACENTERS_HEADING = "\n## Between datacenters\n"
LATENCY = "Latency under load"
HEAD = """# Results

Written by `./dev bench --write`; not edited by hand. Two worker threads in every system, medians of interleaved runs, every message
counted where it was received. How to read a row: [bench/README.md](README.md).
"""


def render(results, standings):
    parts = [HEAD, "\n".join(tables.machine_lines(results)), tables.disturbed_line(results)]
    for title, rows in (("Targets", tables.target_table(standings)), ("", tables.ratio_table(results)),
                        ("What features cost", tables.feature_table(results)),
                        (LATENCY, tables.latency_table(results)),
                        ("Everybody", tables.peer_table(results, standings)),
                        ("Cores busy, and memory", tables.cost_table(results, standings)),
                        ("All of Quern's workloads", tables.own_table(results)),
                        ("The floor of the machine", tables.floor_table(results)),
                        ("Micro cases", tables.micro_table(results))):
        if len(rows) > 1:
            parts.append((f"## {title}\n\n" if title else "") + tables.markdown(rows))
            if title == LATENCY and (pauses := tables.pause_line(results)):
                parts.append(pauses)
    parts.append("## Systems\n\n" + _systems(results))
    return "\n\n".join(parts) + "\n"


def with_local(page, results, standings):
    """Returns the page with new rows of one process. Those between two processes and between datacenters stay."""
    return render(results, standings) + (_from(REMOTE_HEADING, page) or _from(DATACENTERS_HEADING, page))


def with_remote(page, results):
    """Returns the page with new rows between two processes. All others stay."""
    origin = f"Written by `./dev bench remote{' --quick' if results.quick else ''} --write`."
    parts = ["\n".join([origin, *tables.machine_lines(results)]), tables.disturbed_line(results),
             *map(tables.markdown, remote.all_tables(results)), _systems(results)]
    local = page.partition(DATACENTERS_HEADING)[0].partition(REMOTE_HEADING)[0]
    return local + REMOTE_HEADING + "\n" + "\n\n".join(parts) + "\n" + _from(DATACENTERS_HEADING, page)


def with_datacenters(page: str, section: str) -> str:
    """Returns the page with a new text of the last section."""
    return page.partition(DATACENTERS_HEADING)[0] + DATACENTERS_HEADING + "\n" + section + "\n"


def _from(heading: str, page: str) -> str:
    """Returns the page from this heading on, or nothing if it has none."""
    return "".join(page.partition(heading)[1:])


def _systems(results):
    systems = [f"- {system['title']}: {system['missing'] and 'not at hand, ' + system['missing'] or system['version'] or '-'}"
               for system in results.systems if system["name"] != "floor"]
    return "\n".join(systems)
