"""What the tests of the commands share: the program, terminals, real nodes, and servers that misbehave.

A test is run as  NAME_test.py PROGRAM [NODE_PROGRAM]. Each cluster has a name of its own, since other nodes may run on the machine.
"""

import contextlib
import fcntl
import http.server
import json
import os
import pathlib
import pty
import select
import shutil
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import termios
import threading
import time
import unittest
import uuid

PROGRAM = os.path.abspath(sys.argv.pop(1))
NODE_PROGRAM = os.path.abspath(sys.argv.pop(1)) if len(sys.argv) > 1 and os.path.isfile(sys.argv[1]) else ""
PATIENCE = 60  # seconds
SANITIZED = "TSAN_OPTIONS" in os.environ or "ASAN_OPTIONS" in os.environ  # the presets set these; programs are then many times slower
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith("QUERN_") and name != "NO_COLOR"}
ENVIRONMENT |= {"TERM": "xterm", "LC_ALL": "C.UTF-8"}

# Each command that talks to a node, with arguments that it accepts.
COMMANDS = {
    "members": [], "kinds": [], "grains": [], "actors": [], "explain": ["account/a"], "top": ["--once"], "waits": [], "stack": [],
    "dead-letters": [], "timeline": [], "config": [], "describe": ["account"], "ask": ["account/a", "Balance"],
    "tell": ["account/a", "Note"], "log-level": ["info"], "drain": ["a", "--undo"], "bench": ["account/a", "Balance", "--duration", "10ms"],
    "check": [], "datacenters": [], "accept-loss": [], "parked": [], "workflows": [], "add-layouts": ["account"],
}
NEED_DATACENTERS = ("label",)  # datacenters_test.py has these
NEED_A_STATE = ("state", "erase", "drop-subscription", "free")  # state_test.py, erase_test.py, repairs_test.py and quarantine_test.py have them
REMOVE_NODES = ("down", "end", "dismiss")  # they remove a node, an activation or a report; repairs_test.py has them
WITHOUT_NODE = ("new", "deploy", "keys", "certificates", "replicas", "backup", "restore", "migrate", "repair", "completion", "manual", "dev")


def unique_name():
    return f"cli-{uuid.uuid4().hex[:12]}"


def until(what, condition):
    """Returns the first true result of `condition`, which looks at real processes."""
    deadline = time.monotonic() + PATIENCE
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise AssertionError(f"waited in vain for {what}")
        time.sleep(0.05)
    return result


def run(*arguments, env=None, **options):
    options = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE} | ({} if "input" in options else {"stdin": subprocess.DEVNULL}) | options
    return subprocess.run([PROGRAM, *arguments], env=ENVIRONMENT | (env or {}), encoding="utf-8", timeout=PATIENCE, check=False, **options)


class Terminal:
    """A program on a pseudo-terminal of its own."""

    def __init__(self, command, columns=80, rows=24, env=None, cwd=None):
        self.master, slave = pty.openpty()
        fcntl.ioctl(slave, termios.TIOCSWINSZ, struct.pack("HHHH", rows, columns, 0, 0))
        self.process = subprocess.Popen(["setsid", "--ctty", *command], stdin=slave, stdout=slave, stderr=slave,
                                        env=ENVIRONMENT | (env or {}), cwd=cwd)
        os.close(slave)
        self.shown = b""

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        os.close(self.master)

    def type(self, text):
        os.write(self.master, text.encode())

    def read_until(self, done=lambda text: False):
        """Returns all output since the start, as soon as `done` accepts it or the program has ended."""
        while not done(text := self.shown.decode(errors="replace").replace("\r\n", "\n")):
            if not select.select([self.master], [], [], PATIENCE)[0]:
                raise AssertionError(f"the terminal stays at {text!r}")
            try:
                self.shown += os.read(self.master, 65536)
            except OSError:
                break
        return text


