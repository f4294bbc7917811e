"""The retry policy, without I/O and without a clock."""

import json
import pickle
import unittest

import httpx
from quern import HandlerError, NotRun, OutcomeUnknown
from quern._policy import Retries, Rotation, failure_of_exception, failure_of_response


def said(status, code, source="quern", **more):
    return failure_of_response("a", status, json.dumps({"error": {"code": code, "message": "why", "source": source, **more}}).encode())


def raised(kind):
    return failure_of_exception("a", kind("why"))


def retries(may_repeat):
    return Retries(deadline=30, attempt_timeout=10, may_repeat=may_repeat)


class RetriesTest(unittest.TestCase):
    def assert_ends(self, failures, without_key, with_key):
        """None stands for a retry."""
        for failure in failures:
            for may_repeat, expected in ((False, without_key), (True, with_key)):
                with self.subTest(error=failure.error, may_repeat=may_repeat):
                    if expected is None:
                        self.assertGreater(retries(may_repeat).pause_after(failure, 0), 0)
                    else:
                        self.assertRaises(expected, retries(may_repeat).pause_after, failure, 0)

    def test_a_call_that_has_not_run_is_always_retried(self):
        refusals = [said(503, "UNAVAILABLE"), said(408, "UNAVAILABLE"), said(429, "RESOURCE_EXHAUSTED")]
        self.assert_ends([raised(httpx.ConnectError), raised(httpx.ConnectTimeout), *refusals], None, None)

    def test_an_unknown_outcome_is_retried_only_if_a_second_run_does_no_harm(self):
        lost = map(raised, (httpx.ReadError, httpx.WriteError, httpx.ReadTimeout, httpx.WriteTimeout, httpx.RemoteProtocolError))
        answers = [said(504, "DEADLINE_EXCEEDED"), said(409, "ABORTED"), said(500, "CANCELLED")]
        self.assert_ends([*lost, *answers], OutcomeUnknown, None)

    def test_a_nested_timeout_is_retried_unless_it_is_final(self):
        self.assert_ends([said(504, "DEADLINE_EXCEEDED", "handler", reason="resumable")], OutcomeUnknown, None)
        final = [said(504, "DEADLINE_EXCEEDED", source, reason="final") for source in ("handler", "quern")]
        self.assert_ends(final, HandlerError, HandlerError)

    def test_the_status_of_a_proxy_proves_nothing(self):
        bodies = (
            b"",
            b"<h1>down</h1>",
            b"[]",
            b'{"error": "down"}',
            b'{"error": {"code": "UNAVAILABLE", "message": ""}}',
            b"\xff",
        )
        self.assert_ends(
            [failure_of_response("a", s, body) for s in (408, 429, 502, 503, 504) for body in bodies], OutcomeUnknown, None
        )
        self.assert_ends([failure_of_response("a", s, b"") for s in (302, 404)], OutcomeUnknown, OutcomeUnknown)

    def test_the_error_of_a_handler_is_never_retried(self):
        codes = {502: "UNAVAILABLE", 429: "RESOURCE_EXHAUSTED", 504: "DEADLINE_EXCEEDED", 409: "ABORTED"}
        self.assert_ends([said(status, code, "handler") for status, code in codes.items()], HandlerError, HandlerError)

    def test_lasting_errors_are_never_retried(self):
        self.assert_ends([said(400, "INVALID_ARGUMENT"), said(401, "UNAUTHENTICATED"), said(404, "NOT_FOUND")], NotRun, NotRun)
        ran = [said(500, "UNKNOWN"), said(500, "DATA_LOSS"), said(409, "FAILED_PRECONDITION")]
        self.assert_ends(ran, OutcomeUnknown, OutcomeUnknown)

    def test_an_unknown_outcome_stays_unknown_after_refusals(self):
        for last, now in ((said(401, "UNAUTHENTICATED"), 1), (raised(httpx.ConnectError), 30)):
            call = retries(True)
            call.pause_after(raised(httpx.ReadError), 0)
            call.pause_after(said(503, "UNAVAILABLE"), 0)

            self.assertRaisesRegex(OutcomeUnknown, "lost the connection.*the last attempt", call.pause_after, last, now)

    def test_pauses_grow_with_jitter_until_the_deadline(self):
        call, pauses = retries(False), []

        with self.assertRaises(NotRun):
            for _ in range(100):
                pauses.append(call.pause_after(said(503, "UNAVAILABLE"), sum(pauses)))

        self.assertEqual(pauses[:7], sorted(pauses[:7]))
        self.assertTrue(all(0.5 <= pause <= 1 for pause in pauses[7:]))
        self.assertEqual(len(set(pauses)), len(pauses))
        self.assertTrue(28.9 < sum(pauses) < 30)

    def test_only_a_call_that_may_be_repeated_gives_an_attempt_up_early(self):
        self.assertEqual([retries(True).timeout(0), retries(True).timeout(26), retries(False).timeout(0)], [10, 4, 30])

    def test_an_error_crosses_processes(self):
        copy = pickle.loads(pickle.dumps(said(409, "ABORTED", "handler").error))

        self.assertEqual((type(copy), str(copy), copy.status), (HandlerError, "ABORTED: why", 409))


class RotationTest(unittest.TestCase):
    def test_a_failed_url_is_avoided_for_a_while(self):
        rotation = Rotation("abc")

        rotation.avoid("b", 0)

        self.assertEqual(sorted(rotation.pick(1) for _ in range(4)), list("aacc"))
        self.assertEqual(sorted(rotation.pick(6) for _ in range(3)), list("abc"))

    def test_the_oldest_failure_is_tried_if_all_have_failed(self):
        rotation = Rotation("abc")

        for now, url in enumerate("bca"):
            rotation.avoid(url, now)

        self.assertEqual(rotation.pick(3), "b")


if __name__ == "__main__":
    unittest.main()
