"""Checks that the commands, flags, ports, paths, variables and metrics in deploy/ exist in the real programs.

    deploy_test.py BUILD_FOLDER QUERN NODE_PROGRAM [CLASS..]

Each file's variables start a real node. Only three things are replaced: addresses become free ports of loopback, mounted files
lie in a temporary folder, and the control plane is a nats-server of the test, without TLS.
"""

import json
import os
import re
import shlex
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import time
import unittest
import urllib.error
import urllib.request
from pathlib import Path

import yaml

ROOT = Path(__file__).resolve().parents[2]
DEPLOY = ROOT / "deploy"
BUILD, QUERN, PROGRAM = (Path(argument).resolve() for argument in sys.argv[1:4])
PATIENCE = 60
TOKEN = "a-token-only-for-this-test-0123456789"
PLAIN_ENVIRONMENT = {"PATH": os.environ["PATH"] + ":/usr/sbin"}
# The presets of the sanitizers set these.
PLAIN_ENVIRONMENT |= {name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS") or name == "SSL_CERT_FILE"}
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def run(*command, **options):
    done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE * 2, **options)
    assert done.returncode == 0, f"{shlex.join(map(str, command))} ends with {done.returncode}:\n{done.stdout}{done.stderr}"
    return done.stdout + done.stderr


def eventually(look, explain):
    deadline = time.monotonic() + PATIENCE
    while not (found := look()):
        assert time.monotonic() < deadline, explain()
        time.sleep(0.05)
    return found


def read(name):
    return (DEPLOY / name).read_text()


def seconds(text):
    return int(text.removesuffix("s"))


def port_of(address):
    return int(address.rpartition(":")[2])


class Process:
    def __init__(self, test, command, environment):
        self.log = Path(tempfile.mkdtemp(dir=test.folder)) / "log"
        with self.log.open("w") as log:
            self.child = subprocess.Popen(command, env={**PLAIN_ENVIRONMENT, **environment}, stdout=log, stderr=log)
        test.addCleanup(self.child.wait)
        test.addCleanup(self.child.kill)

    def logged(self, pattern):
        def look():
            assert self.child.poll() is None, self.log.read_text()
            return re.search(pattern, self.log.read_text())
        return eventually(look, self.log.read_text)[1]


class Node(Process):
    def __init__(self, test, variables, program=PROGRAM):
        local = {"QUERN_LISTEN": "127.0.0.1:0", "QUERN_ADMIN_LISTEN": "127.0.0.1:0", "QUERN_CONTROL_PLANE": test.nats,
                 "QUERN_ALLOW_OLD_NATS_SERVER": "yes"}
        self.variables = {**variables, **local}
        super().__init__(test, [program], self.variables)

    def get(self, path, **headers):
        url = "http://" + self.logged(r"admin port listens.*https?://([\d.:]+).*\n")
        try:
            with HTTP.open(urllib.request.Request(url + path, headers=headers), timeout=PATIENCE) as response:
                return response.status, response.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()

    def wait_for(self, path, **headers):
        eventually(lambda: self.get(path, **headers)[0] == 200, lambda: f"{path}: {self.get(path, **headers)}")

    def unread_variables(self):
        """Returns the variables that are the origin of no setting."""
        _, answer = self.get("/api/v1/config", Authorization=f"Bearer {TOKEN}")
        origins = " ".join(setting["origin"] for setting in json.loads(answer)["settings"])
        return {name for name in self.variables if name.startswith("QUERN_")} - set(re.findall(r"QUERN_\w+", origins))

    def stop(self):
        self.child.send_signal(signal.SIGTERM)
        assert self.child.wait(PATIENCE) == 0, self.log.read_text()


