"""The control plane members://: three nodes that each run one server of a JetStream cluster."""

from __future__ import annotations

import os
import pathlib
import shutil
import signal
import subprocess
import time

from cases import case
from disks import own_disks, stalled
from processes import free_port
from stage import Stage, expect, let_pass
from whole_cluster import NAMES, PATIENCE, WholeCluster, free_port_pairs, need_current_server

LEAVES = "a node leaves in order"


def tool(stage: Stage) -> pathlib.Path:
    return pathlib.Path(stage.program).parents[2] / "tools" / "quern"


def keys(stage: Stage, name: str, *arguments: str) -> str:
    """Runs `quern keys` on a file, and returns what it prints."""
    return subprocess.run([tool(stage), "keys", stage.folder / name, *arguments], capture_output=True, text=True, check=True).stdout


def members(ports: list[int], names: tuple[str, ...] = NAMES) -> str:
    return "members://" + ",".join(f"{name}=127.0.0.1:{port}" for name, port in zip(names, ports, strict=True))


def start(stage: Stage, ports: list[int] | None = None) -> WholeCluster:
    need_current_server(stage)
    keys(stage, "faults.keys")
    cluster = WholeCluster(stage, members(ports or free_port_pairs(3)), f"QUERN_KEY_FILE={stage.folder}/faults.keys")
    cluster.start_all()
    return cluster


def server_of(cluster: WholeCluster, name: str) -> int:
    """Returns the process id of the node's nats-server, which is its only child."""
    tasks = pathlib.Path(f"/proc/{cluster.nodes[name].pid}/task")
    return int("".join(children.read_text() for children in tasks.glob("*/children")))


def expect_undisturbed(cluster: WholeCluster) -> None:
    lines = cluster.said("evicted from") + cluster.said("lost writes")
    expect("the other nodes stay members, and the control plane loses nothing", not lines, lines)


@case(quick=False)
def own_servers_killed_in_turn(stage: Stage) -> None:
    """members://: each of the three nodes is killed under load and returns, the last one with an empty disk"""
    cluster = start(stage)
    for name in NAMES:
        stage.say(f"{name} is killed")
        cluster.nodes[name].kill()
        cluster.serves()
        if name == NAMES[-1]:
            shutil.rmtree(stage.folder / name)
        cluster.start(name)
        cluster.serves()
    stage.say("n1 is killed again, so the server that was empty is needed")
    cluster.nodes["n1"].kill()
    cluster.serves()
    expect_undisturbed(cluster)
    stage.judge(cluster.client)


@case(quick=False)
def own_servers_get_new_disks(stage: Stage) -> None:
    """members://: under load, each of the three nodes gets an empty disk as soon as the one before has started"""
    cluster = start(stage)
    for name in NAMES * 2:
        stage.say(f"{name} gets an empty disk")
        cluster.nodes[name].kill()
        shutil.rmtree(stage.folder / name)
        cluster.start(name)
    cluster.serves()
    lines = cluster.said("may lack data") + cluster.said("lost writes")
    expect("each server has copied the data before its node starts", not lines, lines)
    stage.judge(cluster.client)


@case(quick=False)
def own_servers_all_stop(stage: Stage) -> None:
    """members://: all three nodes stop together, one of them late, and start again; then all are killed, and only two return"""
    cluster = start(stage)
    begin = time.monotonic()
    *early, late = cluster.nodes.values()
    for node in early:
        node.signal(signal.SIGTERM)
    let_pass(stage, 1, "two nodes leave before the third has announced its leave")
    late.signal(signal.SIGTERM)
    for node in cluster.nodes.values():
        node.wait_for("left OK", PATIENCE, LEAVES)
        node.end(PATIENCE)
    stage.say(f"all have stopped after {time.monotonic() - begin:.1f} s")
    cluster.start(*NAMES)
    cluster.serves()
    for node in cluster.nodes.values():
        node.kill()
    cluster.start("n2", "n3")
    cluster.serves()
    expect_undisturbed(cluster)
    stage.judge(cluster.client)


@case(quick=False)
def own_server_hangs(stage: Stage) -> None:
    """members://: the server of one node hangs, and its node replaces it"""
    cluster = start(stage)
    os.kill(server_of(cluster, "n1"), signal.SIGSTOP)
    cluster.nodes["n1"].wait_for("nats-server serves again", PATIENCE, "a server that hangs is restarted")
    cluster.serves()
    cluster.nodes["n2"].kill()
    cluster.serves()
    expect_undisturbed(cluster)
    stage.judge(cluster.client)


@case(quick=False)
def own_servers_disks_stall(stage: Stage) -> None:
    """members://: the disk of each node stalls in turn"""
    with own_disks([stage.folder / name for name in NAMES]):
        cluster = start(stage)
        for name in NAMES:
            with stalled(stage.folder / name):
                cluster.nodes[name].wait_for("its disk has stalled", PATIENCE, "a node notices that its disk stalls")
                cluster.serves()
            cluster.nodes[name].wait_for("nats-server serves again", PATIENCE, "the server returns with its disk")
            cluster.serves()
        expect_undisturbed(cluster)
        stage.judge(cluster.client)


