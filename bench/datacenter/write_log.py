"""The writes that a nats-server applies to Quern's buckets, which it republishes for watches."""

from __future__ import annotations

import contextlib
import dataclasses
import socket
import threading
import time

from processes import Failure

EVENTS = "kvev.$KV."  # then the bucket and the key


@dataclasses.dataclass(frozen=True)
class Write:
    at: float  # time.monotonic()
    bucket: str
    key: str


class WriteLog(contextlib.AbstractContextManager["WriteLog"]):
    """Collects the writes until the end of its `with` block, by NATS' client protocol."""

    def __init__(self, port: int) -> None:
        self.writes: list[Write] = []
        self._socket = socket.create_connection(("127.0.0.1", port))
        self._answered = threading.Semaphore(0)
        self._socket.sendall(b'CONNECT {"verbose": false, "headers": true}\r\nSUB kvev.> 1\r\n')
        self._reader = threading.Thread(target=self._read)
        self._reader.start()
        self._flush()

    def __exit__(self, *_: object) -> None:
        try:
            self._flush()
        finally:
            self._socket.shutdown(socket.SHUT_RDWR)
            self._reader.join()
            self._socket.close()

    def _flush(self) -> None:
        self._socket.sendall(b"PING\r\n")
        if not self._answered.acquire(timeout=60):
            raise Failure("the global control plane reports its writes")

    def _read(self) -> None:
        with self._socket.makefile("rb") as stream:
            for line in stream:
                words = line.decode().split()
                if words[0] == "PING":
                    self._socket.sendall(b"PONG\r\n")
                elif words[0] == "PONG":
                    self._answered.release()
                elif words[0] in ("MSG", "HMSG"):
                    stream.read(int(words[-1]) + 2)
                    bucket, _, key = words[1].removeprefix(EVENTS).partition(".")
                    self.writes.append(Write(time.monotonic(), bucket, key))
