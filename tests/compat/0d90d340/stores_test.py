"""The stores that killed nodes of commit 0d90d340 left behind open whole, and their unfinished work is completed once."""

import lzma
import tarfile
import unittest

from bank_port import await_value, sql
from bank_world import BANK, DATA, Bank, BankWorld
from contents import FAR_REMINDERS, KEYS, ODD, QUICK, SLOW, STAMPS
from world import TOOL


class StoresTest(unittest.TestCase):
    maxDiff = None
    data = DATA
    starts = 3

    def setUp(self) -> None:
        self.world = self.enterContext(BankWorld())
        self.sqlite = str(self.world.folder / "sqlite/state.db")

    def unpack(self, name: str) -> None:
        with tarfile.open(self.data / f"{name}.tar.xz") as archive:
            archive.extractall(self.world.folder)

    def expand(self, name: str) -> str:
        (self.world.folder / name).write_bytes(lzma.decompress((self.data / f"{name}.xz").read_bytes()))
        return name

    def check_waiting_work(self, bank: Bank) -> None:
        """No sender has been called, so only its stored wake-up can activate it."""
        await_value(lambda: bank.totals("till/main"), (620, 5300))
        await_value(lambda: bank.totals("till/closed"), (1, 10))
        await_value(lambda: bank.ask("till/ticks", "Look")["reminders"], {})
        self.assertEqual(bank.ask("till/ticks", "Look")["ticks"], {"unconfirmed": 1, "next year": 1})
        plans = bank.ask("till/plans", "Look")
        self.assertEqual((plans["reminders"], plans["ticks"]), (FAR_REMINDERS, {}))

    def check_replies(self, bank: Bank, amounts: range) -> None:
        """Only the last amount is new. Its save comes first, and must keep the stored replies."""
        for cents in reversed(amounts):
            self.assertEqual(bank.ask(ODD, "Pay", f"pay-{cents}", till="side", cents=cents), {"cents": sum(amounts[:cents]), "payments": cents})
        self.assertEqual(bank.attempt(ODD, "Pay", "pay-1", till="side", cents=2)[1]["error"]["code"], "ALREADY_EXISTS")
        self.assertEqual(bank.attempt(ODD, "Pay", "refused", till="side", cents=0)[1]["error"]["message"], "payment 1 is empty")
        self.assertEqual(bank.ask("account/slow-closed", "Pay", "pay-10", till="closed", cents=10), {"cents": 11, "payments": 2})
        bank.ask("till/main", "Stamp", marks={})
        bank.ask("till/main", "Stamp", "stamp", marks=dict.fromkeys(STAMPS, 1))
        await_value(lambda: bank.totals("till/side"), (len(amounts), sum(amounts)))

    def check_states(self, bank: Bank, payments: dict[str, list[int]], events: bool) -> None:
        for account, amounts in payments.items():
            self.assertEqual(bank.ask(account, "Look"), {"exists": True, "cents": sum(amounts), "events": amounts if events else []})
        self.assertEqual(bank.ask("account/slow-closed", "Look"), {"exists": False, "cents": 0, "events": [1, 10] if events else []})
        till = bank.ask("till/main", "Look")
        self.assertEqual((till["payments"], till["cents"], till["stamps"]), (620, 5300, STAMPS))

    def check_books(self, bank: Bank, payments: dict[str, list[int]], database: str) -> None:
        self.assertEqual(bank.ask("wallet/ann", "Doubled", "double"), 12)
        self.assertEqual(bank.ask("wallet/ann", "Look"),
                         {"cents": 17, "events": {"3": {"Deposit": {"cents": 3}}, "4": {"Doubled": {}}, "5": {"Deposit": {"cents": 5}}}})
        self.assertEqual(bank.ask("auditor/main", "Find", cents_min=0),
                         {account.removeprefix("account/"): sum(amounts) for account, amounts in payments.items()})
        paid = sum(payments.values(), [1, 10])
        await_value(lambda: bank.totals("auditor/main"), (len(paid), sum(paid)))
        await_value(lambda: sql(database, "SELECT count(*), sum(cents) FROM audit"), [f"{len(paid)}|{sum(paid)}"])
        self.assertEqual(sql(database, "SELECT json ->> 'cents' FROM grain_json WHERE kind = 'till' AND key = 'main'"), ["5300"])
        self.assertEqual(sql(database, "SELECT number, type, json ->> 'cents' FROM grain_event WHERE key = 'slow-7' ORDER BY number"),
                         ["1|bank.Paid|1", "2|bank.Paid|10"])

    def check(self, database: str, *flags: str, restored: bool = False) -> None:
        payments = {f"account/slow-{number}": [1, 10] for number in SLOW} | {f"account/quick-{number}": [100] for number in QUICK}
        for start in range(1, self.starts + 1):
            bank = self.world.bank(*flags)
            amounts = range(1, KEYS.stop + start)
            payments[ODD] = list(amounts)
            self.check_waiting_work(bank)
            self.check_replies(bank, amounts)
            self.check_states(bank, payments, events=bool(database))
            if database and start == 1:
                if not restored:
                    self.assertEqual(sql(database, "SELECT count(*) FROM audit"), ["40"], "the projection is still paused")
                bank.ask("auditor/main", "Steer", action="Rebuild" if restored else "Resume")
            if database:
                self.check_books(bank, payments, database)
            bank.stop()
        if database:
            self.assertNotEqual(sql(database, "SELECT count(*) FROM grain_row WHERE kind = 'account'"), ["0"])

    def test_sqlite(self) -> None:
        self.unpack("sqlite")
        self.check(self.sqlite, "--data=sqlite")

    def test_postgres(self) -> None:
        url = self.world.postgres()
        sql(url, (self.world.folder / self.expand("postgres.sql")).read_text())
        self.check(url, f"--state-store={url}")

    def test_nats(self) -> None:
        self.unpack("jetstream")
        self.check("", f"--control-plane={self.world.nats()}", "--app-events=no", f"--listen=unix:{self.world.folder}/node")

    def test_export(self) -> None:
        self.world.run(BANK, "import", self.expand("states.export"), "--data=sqlite")
        self.check(self.sqlite, "--data=sqlite", restored=True)

    def test_backup_into_sqlite(self) -> None:
        self.world.run(TOOL, "restore", self.expand("bank.backup"), "--cluster=bank", f"--to={self.sqlite}")
        self.check(self.sqlite, "--data=sqlite", restored=True)

    def test_backup_into_postgres(self) -> None:
        url = self.world.postgres()
        self.world.run(TOOL, "restore", self.expand("bank.backup"), "--cluster=bank", f"--to={url}")
        self.check(url, f"--state-store={url}", restored=True)


class EarlyKillTest(StoresTest):
    """The store is migrated while all work still waits. The receivers and half of the senders then save, and the node is killed."""

    starts = 2

    def check(self, database: str, *flags: str, restored: bool = False) -> None:
        stalled = ("--stalled", "--log=error", *flags)
        bank = self.world.bank(*stalled, "--lease=3s", "--outage-max=0")  # its successor waits for this lease
        for grain in ("till/main", "till/closed", "account/slow-closed", *(f"account/slow-{number}" for number in SLOW[::2])):
            bank.ask(grain, "Look", "a key causes a save")
        self.assertGreaterEqual(bank.ask("till/main", "Look")["senders"], len(SLOW))
        bank.process.kill()
        bank.process.wait()

        super().check(database, *flags, restored=restored)


if __name__ == "__main__":
    unittest.main()
