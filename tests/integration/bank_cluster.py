"""Three nodes of the bank in tests/compat/0d90d340, and customers that call them through HTTP without any retry."""

from __future__ import annotations

import collections
import concurrent.futures
import os
import pathlib
import random
import sys
import threading
import time

from processes import Failure, Process, Skipped
from stage import START, Stage, expect

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "compat/0d90d340"))
from bank_port import PATIENCE, Port, await_value, sql  # noqa: E402

NAMES = ("n1", "n2", "n3")
TILLS = ("a", "b")
CUSTOMERS = 4
PAYMENTS_MAX = 8000  # per customer, so that the replies of its account fit into one record
PAUSE = 0.05  # after each payment, because the old node is built without optimisation


def old_bank() -> str:
    if not (program := os.environ.get("QUERN_OLD_BANK")):
        raise Failure("the old bank is built", ["./dev faults builds it, and sets QUERN_OLD_BANK"])
    return program


def new_bank(stage: Stage) -> str:
    program = pathlib.Path(stage.program).resolve().parents[1] / "compat/0d90d340/quern_compat_bank"
    if not program.exists():
        raise Skipped("this build lacks a store that the bank needs")
    return os.fspath(program)


def launch(stage: Stage, name: str, program: str, *variables: str) -> Process:
    return stage.start(name, ["env", "-u", "QUERN_OLD_BANK", *variables, program, f"--node={name}", "--workers=1",
                              "--http-listen=127.0.0.1:0", "--http-timeout=1min", "--no-admin-local-socket"])


def port_of(node: Process) -> Port:
    return Port(node.wait_for("serving at", START, "a node opens the store and joins").split()[2])


def stop(node: Process) -> None:
    if node.end(START) != 0:
        raise Failure("a node shuts down gracefully", node.tail())


class BankCluster:
    """The nodes behind a load balancer, which lets the requests to a node finish before that node stops."""

    def __init__(self, stage: Stage, control_plane: str, database: str) -> None:
        self._stage = stage
        self._database = database  # empty: the states are in the control plane, which keeps no events
        self.variables = (f"QUERN_CONTROL_PLANE={control_plane}", "QUERN_ALLOW_OLD_NATS_SERVER=yes",
                          f"QUERN_STATE_STORE={database}" if database else "QUERN_APP_EVENTS=no")
        self._nodes: dict[str, Process] = {}
        self._pool = concurrent.futures.ThreadPoolExecutor(CUSTOMERS)
        self._ends = threading.Event()
        self._changed = threading.Condition()  # guards the fields below
        self._ports: dict[str, Port] = {}
        self._busy: collections.Counter[str] = collections.Counter()
        self._paid: list[tuple[str, str, int, object]] = []  # the account, the till, the cents and the reply
        self._errors: list[str] = []

    def replace(self, name: str, program: str, *variables: str) -> None:
        """Starts a node, after its predecessor has stopped."""
        if name in self._nodes:
            with self._changed:
                del self._ports[name]
                self._changed.wait_for(lambda: not self._busy[name])
            stop(self._nodes[name])
            self.work(20)
        self._nodes[name] = launch(self._stage, name, program, *self.variables, *variables)
        port = port_of(self._nodes[name])
        with self._changed:
            self._ports[name] = port

    def begin_load(self) -> None:
        for customer in range(CUSTOMERS):
            self._pool.submit(self._be_customer, customer)

    def end_load(self) -> None:
        self._ends.set()
        self._pool.shutdown()

    def work(self, payments: int) -> None:
        """Waits for further payments."""
        with self._changed:
            wanted = len(self._paid) + payments
            self._changed.wait_for(lambda: self._errors or len(self._paid) >= wanted, PATIENCE)
            expect("no call fails during an upgrade", not self._errors, self._errors)
            expect("payments continue", len(self._paid) >= wanted, f"{len(self._paid)} of {wanted}")

    def _pay(self, account: str, till: str, cents: int) -> object:
        with self._changed:
            name, port = random.choice(list(self._ports.items()))
            self._busy[name] += 1
        try:
            return port.ask(f"account/{account}", "Pay", f"pay-{cents}", till=till, cents=cents)
        finally:
            with self._changed:
                self._busy[name] -= 1
                self._changed.notify_all()

    def _be_customer(self, customer: int) -> None:
        """Pays from its regular account and from new ones in turn, and after each payment repeats an earlier one."""
        try:
            for cents in range(1, PAYMENTS_MAX):
                payment = (f"regular-{customer}" if cents % 2 else f"guest-{customer}-{cents}", random.choice(TILLS), cents)
                reply = self._pay(*payment)
                with self._changed:
                    self._paid.append((*payment, reply))
                    account, till, amount, first = random.choice(self._paid)
                second = self._pay(account, till, amount)
                assert second == first, f"the key pay-{amount} of {account} has got {first}, and then {second}"
                if self._ends.wait(PAUSE):
                    return
        except Exception as error:  # work() reports it
            with self._changed:
                self._errors.append(f"{time.strftime('%T')} {error!r}")
                self._changed.notify_all()

    def judge(self) -> None:
        """Compares the answered payments with the tills, the accounts, their events and both projections."""
        self.end_load()
        self.work(0)
        port = self._ports[NAMES[0]]
        accounts, tills = collections.defaultdict(list), collections.defaultdict(list)
        for account, till, cents, _ in self._paid:
            accounts[account].append(cents)
            tills[till].append(cents)
        await_value(lambda: {till: port.totals(f"till/{till}") for till in TILLS}, {till: (len(got), sum(got)) for till, got in tills.items()})
        for account, paid in accounts.items():
            view = port.ask(f"account/{account}", "Look")
            expect("an account has each payment once", view == {"exists": True, "cents": sum(paid), "events": paid if self._database else []},
                   f"{account} has {view} after {paid}")
        if self._database:
            count, total = len(self._paid), sum(map(sum, tills.values()))
            await_value(lambda: port.totals("auditor/main"), (count, total))
            await_value(lambda: sql(self._database, "SELECT count(*), sum(cents) FROM audit"), [f"{count}|{total}"])
            await_value(lambda: sql(self._database, "SELECT sum((json ->> 'cents')::bigint) FROM grain_json GROUP BY kind"), [str(total)] * 2)
        self._stage.say(f"no call has failed, and the books balance after {len(self._paid)} payments from {len(accounts)} accounts")
