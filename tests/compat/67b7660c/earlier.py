"""Makes the scripts of the earlier commits available, and starts the kiosk. QUERN_COMPAT_KIOSK names its program."""

import os
import pathlib
import runpy
import subprocess
import sys
import types

COMPAT = pathlib.Path(__file__).resolve().parents[1]
DATA = COMPAT / "67b7660c/data"
sys.path.append(str(COMPAT / "f4bfc071"))
import depot_world  # noqa: E402

ERASED = "customer/erased"  # it has registered under the key "register", and was erased


def shop_script(name: str) -> types.SimpleNamespace:
    """Loads a script of ffa97f91, which has a namesake in 0d90d340."""
    return types.SimpleNamespace(**runpy.run_path(str(COMPAT / "ffa97f91" / name)))


def start_kiosk(world: depot_world.DepotWorld, *flags: str) -> depot_world.Bank:
    return depot_world.Bank(world.start(os.path.abspath(os.environ["QUERN_COMPAT_KIOSK"]), "--workers=1", "--log=error",
                                        "--http-listen=127.0.0.1:0", "--http-timeout=1min", "--no-admin-local-socket",
                                        "--admin-listen=127.0.0.1:0", *flags, stdout=subprocess.PIPE))
