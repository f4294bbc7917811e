"""Stores that lose records. No grain is served until the loss is accepted."""

from __future__ import annotations

import collections.abc
import concurrent.futures
import os
import pathlib
import re
import shutil
import signal
import subprocess
import time

from cases import case
from history import History
from own_servers_cases import tool
from processes import Broker, Failure, free_port
from replica_cases import TABLES, Replicas, start_replicas
from stage import Stage, expect, let_pass
from whole_cluster import PATIENCE, WholeCluster, need_current_server

GRAINS = 300
BYTES = 20_000
FEW = 20  # grains, where the layout of the server's files does not matter
NEVER_EMPTY = "a grain answers with its state or with DATA_LOSS"


def until(promise: str, holds: collections.abc.Callable[[], bool], shown: collections.abc.Callable[[], str]) -> None:
    end = time.monotonic() + PATIENCE
    while not holds():
        if time.monotonic() > end:
            raise Failure(promise, shown().splitlines())
        time.sleep(0.2)


class Operator:
    """The program `quern` on the admin port of one node."""

    def __init__(self, stage: Stage) -> None:
        self._tool = tool(stage)
        self._address = f"127.0.0.1:{free_port()}"
        self.variables = (f"QUERN_ADMIN_LISTEN={self._address}", "QUERN_ADMIN_WRITABLE=yes")

    def run(self, *arguments: str) -> tuple[int, str]:
        ended = subprocess.run([self._tool, *arguments, "--admin", self._address], capture_output=True, text=True, check=False)
        return ended.returncode, " ".join((ended.stdout + ended.stderr).split())

    def check(self) -> str:
        return self.run("check", "--timeout", "5s")[1]

    def accept_loss(self) -> None:
        """Expects that `quern check` names the loss and the command, and that this command ends it."""
        code, said = self.run("check", "--timeout", "5s")
        expect("quern check is critical and names the way out", code != 0 and "state_lost" in said and "quern accept-loss" in said, said)
        loss = re.findall(r"quern accept-loss (\w{12})", said)[0]
        for wrong in ((), ("0123456789ab",)):
            code, said = self.run("accept-loss", *wrong)
            expect("only its id accepts a loss", code != 0 and loss in said, said)
        code, said = self.run("accept-loss", loss)
        expect("the loss can be accepted", code == 0 and "is accepted" in said, said)
        until("the acceptance ends the problem", lambda: "state_lost" not in self.check(), self.check)


class BlobNode:
    """One run of loss_node.cc."""

    def __init__(self, stage: Stage, broker: Broker, *variables: str) -> None:
        self._stage = stage
        self.operator = Operator(stage)
        program = os.fspath(pathlib.Path(stage.program).with_name("quern_loss_node"))
        environment = ["env", f"QUERN_CONTROL_PLANE={broker.url()}", "QUERN_NODE=n1", "QUERN_WORKERS=2", *self.operator.variables]
        self.process = stage.start("n1", [program], [*environment, *variables])
        self.process.wait_for("joined the cluster", PATIENCE, "a node starts")

    def grow(self, count: int, size: int) -> None:
        said = self.process.command(f"grow {count} {size}", ("grown", "failed "), PATIENCE, "grains save")
        expect("grains save", said == "grown", said)

    def sizes(self, count: int) -> list[str]:
        return self.process.command(f"sizes {count}", "sizes ", PATIENCE, "grains answer").split()[1:]

    def pin(self) -> str:
        """Returns the variable that pins the store which this node has logged."""
        ids = re.findall(r"control_plane_id=(\w{16})", " ".join(self.process.lines))
        expect("a node logs the id of its store", len(ids) == 1, self.process.tail())
        return f"QUERN_CONTROL_PLANE_ID={ids[0]}"

    def expect_refusals(self, count: int) -> str:
        """Returns the id of the loss."""
        sizes = self.sizes(count)
        expect("no grain answers while a loss is not accepted", set(sizes) == {"DATA_LOSS"}, sizes)
        why = self.process.command("why 0", "because ", PATIENCE, "a refused grain answers")
        ids = re.findall(r"quern accept-loss (\w{12})", why)
        expect("the refusal names the way out", len(ids) == 1, why)
        expect("the loss is logged", bool(self.process.said("the store has lost state: ")), self.process.tail())
        return str(ids[0])

    def expect_service(self, saved: list[int], lost: collections.abc.Container[int] = ()) -> None:
        """Also asks a grain that has never existed."""
        sizes = self.sizes(len(saved) + 1)
        expect("only lost and new grains are empty", sizes == [str(0 if n in lost else size) for n, size in enumerate([*saved, 0])], sizes)

    def end(self) -> None:
        self.process.command("end", "left OK", PATIENCE, "a node leaves")
        self.process.wait(PATIENCE)


