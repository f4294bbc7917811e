"""The servers and programs of one test. QUERN_COMPAT_SHOP and QUERN_COMPAT_TOOL name the programs."""

import contextlib
import os
import pathlib
import re
import shutil
import socket
import subprocess
import tempfile
import threading
from typing import Any

DATA = pathlib.Path(__file__).resolve().parent / "data"
PATIENCE = 120
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith(("QUERN_", "ETCD"))}
# Tests run on the nats-server of the distribution, so they take the upgrade step for it.
ENVIRONMENT["QUERN_ALLOW_OLD_NATS_SERVER"] = "yes"
# The shop subscribes durably in a datacenter, so it takes the step of the changelog.
ENVIRONMENT["QUERN_LOCAL_SUBSCRIPTIONS"] = "yes"
SHOP = os.path.abspath(os.environ["QUERN_COMPAT_SHOP"])
TOOL = os.path.abspath(os.environ.get("QUERN_COMPAT_TOOL", "quern"))


def lines_of(name: str) -> list[str]:
    return (DATA / name).read_text().splitlines()


def free_addresses() -> tuple[str, str]:
    with socket.create_server(("127.0.0.1", 0)) as one, socket.create_server(("127.0.0.1", 0)) as other:
        return f"127.0.0.1:{one.getsockname()[1]}", f"127.0.0.1:{other.getsockname()[1]}"


class Node:
    """A running `quern_compat_shop serve`."""

    def __init__(self, process: subprocess.Popen[str]) -> None:
        self.process = process

    def do(self, *commands: str) -> list[str]:
        """Returns the lines that the commands print."""
        assert self.process.stdin and self.process.stdout
        lines = []
        for command in commands:
            print(command, file=self.process.stdin, flush=True)
            for line in iter(self.process.stdout.readline, ".\n"):
                if not line:
                    raise AssertionError(f"the node has ended during '{command}'")
                lines.append(line.rstrip("\n"))
        return lines


class World(contextlib.ExitStack):
    """A temporary folder, and processes that are killed before it is removed."""

    def __init__(self) -> None:
        super().__init__()
        self.folder = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="quern-compat-")))
        self.servers: list[subprocess.Popen[str]] = []

    def attempt(self, *words: str, **variables: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(words, cwd=self.folder, env=ENVIRONMENT | variables, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=PATIENCE)

    def run(self, *words: str, **variables: str) -> str:
        """Returns the output of a program that has to succeed."""
        result = self.attempt(*words, **variables)
        if result.returncode != 0:
            raise AssertionError(f"{words} has ended with {result.returncode}:\n{result.stdout}{result.stderr}")
        return result.stdout

    def start(self, *words: str, **pipes: Any) -> subprocess.Popen[str]:
        process = self.enter_context(subprocess.Popen(words, cwd=self.folder, env=ENVIRONMENT, text=True, **pipes))
        self.callback(process.kill)
        return process

    def node(self, *flags: str) -> Node:
        return Node(self.start(SHOP, "serve", "--workers=1", "--log=warn", "--no-admin-local-socket", *flags,
                               stdin=subprocess.PIPE, stdout=subprocess.PIPE))

    def datacenter(self, name: str, url: str, *flags: str) -> Node:
        return self.node(f"--datacenter={name}", f"--control-plane={url}", f"--global-control-plane={url}", *flags)

    def server(self, ready: str, *words: str) -> re.Match[str]:
        """Starts a server, and returns the first match of `ready` in its log."""
        process = self.start(*words, stderr=subprocess.PIPE)
        self.servers.append(process)
        assert process.stderr
        log = ""
        for line in process.stderr:
            log += line
            if match := re.search(ready, line):
                threading.Thread(target=process.stderr.read).start()
                return match
        raise AssertionError(f"{words[0]} has not started:\n{log}")

    def nats(self) -> str:
        """Returns the URL of a new server on the folder `jetstream`."""
        program = os.environ.get("QUERN_NATS_SERVER") or shutil.which("nats-server") or "/usr/sbin/nats-server"
        return "nats://" + self.server(r"client connections on (\S+)", program, "-js", "-sd", str(self.folder),
                                       "-a", "127.0.0.1", "-p", "-1")[1]

    def etcd(self, snapshot: str = "") -> str:
        """Returns the URL of a new server, which is empty or restored from a snapshot."""
        client, peer = free_addresses()
        member = ["--data-dir=etcd", f"--initial-cluster=default=http://{peer}", f"--initial-advertise-peer-urls=http://{peer}"]
        if snapshot:
            self.run(shutil.which("etcdutl") or "etcdctl", "snapshot", "restore", snapshot, *member)
        self.server("ready to serve client requests", "etcd", *member, f"--listen-peer-urls=http://{peer}",
                    f"--listen-client-urls=http://{client}", f"--advertise-client-urls=http://{client}",
                    "--heartbeat-interval=20", "--election-timeout=200")
        return f"etcd://{client}"

    def records(self, url: str) -> list[str]:
        return sorted(self.run(SHOP, "records", f"--control-plane={url}").splitlines())
