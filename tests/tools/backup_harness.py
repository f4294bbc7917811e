"""The servers, the bank of bank_node.cc and the base class for tests of backups and stored states."""

import contextlib
import functools
import json
import os
import pathlib
import resource
import select
import shutil
import signal
import socket
import sqlite3
import subprocess
import sys
import tarfile
import tempfile
import unittest

from harness import ENVIRONMENT, NODE_PROGRAM, PATIENCE, SANITIZED, CommandTest, unique_name, until

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "integration"))
from processes import free_port

OLD_EXPORT = pathlib.Path(__file__).parents[1] / "compat/ffa97f91/data/states.export"
PASSWORD = "s3cr3t-w0rd"
NOBODY = 65534
ACCOUNTS = 600  # with wide notes, several pages of each store
BACKUPS = 2 if SANITIZED else 20


def listens(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def states_in(path):
    with contextlib.closing(sqlite3.connect(path)) as database:
        return database.execute("SELECT kind, key, schema_version, data, marks FROM grain_state WHERE schema_version IS NOT NULL "
                                "AND kind != 'quern.store' ORDER BY kind, key").fetchall()


def jobs_in(path):
    """Yields the frames with a job in a backup, without their hashes (export_format.h)."""
    data = path.read_bytes().split(b"\n", 1)[1]
    while data:
        end = 8 + int.from_bytes(data[:8], "little")
        if data.startswith(b"quern.store.job", 16):
            yield data[8:end]
        data = data[end + 8:]


def ask_jetstream(url, subject, root="$JS.API", **request):
    host, port = url.split("@")[1].split(":")
    with socket.create_connection((host, int(port)), PATIENCE) as connection, connection.makefile("rw", newline="") as server:
        login, body = json.dumps({"user": "bank", "pass": PASSWORD, "verbose": False}), json.dumps(request)
        server.write(f"CONNECT {login}\r\nSUB answer 1\r\nPUB {root}.{subject} answer {len(body)}\r\n{body}\r\n")
        server.flush()
        return next(json.loads(line) for line in server if line.startswith("{"))


def limit_files(size):
    return lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (size, size))


class Servers:
    """Starts each server on loopback when a test first needs it."""

    def __init__(self):
        self.processes = []
        self.urls = {}

    @functools.cached_property
    def folder(self):
        folder = pathlib.Path(tempfile.mkdtemp(prefix="quern-backup-"))
        folder.chmod(0o755)
        return folder

    def start(self, name, command, is_ready, **options):
        with open(self.folder / f"{name}.log", "w", encoding="utf-8") as log:
            self.processes.append(subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd="/", **options))
        until(name, is_ready)

    def nats(self, name="nats", domain="", subscribe=">"):
        if name not in self.urls:
            port = free_port()
            config = self.folder / f"{name}.conf"
            config.write_text(f'listen: "127.0.0.1:{port}"\njetstream {{ store_dir: "{self.folder / name}", domain: "{domain}" }}\n'
                              f'authorization {{ users: [{{ user: bank, password: "{PASSWORD}", '
                              f'permissions: {{ subscribe: {json.dumps(subscribe.split())} }} }}] }}\n')
            self.start(name, [os.environ.get("QUERN_NATS_SERVER", "nats-server"), "-c", config], lambda: listens(port))
            self.urls[name] = f"nats://bank:{PASSWORD}@127.0.0.1:{port}"
        return self.urls[name]

    def etcd(self):
        if not shutil.which("etcd"):
            raise unittest.SkipTest("etcd is not installed")
        if "etcd" not in self.urls:
            port = free_port()
            client, peer = f"http://127.0.0.1:{port}", f"http://127.0.0.1:{free_port()}"
            self.start("etcd", ["etcd", "--data-dir", self.folder / "etcd", "--listen-client-urls", client, "--advertise-client-urls", client,
                                "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", f"default={peer}"],
                       lambda: listens(port))
            self.urls["etcd"] = f"etcd://127.0.0.1:{port}"
        return self.urls["etcd"]

    def postgres(self):
        programs = max(pathlib.Path("/usr/lib/postgresql").glob("*/bin/initdb"), default=None)
        if programs is None:
            raise unittest.SkipTest("PostgreSQL is not installed")
        if "postgres" not in self.urls:
            folder, port = self.folder / "postgres", free_port()
            folder.mkdir()
            (folder / "password").write_text(PASSWORD)
            user = {"user": NOBODY, "group": NOBODY, "extra_groups": []} if os.geteuid() == 0 else {}  # the server refuses root
            if user:
                os.chown(folder, NOBODY, NOBODY)
            subprocess.run([programs, "--auth=scram-sha-256", f"--pwfile={folder}/password", "--encoding=UTF8", "--no-locale", "--no-sync",
                            "--username=bank", f"--pgdata={folder}/data"], check=True, capture_output=True, cwd="/", **user)
            ask = [programs.with_name("pg_isready"), "-q", "-h", "127.0.0.1", "-p", str(port)]
            self.start("postgres", [programs.with_name("postgres"), "-D", folder / "data", "-p", str(port), "--listen_addresses=127.0.0.1",
                                    "--unix_socket_directories="], lambda: subprocess.run(ask, check=False).returncode == 0, **user)
            self.urls["postgres"] = f"postgres://bank:{PASSWORD}@127.0.0.1:{port}/postgres"
        return self.urls["postgres"]

    def close(self):
        for process in self.processes:
            process.send_signal(signal.SIGINT)
        for process in self.processes:
            process.wait()
        shutil.rmtree(self.folder, ignore_errors=True)


