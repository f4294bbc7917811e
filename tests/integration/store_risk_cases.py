"""The replicas that new streams get by default, the command that raises them, and the warnings about a store."""

from __future__ import annotations

import dataclasses
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import time

from cases import case
from history import History
from own_servers_cases import tool
from processes import Process, free_port
from replica_cases import Replicas, Servers
from stage import Stage, expect, let_pass
from whole_cluster import NAMES, PATIENCE, WholeCluster, server_version

JOINED = "joined the cluster"


def use_store(stage: Stage, verb: str, url: str, promise: str) -> Process:
    """Runs store_tool.cc."""
    program = os.fspath(pathlib.Path(stage.program).with_name("quern_store_tool"))
    process = stage.role(verb, verb, f"url={url}", f"file={stage.folder}/states.export", program=program)
    done = process.wait_for("done ", 2 * PATIENCE, promise)
    expect(promise, done == "done OK", done)
    return process


def quern(stage: Stage, *arguments: str, code: int = 0) -> str:
    done = subprocess.run([tool(stage), *arguments], capture_output=True, text=True, check=False, timeout=5 * PATIENCE)
    expect(f"quern {arguments[0]} ends with {code}", done.returncode == code, (done.returncode, done.stdout, done.stderr))
    return done.stdout + done.stderr


class WatchedNode:
    """A node with an admin port."""

    def __init__(self, cluster: WholeCluster, name: str, *variables: str) -> None:
        self._stage = cluster.stage
        self._address = f"127.0.0.1:{free_port()}"
        self._name = name
        self.process = cluster.launch(name, f"QUERN_ADMIN_LISTEN={self._address}", *variables)
        self.process.wait_for(JOINED, PATIENCE, "a node starts with no further setting")

    def advice(self, problem: str) -> str | None:
        """Returns the advice of `quern check`, if that reports this problem of the node."""
        done = subprocess.run([tool(self._stage), "check", "--json", "--timeout", "30s", "--admin", self._address],
                              capture_output=True, text=True, check=False)
        found = {(one["id"], one.get("node")): one.get("advice") for one in json.loads(done.stdout)["problems"]}
        expect("the node answers quern check", not {key[0] for key in found} & {"unreachable", "check_failed"}, done.stdout)
        return found.get((problem, self._name))


def expect_replicas(servers: Servers, count: int, streams: int) -> None:
    found = servers.replicas()
    expect(f"{streams} streams have {count} replicas", list(found.values()) == [count] * streams, found)


@case(quick=False)
def replicas_by_default(stage: Stage) -> None:
    """Three servers, default settings: the leader of the state is killed, and returns with an empty disk"""
    replicas = Replicas(stage)
    use_store(stage, "add", replicas.url, "a job is stored")
    leader = replicas.leader("state")
    replicas.kill(leader)
    replicas.cluster.serves()
    shutil.rmtree(stage.folder / leader / "jetstream")
    replicas.brokers[leader].start()
    replicas.cluster.serves()
    use_store(stage, "take", replicas.url, "the job is kept")
    expect_replicas(replicas, 3, streams=4)
    replicas.judge_without_loss()


@case(quick=False)
def replicas_after_an_import(stage: Stage) -> None:
    """Three servers, default settings: an import creates the streams, and the leader of the state is lost for good"""
    servers = Servers(stage)
    single = stage.broker()
    single.start()
    first = WholeCluster(stage, single.url())
    first.start_all()
    before = first.history()
    stage.judge_history(before)
    for node in first.nodes.values():
        node.end()
    use_store(stage, "export", single.url(), "the states are exported")
    single.stop()
    for name in (*NAMES, "client"):  # the nodes move to new machines
        shutil.rmtree(stage.folder / name, ignore_errors=True)

    servers.start()
    use_store(stage, "import", servers.url, "the states are imported")
    expect_replicas(servers, 3, streams=3)
    second = WholeCluster(stage, servers.url)
    second.start_all()
    servers.kill(servers.leader("state"))
    second.serves()

    after = second.history()
    old = {grain: len(ids) for grain, ids in before.kept.items()}
    changed = [grain for grain, ids in after.kept.items() if ids[:old[grain]] != before.kept[grain]]
    expect("each grain continues from its imported state", not changed, changed)
    stage.judge_history(History({grain: [dataclasses.replace(ask, count=ask.count - old[grain]) for ask in asks]
                                 for grain, asks in after.asks.items()},
                                {grain: ids[old[grain]:] for grain, ids in after.kept.items()}, after.unread))


