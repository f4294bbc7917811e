"""The settings, admin routes and commands of commit ffa97f91 keep working. The lists in data/ are what that commit printed."""

import http.client
import json
import re
import shlex
import tomllib
import unittest
from typing import Any

from world import DATA, PATIENCE, SHOP, TOOL, World, lines_of

# Defaults that were made safe. Each has an upgrade step in the changelog, and its former value still works.
SAFER_DEFAULTS = {"outage_max": "1min", "replicas": 0}

TEA = {"target": "cart/alice", "message": "Add", "body": '{"item": "tea", "cents": 3}'}

# The route, the body of a POST, and a part of the answer.
ROUTES: list[tuple[str, dict[str, Any] | None, dict[str, Any]]] = [
    ("ask", TEA | {"headers": {"tenant": "a"}}, {"reply": "3", "sent_by": "west/one"}),
    ("tell", {"target": "cart/bob", "message": "Empty"}, {"sent_by": "west/one"}),
    ("bench", {"target": "cart/alice", "message": "Look", "clients": 1, "duration_ms": 20}, {"failed": 0}),
    ("overview?datacenter=west", None, {"cluster": "shop", "nodes": [{"name": "west/one", "roles": ["web"]}]}),
    ("datacenters", None, {"datacenters": [{"name": "west", "state": "active"}], "homes": [{"holder": "west"}]}),
    ("actors?under=/&children_only=true", None, {"actors": []}),
    ("kinds?node=west/one", None, {"kinds": [{"kind": "cart", "of_grains": True}]}),
    ("grains?kind=cart&key_prefix=al&limit=3", None, {"grains": [{"key": "alice", "node": "west/one"}]}),
    ("explain?target=cart/alice", None, {"active": True, "node": "west/one"}),
    ("describe?target=cart", None, {"messages": [{"name": "shop.Add", "has_reply": True}]}),
    ("top?sort=cpu", None, {"spots": []}),
    ("waits?min_ms=1", None, {"waits": [], "cycles": []}),
    ("stack", None, {"stacks": []}),
    ("dead-letters", None, {"groups": []}),
    ("config", None, {"settings": [{"key": "cluster", "value": "shop"}]}),
    ("set-log-level", {"kind": "cart", "level": "error"}, {"levels": [{"kind": "cart", "level": "error"}]}),
    ("log-levels", None, {"levels": [{"kind": "cart", "level": "error"}]}),
    ("timeline", None, {"events": [{"node": "west/one"}]}),
    ("label-datacenter", {"name": "west", "set": ["shift=day"]}, {"labels": ["shift=day"]}),
    ("drain", {"node": "east/two"}, {"done": True}),
    ("drain", {"node": "east/two", "undo": True}, {"node": "east/two"}),
    ("drain-datacenter", {"name": "east", "to": "west"}, {"done": True}),
    ("drain-datacenter", {"name": "east", "undo": True}, {"name": "east"}),
]

# A command that needs a node, and a part of its JSON.
COMMANDS: list[tuple[str, dict[str, Any]]] = [
    ("""ask cart/alice Add '{"cents": 3}' --header tenant=a""", {"reply": "3"}),
    ("tell cart/bob Empty", {"sent_by": "west/one"}),
    ("bench cart/alice Look --clients 1 --duration 20ms", {"failed": 0}),
    ("members --datacenter west", {"nodes": [{"name": "west/one"}]}),
    ("datacenters", {"datacenters": [{"name": "east"}, {"name": "west"}]}),
    ("kinds --node west/one", {"kinds": [{"kind": "cart"}]}),
    ("grains cart/al --limit 0", {"grains": [{"key": "alice"}]}),
    ("actors --all", {"actors": []}),
    ("explain cart/alice", {"active": True}),
    ("describe cart Add", {"messages": [{"name": "shop.Add"}]}),
    ("top", {"spots": []}),
    ("waits", {"waits": []}),
    ("stack", {"stacks": []}),
    ("dead-letters", {"groups": []}),
    ("config", {"settings": [{"key": "cluster", "value": "shop"}]}),
    ("log-level error --kind cart", {"levels": [{"kind": "cart", "level": "error"}]}),
    ("timeline", {"events": [{"node": "west/one"}]}),
    ("label west shift=day", {"labels": ["shift=day"]}),
    ("drain east/two", {"done": True}),
    ("drain east/two --undo", {"node": "east/two"}),
    ("drain dc east --to west", {"done": True}),
    ("drain dc east --undo", {"name": "east"}),
]


def has(whole: Any, part: Any) -> bool:
    """Returns true if the JSON value `whole` has all fields and items of `part`."""
    if isinstance(part, dict):
        return all(key in whole and has(whole[key], value) for key, value in part.items())
    if isinstance(part, list):
        return isinstance(whole, list) and all(any(has(item, wanted) for item in whole) for wanted in part)
    return whole == part


def flat(table: dict[str, Any], prefix: str = "") -> dict[str, Any]:
    settings: dict[str, Any] = {}
    for key, value in table.items():
        settings |= flat(value, f"{prefix}{key}.") if isinstance(value, dict) else {prefix + key: value}
    return settings


def as_text(value: Any) -> str:
    return ",".join(value) if isinstance(value, list) else str(value)


def options_in(help_text: str) -> list[str]:
    """Returns the flags that a help lists, and `--flag=choice` for each choice."""
    options = []
    for names, value in re.findall(r"^  (-[-\w,]+) ?(\S*)", help_text, re.MULTILINE):
        options += names.split(",")
        options += [f"{names.split(',')[-1]}={choice}" for choice in value.split("|") if "|" in value]
    return options


