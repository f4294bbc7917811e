"""A node whose global control plane is three servers at different distances."""

from __future__ import annotations

import collections.abc
import contextlib
import os
import pathlib
import socket
import threading
import time

from cases import case
from processes import Process
from replica_cases import TABLES, Servers
from stage import Stage, expect
from whole_cluster import PATIENCE

STARTS = 20
FAR = 0.04  # seconds


class Road:
    """A proxy before one server, which delays all that the server sends."""

    def __init__(self, port: int, delay: float) -> None:
        self.is_open = True
        self.logins = 0
        self.clients: set[socket.socket] = set()  # that have logged in, and are connected
        self._port = port
        self._delay = delay
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.url = f"nats://127.0.0.1:{self._listener.getsockname()[1]}"
        threading.Thread(target=self._accept, daemon=True).start()

    def close(self) -> None:
        self.is_open = False
        for client in list(self.clients):
            with contextlib.suppress(OSError):
                client.shutdown(socket.SHUT_RDWR)

    def _accept(self) -> None:
        while client := self._listener.accept()[0]:
            if not self.is_open:
                client.close()
                continue
            server = socket.create_connection(("127.0.0.1", self._port))
            for ends in (client, server, 0.0), (server, client, self._delay):
                threading.Thread(target=self._copy, args=ends, daemon=True).start()

    def _copy(self, source: socket.socket, target: socket.socket, delay: float) -> None:
        with contextlib.suppress(OSError):
            while piece := source.recv(1 << 16):
                if piece.startswith(b"CONNECT "):
                    self.logins += 1
                    self.clients.add(source)
                time.sleep(delay)
                target.sendall(piece)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)
        self.clients.discard(source)


def await_true(promise: str, condition: collections.abc.Callable[[], object]) -> None:
    end = time.monotonic() + PATIENCE
    while not condition():
        expect(promise, time.monotonic() < end, f"not after {PATIENCE:.0f} s")
        time.sleep(0.1)


@case(quick=False, alone=True)  # beside other cases, the near proxy may wait longer for a core than the far ones delay
def nearest_server_and_leader(stage: Stage) -> None:
    """A node starts twenty times, loses its nearest server, and finds the leader on the witness."""
    servers = Servers(stage, witness=True)
    servers.start()
    servers.request("s0", "INFO")
    near, *far = (Road(broker.port, FAR if number else 0) for number, broker in enumerate(servers.brokers.values()))
    own = stage.broker()
    own.start()

    def start() -> Process:
        variables = {"DATACENTER": "eu", "CONTROL_PLANE": own.url(), "GLOBAL_CONTROL_PLANE": ",".join(road.url for road in (*far, near)),
                     "JOIN_TIMEOUT": f"{PATIENCE}s", "WORKERS": "1", "NODE": "eu-1", "DATA": f"{stage.folder}/eu-1"}
        node = stage.role("node", "eu-1", f"history={stage.folder}/history", before=["env", *(f"QUERN_{k}={v}" for k, v in variables.items())],
                          program=os.fspath(pathlib.Path(stage.program).with_name("quern_datacenter_node")))
        node.wait_for("joined the cluster", PATIENCE, "a node starts")
        return node

    node = start()
    for _ in range(STARTS):
        node.kill()
        for road in far:
            road.logins = 0
        node = start()
        expect("each start chooses the nearest server", near.clients and not any(road.logins for road in far), node.tail())

    near.close()
    await_true("a node survives the loss of its server", lambda: any(road.clients for road in far))
    node.command("check eu", "> all answered", PATIENCE, "grains save through a distant server")
    near.is_open = True
    await_true("a node returns to the nearest server", lambda: not any(road.clients for road in far))

    for table in TABLES:
        if servers.leader(table) != "witness":
            servers.request("s0", f"STREAM.LEADER.STEPDOWN.KV_faults-{table}", {"placement": {"preferred": "witness"}})
    node.wait_for("from=witness", PATIENCE, "a node notices a leader on the witness")
    await_true("the leaders leave the witness", lambda: {servers.leader(table) for table in TABLES} <= {"s0", "s1"})
    node.command("check eu", "> all answered", PATIENCE, "grains save after the move")
