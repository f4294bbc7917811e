"""Callers over HTTP/1.1 on loopback, with one connection each.

wrk abandons the calls that are under way when its time ends, so its count cannot be compared with a store's. These callers await
every answer, as those of load.cc do. They use bare sockets, because their processor time is taken from the peer.
"""

import re
import select
import socket
import time
from contextlib import ExitStack
from dataclasses import dataclass

from save_loads import Answers, Calls, PeerFailure

TIMEOUT_SECONDS = 30
CONTENT_LENGTH = re.compile(rb"\r\ncontent-length: *(\d+)", re.IGNORECASE)


@dataclass(slots=True)
class Caller:
    connection: socket.socket
    began: float = 0
    received: bytes = b""

    def send(self, path: str) -> None:
        self.received = b""
        self.began = time.perf_counter()
        self.connection.sendall(f"POST {path} HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 0\r\n\r\n".encode())

    def receive(self) -> bool:
        """Reads what has arrived, and returns True if the response is complete."""
        data = self.connection.recv(4096)
        if not data:
            raise PeerFailure("it closed a connection before it answered")
        self.received += data
        head, separator, body = self.received.partition(b"\r\n\r\n")
        if not separator:
            return False
        length = CONTENT_LENGTH.search(head)
        return len(body) >= int(length[1]) if length else body.endswith(b"0\r\n\r\n")  # the last chunk


def call_over_http(port: int, path: str, calls: Calls) -> Answers:
    """Makes the calls of one run. `path` has {} in place of the key."""
    with ExitStack() as stack:
        poll = stack.enter_context(select.epoll())
        callers = {}
        for _ in range(min(calls.load.callers, calls.count_max)):
            connection = stack.enter_context(socket.create_connection(("127.0.0.1", port), TIMEOUT_SECONDS))
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            connection.settimeout(None)  # a timeout would add a poll() to each read and write
            poll.register(connection, select.EPOLLIN)
            callers[connection.fileno()] = Caller(connection)
        return run_callers(poll, callers, path, calls)


def run_callers(poll: select.epoll, callers: dict[int, Caller], path: str, calls: Calls) -> Answers:
    latencies_ms: list[float] = []
    failed = 0
    began = time.perf_counter()
    until = began + calls.seconds
    for index, caller in enumerate(callers.values()):
        caller.send(path.format(calls.key(index)))
    sent = len(callers)
    while len(latencies_ms) + failed < sent:
        events = poll.poll(TIMEOUT_SECONDS)
        if not events or time.perf_counter() > until + TIMEOUT_SECONDS:
            raise PeerFailure(f"a call had no answer within {TIMEOUT_SECONDS} s")
        for descriptor, _ in events:
            caller = callers[descriptor]
            if not caller.receive():
                continue
            now = time.perf_counter()
            if caller.received.startswith(b"HTTP/1.1 200 "):
                latencies_ms.append((now - caller.began) * 1000)
            else:
                failed += 1
            if now < until and sent < calls.count_max:
                caller.send(path.format(calls.key(sent)))
                sent += 1
            else:
                poll.unregister(descriptor)
    return Answers(latencies_ms, failed, time.perf_counter() - began)
