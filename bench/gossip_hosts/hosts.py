"""Hosts as network namespaces on one bridge, and the members that run on them. Nothing outside is reachable."""

from __future__ import annotations

import collections.abc
import os
import pathlib
import subprocess
import threading

ETHERNET_HEADER_BYTES = 14


class Failure(Exception):
    """The cluster has not done what it should."""


def ip(commands: collections.abc.Iterable[str], namespace: str = "") -> None:
    subprocess.run(["ip", *(["-n", namespace] if namespace else []), "-batch", "-"], input="\n".join(commands) + "\n",
                   check=True, capture_output=True, text=True)


def address_of(host: int) -> str:
    return f"10.214.0.{host + 1}"


def mac_of(host: int) -> str:
    return f"02:00:00:00:00:{host + 1:02x}"


class Hosts:
    """The bridge has a namespace of its own. Neighbours are static and IPv6 is off, so all traffic is the members'."""

    def __init__(self, count: int) -> None:
        self._hub = f"quern-hub-{os.getpid()}"
        self.names = [f"quern-host-{os.getpid()}-{host}" for host in range(count)]

    def connect(self) -> None:
        ip(f"netns add {name}" for name in [self._hub, *self.names])
        ip(["link add hub type bridge", "link set hub addrgenmode none", "link set hub up"], self._hub)
        for host, name in enumerate(self.names):
            ip([f"link add port{host} type veth peer name cable address {mac_of(host)} netns {name}",
                f"link set port{host} addrgenmode none", f"link set port{host} master hub up"], self._hub)
            ip(["link set cable addrgenmode none", f"address add {address_of(host)}/24 dev cable", "link set cable up",
                "link set lo up",
                *(f"neighbour add {address_of(other)} lladdr {mac_of(other)} dev cable nud permanent"
                  for other in range(len(self.names)) if other != host)], name)

    def plug(self, host: int, plugged: bool) -> None:
        """Without its plug a host is silent: no packet arrives, and no error."""
        ip([f"link set port{host} {'master hub' if plugged else 'nomaster'}"], self._hub)

    def remove(self) -> None:
        for name in [self._hub, *self.names]:
            subprocess.run(["ip", "netns", "delete", name], check=False, capture_output=True)


class Member:
    """A process that prints "NANOSECONDS EVENT NAME". It is killed when this process ends."""

    def __init__(self, name: str, command: list[str], changed: threading.Condition) -> None:
        self.name = name
        self.events: dict[tuple[str, str], float] = {}  # the first time of each, in seconds
        self.other_lines: list[str] = []
        self._changed = changed
        self._process = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *command], stdin=subprocess.PIPE,
                                         stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self._reader = threading.Thread(target=self._take_lines)
        self._reader.start()

    def _take_lines(self) -> None:
        assert self._process.stdout is not None
        for line in self._process.stdout:
            words = line.split()
            with self._changed:
                if len(words) == 3 and words[0].isdigit():
                    self.events.setdefault((words[1], words[2]), int(words[0]) / 1e9)
                else:
                    self.other_lines.append(line.rstrip())
                self._changed.notify_all()

    def sent(self) -> tuple[int, int]:
        """Returns the bytes, from the IP header on, and the packets that its host has sent."""
        lines = pathlib.Path(f"/proc/{self._process.pid}/net/dev").read_text().splitlines()
        fields = next(line for line in lines if "cable:" in line).split(":")[1].split()
        return int(fields[8]) - ETHERNET_HEADER_BYTES * int(fields[9]), int(fields[9])

    def cpu_seconds(self) -> float:
        tasks = pathlib.Path(f"/proc/{self._process.pid}/task").iterdir()
        return sum(int((task / "schedstat").read_text().split()[0]) for task in tasks) / 1e9

    def leave(self) -> None:
        assert self._process.stdin is not None
        self._process.stdin.close()

    def kill(self) -> None:
        self._process.kill()
        self._process.wait()
        self._reader.join()
