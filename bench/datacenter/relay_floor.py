"""Bare sockets through the relay of `quern dev`, in place of a node that was killed. `quern dev exec` runs it.

    relay_floor.py serve          in eu; prints "serves"
    relay_floor.py measure N B    in us; prints the median of N round trips of 64 bytes in ms, and the seconds for B bytes
"""

from __future__ import annotations

import contextlib
import os
import socket
import statistics
import sys
import threading
import time

ADDRESS = "/dev/fd/99/eu.node-2"
ECHO = b"echo".ljust(64)
SINK = b"sink".ljust(64)
CHUNK = 1 << 18


def answer(connection: socket.socket) -> None:
    """Closes the connections of nodes, which still dial this address."""
    with connection, contextlib.suppress(ConnectionError):
        while (request := connection.recv(len(ECHO), socket.MSG_WAITALL)) == ECHO:
            connection.sendall(request)
        if request == SINK:
            buffer = bytearray(CHUNK)
            left = int(connection.recv(len(SINK), socket.MSG_WAITALL))
            while left > 0 and (received := connection.recv_into(buffer)):
                left -= received
            connection.sendall(SINK)


def serve() -> None:
    with contextlib.suppress(FileNotFoundError):
        os.unlink(ADDRESS)
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(ADDRESS)
        listener.listen()
        print("serves", flush=True)
        while True:
            threading.Thread(target=answer, args=(listener.accept()[0],), daemon=True).start()


def measure(round_trips: int, size: int) -> None:
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(ADDRESS)

        def seconds_for(request: bytes, expected: bytes) -> float:
            began = time.monotonic()
            connection.sendall(request)
            if connection.recv(len(expected), socket.MSG_WAITALL) != expected:
                sys.exit("the other end has not answered")
            return time.monotonic() - began

        seconds_for(ECHO, ECHO)  # this one includes the handshake
        median = statistics.median(seconds_for(ECHO, ECHO) for _ in range(round_trips))
        print(1000 * median, seconds_for(SINK + str(size).encode().ljust(len(SINK)) + bytes(size), SINK))


if __name__ == "__main__":
    if sys.argv[1] == "serve":
        serve()
    else:
        measure(int(sys.argv[2]), int(sys.argv[3]))
