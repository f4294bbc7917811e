"""Machines as network namespaces on one bridge, and cuts between them. Nothing outside is reachable."""

from __future__ import annotations

import collections
import collections.abc
import itertools
import os
import shutil
import subprocess

from processes import Failure, Skipped

NOWHERE = "02:00:00:00:ff:ff"  # no machine has this Ethernet address
NEEDS = "this needs the right to create network namespaces: run it as root, in a container also with CAP_SYS_ADMIN and CAP_NET_ADMIN"

Link = tuple[str, str]  # the sender and the receiver of packets

_networks = itertools.count()


def _ip(commands: collections.abc.Iterable[str], namespace: str = "") -> None:
    subprocess.run(["ip", *(["-n", namespace] if namespace else []), "-batch", "-"], input="\n".join(commands) + "\n",
                   check=True, capture_output=True, text=True)


def both_ways(machine: str, others: collections.abc.Iterable[str]) -> list[Link]:
    """Returns the links of a full cut."""
    return [link for other in others if other != machine for link in ((machine, other), (other, machine))]


class Machines:
    """Each machine has its own network and its own process ids, so it learns of the others only from their packets.

    A cut gives the receiver a wrong Ethernet address in the sender's table of neighbours. The packets leave and never
    arrive, and neither side gets an error, as behind a broken switch.
    """

    def __init__(self, names: collections.abc.Iterable[str]) -> None:
        """Creates the machines, or raises Skipped."""
        self.names = list(names)
        self._prefix = f"quern-{os.getpid()}-{next(_networks)}"
        self._made: list[str] = []
        self._cuts: collections.Counter[Link] = collections.Counter()
        if shutil.which("ip") is None:
            raise Skipped("this needs the program ip: apt-get install iproute2")
        try:
            self._connect()
            subprocess.run([*self.enter(self.names[0]), "true"], check=True, capture_output=True, text=True)
        except subprocess.CalledProcessError as error:
            self.remove()
            raise Skipped(f"{NEEDS} ({error.stderr.strip().splitlines()[0]})") from None

    def _connect(self) -> None:
        hub = f"{self._prefix}-hub"
        for namespace in [hub, *map(self._namespace, self.names)]:
            _ip([f"netns add {namespace}"])
            self._made.append(namespace)
        _ip(["link add hub type bridge", "link set hub up"], hub)
        for number, name in enumerate(self.names):
            _ip([f"link add port{number} type veth peer name cable address {self._ethernet(name)} netns {self._namespace(name)}",
                 f"link set port{number} master hub up"], hub)
            _ip([f"address add {self.address(name)}/24 dev cable", "link set cable up", "link set lo up"], self._namespace(name))
        self._apply(itertools.permutations(self.names, 2))

    def _namespace(self, name: str) -> str:
        return f"{self._prefix}-{name}"

    def _ethernet(self, name: str) -> str:
        return f"02:00:00:00:00:{self.names.index(name) + 1:02x}"

    def address(self, name: str) -> str:
        return f"10.213.0.{self.names.index(name) + 1}"

    def renumber(self, name: str, *addresses: str) -> None:
        """Replaces the addresses of a machine, as DHCP may. Cuts apply only to its original one."""
        _ip(["address flush dev cable", *(f"address add {address}/24 dev cable" for address in addresses)], self._namespace(name))

    def enter(self, name: str) -> list[str]:
        """Returns the beginning of a command line that runs a program on a machine. Start it as a process group."""
        return ["ip", "netns", "exec", self._namespace(name), "unshare", "--pid", "--fork", "--kill-child", "--mount-proc"]

    def cut(self, links: list[Link]) -> None:
        """Drops all packets on these links. Cuts may overlap: a link works again when each of its cuts is healed."""
        self._cuts.update(links)
        self._apply(links)

    def heal(self, links: list[Link]) -> None:
        self._cuts.subtract(links)
        self._apply(links)

    def set_firewall(self, name: str, chains: str) -> None:
        """Replaces the rules of a machine by these chains of nftables, or raises Skipped."""
        if shutil.which("nft") is None:
            raise Skipped("this needs the program nft: apt-get install nftables")
        done = subprocess.run(["ip", "netns", "exec", self._namespace(name), "nft", "-f", "-"], capture_output=True, text=True, check=False,
                              input=f"flush ruleset\ntable ip faults {{\n{chains}\n}}\n")
        if done.returncode != 0 and "Could not process rule" in done.stderr:
            raise Skipped(f"this needs a kernel with nftables, its reject and its NAT ({done.stderr.splitlines()[0]})")
        if done.returncode != 0:
            raise Failure("nft accepts the rules", done.stderr.splitlines())

    def _apply(self, links: collections.abc.Iterable[Link]) -> None:
        commands = collections.defaultdict(list)
        for sender, receiver in links:
            ethernet = NOWHERE if self._cuts[sender, receiver] else self._ethernet(receiver)
            commands[sender].append(f"neighbour replace {self.address(receiver)} lladdr {ethernet} dev cable nud permanent")
        for sender, lines in commands.items():
            _ip(lines, self._namespace(sender))

    def remove(self) -> None:
        while self._made:
            subprocess.run(["ip", "netns", "delete", self._made.pop()], check=False)