@case(quick=False)
def own_server_cannot_start(stage: Stage) -> None:
    """members://: the server of one node dies while its program is gone, and `quern check` warns"""
    need_current_server(stage)
    link = stage.folder / "link-to-nats-server"
    link.symlink_to(shutil.which(stage.nats_server) or stage.nats_server)
    cluster = WholeCluster(stage, members(free_port_pairs(3)), f"QUERN_NATS_SERVER={link}")
    admin = f"127.0.0.1:{free_port()}"
    cluster.nodes["n1"] = cluster.launch("n1", f"QUERN_ADMIN_LISTEN={admin}")
    cluster.start("n2", "n3")
    cluster.nodes["n1"].wait_for("joined the cluster", PATIENCE, "a node starts")

    def check() -> str:
        return subprocess.run([tool(stage), "check", "--admin", admin], capture_output=True, text=True, check=False).stdout

    expect("nothing is reported while all servers run", "servers_missing" not in check(), check())
    link.unlink()
    os.kill(server_of(cluster, "n1"), signal.SIGKILL)
    end = time.monotonic() + PATIENCE
    while "n1: its server of the control plane does not run" not in (said := check()):
        expect("quern check names the node whose server is down", time.monotonic() < end, said)


@case(quick=False)
def own_server_hears_no_other(stage: Stage) -> None:
    """members://: the server of one node runs while the other two are silent, and `quern check` names it"""
    need_current_server(stage)
    keys(stage, "faults.keys")
    cluster = WholeCluster(stage, members(free_port_pairs(3)), f"QUERN_KEY_FILE={stage.folder}/faults.keys")
    admin = f"127.0.0.1:{free_port()}"
    cluster.nodes["n1"] = cluster.launch("n1", f"QUERN_ADMIN_LISTEN={admin}")
    cluster.start("n2", "n3")
    cluster.nodes["n1"].wait_for("joined the cluster", PATIENCE, "a node starts")

    def await_report(wanted: bool, promise: str) -> None:
        end = time.monotonic() + PATIENCE
        while True:
            said = subprocess.run([tool(stage), "check", "--admin", admin], capture_output=True, text=True, check=False).stdout
            if said and ("n1: its server of the control plane has no leader" in said) == wanted:
                return
            expect(promise, time.monotonic() < end, said)
            time.sleep(0.5)

    await_report(False, "nothing is reported while the servers reach each other")
    silent = [pid for name in ("n2", "n3") for pid in (cluster.nodes[name].pid, server_of(cluster, name))]
    try:
        for pid in silent:
            os.kill(pid, signal.SIGSTOP)
        await_report(True, "quern check names the node whose server has no leader")
    finally:
        for pid in reversed(silent):
            os.kill(pid, signal.SIGCONT)
    await_report(False, "the report ends with its cause")


@case(quick=False)
def own_servers_get_a_new_key(stage: Stage) -> None:
    """members://: the key is replaced under load, and then the nodes restart one by one"""
    cluster = start(stage)
    said = keys(stage, "faults.keys")
    for step in ("--first", "--remove", ""):
        for node in cluster.nodes.values():
            node.wait_for("uses the changed keys", PATIENCE, "a node reads its key file again")
        cluster.serves()
        if step:
            said = keys(stage, "faults.keys", step, said.split(step)[1].split()[0])
    for name in NAMES:
        expect(LEAVES, cluster.nodes[name].end(PATIENCE) == 0, cluster.nodes[name].tail())
        cluster.start(name)
        cluster.serves()
    expect_undisturbed(cluster)
    stage.judge(cluster.client)


@case(quick=False)
def own_servers_refuse_mistakes(stage: Stage) -> None:
    """members://: nodes with another key, list or data folder are refused with the way out"""
    ports = free_port_pairs(3)
    cluster = start(stage, ports)
    expect(LEAVES, cluster.nodes["n3"].end(PATIENCE) == 0, cluster.nodes["n3"].tail())
    keys(stage, "other.keys")
    empty = f"QUERN_DATA={stage.folder}/empty"
    mistakes = [
        ("n3", [f"QUERN_KEY_FILE={stage.folder}/other.keys"], "has other keys: give all nodes the same file"),
        ("n4", [f"QUERN_KEY_FILE={stage.folder}/other.keys"], "has other keys: give all nodes the same file"),
        ("n3", ["QUERN_KEY_FILE="], "needs the cluster's key"),
        ("n4", [f"QUERN_CONTROL_PLANE={members(ports, ('n1', 'n2', 'n4'))}", empty], "expects n1 of faults+n1+n2+n4"),
        ("n3", [f"QUERN_CONTROL_PLANE={members(ports, ('n2', 'n1', 'n3'))}"], "is n2 of faults+n1+n2+n3, and this node expects n1"),
        ("n3", [f"QUERN_DATA={stage.folder}/n1"], "has the data of n1 of faults+n1+n2+n3"),
        ("n1", [empty], f"port {ports[0]} is taken"),
    ]
    for name, variables, advice in mistakes:
        line = cluster.launch(name, *variables).wait_for(("refused ", "joined"), PATIENCE, "a start ends")
        expect(f"a node is refused with the words: {advice}", advice in line, line)
    cluster.start("n3")
    stage.judge(cluster.client)

    for name in NAMES:
        cluster.nodes[name].kill()
    line = cluster.launch("n1", "QUERN_JOIN_TIMEOUT=2s").wait_for("refused ", PATIENCE, "one node of three cannot start")
    expect("the error names the missing nodes", f"n2 at 127.0.0.1:{ports[1]} and n3 at" in line, line)