@case(quick=False)
def replicas_wait_for_a_late_server(stage: Stage) -> None:
    """Three servers, default settings: one of them starts long after the first node"""
    servers = Servers(stage)
    servers.start()
    servers.replicas()  # the first election needs all three
    for broker in servers.brokers.values():
        broker.stop()
    servers.start("s0", "s1")
    servers.replicas()
    cluster = WholeCluster(stage, servers.url)
    node = cluster.launch("a")
    refused = cluster.launch("b", "QUERN_JOIN_TIMEOUT=15s").wait_for("refused", PATIENCE, "a node gives up in the end")
    expect("the error says what is missing", "start the missing ones" in refused, refused)
    expect_replicas(servers, 3, streams=0)

    servers.start("s2")
    node.wait_for(JOINED, PATIENCE, "the node starts when the third server runs")
    expect_replicas(servers, 3, streams=3)


@case(quick=False)
def replicas_on_two_servers(stage: Stage) -> None:
    """A NATS cluster of two servers, default settings: nodes and queues start, and warn"""
    servers = Servers(stage, count=2)
    servers.start()
    cluster = WholeCluster(stage, servers.url)
    node = WatchedNode(cluster, "a")
    queue = use_store(stage, "add", servers.url, "a job is stored")

    expect_replicas(servers, 2, streams=4)
    expect("the log says that a queue has only two replicas", bool(queue.said("only two servers")), queue.lines)
    expect("quern check warns", node.advice("no_replicas") is not None, node.process.tail())
    expect("two replicas by choice get no warning", WatchedNode(cluster, "b", "QUERN_REPLICAS=2").advice("no_replicas") is None, "")
    said = quern(stage, "replicas", "--control-plane", servers.url, "--cluster", "faults", code=1)
    expect("quern replicas says that a server is missing", "start or add servers" in said, said)


@case(quick=False)
def replicas_are_raised(stage: Stage) -> None:
    """Three servers: `quern replicas` raises streams with one replica under load, and their first server is killed"""
    replicas = Replicas(stage, "QUERN_REPLICAS=1")
    node = WatchedNode(replicas.cluster, "watched")
    for verb in ("add", "take", "add"):
        use_store(stage, verb, replicas.url, "a queue works")
    [queue] = [name for name in replicas.replicas() if not name.startswith("KV_")]
    replicas.request("s0", f"STREAM.UPDATE.{queue}", replicas.request("s0", f"STREAM.INFO.{queue}")["config"] | {"num_replicas": 1})
    WholeCluster(stage, replicas.url, "QUERN_REPLICAS=1").launch("x", "QUERN_CLUSTER=faults-2").wait_for(JOINED, PATIENCE, "a node starts")
    expect_replicas(replicas, 1, streams=7)
    first = replicas.leader("state")
    expect("quern check names the command", "quern replicas" in (node.advice("no_replicas") or ""), node.process.tail())
    [command] = re.findall(r'Raise them with: quern ([^"]*)', "\n".join(node.process.lines))

    quern(stage, *shlex.split(command), "--check", code=1)
    stage.say(f"quern {command}")
    stage.say(quern(stage, *shlex.split(command)))
    quern(stage, *shlex.split(command), "--check")

    found = replicas.replicas()
    expect("only the streams of this cluster are raised", all(found[name] == (1 if "faults-2" in name else 3) for name in found), found)
    end = time.monotonic() + PATIENCE
    while node.advice("no_replicas") is not None:
        expect("the warning ends without a restart", time.monotonic() < end, node.process.tail())
        let_pass(stage, 1, "the node reads its replicas at intervals")
    replicas.kill(first)
    replicas.cluster.serves()
    use_store(stage, "take", replicas.url, "the job is kept")
    replicas.judge_without_loss()


@case(quick=True)
def old_server_is_reported(stage: Stage) -> None:
    """A nats-server that can lose writes is refused, and that of `local` is reported, unless it is allowed"""
    is_old = server_version(stage) < [2, 15, 2]
    broker = stage.broker()
    broker.start()
    own = WholeCluster(stage, broker.url()).launch("own", "QUERN_ALLOW_OLD_NATS_SERVER=no")
    line = own.wait_for(("refused ", "joined"), PATIENCE, "a start ends")
    expect("only an old server is refused", ("QUERN_ALLOW_OLD_NATS_SERVER=yes" in line) == is_old, line)
    own.end()
    for name, url, allowed in (("local", "local", False), ("allowed", broker.url(), True)):
        node = WatchedNode(WholeCluster(stage, url), name, f"QUERN_ALLOW_OLD_NATS_SERVER={allowed}")
        warns = (bool(node.process.said("can lose acknowledged writes")), node.advice("old_nats_server") is not None)
        node.process.end()
        expect(f"{name}: only an old server is reported", warns == (is_old and not allowed,) * 2, (warns, node.process.lines))
    said = quern(stage, "replicas", "--control-plane", broker.url(), "--cluster", "other", code=3)
    expect("quern replicas names the clusters that there are", "KV_faults-control" in said, said)
    quern(stage, "replicas", "--control-plane", broker.url(), "--cluster", "faults", code=1)