SERVERS = Servers()


class Bank:
    """A process of bank_node.cc, which shuts down gracefully at the end of a `with`."""

    def __init__(self, cluster, store, log, **variables):
        env = {"CLUSTER": cluster, "WORKERS": "2", "ALLOW_OLD_NATS_SERVER": "yes"} | variables
        env["STATE_STORE" if store.startswith("postgres") else "CONTROL_PLANE" if ":" in store else "DATA"] = store
        env = {f"QUERN_{name}": value for name, value in env.items()}
        self.log = log
        with open(log, "w", encoding="utf-8") as errors:
            self.process = subprocess.Popen([NODE_PROGRAM], env=ENVIRONMENT | env, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                            stderr=errors, text=True)

    def __enter__(self):
        self.answer()
        return self

    def __exit__(self, error, *_):
        if error:
            self.process.kill()
        self.process.communicate(timeout=PATIENCE)

    def answer(self):
        line = self.process.stdout.readline() if select.select([self.process.stdout], [], [], PATIENCE)[0] else ""
        if not line:
            self.process.kill()
            raise AssertionError(self.log.read_text(errors="replace")[-3000:])
        return line.strip()

    def do(self, command, number):
        print(command, number, file=self.process.stdin, flush=True)
        return self.answer()


class BackupTest(CommandTest):
    def setUp(self):
        self.name = unique_name()
        self.folder = self.temporary_folder()
        self.file = str(self.folder / "bank.backup")
        self.variables = {"QUERN_CLUSTER": self.name}

    def quern(self, *arguments, **options):
        """Returns all that the program has printed, which never has the password, nor names a record that record_classes.cc lacks."""
        done = super().quern(*arguments, **options)
        self.assertNotIn(PASSWORD, done.stdout + done.stderr)
        self.assertNotIn("unknown class", done.stderr)
        return done.stdout + done.stderr

    def refused(self, text, *arguments, code=1, **options):
        said = self.quern(*arguments, code=code, **options)
        self.assertIn(text, said)
        self.assertIn("Nothing was changed.", said)

    def bank(self, store, **variables):
        return Bank(self.name, store, self.folder / f"{unique_name()}.log", **variables)

    def assert_nodes_refuse(self, text, store, **variables):
        bank = self.bank(store, **variables)
        try:
            self.assertEqual(bank.process.communicate(timeout=PATIENCE)[0], "")
        finally:
            bank.process.kill()
        self.assertIn(text, bank.log.read_text())

    def data(self, name="data"):
        return str(self.folder / name)

    def older_data(self, name="data"):
        """Returns a folder with the file of a version without rows, and no states."""
        folder = self.folder / name
        folder.mkdir()
        with tarfile.open(OLD_EXPORT.with_name("sqlite.tar.xz")) as archive:
            (folder / "state.db").write_bytes(archive.extractfile("sqlite/state.db").read())
        with contextlib.closing(sqlite3.connect(folder / "state.db")) as database, database:
            database.execute("DELETE FROM grain_state")
        return str(folder)

    def filled(self, store, accounts=10, jobs=0, **variables):
        with self.bank(store, **variables) as bank:
            bank.do("open", accounts)
            if jobs:
                bank.do("send", jobs)
        return store

    def total(self, store, accounts=10, **variables):
        with self.bank(store, **variables) as bank:
            return int(bank.do("audit", accounts))
