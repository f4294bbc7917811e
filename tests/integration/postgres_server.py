"""A PostgreSQL server on a machine of its own, so that a case can cut it off or take its power away."""

from __future__ import annotations

import os
import pathlib
import shutil
import signal
import subprocess

from machines import Link, Machines, both_ways
from processes import Failure, Process, Skipped
from stage import START, Stage

NOBODY = 65534  # the server refuses to run as root
ROLE = "shop"  # of the nodes; it owns its database and is no superuser
ADMINISTRATOR = "postgres"
# The user's PG* variables must not lead a program to another server.
AS_SERVER_USER = ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups", "--pdeathsig=keep",
                  "env", "--ignore-environment", "--chdir=/", "LC_ALL=C"]


def find_programs() -> pathlib.Path:
    """Searches the folder of initdb as LocalPostgres does, or raises Skipped."""
    folders = [*sorted(map(os.fspath, pathlib.Path("/usr/lib/postgresql").glob("*/bin")), reverse=True), os.environ["PATH"]]
    initdb = shutil.which("initdb", path=os.environ.get("QUERN_POSTGRES_BIN") or ":".join(folders))
    if initdb is None:
        raise Skipped("this needs PostgreSQL's server: apt-get install postgresql, or set QUERN_POSTGRES_BIN")
    return pathlib.Path(initdb).parent


def url_of(*servers: PostgresServer) -> str:
    return f"postgres://{ROLE}@{','.join(f'{server.address}:5432' for server in servers)}/{ROLE}?sslmode=disable"


class PostgresServer:
    """The server has default settings. The case reaches it through a Unix socket, which no cut affects."""

    def __init__(self, stage: Stage, machines: Machines, machine: str) -> None:
        self.machine = machine
        self.address = machines.address(machine)
        self._stage = stage
        self._machines = machines
        self._programs = find_programs()
        self._unplugged: list[Link] = []
        self._folder = stage.folder / machine
        self._data = self._folder / "data"
        self._backup = self._folder / "backup"
        stage.folder.chmod(0o711)
        self._folder.mkdir(0o700)
        os.chown(self._folder, NOBODY, NOBODY)

    # ---- Starting and ending

    def create(self) -> None:
        """Starts a primary with an empty database."""
        self._run(self._command("initdb", f"--pgdata={self._data}", "--auth=trust", "--encoding=UTF8", "--no-sync"))
        with (self._data / "pg_hba.conf").open("a") as rules:
            rules.write("host all all samenet trust\nhost replication all samenet trust\n")
        self.start()
        self._run(self._psql("postgres", f"CREATE ROLE {ROLE} LOGIN", f"CREATE DATABASE {ROLE} OWNER {ROLE}"))

    def follow(self, primary: PostgresServer) -> None:
        """Starts a standby."""
        self._copy(primary, self._data, "--write-recovery-conf")
        self.start()

    def start(self) -> None:
        self._machines.heal(self._unplugged)
        self._unplugged = []
        # All shared memory belongs to a namespace, so a killed server leaves none behind.
        server = [os.fspath(self._programs / "postgres"), "-D", os.fspath(self._data), f"--listen_addresses={self.address}",
                  f"--unix_socket_directories={self._folder}", "--dynamic_shared_memory_type=sysv"]
        self._process = self._stage.start(self.machine, server, [*self._machines.enter(self.machine), "--ipc", *AS_SERVER_USER])
        self._process.wait_for("database system is ready to accept", START, "PostgreSQL starts")

    def power_off(self) -> None:
        """Ends all processes of the server, and no packet tells of it."""
        self._unplugged = both_ways(self.machine, self._machines.names)
        self._machines.cut(self._unplugged)
        self._process.kill()

    def promote(self) -> None:
        if self.sql("SELECT pg_promote()") != "t":
            raise Failure("a standby can be promoted", self._process.tail())

    def back_up(self) -> None:
        self._copy(self, self._backup)

    def shut_down(self) -> None:
        self._process.signal(signal.SIGINT)
        self._process.wait(START)

    def restore(self) -> None:
        """Starts from the backup. The address, the system identifier and the timeline stay the same."""
        shutil.rmtree(self._data)
        self._backup.rename(self._data)
        self.start()

    # ---- SQL

    def sql(self, *statements: str) -> str:
        return self._run(self._psql(ROLE, *statements))

    def open_session(self) -> Process:
        """Starts a psql that takes statements as commands."""
        return self._stage.start("psql", self._psql(ROLE))

    def sessions(self, condition: str = "true") -> int:
        """Counts the sessions of nodes for which a condition on pg_stat_activity holds."""
        return int(self.sql(f"SELECT count(*) FROM pg_stat_activity WHERE usename = '{ROLE}' AND {condition}"))

    def _copy(self, source: PostgresServer, to: pathlib.Path, *options: str) -> None:
        self._run([*self._machines.enter(self.machine),
                   *self._command("pg_basebackup", f"--host={source.address}", f"--pgdata={to}", "--checkpoint=fast", "--no-sync", *options)])

    def _psql(self, database: str, *statements: str) -> list[str]:
        return self._command("psql", f"--host={self._folder}", f"--dbname={database}", "--no-psqlrc", "--no-align", "--tuples-only",
                             "--set=ON_ERROR_STOP=on", *(f"--command={statement}" for statement in statements))

    def _command(self, program: str, *arguments: str) -> list[str]:
        return [*AS_SERVER_USER, os.fspath(self._programs / program), f"--username={ADMINISTRATOR}", *arguments]

    @staticmethod
    def _run(command: list[str]) -> str:
        done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=2 * START)
        if done.returncode != 0:
            raise Failure("PostgreSQL serves its administrator", [" ".join(command), *done.stderr.splitlines()])
        return done.stdout.strip()
