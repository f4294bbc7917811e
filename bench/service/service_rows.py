"""Checkouts beside plain SQL, durable calls, grains that have grown, transactions, workflows and fetches: about 140 minutes.

    ./dev bench service --quick                                               every cell once, briefly: 5 minutes
    ./dev bench service checkout --store postgres --nodes 1 --caller cpp      the checkouts that have targets: 14 minutes

The databases are below TMPDIR, or /var/tmp. PostgreSQL must be 15 or later. --write replaces only the tables that were measured.
"""

import argparse
import dataclasses
import itertools

from service_runs import Cell, CellRuns

from results import Failed, Results, WrongUsage
from row import Figure, Row, Table, at_least, at_most

PARTS = ("checkout", "call", "keys", "large", "map", "pages", "market", "bank", "sleepers", "crowds", "fetches")
STORES = {"postgres": "PostgreSQL", "sqlite": "SQLite"}
CALLERS = {"cpp": "from C++", "http": "through HTTP"}
COSTS = (("p99", "p99_ms", "ms"), ("rows written per {}", "rows", ""), ("log per {}", "kib", "KiB"), ("commits per {}", "commits", ""))
SQL_CONNECTIONS = (16, 64)  # more connections share more syncs, but contend more for locks and cores
BRIEF_SECONDS = 10  # of plain SQL and of the call
SERIAL_SECONDS = 3  # of large, map, pages and the further rows of bank


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("parts", nargs="*", metavar="PART", help=f"{', '.join(PARTS)}; by default all")
    parser.add_argument("--store", choices=STORES, help="only this store; large, market, bank and sleepers ignore it")
    parser.add_argument("--nodes", type=int, choices=(1, 3), help="only the checkouts on so many nodes")
    parser.add_argument("--caller", choices=CALLERS, help="only the checkouts from C++, or through HTTP")
    parser.add_argument("--products", type=int, choices=(1000, 3), help="only the checkouts with so many products")
    parser.add_argument("--seconds", type=float, help=f"of a checkout: 60, with --short 10, with --quick 3. Plain SQL and call run for at most "
                        f"{BRIEF_SECONDS}, large, map, pages and the further rows of bank for at most {SERIAL_SECONDS}")
    parser.add_argument("--trials", type=int, help="runs per cell: 5, with --quick 1")
    parser.add_argument("--entries", type=int, help="the keys of keys, and the entries of map: 100,000, with --quick 10,000. "
                        "pages and sleepers have ten times as many grains")


def check(arguments: argparse.Namespace) -> None:
    """Also fills in the defaults that depend on --quick and --short."""
    defaults = (3, 1, 10_000) if arguments.quick else (10 if arguments.short else 60, 5, 100_000)
    for name, default, least, most in zip(("seconds", "trials", "entries"), defaults, (0.1, 1, 100), (600, 100, 10_000_000), strict=True):
        if getattr(arguments, name) is None:
            setattr(arguments, name, default)
        if not least <= getattr(arguments, name) <= most:
            raise WrongUsage(f"--{name} takes a number from {least} to {most:,}")
    if unknown := set(arguments.parts) - set(PARTS):
        raise WrongUsage(f"no such part: {', '.join(sorted(unknown))}. There are: {', '.join(PARTS)}")
    if arguments.store == "sqlite" and arguments.nodes == 3:
        raise WrongUsage("a SQLite file belongs to one node; three nodes need --store postgres")
    if arguments.products and arguments.write:
        raise WrongUsage("a published table has both numbers of products, so --write does not go with --products")


def _fastest_sql(runs: CellRuns, name: str, sql: Cell, key: str) -> tuple[str, Figure]:
    """Returns the name and the figure of plain SQL with the number of connections that has the higher rate, or that has failed."""
    if sql.store != "postgres":
        return name, runs.figure(sql, key)
    cells = [dataclasses.replace(sql, connections=count) for count in SQL_CONNECTIONS]
    rates, figures = ({cell: runs.figure(cell, wanted) for cell in cells} for wanted in ("rate", key))
    fastest = max(cells, key=lambda cell: (bool(rates[cell].trouble), rates[cell].median or 0))
    return f"{name} on {fastest.connections} connections", figures[fastest]


