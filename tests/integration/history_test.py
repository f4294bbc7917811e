"""Tests history.py and lock_history.py: each check finds a history that breaks its promise, and a correct history breaks none."""

import unittest

from history import History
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
