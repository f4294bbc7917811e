"""Servers on loopback, of which a test writes each byte or frame."""

import collections
import contextlib
import itertools
import queue
import socket
import struct
import threading
import time

PATIENCE = 60
DATA, HEADERS, RST_STREAM, SETTINGS, PING, GOAWAY = 0, 1, 3, 4, 6, 7
END_STREAM = ACK = 1
END_HEADERS = 4
NO_ERROR, INTERNAL_ERROR, REFUSED_STREAM = 0, 2, 7


class Server:
    """It accepts connections, which a test takes in their order."""

    def __init__(self, case, kind, tls=None):
        self._case, self._kind, self._tls = case, kind, tls
        self._listener = case.enterContext(socket.create_server(("127.0.0.1", 0), backlog=1024))
        self._accepted = queue.Queue()
        self.port = self._listener.getsockname()[1]
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.port}"
        self.connections = 0
        case.addCleanup(self._listener.shutdown, socket.SHUT_RDWR)
        threading.Thread(target=self._accept_all, daemon=True).start()

    def _accept_all(self):
        with contextlib.suppress(OSError):
            while True:
                accepted = self._listener.accept()[0]
                self.connections += 1
                self._accepted.put(accepted)

    def accept_tcp(self):
        accepted = self._case.enterContext(self._accepted.get(timeout=PATIENCE))
        accepted.settimeout(PATIENCE)
        accepted.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return accepted

    def accept(self):
        accepted = self.accept_tcp()
        return self._kind(self._case.enterContext(self._tls.wrap_socket(accepted, server_side=True)) if self._tls else accepted)

    def serve_all(self, serve):
        """Calls `serve(peer, number)` on a thread per connection."""

        def run():
            with contextlib.suppress(queue.Empty):
                for number in itertools.count():
                    threading.Thread(target=serve, args=(self.accept(), number), daemon=True).start()

        threading.Thread(target=run, daemon=True).start()


class Peer:
    def __init__(self, connection):
        self.socket = connection

    def take(self, size):
        data = b""
        while len(data) < size:
            if not (more := self.socket.recv(size - len(data))):
                raise EOFError("the client has closed the connection")
            data += more
        return data

    def notify_close(self):
        """Sends the close_notify of TLS, and does not wait for the client's."""
        self.socket.setblocking(False)
        with contextlib.suppress(OSError):
            self.socket.unwrap()

    def reset(self):
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.socket.close()

    def await_close(self):
        with contextlib.suppress(ConnectionError):
            while self.socket.recv(1 << 16):
                pass


class Http1(Peer):
    def head(self):
        head = b""
        while not head.endswith(b"\r\n\r\n"):
            head += self.take(1)
        return head.decode()

    def request(self):
        head = self.head()
        self.take(int((head.partition("Content-Length: ")[2] or "0").split()[0]))
        return head

    def answer(self, status=200, body="", headers=""):
        self.socket.sendall(f"HTTP/1.1 {status} -\r\n{headers}Content-Length: {len(body)}\r\n\r\n{body}".encode())

    def serve(self):
        self.request()
        self.answer()


def frame(kind, flags, stream, payload=b""):
    return struct.pack(">I", len(payload))[1:] + struct.pack(">BBI", kind, flags, stream) + payload


def status(stream, code=200, flags=END_STREAM, headers=b""):
    """Returns a frame with the literal header :status (RFC 7541, 6.2.2)."""
    return frame(HEADERS, END_HEADERS | flags, stream, b"\x08\x03" + str(code).encode() + headers)


def reset(stream, error):
    return frame(RST_STREAM, 0, stream, struct.pack(">I", error))


def go_away(last_stream, error=NO_ERROR):
    return frame(GOAWAY, 0, 0, struct.pack(">II", last_stream, error))


class Http2(Peer):
    def __init__(self, connection):
        super().__init__(connection)
        self.body_sizes = collections.Counter()
        self.take(24)  # the preface
        self.send(frame(SETTINGS, 0, 0))

    def send(self, *frames):
        self.socket.sendall(b"".join(frames))

    def await_frame(self, is_wanted):
        """Returns its stream."""
        while True:
            size, kind, flags, stream = struct.unpack(">IBBI", b"\0" + self.take(9))
            self.take(size)
            self.body_sizes[stream] += size if kind == DATA else 0
            if kind == SETTINGS and not flags & ACK:
                self.send(frame(SETTINGS, ACK, 0))
            if is_wanted(kind, flags):
                return stream

    def head(self):
        return self.await_frame(lambda kind, _: kind == HEADERS)

    def request(self):
        return self.await_frame(lambda kind, flags: kind in (DATA, HEADERS) and flags & END_STREAM)

    def serve(self):
        self.send(status(self.request()))


def eventually(is_true):
    end = time.monotonic() + PATIENCE
    while not is_true():
        assert time.monotonic() < end, "the condition has not come true"
        time.sleep(0.005)