def _checkout_rows(runs: CellRuns, cell: Cell) -> list[Row]:
    sql = Cell("sql", cell.store, cell.size, min(cell.seconds, BRIEF_SECONDS))

    def beside_sql(what: str, key: str, unit: str) -> Row:
        return Row(f"{cell.size:,} products: {what.format('order')}", unit, runs.figure(cell, key), None, *_fastest_sql(runs, "plain SQL", sql, key))

    rate = beside_sql("rate", "rate", "orders/s")
    last = Row(f"{cell.size:,} products: last rate", "orders/s", runs.figure(cell, "last"), None, "first rate", runs.figure(cell, "first"))
    rows = [rate, last, *itertools.starmap(beside_sql, COSTS)]
    if (cell.store, cell.nodes, cell.load) == ("postgres", 1, "cpp"):
        rate.target = at_least(0.6)
        if cell.size == 3:
            last.target, last.is_small_cost = at_least(0.9), True
            rows.append(Row("3 products: log per order, against its limit", "KiB", runs.figure(cell, "kib"), at_most(12)))
    return rows


def _checkout(runs: CellRuns, store: str, arguments: argparse.Namespace) -> list[Table]:
    seconds = arguments.seconds
    method = (f"A run lasts {seconds:g} s, and one of plain SQL {min(seconds, BRIEF_SECONDS):g} s. "
              f"The first and the last rate are those of {seconds / 12:.2g} s.")
    return [Table(f"Checkout on {STORES[store]}, {'one node' if nodes == 1 else 'three nodes'}, {CALLERS[caller]}", method,
                  [row for products in (1000, 3) if arguments.products in (None, products)
                   for row in _checkout_rows(runs, Cell(caller, store, products, seconds, nodes))])
            for nodes, caller in itertools.product((1, 3) if store == "postgres" else (1,), CALLERS)
            if arguments.nodes in (None, nodes) and arguments.caller in (None, caller)]


def _call(runs: CellRuns, store: str, arguments: argparse.Namespace) -> list[Table]:
    seconds = min(arguments.seconds, BRIEF_SECONDS)
    rows = [Row(f"{name}: {what.format('call')}", unit, runs.figure(Cell("call", store, grains, seconds), key))
            for name, grains in (("1,000 active grains", 1000), ("a new grain per call", 0))
            for what, key, unit in (("rate", "rate", "calls/s"), *COSTS)]
    return [Table(f"One durable call on {STORES[store]}", f"A run lasts {seconds:g} s.", rows)]


def _keys(runs: CellRuns, store: str, arguments: argparse.Namespace) -> list[Table]:
    cell = Cell("keys", store, arguments.entries, arguments.seconds)
    row = Row(f"{cell.size:,} keys: last rate", "calls/s", runs.figure(cell, "last"), at_least(0.8), "first rate", runs.figure(cell, "first"))
    return [Table(f"Idempotency keys on {STORES[store]}", f"Each rate is that of {cell.size // 100:,} calls. A refusal fails the run.", [row])]


def _map(runs: CellRuns, store: str, arguments: argparse.Namespace) -> list[Table]:
    cell = Cell("map", store, arguments.entries, min(arguments.seconds, SERIAL_SECONDS))
    row = Row(f"one changed entry of {cell.size:,}", "saves/s", runs.figure(cell, "rate"), at_least(0.5), "an empty state", runs.figure(cell, "empty"))
    return [Table(f"A StoredMap on {STORES[store]}", f"The two grains take turns for {cell.seconds:g} s.", [row])]


def _pages(runs: CellRuns, store: str, arguments: argparse.Namespace) -> list[Table]:
    cell = Cell("pages", store, max(10 * arguments.entries, 10_000), min(arguments.seconds, SERIAL_SECONDS))
    rows = [Row(f"a page among {cell.size:,} grains", "ms", runs.figure(cell, "many_ms"), at_most(2), "among 10,000", runs.figure(cell, "few_ms")),
            Row("building two indexes on them", "s", runs.figure(cell, "build_s")),
            Row("p99 of a save meanwhile", "ms", runs.figure(cell, "p99_ms"))]
    return [Table(f"Indexed queries on {STORES[store]}", f"The time of a page is the median of {cell.seconds:g} s.", rows)]


def _market(runs: CellRuns, arguments: argparse.Namespace) -> Table:
    rows = []
    for products, target in ((1000, 1.5), (3, 0.5)):
        if arguments.products in (None, products):
            cell, sql = (Cell(load, "postgres", products, arguments.seconds) for load in ("market", "sql"))
            rows += [Row(f"{products:,} products, one transaction: {what.format('order')}", unit, runs.figure(cell, key),
                         at_least(target) if key == "rate" else None, *_fastest_sql(runs, "plain SQL", sql, key))
                     for what, key, unit in (("rate", "rate", "orders/s"), *COSTS)]
    return Table("Checkout in a transaction on PostgreSQL", f"A run lasts {arguments.seconds:g} s.", rows)


