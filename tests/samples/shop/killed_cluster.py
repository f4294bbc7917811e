"""Two datacenters of two nodes on a pair of PostgreSQL servers, and their kills."""

import pathlib
import shutil
import sys
import tempfile

from books import PATIENCE
from dev_harness import DevTest
from processes import Process

BUILD = pathlib.Path(sys.argv.pop(1)).resolve()


class KilledCluster(DevTest):
    """A subclass sets `customers`, which must be served again after each kill."""

    def start_nodes(self, *command):
        """Returns the URLs of their HTTP ports."""
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        folder.chmod(0o711)  # under root, PostgreSQL runs as another user
        self.database = Process("postgres", [BUILD / "tests/integration/quern_postgres_pair", f"folder={folder}"])
        self.addCleanup(self.database.end)
        first = self.database.wait_for(("url ", "refused"), PATIENCE, "PostgreSQL starts")
        if "NOT_FOUND" in first:
            self.skipTest(first)
        stores = [f"QUERN_{scope}STATE_STORE={first.split()[1]}" for scope in ("", "GLOBAL_")]
        self.cluster = self.dev("--dcs", "us,eu", "--nodes", "2", "--rtt", "10ms", "--lease", "5s", "--json", "--",
                                shutil.which("env"), *stores, *command, cwd=folder).ready()
        self.addCleanup(self.keep_log)
        return [node["http"] for node in self.cluster.nodes.values()]

    def keep_log(self):
        (BUILD / "tests/samples/shop" / f"{self._testMethodName}.log").write_text(self.cluster.err())

    def kill(self, name):
        self.cluster.run("kill", name)
        self.customers.are_served()
        self.cluster.run("start", name)

    def kill_database(self, then):
        self.customers.database_is_down = True
        for command in ("kill", then):
            self.database.command(command, "done", PATIENCE, f"the database follows the command {command}")
        self.customers.are_served()
        self.customers.database_is_down = False
