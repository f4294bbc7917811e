"""The settings, admin routes and commands that commit 0d90d340 has added keep working. The lists in data/ are what it printed."""

import json
import re
import tomllib
import unittest
from typing import Any

from bank_port import await_value
from bank_world import BANK, DATA, BankWorld
from operation_test import as_text, flat, has, options_in
from world import SHOP, TOOL

# The route, the body of a POST, the command that does the same, and a part of the answer.
ROUTES: list[tuple[str, dict[str, Any] | None, str, dict[str, Any]]] = [
    ("calls?without_own=true", None, "", {"calls": [{"kind": "account", "message": "Pay", "calls_total": 2, "errors_total": 0}]}),
    ("parked?limit=5", None, "parked", {"messages": []}),
    ("state", {"target": "account/a"}, "state account/a",
     {"value_json": '{"cents":3,"payments":1}', "form": "fields", "schema_version": 2, "events": 1, "last_event": 1, "stored_replies": 1}),
    ("state", {"target": "account/slow"}, "state account/slow", {"outbox_messages": 1}),
    ("state", {"target": "till/a"}, "state till/a", {"marks": [{"source": "s", "sequence": "4"}], "marks_total": 1, "schema_version": 1}),
    ("add-layouts", {"kind": "account"}, "add-layouts account", {"states": 2, "added": 0}),
    ("end-grain", {"target": "desk/a"}, "end desk/b", {"node": "one", "abandoned": False}),
    ("accept-loss", {}, "accept-loss", {"accepted": []}),
    ("replay-parked", {"id": "x"}, "", {"code": "INVALID_ARGUMENT"}),
    ("discard-parked", {"id": "x"}, "", {"code": "INVALID_ARGUMENT"}),
    ("down", {"node": "one", "exited": True}, "", {"code": "FAILED_PRECONDITION"}),
]


def lines_of(name: str) -> list[str]:
    return (DATA / name).read_text().splitlines()


class OperatorsTest(unittest.TestCase):
    maxDiff = None

    def setUp(self) -> None:
        self.world = self.enterContext(BankWorld())

    def check_settings(self, expected: dict[str, Any], *flags: str, **variables: str) -> None:
        printed = flat(tomllib.loads(self.world.run(BANK, "--print-config", *flags, **{"QUERN_ALLOW_OLD_NATS_SERVER": ""} | variables)))
        self.assertEqual({key: printed.get(key) for key in expected}, expected)

    def test_settings(self) -> None:
        settings = flat(tomllib.loads((DATA / "settings.toml").read_text()))

        self.check_settings(flat(tomllib.loads((DATA / "defaults.toml").read_text())))
        self.check_settings(settings, "--config", str(DATA / "settings.toml"))
        self.check_settings(settings, **{"QUERN_" + key.upper().replace(".", "_"): as_text(value) for key, value in settings.items()})
        self.check_settings(settings, *(f"--{re.sub('[._]', '-', key)}={as_text(value)}" for key, value in settings.items()))

    def test_fields(self) -> None:
        fields = {line.split()[0]: set(line.split()) for line in self.world.run(SHOP, "fields").splitlines()}
        for message, *old in map(str.split, lines_of("admin_fields.txt")):
            self.assertEqual(set(old) - fields[message], set(), message)

    def test_flags(self) -> None:
        for command, options in (line.split(": ") for line in lines_of("commands.txt")):
            listed = options_in(self.world.run(TOOL, *command.split(), "--help"))
            self.assertEqual(set(options.split()) - set(listed), set(), command)

    def test_routes_commands_and_metrics(self) -> None:
        bank = self.world.bank("--data=data", "--node=one", "--stalled")
        for account in ("a", "slow"):
            bank.ask(f"account/{account}", "Pay", "key", till="a", cents=3)
        bank.ask("till/a", "Stamp", marks={"s": 4})
        bank.ask("desk/a", "Greet")
        bank.ask("desk/b", "Greet")

        for route, body, command, part in ROUTES:
            with self.subTest(route):
                if body is None:
                    _, answer = bank.admin.request("GET", f"/api/v1/{route}&timeout_ms=30000")
                else:
                    _, answer = bank.admin.request("POST", f"/api/v1/{route}", json.dumps(body | {"timeout_ms": 30000}),
                                                   content_type="application/json")
                self.assertTrue(has(answer, part), answer)
                if command:
                    printed = self.world.run(TOOL, *command.split(), "--json", "--admin", bank.admin.address, "--timeout", "30s")
                    self.assertTrue(has(json.loads(printed), part), printed)
        metrics = set(lines_of("metrics.txt"))
        await_value(lambda: metrics - set(re.findall(r"# TYPE (.*)", bank.admin.request("GET", "/metrics")[1].decode())), set())

    def test_backup_restore_and_migrate(self) -> None:
        bank = self.world.bank("--data=first")
        reply = bank.ask("account/a", "Pay", "key", till="a", cents=3)

        for command in ("backup file --from first", "restore file --to second/state.db", "restore file --to second --replace",
                        "migrate --from second --to third/state.db"):
            self.world.run(TOOL, *command.split(), "--cluster", "bank")

        copy = self.world.bank("--data=third")
        self.assertEqual(copy.ask("account/a", "Look")["events"], [3])
        self.assertEqual(copy.ask("account/a", "Pay", "key", till="a", cents=3), reply)


if __name__ == "__main__":
    unittest.main()