def _bank(runs: CellRuns, arguments: argparse.Namespace) -> Table:
    accounts = min(arguments.entries, 10_000)
    transfers, saves = (runs.figure(Cell(load, "postgres", accounts, arguments.seconds), "rate") for load in ("transfers", "saves"))
    row = Row(f"transfers among {accounts:,} accounts", "transfers/s", transfers, at_least(0.3), "single saves", saves)
    brief = min(arguments.seconds, SERIAL_SECONDS)
    further = [Row(title, "transfers/s", runs.figure(Cell("transfers", "postgres", size, brief, nodes), "rate"), None,
                   *_fastest_sql(runs, "a stored procedure", Cell("procedure", "postgres", size, brief), "rate"))
               for title, size, nodes in (("the same beside SQL", accounts, 1), ("the same on three nodes", accounts, 3),
                                          ("transfers among 100 hot accounts", 100, 1))]
    return Table("SmallBank on PostgreSQL", f"A run of the first row lasts {arguments.seconds:g} s, and any other {brief:g} s.", [row, *further])


def _sleepers(runs: CellRuns, arguments: argparse.Namespace) -> Table:
    cell = Cell("sleepers", "postgres", max(10 * arguments.entries, 2000), arguments.seconds)
    limits = (("activations", "active", "", 0), ("share of a core", "percent", "%", 1), ("resident memory", "mib", "MiB", 64))
    rows = [Row(f"{cell.size:,} sleeping workflows: {what}", unit, runs.figure(cell, key), at_most(most)) for what, key, unit, most in limits]
    return Table("Sleeping workflows on PostgreSQL", f"The figures are those of the node's whole process, for {cell.seconds:g} s.", rows)


def _crowds(runs: CellRuns, arguments: argparse.Namespace) -> Table:
    crowd, wide = (Cell(load, "sqlite", arguments.entries, arguments.seconds) for load in ("crowd", "all"))
    rows = [Row(f"workflows beside {crowd.size:,} whose provider hangs", "workflows/s", runs.figure(crowd, "rate"), at_least(0.8), "alone",
                runs.figure(crowd, "alone")),
            Row(f"an All() of {wide.size:,} steps", "steps/s", runs.figure(wide, "rate"), at_least(0.8), "a tenth as many",
                runs.figure(wide, "tenth"))]
    return Table("Crowds of steps on SQLite", f"Each rate of workflows is that of {crowd.seconds:g} s.", rows)


def _fetches(runs: CellRuns, arguments: argparse.Namespace) -> Table:
    cell = Cell("fetches", "sqlite", min(arguments.entries, 1000), arguments.seconds)
    row = Row(f"{cell.size:,} concurrent fetches of 100 ms", "calls/s", runs.figure(cell, "rate"), at_least(0.8), "the ceiling",
              Figure([10.0 * cell.size]))
    return Table("Fetches", f"A run lasts {cell.seconds:g} s.", [row])


def _large(runs: CellRuns, arguments: argparse.Namespace) -> Table:
    seconds = min(arguments.seconds, SERIAL_SECONDS)
    postgres, sqlite = (Cell("large", store, 10_000, seconds) for store in STORES)
    rows = [Row(f"{name} on PostgreSQL", "saves/s", runs.figure(postgres, key), target, "SQLite", runs.figure(sqlite, key))
            for name, key, target in (("a state of 10,000 entries", "rate", at_least(0.4)), ("an empty state", "empty", None))]
    return Table("A large state", f"The two grains take turns for {seconds:g} s.", rows)


def _tables(runs: CellRuns, arguments: argparse.Namespace) -> list[Table]:
    tables = []
    parts = arguments.parts or PARTS
    for part, tables_of in (("checkout", _checkout), ("call", _call), ("keys", _keys), ("map", _map), ("pages", _pages)):
        for store in STORES:
            if part in parts and arguments.store in (None, store):
                tables += tables_of(runs, store, arguments)
    for part, table_of in (("large", _large), ("market", _market), ("bank", _bank), ("sleepers", _sleepers), ("crowds", _crowds),
                           ("fetches", _fetches)):
        if part in parts:
            tables.append(table_of(runs, arguments))
    return tables


def measure(arguments: argparse.Namespace, results: Results) -> None:
    program = arguments.build / "bench/service/quern_service_bench"
    if not program.exists():
        raise Failed(f"{program} is missing; ./dev build {program.name}")
    runs = CellRuns()
    _tables(runs, arguments)  # names the cells. The tables are made again, because their comparisons depend on the results.
    runs.run(program, arguments.trials)
    results.tables = _tables(runs, arguments)
    for row in results.rows():
        if row.other.trouble and not row.figure.trouble:
            row.figure = Figure(row.figure.values, trouble=f"of {row.against} has failed")
