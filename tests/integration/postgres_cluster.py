"""A cluster with default settings whose state is in PostgreSQL."""

from __future__ import annotations

import collections.abc
import re
import time
import typing

from default_cluster import CRITICAL, FIRST, DefaultCluster
from postgres_server import PostgresServer, url_of
from processes import Process
from stage import START, Stage, expect

LOSS_LOGGED = "has lost state"
WALK = 10_000  # numbers of counters that each caller of new grains has to itself


class PostgresCluster(DefaultCluster):
    """The three nodes are started at once. The counters on n2 do not wait for their saves; the others do."""

    def __init__(self, stage: Stage, *variables: str, standby: typing.Literal["", "async", "sync"] = "") -> None:
        super().__init__(stage, *variables, spare=("primary", "standby"))
        self.primary = PostgresServer(stage, self.machines, "primary")
        self.standby = PostgresServer(stage, self.machines, "standby")
        self.primary.create()
        if standby:
            self.standby.follow(self.primary)
            if standby == "sync":
                self.primary.sql("ALTER SYSTEM SET synchronous_standby_names = '*'", "SELECT pg_reload_conf()")
            self.wait(lambda: self.primary.sql("SELECT state, sync_state FROM pg_stat_replication") == f"streaming|{standby}", START,
                      "the standby follows")
        self._variables += (f"QUERN_STATE_STORE={url_of(self.primary, self.standby) if standby else url_of(self.primary)}",)
        self.start()

    def launch(self, machine: str, *arguments: str, name: str = "", supervisor: collections.abc.Sequence[str] = ()) -> Process:
        return super().launch(machine, *arguments, "saves=held" if machine == "n2" else "saves=wait", name=name, supervisor=supervisor)

    # ---- Further grains

    def save_once(self, grains: range) -> None:
        begin = time.monotonic()
        self.nodes["n3"].command(f"add {' '.join(map(str, grains))}", "> added", START, "new grains save")
        self.expect_none("new grains save", (ask for ask in self.asked_by(FIRST, begin) if ask.grain in grains and ask.code != "OK"))

    def keep_writing(self, grains: range) -> None:
        """Gives each of these counters one caller."""
        self._start_callers("call", grains)

    def keep_writing_new_grains(self, callers: int) -> None:
        self._start_callers("walk", range(WALK, (callers + 1) * WALK, WALK))

    def _start_callers(self, verb: str, grains: range) -> None:
        for place, machine in enumerate(FIRST):
            self.nodes[machine].command(f"{verb} {' '.join(map(str, grains[place::len(FIRST)]))}", "> calls", START, "callers start")

    def ask_blobs(self, machine: str, command: str) -> set[str]:
        """Returns the sizes and the codes of errors with which the blobs answer."""
        return set(self.nodes[machine].command(f"blobs {command}", "> blobs", START, "an ask ends").partition("> blobs")[2].split())

    def store_blobs(self, size: int) -> None:
        """Saves the blobs, and deactivates them."""
        for command in (f"grow {size}", "sleep"):
            answers = self.ask_blobs("n3", command)
            expect("blobs are saved", answers == {str(size)}, answers)

    # ---- What an operator sees

    def await_check(self, code: int, words: str, promise: str) -> None:
        """Waits until quern check ends with this exit code, and prints these words. A busy machine needs a longer timeout."""
        end = time.monotonic() + START
        while (verdict := self.quern("n3", "check", "--timeout", "20s"))[0] != code or words not in verdict[1]:
            expect(promise, time.monotonic() < end, verdict)
            time.sleep(1)
        if code == CRITICAL:
            self.stage.say(next(problem for problem in re.split("(?=CRITICAL|WARNING)", verdict[1]) if words in problem))

    def losses_logged(self) -> list[str]:
        return [line for node in self.nodes.values() for line in node.said(LOSS_LOGGED)]

    def judge_without_loss(self) -> None:
        """Checks the histories, and that no node has taken the fault for a loss of state."""
        self.await_check(0, "", "quern check finds nothing critical once the fault has passed")
        self.judge()
        self.expect_none("no grain reports a loss", (ask for ask in self.asks if ask.code == "DATA_LOSS"))
        expect("no node logs a loss", not self.losses_logged(), self.losses_logged())