def start_broker(stage: Stage, name: str = "server") -> Broker:
    need_current_server(stage)
    (stage.folder / name).mkdir()
    broker = stage.broker(folder=stage.folder / name)
    broker.start()
    return broker


def refuse_and_accept(stage: Stage, broker: Broker, saved: list[int], *variables: str) -> None:
    """Starts a node with `variables` on a store that has lost records, and later ones without."""
    node = BlobNode(stage, broker, *variables)
    loss = node.expect_refusals(len(saved))
    node.end()
    node = BlobNode(stage, broker)
    expect("the refusal outlasts a restart", node.expect_refusals(len(saved)) == loss, loss)
    code, said = node.operator.run("state", "blob/b1")
    expect("quern state shows nothing of that store", code != 0 and loss in said, said)
    node.operator.accept_loss()
    lost = {number for number, size in enumerate(node.sizes(len(saved))) if size == "0"}
    expect("the fault has removed records", bool(lost), lost)
    stage.say(f"{len(lost)} of {len(saved)} grains were lost, and the others have their state")
    node.expect_service(saved, lost)
    node.end()
    node = BlobNode(stage, broker, *variables)
    node.expect_service([*saved, 0], lost)
    node.end()


def damage_first_block(stage: Stage, damage: collections.abc.Callable[[bytearray], None]) -> None:
    """Kills the server and the node, and changes the file with the oldest states."""
    broker = start_broker(stage)
    node = BlobNode(stage, broker)
    node.grow(GRAINS, BYTES)
    let_pass(stage, 1, "the census counts the last grains")
    assert broker.process is not None
    broker.process.kill()
    node.process.kill()
    blocks = sorted(stage.folder.glob("server/**/KV_faults-state/msgs/*.blk"), key=lambda path: int(path.stem))
    expect("the states fill several blocks", len(blocks) > 1, blocks)
    content = bytearray(blocks[0].read_bytes())
    damage(content)
    blocks[0].write_bytes(content)
    broker.start()
    refuse_and_accept(stage, broker, [BYTES] * GRAINS)


