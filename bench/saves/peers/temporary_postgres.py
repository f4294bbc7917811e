"""A PostgreSQL server on loopback with its default settings, found and started as LocalPostgres does it for Quern's rows."""

import os
import secrets
import shutil
import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from peer_process import START_SECONDS, PeerProcess, bare_environment, free_ports
from save_loads import PeerFailure

from systems import Missing

NOBODY = 65534


def find_programs() -> Path:
    """Returns the folder of initdb. Debian keeps it off the PATH."""
    folders = [*sorted(map(str, Path("/usr/lib/postgresql").glob("*/bin")), reverse=True), *os.get_exec_path()]
    initdb = shutil.which("initdb", path=os.environ.get("QUERN_POSTGRES_BIN") or os.pathsep.join(folders))
    if initdb is None:
        raise Missing("no initdb: Debian's postgresql has it, or QUERN_POSTGRES_BIN names its folder")
    return Path(initdb).absolute().parent


@dataclass(frozen=True)
class Postgres:
    programs: Path
    port: int
    password: str

    def _run(self, name: str, *options: str, script: str = "") -> subprocess.CompletedProcess[str]:
        return subprocess.run([self.programs / name, "-h127.0.0.1", f"-p{self.port}", "-Uquern", "-dpostgres", *options],
                              input=script, env={**bare_environment(), "PGPASSWORD": self.password}, text=True,
                              capture_output=True, timeout=START_SECONDS)

    def is_ready(self) -> bool:
        return self._run("pg_isready").returncode == 0

    def execute(self, script: str) -> str:
        ended = self._run("psql", "-XAtq", "-vON_ERROR_STOP=1", script=script)
        if ended.returncode != 0:
            raise PeerFailure(f"psql failed: {ended.stderr.strip()}")
        return ended.stdout.strip()


@contextmanager
def start_postgres(programs: Path, folder: Path) -> Iterator[Postgres]:
    user = NOBODY if os.geteuid() == 0 else None  # PostgreSQL refuses to run as root
    server = Postgres(programs, free_ports(1)[0], secrets.token_hex(16))
    folder.mkdir(0o700)
    log, password = folder / "postgres.log", folder / "password"
    password.write_text(server.password)
    if user is not None:
        for path in (folder, password):
            os.chown(path, user, user)
    with PeerProcess([programs / "initdb", "--auth=scram-sha-256", "--pwfile=password", "--encoding=UTF8", "--no-locale",
                      "--username=quern", "--no-sync", "--pgdata=data"], log, user=user) as initdb:
        initdb.await_ready(lambda: initdb.child.poll() == 0)
    with PeerProcess([programs / "postgres", "-Ddata", f"-p{server.port}", "--listen_addresses=127.0.0.1",
                      "--unix_socket_directories="], log, user=user, stop_signal=signal.SIGQUIT) as process:
        process.await_ready(server.is_ready)
        yield server
