"""Keeps the peers that a run lacks in its verdicts, by their best published results (earlier.toml)."""

import pathlib
import re
import tomllib
from typing import Any

import systems
from results import Results
from row import EarlierRatio, Figure, Row, of
from tables import peer_text

_DATA = tomllib.loads(pathlib.Path(__file__).with_suffix(".toml").read_text())
_TITLES = {peer.name: peer.title for peer in systems.PEERS_ALL}
# Quern's wire changes, so the peers between processes are kept as multiples of this peer, whose version is pinned.
REFERENCE = "proto-actor"


def why_outdated(peer: str, version: str) -> str:
    """Returns a predicate such as "is older than 1.1", or nothing if the version is not known to be outdated."""
    pattern, text = _DATA["outdated"].get(peer, ("", ""))
    return str(text) if re.match(pattern, version) else ""


def _is_measured_again(results: Results, row: Row, peer: str) -> bool:
    """Returns whether the row has an undisturbed figure of the peer, in the recorded version or in one that is not outdated."""
    version = next((system["version"] for system in results.systems if system["name"] == peer), "")
    is_older = why_outdated(peer, version) and not version.startswith(_DATA["versions"][peer])
    figure = row.peers.get(results.title_of(peer), Figure())
    return bool(figure.values) and not figure.disturbed and not is_older


def _keep_if_worse(row: Row, peer: str, then: dict[str, Any], reference: float | None = None) -> None:
    if row.figure.median is None:
        return
    if reference and REFERENCE in then:
        multiple = then["peer"] / then[REFERENCE]
        ratio, text = row.figure.median / (multiple * reference), f"{multiple:.2f} x {_TITLES[REFERENCE]}"
    else:
        theirs, ours = (peer_text(of([then[name]]), row.unit) for name in ("peer", "quern"))
        ratio, text = then["quern"] / then["peer"], f"{theirs} beside Quern's {ours}"
    sign = 1 if row.more_is_better else -1
    if row.reached is None or sign * ratio < sign * row.reached:
        origin = f"commit {then['commit']}, {_DATA['commits'][then['commit']]}"
        version = _DATA["versions"][peer]
        outdated = ", not current" if why_outdated(peer, version) else ""
        row.earlier = EarlierRatio(ratio, _TITLES.get(peer, peer), f"({version}{outdated}) at {origin}: {text}")


def require(row: Row, workload: str, absent: list[str]) -> None:
    """Keeps a row from being met without these peers, and applies their earlier ratios."""
    if absent:
        row.objection = f"the run lacks {' and '.join(absent)}"
    for peer, then in _DATA["medians"][workload]["rate"].items():
        if peer in absent:
            _keep_if_worse(row, peer, then)


def include(results: Results, row: Row, workload: str, key: str = "rate") -> None:
    """Makes an absent peer the comparison of a row, if its ratio is worse for Quern than that of the row's peers."""
    if row.figure.median is None:
        return
    reference = row.peers.get(results.title_of(REFERENCE), Figure()).median
    for peer, then in _DATA["medians"].get(workload, {}).get(key, {}).items():
        if REFERENCE in then and not reference:
            row.objection = f"{_TITLES[REFERENCE]} has not run, so the best peer is unknown"
        elif not _is_measured_again(results, row, peer):
            _keep_if_worse(row, peer, then, reference)
    if row.earlier and not row.other.values:
        row.objection = row.objection or "no peer has run, and an earlier ratio alone meets no target"