@case(quick=False)
def loss_of_one_bit(stage: Stage) -> None:
    """One bit of a stored state is flipped, and the server drops the rest of its block."""
    def flip(block: bytearray) -> None:
        block[block.index(b"x" * 1000, len(block) // 10) + 500] ^= 1

    damage_first_block(stage, flip)


@case(quick=False)
def loss_of_one_block(stage: Stage) -> None:
    """A block of states is empty, as after a power cut while a server without the fix of 2.15 rewrites it."""
    damage_first_block(stage, bytearray.clear)


def fill(stage: Stage, broker: Broker, *variables: str) -> BlobNode:
    """Runs a cluster for the first time."""
    node = BlobNode(stage, broker, *variables)
    node.grow(FEW, 7)
    node.end()
    return node


def empty(stage: Stage, broker: Broker) -> None:
    broker.stop()
    shutil.rmtree(stage.folder / "server/jetstream")
    broker.start()


@case(quick=False)
def loss_of_the_store_at_a_restart(stage: Stage) -> None:
    """The server is emptied while no node runs. A data folder shows that, and later a pinned id."""
    broker = start_broker(stage)
    data = f"QUERN_DATA={stage.folder}/data"
    first = fill(stage, broker, data)
    empty(stage, broker)
    refuse_and_accept(stage, broker, [7] * FEW, data)
    empty(stage, broker)
    refuse_and_accept(stage, broker, [7] * FEW, first.pin())


@case(quick=False)
def loss_by_a_foreign_store(stage: Stage) -> None:
    """A node with a data folder starts on another store with more records."""
    own, foreign = start_broker(stage), start_broker(stage, "second")
    data = f"QUERN_DATA={stage.folder}/data"
    fill(stage, own, data)
    node = BlobNode(stage, foreign)
    node.grow(2 * FEW, 9)
    node.end()
    node = BlobNode(stage, foreign, data)
    node.expect_refusals(2 * FEW + 1)
    node.end()
    node = BlobNode(stage, own, data)  # a wrong URL has not harmed the right store
    node.expect_service([7] * FEW)
    node.end()
    refuse_and_accept(stage, foreign, [9] * 2 * FEW + [7], data)


@case(quick=False)
def loss_is_accepted_by_a_setting(stage: Stage) -> None:
    """The server is emptied twice. QUERN_ACCEPT_LOSS accepts the first loss, and not the second."""
    broker = start_broker(stage)
    data = f"QUERN_DATA={stage.folder}/data"
    fill(stage, broker, data)
    empty(stage, broker)
    node = BlobNode(stage, broker, data, "QUERN_RECOVER_CONTROL_PLANE=yes")
    accepts = f"QUERN_ACCEPT_LOSS={node.expect_refusals(FEW)}"
    node.end()
    node = BlobNode(stage, broker, data, accepts)
    node.expect_service([0] * FEW)
    node.end()
    expect("the loss is logged", bool(node.process.said("a loss of state is accepted")), node.process.tail())
    empty(stage, broker)
    node = BlobNode(stage, broker, data, accepts)
    node.expect_refusals(FEW)
    node.end()


class SingleCopy(Replicas):
    """Three servers, and nodes that have asked for one replica."""

    def __init__(self, stage: Stage) -> None:
        self.stage = stage
        self.brokers = start_replicas(stage)
        self.operator = Operator(stage)
        self.cluster = WholeCluster(stage, ",".join(broker.url() for broker in self.brokers.values()), "QUERN_REPLICAS=1")
        self.cluster.nodes["n1"] = self.cluster.launch("n1", *self.operator.variables)
        self.cluster.nodes["n1"].wait_for("joined the cluster", PATIENCE, "a node starts")
        self.cluster.start("n2", "n3")
        self.cluster.client = self.cluster.launch("client", arguments=(f"history={stage.folder}/history",))
        self.cluster.client.wait_for("joined the cluster", PATIENCE, "a node starts")
        self.cluster.serves()

    def so_far(self) -> History:
        return History.parse((self.stage.folder / "history").read_text(errors="replace").rpartition("\n")[0])


@case(quick=False)
def loss_of_the_only_copy(stage: Stage) -> None:
    """Three servers, one replica: the server with the states fails, and returns with an empty disk while the nodes run"""
    single = SingleCopy(stage)
    operator, server = single.operator, single.leader("state")
    single.kill(server)
    until("a node whose store fails all calls is not ready, and quern check says so",
          lambda: "fails all calls" in operator.check() and operator.run("check", "--ready")[0] != 0, operator.check)
    stage.say(f"the failure of {server} is reported")
    shutil.rmtree(stage.folder / server / "jetstream")
    single.brokers[server].start()
    single.cluster.nodes["n1"].wait_for("joined the cluster again", PATIENCE, "the cluster recovers without a restart")
    recovered = time.monotonic() * 1e6

    def all_have_answered() -> bool:
        return all(any(ask.sent > recovered and ask.code in ("OK", "DATA_LOSS") for ask in asks) for asks in single.so_far().asks.values())

    until("every grain answers after the recovery", all_have_answered, operator.check)
    history = single.so_far()
    expect(NEVER_EMPTY, not history.broken(), history.broken()[:3])
    refused = {ask.grain for asks in history.asks.values() for ask in asks if ask.sent > recovered and ask.code == "DATA_LOSS"}
    expect("the fault has removed records", bool(refused), refused)
    stage.say(f"{len(refused)} of {len(history.asks)} grains are refused")
    until("the node is ready again", lambda: operator.run("check", "--ready")[0] == 0, operator.check)
    operator.accept_loss()
    single.cluster.serves()
    single.judge_after_loss()


@case(quick=False)
def loss_is_not_reported_in_elections(stage: Stage) -> None:
    """Three replicas: while two nodes create grains, the leaders of the states and of the census hang, and return with empty disks"""
    replicas = Replicas(stage)
    servers = ",".join(broker.url() for broker in replicas.brokers.values())
    nodes = [BlobNode(stage, replicas.brokers["s0"], f"QUERN_CONTROL_PLANE={servers}", f"QUERN_NODE={name}") for name in ("b1", "b2")]
    count = 0

    def create_grains() -> None:
        nonlocal count
        count += 200
        with concurrent.futures.ThreadPoolExecutor() as threads:
            for sizes in threads.map(lambda node: node.sizes(count), nodes):
                expect("no grain is refused", "DATA_LOSS" not in sizes, [line for node in nodes for line in node.process.said("lost state")])

    def followers() -> list[dict[str, object]]:
        return [peer for table in TABLES for peer in replicas.request("s0", f"STREAM.INFO.KV_faults-{table}")["cluster"]["replicas"]]

    for table in ("state", "control"):
        leader = replicas.leader(table)
        replicas.signal(leader, signal.SIGSTOP)
        create_grains()
        replicas.cluster.serves()
        replicas.signal(leader, signal.SIGCONT)
        create_grains()
        leader = replicas.leader(table)
        replicas.kill(leader)
        shutil.rmtree(stage.folder / leader / "jetstream")
        create_grains()
        replicas.brokers[leader].start()
        create_grains()
        until("the server copies the streams", lambda: all(peer["current"] for peer in followers()), lambda: str(followers()))
        stage.say(f"{count} grains exist after the faults of the leaders of {table}")
    replicas.judge_without_loss()
