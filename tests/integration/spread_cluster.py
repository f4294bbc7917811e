"""A cluster in which the control plane, each node and the client have a machine of their own."""

from __future__ import annotations

import shutil

from processes import Process, Skipped
from stage import START, STARTS, Stage

STORE = "store"
CLIENT = "client"
PORT = 7000  # each machine has all ports to itself


class SpreadCluster:
    """The nodes are called n1, n2 and so on. Their lease times are divided by `divide`."""

    def __init__(self, stage: Stage, nodes: int, divide: int, etcd: bool = False) -> None:
        names = [f"n{i}" for i in range(1, nodes + 1)]
        self._stage = stage
        self._divide = divide
        self.machines = stage.machines([STORE, CLIENT, *names])
        self._url = self._start_etcd() if etcd else self._start_nats()
        self.nodes: dict[str, Process] = {}
        self.start_nodes(names)

    def _start_nats(self) -> str:
        broker = self._stage.broker(host=self.machines.address(STORE), before=self.machines.enter(STORE))
        broker.start()
        return broker.url()

    def _start_etcd(self) -> str:
        if shutil.which("etcd") is None:
            raise Skipped("this needs etcd: apt-get install etcd-server")
        address = f"{self.machines.address(STORE)}:2379"
        etcd = self._stage.start("etcd", ["etcd", f"--data-dir={self._stage.folder}/etcd", f"--listen-client-urls=http://{address}",
                                          f"--advertise-client-urls=http://{address}"], self.machines.enter(STORE))
        etcd.wait_for("ready to serve client requests", START, "etcd starts")
        return f"etcd://{address}"

    def _listen(self, name: str) -> str:
        return f"listen={self.machines.address(name)}:{PORT}"

    def start_nodes(self, names: list[str]) -> None:
        """Starts these nodes at the same time, or starts them again."""
        for name in names:
            self.nodes[name] = self._stage.role("node", name, f"url={self._url}", f"divide={self._divide}", self._listen(name),
                                                f"exit_locks={self._stage.folder / name}", before=self.machines.enter(name))
        for name in names:
            self.nodes[name].wait_for("joined", START, STARTS)

    def client(self, *options: str) -> Process:
        """Starts the client. It does not join again after an eviction, so it has a lease of the full length."""
        return self._stage.client(self._url, self._listen(CLIENT), *options, divide=1, before=self.machines.enter(CLIENT))
