"""Moves the driver and its later children into a network namespace that has only a loopback interface.

Restate's server asks GitHub for its latest release at each start, even with its telemetry off, and has no setting against that.
"""

import fcntl
import os
import socket
import struct
from pathlib import Path

SIOCSIFFLAGS = 0x8914
IFF_UP = 1


def leave_network() -> bool:
    """Returns False, and changes nothing, if the system does not allow the namespace."""
    # A child tries first: a security module may grant the namespace but refuse its setup, and there is no way back.
    child = os.fork()
    if child == 0:
        try:
            enter_namespace()
            os._exit(0)
        finally:
            os._exit(1)
    if os.waitpid(child, 0)[1] != 0:
        return False
    enter_namespace()
    return True


def enter_namespace() -> None:
    user, group = os.geteuid(), os.getegid()
    # Users other than root need a user namespace, in which they keep their ids.
    os.unshare(os.CLONE_NEWNET if user == 0 else os.CLONE_NEWNET | os.CLONE_NEWUSER)
    if user != 0:
        for name, text in (("setgroups", "deny"), ("uid_map", f"{user} {user} 1"), ("gid_map", f"{group} {group} 1")):
            Path("/proc/self", name).write_text(text)
    with socket.socket() as control:
        fcntl.ioctl(control, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))
