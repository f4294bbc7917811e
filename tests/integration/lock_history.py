"""The history that the processes of lock_node.cc write together, and the checks of it."""

from __future__ import annotations

import collections
import collections.abc
import itertools


class LockHistory:
    """Tokens are compared as text, which sorts as they do."""

    def __init__(self, lines: collections.abc.Iterable[str]) -> None:
        self._held: dict[str, list[tuple[int, str]]] = collections.defaultdict(list)
        self._writes: dict[str, list[str]] = collections.defaultdict(list)
        for kind, name, token, *rest in map(str.split, lines):
            if kind == "held":
                self._held[name].append((int(rest[0]), token))
            else:
                self._writes[name].append(token)
        for moments in self._held.values():
            moments.sort()

    def grants(self) -> int:
        return sum(len({token for _, token in moments}) for moments in self._held.values())

    def overlaps(self) -> list[str]:
        """Returns the moments at which a grant was held after one with a higher token.

        Without any, the history is linearizable: each grant takes effect at its first moment and ends at its last one, these spans
        are disjoint, and their tokens rise.
        """
        return [f"{name}: {later} was held at {time} us, after {earlier}"
                for name, moments in self._held.items()
                for (_, earlier), (time, later) in itertools.pairwise(moments) if later < earlier]

    def stale_writes(self) -> list[str]:
        """Returns the writes that follow one of a holder that came later in time."""
        stale = []
        for name, tokens in self._writes.items():
            began = {token: time for time, token in reversed(self._held[name])}
            latest = 0
            for token in tokens:
                if began[token] < latest:
                    stale.append(f"{name}: {token}")
                latest = max(latest, began[token])
        return stale
