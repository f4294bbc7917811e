"""Checks the promises of a cluster: compares the asks and replies of a client with the state that the grains have stored.

The lines come from client.cc. Tabs separate the fields:

    add|read  GRAIN ID SENT ANSWERED CODE COUNT EPOCH NODE    (times in microseconds; the last field is the error unless CODE is OK)
    sent      GRAIN ID SENT                                   (optional, before an add: its process may die before the answer)
    kept      GRAIN "ID ID .."                                (the ids that the grain has stored, in order)
    unread    GRAIN WHY

A grain with a line `kept` that breaks no promise has a linearizable history. That needs no search, because the stored ids give the order of
the writes, and the count of each read gives its place among them.
"""

from __future__ import annotations

import collections
import collections.abc
import dataclasses
import pathlib

LINES_SHOWN = 12  # of the history around a broken promise


@dataclasses.dataclass(frozen=True)
class Ask:
    verb: str
    grain: int
    id: int
    sent: int
    answered: int
    code: str
    count: int
    epoch: tuple[int, ...]
    node: str  # or the error

    def __str__(self) -> str:
        epoch = ".".join(map(str, self.epoch))
        answer = f"{self.count} by {self.node}, epoch {epoch}" if self.code == "OK" else self.node
        return f"{self.sent / 1e6:9.3f} .. {self.answered / 1e6:8.3f} s  g{self.grain} {self.verb} {self.id}: {answer}"


@dataclasses.dataclass(frozen=True)
class Broken:
    """A broken promise, and the ask that shows it."""

    promise: str
    ask: Ask
    against: str = ""


@dataclasses.dataclass
class History:
    asks: dict[int, list[Ask]]  # by grain, in the order of the answers
    kept: dict[int, list[int]]
    unread: dict[int, str]

    @staticmethod
    def parse(text: str) -> History:
        asks: dict[int, list[Ask]] = collections.defaultdict(list)
        kept: dict[int, list[int]] = {}
        unread: dict[int, str] = {}
        pending: dict[tuple[int, int], Ask] = {}
        for line in filter(None, text.split("\n")):
            fields = line.split("\t")
            grain = int(fields[1])
            if fields[0] == "kept":
                kept[grain] = [int(word) for word in fields[2].split()]
            elif fields[0] == "unread":
                unread[grain] = fields[2]
            elif fields[0] == "sent":
                sent = int(fields[3])
                pending[grain, int(fields[2])] = Ask("add", grain, int(fields[2]), sent, sent, "PENDING", 0, (), "its process has ended")
            else:
                pending.pop((grain, int(fields[2])), None)
                epoch = tuple(int(part) for part in fields[7].split(".") if part)
                asks[grain].append(Ask(fields[0], grain, int(fields[2]), int(fields[3]), int(fields[4]), fields[5],
                                       int(fields[6]), epoch, fields[8]))
        for ask in pending.values():
            asks[ask.grain].append(ask)
        for of_grain in asks.values():
            of_grain.sort(key=lambda ask: ask.answered)
        return History(dict(asks), kept, unread)

    @staticmethod
    def read(path: pathlib.Path) -> History:
        return History.parse(path.read_text(errors="replace"))

    def without(self, exempt: collections.abc.Callable[[Ask], bool]) -> History:
        return History({grain: [ask for ask in asks if not exempt(ask)] for grain, asks in self.asks.items()}, self.kept, self.unread)

    def answered(self) -> int:
        return sum(ask.code == "OK" for asks in self.asks.values() for ask in asks)

    def broken(self) -> list[Broken]:
        """Returns every broken promise, ordered by grain."""
        found: list[Broken] = []
        for grain, asks in sorted(self.asks.items()):
            of_grain = _compare_with_kept(asks, self.kept[grain]) if grain in self.kept else []
            of_grain += _look_for_old_answers(asks)
            if grain in self.kept and not of_grain:  # those checks name the promise more exactly
                of_grain = _linearize(asks, self.kept[grain])
            found += of_grain
        return found

    def around(self, ask: Ask) -> list[str]:
        """Returns this ask and its neighbours in the history of the grain."""
        asks = self.asks[ask.grain]
        place = asks.index(ask)
        first = max(0, place - LINES_SHOWN // 2)
        return [("> " if other is ask else "  ") + str(other) for other in asks[first:first + LINES_SHOWN]]


def _compare_with_kept(asks: list[Ask], kept: list[int]) -> list[Broken]:
    found = []
    places = {identity: place for place, identity in enumerate(kept, 1)}
    times = collections.Counter(kept)
    for ask in asks:
        if ask.verb != "add":
            continue
        place = places.get(ask.id)
        if times[ask.id] > 1:
            found.append(Broken("a message is applied once", ask, f"kept {times[ask.id]} times"))
        elif ask.code == "OK" and place is None:
            found.append(Broken("an acknowledged write is kept", ask, f"not among the {len(kept)} stored writes"))
        elif ask.code == "OK" and place != ask.count:
            found.append(Broken("an acknowledged write keeps its place", ask, f"now at place {place}"))
        elif ask.code == "UNAVAILABLE" and place is not None:
            found.append(Broken("UNAVAILABLE means that the message has not run", ask, f"kept at place {place}"))
    return found


def _look_for_old_answers(asks: list[Ask]) -> list[Broken]:
    """Finds replies that are older than a reply which had arrived before the ask was sent."""
    found = []
    answers = [ask for ask in asks if ask.code == "OK"]
    newest: Ask | None = None
    seen = 0
    for ask in sorted(answers, key=lambda ask: ask.sent):
        while answers[seen].answered < ask.sent:
            if newest is None or (answers[seen].epoch, answers[seen].count) > (newest.epoch, newest.count):
                newest = answers[seen]
            seen += 1
        if newest is None:
            continue
        if ask.epoch < newest.epoch:
            found.append(Broken("a replaced activation no longer answers", ask, f"after {newest}"))
        elif ask.count < newest.count + (ask.verb == "add"):
            found.append(Broken("a reply includes every write acknowledged before the ask", ask, f"after {newest}"))
    return found


def _linearize(asks: list[Ask], kept: list[int]) -> list[Broken]:
    """Puts the asks into the only order that explains their replies, and gives each the earliest instant that it can have.

    A write without a reply may take effect at any time after it was sent. Reads of one count may have any order, and that of their
    beginnings is the best.
    """
    places = {identity: place for place, identity in enumerate(kept, 1)}
    order = [(places[ask.id], 0, ask) for ask in asks if ask.verb == "add" and ask.id in places]
    order += [(ask.count, ask.sent + 1, ask) for ask in asks if ask.verb == "read" and ask.code == "OK"]
    found = []
    latest: Ask | None = None  # of the asks so far, the one that was sent last
    for place, _, ask in sorted(order, key=lambda entry: entry[:2]):
        if place > len(kept):
            found.append(Broken("a read shows only writes that are kept", ask, f"{len(kept)} writes are stored"))
        elif latest is not None and ask.code == "OK" and ask.answered < latest.sent:
            found.append(Broken("the history is linearizable", ask, f"it must follow {latest}"))
        if latest is None or ask.sent > latest.sent:
            latest = ask
    return found
