"""Adds the depot to the World of 0d90d340, and says what its stores hold. QUERN_COMPAT_DEPOT names its program."""

import os
import pathlib
import subprocess
import sys

HERE = pathlib.Path(__file__).resolve().parent
sys.path.append(str(HERE.parent / "0d90d340"))
from bank_world import Bank, BankWorld  # noqa: E402

DEPOT = os.path.abspath(os.environ["QUERN_COMPAT_DEPOT"])

CUSTOMERS = {f"c{number:02}": {"mail": f"{number}@example.org", "cents": 100 + number, "tier": 200 + number % 3 * 100}
             for number in range(30)}
AWAKE = list(CUSTOMERS)[20:]  # the second release has saved these; the others sleep since the first
SHELVES = {f"item {number}": 10 + number for number in range(300)}
WAITS = ("nothing", "signal", "sleep", "step")  # one shipment of "item 0" per way to wait, in this order


class DepotWorld(BankWorld):
    def depot(self, *flags: str) -> Bank:
        return Bank(self.start(DEPOT, "--workers=1", "--log=error", "--http-listen=127.0.0.1:0", "--http-timeout=1min",
                               "--no-admin-local-socket", "--admin-listen=127.0.0.1:0", *flags, stdout=subprocess.PIPE))
