"""Starts and steers `quern dev` for a test, whose first argument is the program `quern`."""

import itertools
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import time
import unittest
import urllib.error
import urllib.request

QUERN = os.path.abspath(sys.argv.pop(1))
PATIENCE = 120
NUMBERS = itertools.count()
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def wait_for(what, condition):
    deadline = time.monotonic() + PATIENCE
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise AssertionError(f"still waiting for {what}")
        time.sleep(0.05)
    return result


def state_of(pid):
    """Returns the letter that `ps` shows, or None for a process that has ended."""
    try:
        letter = pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0]
    except OSError:
        return None
    return None if letter == "Z" else letter


class Dev:
    """One `quern dev` with a name and a TMPDIR of its own."""

    def __init__(self, case, *arguments, name=None, program=QUERN, stderr=None, **popen):
        self.name = name or f"test-{os.getpid()}-{next(NUMBERS)}"
        self.program = program
        self.popen = popen
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="quern-dev-test-"))
        self.folder.chmod(0o755)
        # The name is too long for the path of a socket.
        self.tmp = self.folder / ("temporary files " * 8)
        self.tmp.mkdir()
        self.tmp.chmod(0o777)
        with open(self.folder / "out", "wb") as out, open(self.folder / "err", "wb") as err:
            self.process = subprocess.Popen(
                [program, "dev", "--cluster", self.name, *arguments], stdin=subprocess.DEVNULL, stdout=out, stderr=stderr or err,
                env={**os.environ, "TMPDIR": str(self.tmp)}, start_new_session=True, **popen)
        case(self.close)

    def close(self):
        self.process.kill()
        self.process.wait()
        wait_for("the end of all processes", lambda: not self.processes())
        shutil.rmtree(self.folder)

    def out(self):
        return (self.folder / "out").read_text()

    def err(self):
        return (self.folder / "err").read_text()

    def wait_until_printed(self, text):
        wait_for(text, lambda: text in self.out() + self.err() or self.process.poll() is not None)
        assert text in self.out() + self.err(), self.out() + self.err()

    def ready(self):
        self.wait_until_printed('"nodes"')
        self.nodes = {node["name"]: node for node in json.loads(self.out())["nodes"]}
        return self

    def run(self, command, *arguments, code=0):
        """Runs a steering command, which must end with `code`, and returns what it printed."""
        done = subprocess.run([self.program, "dev", command, "--cluster", self.name, *arguments], text=True, capture_output=True,
                              check=False, timeout=300, **self.popen)
        assert done.returncode == code, f"exit code {done.returncode}: {done.stdout}{done.stderr}{self.err()[-3000:]}"
        return done.stdout + done.stderr

    def status(self):
        return json.loads(self.run("status", "--json"))

    def node(self, name):
        return next(node for node in self.status()["nodes"] if node["name"] == name)

    def api(self, node, method, /, **request):
        """Returns the answer of a node's admin port, or its error."""
        post = urllib.request.Request(f"{self.nodes[node]['admin']}/api/v1/{method}", json.dumps(request).encode(),
                                      {"Content-Type": "application/json"})
        try:
            with HTTP.open(post, timeout=PATIENCE) as response:
                return json.load(response)
        except urllib.error.HTTPError as error:
            with error:
                return json.load(error)

    def ask(self, node, key, message="Balance", timeout_ms=2000, **body):
        """Returns the answer of an account, or None."""
        answer = self.api(node, "ask", target=f"account/{key}", message=message, body=json.dumps(body), timeout_ms=timeout_ms)
        return {**json.loads(answer["reply"]), "ms": answer["took_ms"]} if "reply" in answer else None

    def answer(self, node, key):
        return wait_for(f"an answer of {key} to {node}", lambda: self.ask(node, key))

    def key_on(self, node, letter):
        """Returns the key of an account that is active on that node and holds 500 cents."""
        keys = (f"{letter}{number}" for number in NUMBERS)

        def next_if_there():
            key = next(keys)
            return self.ask(node, key) and self.where(node, key) == node and key

        key = wait_for(f"an account on {node}", next_if_there)
        assert self.ask(node, key, "Deposit", timeout_ms=30000, cents=500)["cents"] == 500
        return key

    def where(self, node, key):
        return self.api(node, "explain", target=f"account/{key}").get("node")

    def processes(self):
        """Returns the names of the launcher and all its descendants, which have inherited its TMPDIR."""
        names = []
        for folder in pathlib.Path("/proc").glob("[0-9]*"):
            try:
                if f"TMPDIR={self.tmp}\0".encode() in (folder / "environ").read_bytes():
                    names.append((folder / "comm").read_text().strip())
            except OSError:
                pass
        return sorted(names)

    def leftovers(self):
        sockets = re.findall(rf"@\S+/{self.name}$", pathlib.Path("/proc/net/unix").read_text(errors="replace"), re.MULTILINE)
        return self.processes() + list(self.tmp.iterdir()) + sockets


class DevTest(unittest.TestCase):
    def dev(self, *arguments, **options):
        return Dev(self.addCleanup, *arguments, **options)
