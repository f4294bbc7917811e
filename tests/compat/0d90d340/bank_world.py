"""Adds the bank and PostgreSQL to the World of ffa97f91. QUERN_COMPAT_BANK and QUERN_COMPAT_POSTGRES name their programs."""

import os
import pathlib
import subprocess
import sys

from bank_port import PATIENCE, Port

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "ffa97f91"))
from world import World  # noqa: E402

DATA = pathlib.Path(__file__).resolve().parent / "data"
BANK = os.path.abspath(os.environ["QUERN_COMPAT_BANK"])


def words_after(beginning: str, process: subprocess.Popen[str]) -> list[str]:
    """Returns the rest of the first line that a process prints."""
    assert process.stdout
    line = process.stdout.readline()
    assert line.startswith(beginning), line
    return line.removeprefix(beginning).split()


class Bank(Port):
    """A running node."""

    def __init__(self, process: subprocess.Popen[str]) -> None:
        address, admin = words_after("serving at", process)
        super().__init__(address)
        self.admin = Port(admin)
        self.process = process

    def stop(self) -> None:
        self.process.terminate()
        assert self.process.wait(PATIENCE) == 0


class BankWorld(World):
    def bank(self, *flags: str) -> Bank:
        return Bank(self.start(BANK, "--workers=1", "--log=warn", "--http-listen=127.0.0.1:0", "--http-timeout=1min",
                               "--no-admin-local-socket", "--admin-listen=127.0.0.1:0", "--admin-writable", *flags,
                               stdout=subprocess.PIPE))

    def postgres(self) -> str:
        """Returns the URL of a new database."""
        self.folder.chmod(0o711)  # under root, the server runs as another user
        process = self.start(os.path.abspath(os.environ["QUERN_COMPAT_POSTGRES"]), f"folder={self.folder}", "standby=no",
                             stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.callback(process.communicate, "end\n", PATIENCE)
        return words_after("url", process)[0]
