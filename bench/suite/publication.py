"""The runs that make the published tables, and which of those tables are stale. The pages are the only record of progress."""

import pathlib
import re
from dataclasses import dataclass

import written
from groups import Group
from results import QUICK_RUN


@dataclass(frozen=True)
class Part:
    """One process of a group."""

    words: str = ""
    titles: str = ""  # a pattern for the beginning of the titles of its tables
    length: str = ""  # further words, which --quick and --short replace
    folder: str = ""  # below --out, so that the parts of a group keep their files
    minutes_max: int = 45  # then `all --write` takes it for hung

    def arguments(self, is_shortened: bool) -> list[str]:
        return f"{self.words} {'' if is_shortened else self.length}".split()


Step = tuple[Group, Part]

# Any other group is published with its defaults.
PARTS = {
    # These --seconds are upper bounds, which leave time for five valid runs beside all peers.
    "local": (Part(length="--short --seconds 3600", minutes_max=90),),
    "remote": (Part(length="--short --seconds 1500"),),
    "members": (Part(length="--short --seconds 600"),),
    "members-instructions": (Part(length="--runs 5"),),
    "shapes": (Part(length="--short --seconds 1200"),),
    "delivery": (Part(length="--short"),),
    "http": (Part("--part asks --part streams", "Targets"), Part("--part counters", "Durable counters", folder="counters"),
             Part("--part workflows", "Workflows", folder="workflows")),
    "saves": (Part("", "Targets|Quern and"), Part("large", "Ten million", folder="large")),
    "service": (Part("checkout --store postgres --nodes 1 --caller cpp", "Checkout on PostgreSQL, one node, from C"),
                Part("map large --store postgres", "A StoredMap on PostgreSQL|A large state", folder="map"),
                Part("pages", "Indexed queries", folder="pages"),
                Part("market", "Checkout in a transaction", "--seconds 30", "market"),
                Part("crowds", "Crowds of steps", "--short", "crowds"),
                Part("bank sleepers fetches", "SmallBank|Sleeping|Fetches", "--seconds 30", "bank")),
    "overload": (Part("--store nats", "NATS", "--short"), Part("--store postgres", "PostgreSQL", "--short", "postgres")),
    "gossip": (Part("--rest 15"),),
    "gossip-sim": (Part("--sizes 5,32,100", "(5|32|100) members"),
                   Part("cold_start host_lan host_local crash leave idle churn memory metadata broadcast --sizes 1000", "1,000 members",
                        "--scale 0.5", "large")),
}


def steps_of(groups: list[Group]) -> list[Step]:
    return [(group, part) for group in groups for part in PARTS.get(group.name, (Part(),))]


def _why_stale(table: str, commit: str) -> str:
    stated = re.search(r"(?m)^Commit ([^,]+),", table)
    if not stated or stated[1] != commit[:8]:
        return f"commit {stated[1] if stated else 'unknown'}"
    if QUICK_RUN in table:
        return "a quick run"
    return "a run has failed" if "| **missed** | A run " in table else ""


def stale_tables(root: pathlib.Path, group: Group, commit: str, titles: str = "") -> dict[str, str]:
    """Returns the titles of the tables that must be measured again, each with its reason."""
    found = {title: text for title, text in written.tables_in((root / group.page).read_text(), group).items() if re.match(titles, title)}
    if not found:
        return {group.title: "no table"}
    return {title: why for title, text in found.items() if (why := _why_stale(text, commit))}


def pending(root: pathlib.Path, steps: list[Step], commit: str) -> list[Step]:
    """Returns the steps that have a stale table. `saves` needs the peers' file of this machine, so they run again before it."""
    stale = [(group, part) for group, part in steps if stale_tables(root, group, commit, part.titles)]
    needs_peers = any(group.name == "saves" and not part.words for group, part in stale)
    return [(group, part) for group, part in steps if (group, part) in stale or (needs_peers and group.name == "saves-peers")]