class DeployTest(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def start_nats(self):
        server = shutil.which("nats-server", path=PLAIN_ENVIRONMENT["PATH"])
        command = [server, "-a", "127.0.0.1", "-p", "-1", "-js", "-sd", self.folder / "nats", "--auth", TOKEN]
        self.nats = "nats://" + Process(self, command, {}).logged(r"(?s)client connections on ([\d.:]+).*Server is ready")

    def mount(self, secret, path):
        """Writes one of the secrets that README.md tells the user to make."""
        self.assertIn(secret, read("README.md"))
        path.parent.mkdir(parents=True, exist_ok=True)
        if secret == "cluster.keys":
            run(QUERN, "keys", path)
        elif secret == "admin.pem":
            [command] = re.findall(r"^openssl req .*", read("README.md").replace("\\\n", " "), re.MULTILINE)
            run(*shlex.split(command), cwd=path.parent)
        elif secret != "admin-key.pem":  # it comes with the certificate
            path.write_text(TOKEN + "\n")
        path.chmod(0o440)
        return str(path)


class SystemdTest(DeployTest):
    LINES = re.findall(r"^(\w+)=(.*)", read("systemd/shop.service"), re.MULTILINE)
    UNIT = dict(LINES)

    def values(self, key):
        return [value for name, value in self.LINES if name == key]

    def variables(self):
        lines = self.values("Environment") + re.findall(r"^\w+=.*", read("systemd/shop.env"), re.MULTILINE)
        return dict(line.split("=", 1) for line in lines)

    def test_systemd_accepts_the_unit_and_rates_its_exposure_at_most_2(self):
        unit = self.folder / "shop.service"
        unit.write_text(read("systemd/shop.service").replace(self.UNIT["ExecStart"], str(PROGRAM)))

        self.assertNotIn("shop.service", run("systemd-analyze", "verify", unit))
        run("systemd-analyze", "security", "--offline=true", "--threshold=20", unit)

    def test_systemd_waits_longer_than_the_node(self):
        self.assertGreater(seconds(self.UNIT["TimeoutStopSec"]), seconds(self.variables()["QUERN_STOP_TIMEOUT"]))
        self.assertGreater(seconds(self.UNIT["TimeoutStartSec"]), 3 * seconds(self.variables()["QUERN_JOIN_TIMEOUT"]))

    def test_a_node_with_its_variables_notifies_systemd(self):
        self.start_nats()
        for credential in self.values("LoadCredential"):
            name, source = credential.split(":")
            self.mount(Path(source).name, self.folder / "credentials" / name)
        specifiers = {"%d": self.folder / "credentials", "%S": self.folder / "state", "%l": "web-1"}
        variables = {name: re.sub("%.", lambda m: str(specifiers[m[0]]), value) for name, value in self.variables().items()}
        manager = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        manager.bind(str(self.folder / "notify"))
        manager.settimeout(PATIENCE)
        heard = set()

        def hear(line):
            while line not in heard:
                heard.update(manager.recv(4096).decode().split("\n"))

        node = Node(self, {**variables, "NOTIFY_SOCKET": manager.getsockname(),
                           "WATCHDOG_USEC": str(seconds(self.UNIT["WatchdogSec"]) * 1_000_000)})

        self.assertEqual(self.UNIT["Type"], "notify")
        hear("READY=1")
        hear("WATCHDOG=1")
        self.assertEqual(node.unread_variables(), set())
        node.stop()
        hear("STOPPING=1")


class ContainerTest(DeployTest):
    _, BUILDER, IMAGE = re.split(r"^FROM .*", read("container/Containerfile").replace("\\\n", " "), flags=re.MULTILINE)

    @classmethod
    def instruction(cls, name):
        return re.search(rf"^{name} (.*)", cls.IMAGE, re.MULTILINE)[1]

    @classmethod
    def variables(cls):
        return dict(word.split("=", 1) for word in cls.instruction("ENV").split())

    @staticmethod
    def packages(stage):
        return set(re.search(r"--no-install-recommends([^&\n]*)", stage)[1].split())

    def test_the_build_uses_packages_options_and_targets_of_the_project(self):
        lists = "".join(path.read_text() for path in (ROOT / "tools/CMakeLists.txt", ROOT / "CMakeLists.txt"))
        listed = set(re.findall(r"^[\w+.-]+", (ROOT / "packages.txt").read_text().replace("BOOST", "1.81"), re.MULTILINE))
        targets = (BUILD / "CMakeFiles/TargetDirectories.txt").read_text()

        self.assertLessEqual(self.packages(self.BUILDER) - {"ca-certificates"}, listed)
        for option in re.findall(r"-D(QUERN_\w+)", self.BUILDER):
            self.assertIn(f"option({option} ", lists)
        for target in re.search(r"--target([^&]*)", self.BUILDER)[1].split():
            self.assertIn(f"/{target}.dir\n", targets)
        installed = {name: BUILD / path for path, name in re.findall(r"install -D /build/(\S+) /out/(\S+)", self.BUILDER)}
        self.assertEqual(installed, {"quern": QUERN, json.loads(self.instruction("ENTRYPOINT"))[0]: PROGRAM})

    def test_the_image_has_each_library_that_the_programs_need(self):
        if "VERSION_CODENAME=bookworm" not in Path("/etc/os-release").read_text():
            self.skipTest("the names of the packages are those of Debian 12")
        needed = set(re.findall(r"NEEDED.*\[(.*)\]", run("readelf", "-d", QUERN, PROGRAM)))
        files = run("dpkg-query", "-L", "libc6", "libgcc-s1", *(self.packages(self.IMAGE) - {"ca-certificates", "tzdata"}))

        missing = needed - {Path(line).name for line in files.splitlines()}

        self.assertEqual({name for name in missing if not re.match(r"lib(a|t|ub)san", name)}, set())

    def test_it_exposes_the_ports_of_its_variables_and_is_not_root(self):
        nodes, admin = (port_of(self.variables()[name]) for name in ("QUERN_LISTEN", "QUERN_ADMIN_LISTEN"))

        self.assertEqual(self.instruction("EXPOSE").split(), [f"{nodes}/tcp", f"{nodes}/udp", f"{admin}/tcp"])
        self.assertEqual(self.instruction("USER").split(":")[0], re.search(r"--uid ([1-9]\d*)", self.IMAGE)[1])

    def test_the_health_check_follows_a_node_with_its_variables(self):
        self.start_nats()
        # A container has one node. Here the name of the cluster keeps the check away from the other nodes of the machine.
        node = Node(self, {**self.variables(), "QUERN_CLUSTER": f"container-{os.getpid()}",
                           "QUERN_KEY_FILE": self.mount("cluster.keys", self.folder / "keys"),
                           "QUERN_CONTROL_PLANE_CREDENTIALS_FILE": self.mount("nats.credentials", self.folder / "login")})
        program, *arguments = json.loads(self.instruction("HEALTHCHECK").partition("CMD")[2])
        check = [QUERN.with_name(program), *arguments]
        node.wait_for("/ready")

        run(*check, env=node.variables)
        self.assertEqual(node.unread_variables(), set())
        node.stop()
        self.assertNotEqual(subprocess.run(check, env=node.variables, capture_output=True).returncode, 0)


class KubernetesTest(DeployTest):
    SET, SERVICE, BUDGET = (yaml.safe_load(read(f"kubernetes/{name}.yaml")) for name in ("stateful_set", "service", "disruption_budget"))
    POD = SET["spec"]["template"]["spec"]
    CONTAINER = POD["containers"][0]
    PROBES = ("startupProbe", "readinessProbe", "livenessProbe")

    def variables(self, pod="shop-0"):
        fields = {"status.podIP": "192.0.2.1", "metadata.name": pod}
        found = {}
        for entry in self.CONTAINER["env"]:
            if "secretKeyRef" in entry.get("valueFrom", {}):
                continue
            value = entry["value"] if "value" in entry else fields[entry["valueFrom"]["fieldRef"]["fieldPath"]]
            found[entry["name"]] = re.sub(r"\$\((\w+)\)", lambda m: found[m[1]], value)
        return {**ContainerTest.variables(), **found}

    def test_ports_and_labels_agree_with_the_variables_and_with_prometheus(self):
        nodes, admin = (port_of(self.variables()[name]) for name in ("QUERN_LISTEN", "QUERN_ADMIN_LISTEN"))
        ports = {port["name"]: (port["containerPort"], port.get("protocol", "TCP")) for port in self.CONTAINER["ports"]}
        [served] = self.SERVICE["spec"]["ports"]
        [job] = yaml.safe_load(read("prometheus/prometheus.yml"))["scrape_configs"]
        labels = self.SET["spec"]["template"]["metadata"]["labels"]
        service = self.SERVICE["metadata"]["name"]

        self.assertEqual(set(ports.values()), {(nodes, "TCP"), (nodes, "UDP"), (admin, "TCP")})
        for name in [served["targetPort"], *(self.CONTAINER[probe]["httpGet"]["port"] for probe in self.PROBES)]:
            self.assertEqual(ports[name], (admin, "TCP"))
        self.assertEqual(served["port"], admin)  # a headless Service translates no ports
        self.assertEqual(self.SET["spec"]["serviceName"], service)
        self.assertTrue(job["dns_sd_configs"][0]["names"][0].startswith(f"_{served['name']}._tcp.{service}."))
        self.assertEqual([self.SERVICE["spec"]["selector"], *(one["spec"]["selector"]["matchLabels"] for one in (self.SET, self.BUDGET))],
                         [labels] * 3)
        self.assertEqual(str(self.POD["securityContext"]["runAsUser"]), ContainerTest.instruction("USER").split(":")[0])

    def test_the_password_of_postgres_is_an_optional_variable_from_the_secret(self) -> None:
        [source] = [entry["valueFrom"]["secretKeyRef"] for entry in self.CONTAINER["env"] if entry["name"] == "PGPASSWORD"]
        [secret] = [volume["secret"] for volume in self.POD["volumes"] if "secret" in volume]

        self.assertEqual((source["name"], source["optional"]), (secret["secretName"], True))
        self.assertIn("--from-file=" + source["key"], read("README.md"))

    def test_kubernetes_waits_longer_than_the_node(self):
        startup = self.CONTAINER["startupProbe"]

        self.assertGreater(self.POD["terminationGracePeriodSeconds"], seconds(self.variables()["QUERN_STOP_TIMEOUT"]))
        self.assertGreater(startup["periodSeconds"] * startup["failureThreshold"], 2 * seconds(self.variables()["QUERN_JOIN_TIMEOUT"]))

    def test_nodes_with_its_variables_and_secrets_pass_the_probes(self):
        self.start_nats()
        mounts = {mount["name"]: mount["mountPath"] for mount in self.CONTAINER["volumeMounts"]}
        volumes = {volume["name"]: volume for volume in self.POD["volumes"]}
        self.assertEqual(mounts.keys(), volumes.keys())
        self.assertEqual(self.variables()["QUERN_DATA"], mounts["data"])  # the root file system is read-only
        for item in volumes["secrets"]["secret"]["items"]:
            self.mount(item["key"], Path(f"{self.folder}{mounts['secrets']}") / item["path"])

        nodes = [Node(self, {name: f"{self.folder}{value}" if value.startswith("/") else value
                             for name, value in self.variables(f"shop-{index}").items()} | {"QUERN_DATA": f"{self.folder}/data-{index}"})
                 for index in range(self.SET["spec"]["replicas"])]

        for node in nodes:
            for probe in self.PROBES:  # the kubelet has no token, and names the address of the pod
                node.wait_for(self.CONTAINER[probe]["httpGet"]["path"], Host="192.0.2.1:7070")
            self.assertEqual(node.get("/metrics")[0], 401)
            self.assertEqual(node.unread_variables(), set())
        [job] = yaml.safe_load(read("prometheus/prometheus.yml"))["scrape_configs"]
        name, port = job["tls_config"]["server_name"], nodes[0].logged(r"admin port listens.*https://[\d.]+:(\d+)")
        context = ssl.create_default_context(cafile=f"{self.folder}{mounts['secrets']}/{job['tls_config']['ca_file']}")
        with context.wrap_socket(socket.create_connection(("127.0.0.1", port), PATIENCE), server_hostname=name) as scrape:
            scrape.sendall(f"GET /metrics HTTP/1.1\r\nHost: {name}\r\nAuthorization: Bearer {TOKEN}\r\n\r\n".encode())
            self.assertEqual((job["scheme"], scrape.recv(12)), ("https", b"HTTP/1.1 200"))
        for node in nodes:
            node.stop()


class MonitoringTest(DeployTest):
    ALERTS = [rule for group in yaml.safe_load(read("prometheus/alerts.yml"))["groups"] for rule in group["rules"]]
    BOARD = json.loads(read("grafana/board.json"))
    QUERIES = [target["expr"] for panel in BOARD["panels"] for target in panel.get("targets", [])]

    def test_promtool_accepts_the_files_and_each_alert_has_a_test(self):
        cases = yaml.safe_load(read("prometheus/alerts_test.yml"))["tests"]
        checks = {(check["alertname"], "exp_alerts" in check) for case in cases for check in case["alert_rule_test"]}

        run("promtool", "check", "config", "--syntax-only", DEPLOY / "prometheus/prometheus.yml")
        run("promtool", "check", "rules", DEPLOY / "prometheus/alerts.yml")
        run("promtool", "test", "rules", DEPLOY / "prometheus/alerts_test.yml")

        self.assertEqual(checks, {(rule["alert"], fires) for rule in self.ALERTS for fires in (True, False)})

    def test_the_queries_of_the_board_are_promql(self):
        rules = [{"record": f"query_{i}", "expr": query.replace("$__rate_interval", "1m")} for i, query in enumerate(self.QUERIES)]
        (self.folder / "board.yml").write_text(json.dumps({"groups": [{"name": "board", "rules": rules}]}))

        run("promtool", "check", "rules", self.folder / "board.yml")

    def test_a_node_has_each_metric_label_and_value(self):
        self.start_nats()
        [job] = yaml.safe_load(read("prometheus/prometheus.yml"))["scrape_configs"]
        settings = {"QUERN_CLUSTER": "shop", "QUERN_DATACENTER": "us-east", "QUERN_GLOBAL_CONTROL_PLANE": self.nats,
                    "QUERN_CONTROL_PLANE_CREDENTIALS_FILE": self.mount("nats.credentials", self.folder / "login"),
                    "QUERN_ADMIN_TOKEN_FILE": self.mount(job["authorization"]["credentials_file"], self.folder / "token")}
        variables = [one["query"] for one in self.BOARD["templating"]["list"] if one["type"] == "query"]
        queries = self.QUERIES + variables + [rule["expr"] for rule in self.ALERTS]
        busy = BUILD / "tests/service/admin/dashboard/quern_shop_node"
        node = Node(self, {**settings, "SHOP_SCHEDULES": "1"}, busy)

        def page():
            return node.get(job["metrics_path"], Authorization=f"Bearer {TOKEN}", Host="192.0.2.1:7070")[1]

        # Some series begin with the first turn that is sampled.
        def missing():
            samples = page()
            return [gap for query in queries for gap in self.gaps(query, samples)]

        eventually(lambda: not missing(), missing)

    @staticmethod
    def gaps(query, page):
        """Yields what a query names and a page of metrics lacks. Prometheus itself adds `up`, `job` and `instance`."""
        grouped = re.findall(r"\w+", " ".join(re.findall(r"by \((.*?)\)", query)))
        for name, matchers in re.findall(r"\b((?:quern|process)_\w+)(?:\{(.*?)\})?", query):
            samples = "".join(re.findall(rf"^{name}[{{ ].*", page, re.MULTILINE))
            wanted = [(label, "") for label in grouped] + re.findall(r'(\w+)!?="(.*?")', matchers)
            for text in [name, *(f'{label}="{value}' for label, value in wanted if label not in ("job", "instance"))]:
                if text not in samples:
                    yield f"{text} in {query}"

    def test_each_command_and_variable_in_a_comment_or_an_advice_exists(self):
        text = "\n".join(path.read_text() for path in sorted(DEPLOY.rglob("*")) if path.is_file())
        commands = set(re.findall(r"(?:[`:] ?|-- |^)quern ([a-z][a-z-]+)((?: --[a-z-]+| \w+)*)", text, re.MULTILINE))
        documented = set(re.findall(r"QUERN_\w+", (ROOT / "docs/reference/configuration.md").read_text()))

        self.assertIn(("top", " --sort queued"), commands)
        for command, rest in commands:
            usage = run(QUERN, command, "--help")
            for word in re.findall(r"(--[a-z-]+)(?: (\w+))?", rest):
                self.assertRegex(usage, rf"(?s){word[0]}\b.*{word[1]}", f"quern {command}{rest}")
        self.assertLessEqual(set(re.findall(r"\bQUERN_[A-Z_]+", text)), documented)


if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], *sys.argv[4:]])
