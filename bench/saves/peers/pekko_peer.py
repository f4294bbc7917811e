"""Pekko Persistence through JDBC on a temporary PostgreSQL. The callers are in the JVM of the actors, as Quern's are in its node.

An actor answers after its transaction has committed, and PostgreSQL syncs before that (fsync and synchronous_commit are on).
Pekko has no telemetry, and opens no port here.
"""

import json
import select
import zipfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from peer_packages import install_from_maven
from peer_process import PeerProcess
from save_loads import Answers, Calls, Load, PeerFailure, Server
from temporary_postgres import Postgres, find_programs, start_postgres

from systems import run_tool, tool

GRACE_SECONDS = 90  # for the start of the JVM, and for the timeout of the last asks
COUNT_QUERIES = {
    "state": "SELECT coalesce(sum(rtrim(encode(state_payload, 'escape'), 'x')::bigint), 0) FROM durable_state "
             "WHERE length(state_payload) = 500",
    "events": "SELECT count(*) FROM event_journal WHERE length(event_payload) = 500",
}


class PekkoServer(Server):
    def __init__(self, process: PeerProcess, postgres: Postgres, style: str) -> None:
        self._process = process
        self._postgres = postgres
        self._style = style

    def call(self, calls: Calls) -> Answers:
        load, child = calls.load, self._process.child
        assert child.stdin and child.stdout
        print(load.prefix, load.grains, load.callers, calls.first, calls.count_max, calls.seconds, file=child.stdin, flush=True)
        is_readable = select.select([child.stdout], [], [], calls.seconds + GRACE_SECONDS)[0]
        line = child.stdout.readline() if is_readable else ""
        if not line.startswith("{"):
            raise PeerFailure(f"java did not report its run {line}".strip())
        return Answers(**json.loads(line))

    def count_saved(self, load: Load) -> int:
        return int(self._postgres.execute(f"{COUNT_QUERIES[self._style]} AND persistence_id LIKE '{load.prefix}-%'"))


class Pekko:
    needs_warm_up = True

    def __init__(self, style: str) -> None:
        """`style` is "state" for a DurableStateBehavior, or "events" for an EventSourcedBehavior."""
        self._style = style
        self._java = tool("java", "JDK 25 has it")
        self._postgres = find_programs()
        self._installed = install_from_maven("pekko")
        pekko, plugin = (self._library(name).stem.split("-")[-1] for name in ("typed", "jdbc"))
        java = run_tool([self._java, "--version"]).split()[1]
        postgres = run_tool([str(self._postgres / "postgres"), "--version"]).split()[2]
        self.version = f"Pekko {pekko} with its JDBC plugin {plugin} on Java {java} and PostgreSQL {postgres}"

    def _library(self, name: str) -> Path:
        return next((self._installed / "lib").glob(f"pekko-persistence-{name}_*.jar"))

    @contextmanager
    def start(self, folder: Path) -> Iterator[Server]:
        with start_postgres(self._postgres, folder / "postgres") as postgres:
            with zipfile.ZipFile(self._library("jdbc")) as plugin:
                postgres.execute(plugin.read("schema/postgres/postgres-create-schema.sql").decode())
            command = [self._java, "-XX:+UseParallelGC", "-XX:-UsePerfData", "-Xms1g", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
                       f"-Dconfig.file={self._installed}/application.conf",
                       "-cp", f"{self._installed}/classes:{self._installed}/lib/*", "Callers", self._style]
            environment = {"PGPORT": str(postgres.port), "PGPASSWORD": postgres.password}
            with PeerProcess(command, folder / "pekko.log", environment=environment, piped=True) as process:
                yield PekkoServer(process, postgres, self._style)