class Cluster:
    """Processes of zoo_node.cc on a nats-server of their own."""

    def __init__(self):
        self.name = unique_name()
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="quern-cli-"))
        self.nodes = {}
        self.addresses = {}

    def start(self, node, **variables):
        env = {"CLUSTER": self.name, "NODE": node, "CONTROL_PLANE": f"local:{self.folder}/plane", "WORKERS": "2", "ADMIN_WRITABLE": "yes",
               "LEASE": "120s", "ALLOW_OLD_NATS_SERVER": "yes"} | variables
        with open(self.folder / f"{node}.log", "w", encoding="utf-8") as log:
            process = subprocess.Popen([NODE_PROGRAM], env=ENVIRONMENT | {f"QUERN_{name}": str(value) for name, value in env.items()},
                                       stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log, text=True)
        self.nodes[node] = process
        with process.stdout:
            line = process.stdout.readline()
        if not line.startswith("ready"):
            raise AssertionError(self.log(node))
        self.addresses[node] = line.removeprefix("ready").strip()

    def log(self, node):
        return (self.folder / f"{node}.log").read_text(errors="replace")

    @contextlib.contextmanager
    def paused(self, node):
        process = self.nodes[node]
        process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, process.pid, os.WSTOPPED)
        try:
            yield
        finally:
            process.send_signal(signal.SIGCONT)

    def close(self):
        for process in self.nodes.values():
            process.kill()
            process.wait()
        for pid_file in self.folder.rglob("nats-server.pid"):
            with contextlib.suppress(OSError):
                pid = int(pid_file.read_text())
                if os.fsencode(self.folder) in pathlib.Path(f"/proc/{pid}/cmdline").read_bytes():  # the id may have been reused
                    os.kill(pid, signal.SIGKILL)
        shutil.rmtree(self.folder, ignore_errors=True)


class FakeNode(http.server.ThreadingHTTPServer):
    """A broken node. `answer(path, request)` returns a JSON object, a status and a body, or the bytes to send."""

    def __init__(self, answer, socket_name=None):
        self.requests = []
        outer = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                request = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "{}")
                outer.requests.append((self.path, request, self.headers))
                result = answer(self.path, request)
                if not isinstance(result, bytes):
                    status, body = result if isinstance(result, tuple) else (200, result)
                    data = (body if isinstance(body, str) else json.dumps(body)).encode()
                    result = f"HTTP/1.1 {status} X\r\nContent-Length: {len(data)}\r\n\r\n".encode() + data
                with contextlib.suppress(ConnectionError):
                    self.wfile.write(result)

            do_GET = do_POST

        if socket_name:
            self.address_family = socket.AF_UNIX
        super().__init__(f"\0{socket_name}" if socket_name else ("127.0.0.1", 0), Handler)
        self.address = f"@{socket_name}" if socket_name else f"127.0.0.1:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def server_bind(self):
        self.socket.bind(self.server_address)
        self.server_address = self.socket.getsockname()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


class CommandTest(unittest.TestCase):
    variables = None  # for each run of the program

    def quern(self, *arguments, code=0, env=None, **options):
        """Runs the program, which must end with `code`."""
        done = run(*arguments, env=(self.variables or {}) | (env or {}), **options)
        self.assertEqual(done.returncode, code, f"{arguments}\n{done.stdout}{done.stderr}")
        return done

    def json(self, *arguments, **options):
        return json.loads(self.quern(*arguments, "-o", "json", **options).stdout)

    def on_terminal(self, *arguments, columns=80, env=None):
        with Terminal([PROGRAM, *arguments], columns, env=(self.variables or {}) | (env or {})) as terminal:
            return terminal.read_until()

    def temporary_folder(self):
        folder = tempfile.TemporaryDirectory(prefix="quern-cli-")
        self.addCleanup(folder.cleanup)
        return pathlib.Path(folder.name)


class ClusterTest(CommandTest):
    """Its cases share the nodes a and b, and use grains of their own."""

    NODES = ("a", "b")
    PATIENT = ("--timeout", "20s")  # a loaded machine may miss the 300 ms

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster()
        cls.addClassCleanup(cls.cluster.close)
        cls.variables = {"QUERN_CLUSTER": cls.cluster.name}
        for node in cls.NODES:
            cls.cluster.start(node)
        cls.wait_for_nodes()

    @classmethod
    def wait_for_nodes(cls):
        count = str(len(cls.cluster.nodes))
        until("all nodes", lambda: run("check", "--min-nodes", count, env=cls.variables).returncode == 0)

    def quern(self, *arguments, **options):
        is_patient = arguments[0] in COMMANDS and "--timeout" not in arguments
        return super().quern(*arguments, *(self.PATIENT if is_patient else ()), **options)
