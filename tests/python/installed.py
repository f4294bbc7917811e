"""installed.py FOLDER SCRIPT ARGS..: runs a script in a virtual environment into which pip has installed the client."""

import fcntl
import hashlib
import os
import subprocess
import sys
from pathlib import Path

REQUIREMENTS = Path(__file__).resolve().with_name("requirements.txt")
PACKAGE = REQUIREMENTS.parents[2] / "python"


def install(folder: Path) -> None:
    """Needs the network only when the requirements have changed."""
    pip = [folder / "bin/python", "-m", "pip", "install", "--quiet", "--disable-pip-version-check"]
    sources = sorted(path for path in PACKAGE.rglob("*") if path.is_file() and path.suffix != ".pyc")
    steps = {
        "requirements": ([REQUIREMENTS], [[sys.executable, "-m", "venv", "--clear", folder], [*pip, "-r", REQUIREMENTS]]),
        "client": (sources, [[*pip, "--no-index", "--no-build-isolation", PACKAGE]]),
    }
    for name, (inputs, commands) in steps.items():
        stamp = folder / f"{name}.installed"
        digest = hashlib.sha256(b"".join([sys.version.encode(), *(path.read_bytes() for path in inputs)])).hexdigest()
        if not stamp.exists() or stamp.read_text() != digest:
            for command in commands:
                subprocess.run(command, check=True)
            stamp.write_text(digest)


if __name__ == "__main__":
    environment = Path(sys.argv[1]).absolute()
    with open(f"{environment}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        install(environment)
    os.execv(environment / "bin/python", [environment / "bin/python", "-B", *sys.argv[2:]])
