"""Workflows that an earlier version has stored continue in this one (tests/compat/README.md).

stored_test.py QUERN BUILD_FOLDER [CASE..]

With WRITE_STORE=FILE it first writes such a store with this version.
"""

import json
import os
import pathlib
import tarfile
import unittest

from fetch_test import OK, NodeTest, Server, eventually, quern

STORE = pathlib.Path(os.environ.get("WRITE_STORE") or pathlib.Path(__file__).parents[3] / "compat/records/workflows.tar.xz")
MOVE = {"legs": [{"account": "a", "cents": -10}, {"account": "b", "cents": 10}]}


def keys_of(server):
    return {path: headers["Idempotency-Key"] for _, path, headers in server.requests}


class StoredTest(NodeTest):
    def start_payout(self, number):
        self.client.ask("payout", str(number), "Move", MOVE | {"writer": number})

    def describe(self, number):
        return self.client.ask("payout", str(number), "DescribeWorkflow")

    def write_store(self):
        """Leaves 1 finished, 2 retrying its payment, 3 asleep after its payment, and 4 stalled."""
        server = Server(self, {"/1": OK, "/2": (503, {}, b""), "/3": OK}.get)
        self.start("BROKEN=yes", "IN_THE_PAST=yes")
        self.start_payout(4)
        eventually(lambda: self.assertEqual(self.describe(4)["phase"], "Stalled"))
        self.node.kill()
        self.start(f"PAYMENT_URL={server.url}/", "IN_THE_PAST=yes")
        self.start_payout(2)
        self.start_payout(1)
        self.client.ask("payout", "1", "AwaitResult")
        self.start_payout(3)
        eventually(lambda: self.assertEqual([step["name"] for step in self.describe(3)["steps"]], ["pay", "settle"]))
        self.node.kill()
        (self.folder / "keys.json").write_text(json.dumps(keys_of(server)))
        with tarfile.open(STORE, "w:xz") as archive:
            for name in ("data", "keys.json"):
                archive.add(self.folder / name, name)

    def test_they_finish_uncalled_with_their_keys_and_repeat_no_step(self):
        if "WRITE_STORE" in os.environ:
            self.write_store()
        with tarfile.open(STORE) as archive:
            archive.extractall(self.folder)
        server = Server(self, lambda _: OK)

        self.start(f"PAYMENT_URL={server.url}/")

        eventually(lambda: self.assertEqual(sorted(self.client.ask("account", "b", "Dump")["writers"]), [1, 2, 3, 4]))
        self.assertEqual(sorted(keys_of(server)), ["/2", "/4"])
        self.assertEqual(keys_of(server)["/2"], json.loads((self.folder / "keys.json").read_text())["/2"])
        self.start_payout(2)
        with self.assertRaisesRegex(quern.Error, "another input"):
            self.client.ask("payout", "2", "Move", {"writer": 5})


if __name__ == "__main__":
    unittest.main(warnings="ignore")
