"""Streams of several topics and of histories, on real nodes."""

import json
import pathlib
import signal
import sys
import unittest

from nodes import NodeTest, Stream

sys.path += [str(pathlib.Path(__file__).parents[3] / "bench" / folder) for folder in ("saves/peers", "suite")]
from temporary_postgres import find_programs, start_postgres  # noqa: E402


def say(node, text, room="a", **fields):
    status, body, _ = node.fetch(f"/v1/rooms/{room}", "POST", json.dumps({"text": text, **fields}))
    assert status == 201, body


class StreamsTest(NodeTest):
    def test_one_stream_carries_several_topics_and_each_event_once(self):
        node = self.start().serving()
        stream = Stream(node, "/v1/topics?topic=totals.a&topic=texts&topic=totals.*")
        for key in "ab":
            node.call(f"counter/{key}/Add")
        self.assertEqual([stream.next().data["topic"] for _ in range(2)], ["totals.a", "totals.b"])
        node.call("load/a/Publish")
        self.assertEqual(stream.next().data["topic"], "texts")
        many = "&".join(f"topic=totals.{number}" for number in range(65))
        self.assertEqual([Stream(node, "/v1/topics?" + query).status for query in ("", "topic=texts&topic=other", many)], [400, 404, 400])

    def test_lost_comes_without_a_further_message(self):
        url = self.broker().url()
        first, second = (self.start(name, control_plane=url, lease="3s").serving() for name in "ab")
        stream = Stream(first, "/v1/topics/totals.quiet")
        heard = Stream(first, "/v1/topics/texts")
        while not heard.has_data():  # the two nodes know each other's subscriptions
            for key in "abcdef":
                second.call(f"load/{key}/Publish")

        second.signal(signal.SIGKILL)

        self.assertEqual(stream.next().name, "lost")

    def test_a_history_replays_and_follows_only_its_exposed_events(self):
        node = self.start().serving()
        say(node, "one", mood="Loud")
        whole, rest, new = (Stream(node, "/v1/room/a/history" + query) for query in ("", "?after=2", "?after=end"))
        new.await_id("2")
        say(node, "two\n")

        self.assertEqual([(event.id[:2], event.data["value"]["text"]) for event in (whole.next(), whole.next())], [("1.", "one"), ("3.", "two\n")])
        self.assertEqual([(event.data["number"], event.data["type"]) for event in (rest.next(), new.next())], [(3, "Said")] * 2)
        self.assertEqual(Stream(node, "/v1/room/a/history", {"Last-Event-ID": "x"}).status, 400)

    def test_the_history_of_a_kind_with_filters_needs_a_hook(self):
        plain, hooked = self.start().serving(), self.start("b", hook="proxy").serving()

        refusal = Stream(plain, "/v1/vault/ann/history?after=9").next()
        allowed = Stream(hooked, "/v1/vault/ann/history?after=9", {"X-User": "ann"}).next()

        self.assertEqual((refusal.name, allowed.name), ("failed", "lost"))
        self.assertIn("http.authenticate", str(refusal.data))

    def test_a_long_history_waits_for_its_client(self):
        node = self.start().serving()
        for _ in range(3):
            say(node, "x" * 3000, times=1000)
        deaf, keen = Stream(node, "/v1/room/a/history"), Stream(node, "/v1/room/a/history")

        for stream in keen, deaf:
            self.assertEqual([stream.next().data["number"] for _ in range(3000)], list(range(1, 3001)))

    def test_missing_events_are_reported(self):
        node = self.start().serving()
        say(node, "a", times=5)
        node.call("room/a/Forget", {"up_to": 3})
        behind, ahead = (Stream(node, "/v1/room/a/history", {"Last-Event-ID": number}) for number in ("1", "9"))

        self.assertEqual([(event.name, event.id[:2]) for event in (behind.next(), behind.next())], [("lost", "3"), ("", "4.")])
        self.assertEqual(ahead.next()[:2], ("lost", "5"))

    def test_an_id_from_another_past_gets_lost_and_the_own_one_does_not(self):
        undone, restored = self.start().serving(), self.start("b").serving()
        say(undone, "undone", times=3)
        say(restored, "fresh", times=3)
        stale, own = (Stream(node, "/v1/room/a/history?after=end").await_id("3") for node in (undone, restored))
        say(restored, "next")

        behind = Stream(restored, "/v1/room/a/history", {"Last-Event-ID": stale})
        resumed = Stream(restored, f"/v1/room/a/history?after={own}")

        self.assertEqual(behind.next()[:2], ("lost", own))
        self.assertEqual([stream.next().data["value"]["text"] for stream in (behind, resumed)], ["next"] * 2)

        restored.call("room/a/Forget", {"up_to": 3})

        self.assertEqual(Stream(restored, "/v1/room/a/history", {"Last-Event-ID": stale}).next()[:2], ("lost", "3"))

    def test_a_history_resumes_on_any_node_through_kills_and_stops(self):
        url = self.broker().url()
        self.folder.chmod(0o711)
        database = self.enterContext(start_postgres(find_programs(), self.folder / "postgres"))
        store = f"postgres://quern:{database.password}@127.0.0.1:{database.port}/postgres"
        nodes = [self.start(name, control_plane=url, state_store=store, lease="3s").serving() for name in "abc"]
        rooms = "abcdef"
        streams = {room: Stream(nodes[0], f"/v1/room/{room}/history") for room in rooms}
        staying = {room: Stream(nodes[2], f"/v1/room/{room}/history") for room in rooms}
        for room in rooms:
            say(nodes[1], "1", room)
        last = {room: streams[room].next().id for room in rooms}

        nodes[0].signal(signal.SIGKILL)
        for room in rooms:
            self.until(lambda room=room: nodes[1].fetch(f"/v1/rooms/{room}?text=2", "POST", None, {"Idempotency-Key": "k"})[0] == 201)
        resumed = {room: Stream(nodes[2], f"/v1/room/{room}/history?after=0", {"Last-Event-ID": last[room]}) for room in rooms}
        self.assertEqual(nodes[1].stop(), 0)
        for room in rooms:
            say(nodes[2], "3", room)

        for room in rooms:
            self.assertEqual([resumed[room].next().data["value"]["text"] for _ in range(2)], ["2", "3"])
            self.assertEqual([staying[room].next().data["value"]["text"] for _ in range(3)], ["1", "2", "3"])


if __name__ == "__main__":
    unittest.main()