class OperationTest(unittest.TestCase):
    maxDiff = None

    def setUp(self) -> None:
        self.world = self.enterContext(World())

    def check_settings(self, expected: dict[str, Any], *flags: str, **variables: str) -> None:
        printed = flat(tomllib.loads(self.world.run(SHOP, "--print-config", *flags, **variables)))
        self.assertEqual({key: printed.get(key) for key in expected}, expected)

    def test_settings(self) -> None:
        file = DATA / "settings.toml"
        settings = flat(tomllib.loads(file.read_text()))
        variables = {"QUERN_" + key.upper().replace(".", "_"): as_text(value) for key, value in settings.items()}
        flags = [f"--{re.sub('[._]', '-', key)}={as_text(value)}" for key, value in settings.items()]

        defaults = flat(tomllib.loads((DATA / "defaults.toml").read_text()))
        self.check_settings(defaults | SAFER_DEFAULTS)
        self.check_settings(defaults, "--config", str(DATA / "defaults.toml"))
        self.check_settings(settings, "--config", str(file))
        self.check_settings(settings, **variables)
        self.check_settings(settings, *flags)
        self.check_settings(settings | {"zone": "flag", "region": "variable"}, "--zone", "flag",
                            QUERN_CONFIG=str(file), QUERN_ZONE="variable", QUERN_REGION="variable")
        self.assertIn("--stalled", self.world.run(SHOP, "--help"))
        self.assertEqual(self.world.attempt(SHOP, "--lease=soon").returncode, 2)

    def start_cluster(self) -> str:
        """Starts two datacenters, and returns the address of the admin port of west."""
        url = self.world.nats()
        flags = ("--admin-listen=127.0.0.1:0", "--admin-writable", "--roles=web")
        west = self.world.datacenter("west", url, "--node=one", *flags)
        self.world.datacenter("east", url, "--node=two", *flags).do("admin address")
        return west.do("admin address")[0]

    def request(self, address: str, path: str, body: dict[str, Any] | None = None, status: int = 200) -> str:
        connection = http.client.HTTPConnection(address, timeout=PATIENCE)
        self.addCleanup(connection.close)
        connection.request("POST" if body else "GET", path, json.dumps(body) if body else None, {"Content-Type": "application/json"})
        response = connection.getresponse()
        text = response.read().decode()
        self.assertEqual(response.status, status, f"{path}: {text}")
        return text

    def check_json(self, text: str, part: dict[str, Any]) -> None:
        self.assertTrue(has(json.loads(text), part), f"{part} is not in {text}")

    def test_admin(self) -> None:
        fields = {line.split()[0]: set(line.split()) for line in self.world.run(SHOP, "fields").splitlines()}
        for message, *old in map(str.split, lines_of("admin_fields.txt")):
            self.assertEqual(set(old) - fields[message], set(), message)

        address = self.start_cluster()
        for path in ("/startup", "/alive", "/ready", "/ready?exclude=datacenter_not_drained"):
            self.check_json(self.request(address, path), {"ok": True, "checks": [{"ok": True}]})
        self.assertIn("<html", self.request(address, "/"))
        for route, body, part in ROUTES:
            with self.subTest(route):
                query = "" if body else ("&" if "?" in route else "?") + "timeout_ms=30000"
                self.check_json(self.request(address, f"/api/v1/{route}{query}", body and body | {"timeout_ms": 30000}), part)
        self.check_json(self.request(address, "/api/v1/describe?target=unknown&timeout_ms=30000", status=404), {"code": "NOT_FOUND"})
        # The metrics per class begin with the first sample, and a worker samples one turn in 64.
        for _ in range(1000):
            metrics = re.findall(r"# TYPE (.*)", self.request(address, "/metrics?name=quern_"))
            if set(lines_of("metrics.txt")) <= set(metrics):
                break
            self.request(address, "/api/v1/ask", {"target": "cart/alice", "message": "Look", "timeout_ms": 30000})
        self.assertEqual(set(lines_of("metrics.txt")) - set(metrics), set())

    def test_tool_on_a_cluster(self) -> None:
        common = ("--admin", self.start_cluster(), "--timeout", "30s")
        self.world.run(TOOL, "check", "--ready", *common)
        self.assertIn("quern_check_status", self.world.run(TOOL, "check", "--output", "prometheus", *common))
        for command, code in (("members --unknown", 2), ("describe unknown", 3), ("check --min-nodes 3", 5)):
            self.assertEqual(self.world.attempt(TOOL, *command.split(), *common).returncode, code, command)
        for command, part in COMMANDS:
            with self.subTest(command):
                self.check_json(self.world.run(TOOL, *shlex.split(command), "--json", *common), part)

    def test_tool_alone(self) -> None:
        for command, options in (line.split(": ") for line in lines_of("commands.txt")):
            listed = options_in(self.world.run(TOOL, *command.split(), "--help"))
            self.assertEqual(set(options.split()) - set(listed), set(), command)

        self.world.run(TOOL, "config", "check", str(DATA / "settings.toml"))
        for command in ("--version", "manual", "completion bash", "completion zsh", "completion fish"):
            self.assertIn("quern", self.world.run(TOOL, *command.split()))
        for command in ("new project --name shop", "keys shop.keys", "keys shop.keys --role web --client-file web.keys",
                        "keys shop.keys --check", "certificates certs --cluster shop web-1", "certificates certs --check"):
            self.world.run(TOOL, *command.split())
        for file in ("project/CMakeLists.txt", "web.keys", "certs/ca.pem", "certs/web-1.pem", "certs/web-1-key.pem"):
            self.assertTrue((self.world.folder / file).is_file(), file)


if __name__ == "__main__":
    unittest.main()
