"""workerd: Durable Objects on the local disk, with one SQLite database each.

The databases are in WAL mode with SQLite's default of synchronous=FULL, so each commit syncs. workerd has no telemetry.
"""

import resource
import shutil
import sqlite3
import sys
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

from http_callers import call_over_http
from peer_packages import install_from_npm, npm_program, npm_version
from peer_process import PeerProcess, free_ports, is_listening
from save_loads import Answers, Calls, Load, Server

FILES_PER_OBJECT = 3  # the database, its log and the index of the log
OTHER_FILES = 1000

CONFIGURATION = """
using Workerd = import "/workerd/workerd.capnp";

const config :Workerd.Config = (
  services = [
    (name = "saver", worker = (
      modules = [(name = "saver.js", esModule = embed "saver.js")],
      compatibilityDate = "2026-11-01",
      bindings = [(name = "savers", durableObjectNamespace = "Saver")],
      durableObjectNamespaces = [(className = "Saver", uniqueKey = "{prefix}", enableSql = true, preventEviction = {stays})],
      durableObjectStorage = (localDisk = "disk"))),
    (name = "disk", disk = (path = ".", writable = true)),
    (name = "internet", network = (allow = []))],
  sockets = [(name = "http", address = "127.0.0.1:{port}", http = (), service = "saver")]);
"""


def read_count(database: Path) -> int:
    with closing(sqlite3.connect(f"{database.as_uri()}?mode=ro", uri=True)) as connection:
        if not connection.execute("SELECT 1 FROM sqlite_master WHERE name = 'saved'").fetchall():
            return 0
        return sum(int(text.rstrip("x")) for text, in connection.execute("SELECT bytes FROM saved WHERE length(bytes) = 500"))


class WorkerdServer(Server):
    """One process per load: the objects of an earlier load would hold files, and sync when they are evicted."""

    def __init__(self, program: Path, folder: Path, running: ExitStack) -> None:
        self._program = program
        self._folder = folder
        self._running = running
        self._port = 0

    def begin(self, load: Load) -> None:
        self._running.close()  # a load that failed has left its process
        files_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
        files = load.grains * FILES_PER_OBJECT + OTHER_FILES
        if load.grains > 0 and files > files_max:
            print(f"workerd needs {files} open files to keep {load.grains} objects active, and the limit is {files_max}: "
                  "under that load it evicts objects that are idle for 10 s.", file=sys.stderr)
        stays = load.grains > 0 and files <= files_max
        [self._port] = free_ports(1)
        configuration = self._folder / "workerd.capnp"
        configuration.write_text(CONFIGURATION.format(prefix=load.prefix, stays=str(stays).lower(), port=self._port))
        process = self._running.enter_context(PeerProcess([self._program, "serve", configuration], self._folder / "workerd.log"))
        process.await_ready(lambda: is_listening(self._port))

    def call(self, calls: Calls) -> Answers:
        return call_over_http(self._port, "/{}", calls)

    def count_saved(self, load: Load) -> int:
        """Kills the process, and reads its files."""
        self._running.close()
        return sum(map(read_count, (self._folder / load.prefix).glob("*.sqlite")))


class Workerd:
    needs_warm_up = False  # each load has a new process, which the discarded run warms up

    def __init__(self) -> None:
        self._installed = install_from_npm("workerd")
        self._program = npm_program(self._installed, "@cloudflare/workerd-*/bin/workerd")
        self.version = f"workerd {npm_version(self._installed, 'workerd')}"

    @contextmanager
    def start(self, folder: Path) -> Iterator[Server]:
        shutil.copy(self._installed / "saver.js", folder)
        with ExitStack() as running:
            yield WorkerdServer(self._program, folder, running)
