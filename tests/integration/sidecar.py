"""The proxy of a service mesh, for one machine of machines.py: it carries all TCP connections that REDIRECT sends to it."""

from __future__ import annotations

import asyncio
import contextlib
import socket

PORT = 15001
OWN_MARK = 7  # of the proxy's own connections, which are not redirected
SO_ORIGINAL_DST = 80  # linux/netfilter_ipv4.h
REDIRECT = f"""
    chain outgoing {{ type nat hook output priority -100; meta mark != {OWN_MARK} meta l4proto tcp redirect to :{PORT}; }}
    chain incoming {{ type nat hook prerouting priority -100; meta l4proto tcp redirect to :{PORT}; }}
"""


async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with contextlib.closing(writer), contextlib.suppress(OSError):
        while piece := await reader.read(1 << 16):
            writer.write(piece)
            await writer.drain()


async def carry(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    sockaddr_in = writer.get_extra_info("socket").getsockopt(socket.SOL_IP, SO_ORIGINAL_DST, 16)
    destination = socket.inet_ntoa(sockaddr_in[4:8]), int.from_bytes(sockaddr_in[2:4], "big")
    onward = socket.socket()
    with contextlib.closing(writer), contextlib.suppress(OSError):
        onward.setsockopt(socket.SOL_SOCKET, socket.SO_MARK, OWN_MARK)
        onward.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        onward.setblocking(False)
        await asyncio.get_running_loop().sock_connect(onward, destination)
        far_reader, far_writer = await asyncio.open_connection(sock=onward)
        await asyncio.gather(copy(reader, far_writer), copy(far_reader, writer))


async def serve() -> None:
    async with await asyncio.start_server(carry, "0.0.0.0", PORT) as server:
        print("the sidecar listens", flush=True)
        await server.serve_forever()


if __name__ == "__main__":
    asyncio.run(serve())
