"""Tests history.py and lock_history.py: each check finds a history that breaks its promise, and a correct history breaks none."""

import collections
import itertools
import random
import unittest

from history import Ask, History
from lock_history import LockHistory

SOUND = """\
add\t1\t1\t0\t10\tOK\t1\t0.0.1.1\tn1
add\t1\t2\t11\t20\tOK\t2\t0.0.1.1\tn1
add\t1\t3\t21\t30\tDEADLINE_EXCEEDED\t0\t\tno answer
add\t1\t4\t31\t40\tUNAVAILABLE\t0\t\tno way
read\t1\t5\t41\t50\tOK\t3\t0.0.2.1\tn2
kept\t1\t1 2 3
"""


class HistoryTest(unittest.TestCase):
    def promises(self, old: str = "", new: str = "") -> list[str]:
        self.assertIn(old, SOUND)
        return [broken.promise for broken in History.parse(SOUND.replace(old, new)).broken()]

    def test_a_correct_history_breaks_no_promise(self) -> None:
        self.assertEqual(self.promises(), [])

    def test_a_lost_write_is_found(self) -> None:
        self.assertEqual(self.promises("kept\t1\t1 2 3", "kept\t1\t1 3"), ["an acknowledged write is kept"])

    def test_a_write_that_changed_its_place_is_found(self) -> None:
        self.assertEqual(self.promises("1 2 3", "1 3 2"), ["an acknowledged write keeps its place"])

    def test_a_doubled_write_is_found(self) -> None:
        self.assertEqual(self.promises("1 2 3", "1 2 3 3"), ["a message is applied once"])

    def test_a_write_that_ran_although_unavailable_is_found(self) -> None:
        self.assertEqual(self.promises("1 2 3", "1 2 3 4"), ["UNAVAILABLE means that the message has not run"])

    def test_an_old_read_is_found(self) -> None:
        self.assertEqual(self.promises("OK\t3\t0.0.2.1", "OK\t1\t0.0.1.1"),
                         ["a reply includes every write acknowledged before the ask"])

    def test_a_reply_of_a_replaced_activation_is_found(self) -> None:
        self.assertEqual(self.promises("OK\t3\t0.0.2.1", "OK\t3\t0.0.0.9"),
                         ["a replaced activation no longer answers"])

    def test_a_read_of_a_write_that_is_not_kept_is_found(self) -> None:
        self.assertEqual(self.promises("1 2 3", "1 2"), ["a read shows only writes that are kept"])

    def test_a_read_of_a_write_that_was_sent_later_is_found(self) -> None:
        self.assertEqual(self.promises("3\t21\t30", "3\t51\t60"), ["the history is linearizable"])

    def test_a_write_without_a_reply_may_take_effect_late(self) -> None:
        self.assertEqual(self.promises("OK\t3\t0.0.2.1", "OK\t2\t0.0.2.1"), [])

    def test_a_write_whose_process_has_died_has_a_beginning(self) -> None:
        unanswered = "add\t1\t3\t21\t30\tDEADLINE_EXCEEDED\t0\t\tno answer"
        self.assertEqual(self.promises(unanswered, "sent\t1\t3\t21"), [])
        self.assertEqual(self.promises(unanswered, "sent\t1\t3\t51"), ["the history is linearizable"])

    def test_the_verdict_is_that_of_a_search_through_all_orders(self) -> None:
        chance = random.Random(1)
        verdicts = collections.Counter[bool]()
        for _ in range(3000):
            kept = chance.sample([1, 2, 3], chance.randint(1, 3))
            asks = [random_ask(identity, kept, chance) for identity in range(1, 6)]
            expected = has_valid_order(asks, kept)
            self.assertEqual(not History({1: sorted(asks, key=lambda ask: ask.answered)}, {1: kept}, {}).broken(), expected, (asks, kept))
            verdicts[expected] += 1
        self.assertGreater(min(verdicts[True], verdicts[False]), 100)


def random_ask(identity: int, kept: list[int], chance: random.Random) -> Ask:
    """Returns a write for the ids 1 to 3, and else a read."""
    sent = chance.randrange(10)
    answered = sent + chance.randrange(8)
    if identity > 3:
        return Ask("read", 1, identity, sent, answered, "OK", chance.randrange(4), (), "n1")
    code = chance.choice(["OK", "DEADLINE_EXCEEDED"])
    return Ask("add", 1, identity, sent, answered, code, kept.index(identity) + 1 if identity in kept else 1, (), "n1")


def has_valid_order(asks: list[Ask], kept: list[int]) -> bool:
    """The definition of linearizability, by brute force."""
    def is_valid(order: tuple[Ask, ...]) -> bool:
        counts = itertools.accumulate(int(ask.verb == "add") for ask in order)
        return ([ask.id for ask in order if ask.verb == "add"] == kept
                and all(ask.code != "OK" or ask.count == count for ask, count in zip(order, counts, strict=True))
                and not any(later.code == "OK" and later.answered < earlier.sent for earlier, later in itertools.combinations(order, 2)))
    return any(map(is_valid, itertools.permutations([ask for ask in asks if ask.code == "OK" or ask.id in kept])))


class LockHistoryTest(unittest.TestCase):
    SOUND = ("held k 1 10", "write k 1", "held k 2 30", "held k 1 20", "write k 2", "held other 1 40")

    def test_a_correct_history_has_no_overlap_and_no_stale_write(self) -> None:
        history = LockHistory(self.SOUND)
        self.assertEqual((history.grants(), history.overlaps(), history.stale_writes()), (3, [], []))

    def test_a_grant_that_is_held_after_a_later_one_overlaps(self) -> None:
        self.assertEqual(LockHistory([*self.SOUND, "held k 1 31"]).overlaps(), ["k: 1 was held at 31 us, after 2"])

    def test_a_write_after_one_of_the_next_holder_is_stale(self) -> None:
        self.assertEqual(LockHistory([*self.SOUND, "write k 1"]).stale_writes(), ["k: 1"])


if __name__ == "__main__":
    unittest.main()
