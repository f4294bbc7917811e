"""Faults of a datacenter that are smaller than its loss, with the default settings, and losses of the global control plane."""

from __future__ import annotations

import shutil
import subprocess
import time

from cases import case
from history import History
from machines import both_ways
from processes import Skipped
from stage import Stage, expect, let_pass
from two_datacenters import DATACENTERS, GLOBAL, TwoDatacenters

BACK_WITHIN = 120.0  # seconds
GENERATIONS_PER_ERA = 10**6
TERMS_PER_ERA = GENERATIONS_PER_ERA * 10**9

BACK = "every grain, singleton and lock is back within two minutes"
RECOVERS = "the global control plane recovers by itself"

# A reset is the only packet that leaves, so the others get one for each connection, old or new.
REJECT_ALL = """table inet reject_all {
  chain in { type filter hook input priority 0; iifname "cable" meta l4proto tcp reject with tcp reset; iifname "cable" drop; }
  chain out { type filter hook output priority 0; tcp flags & rst == rst accept; oifname "cable" drop; }
}"""


def with_defaults(stage: Stage, reader: str = "") -> TwoDatacenters:
    """Starts three nodes per datacenter. eu has the singleton, and eu-1 the lock, for which us-1 waits."""
    both = TwoDatacenters(stage, lease=None, size=3, reader=reader)
    both.await_grains_on("eu-1", "eu-2", "eu-3")
    both.command("eu", "singleton spawn", "answered", "a singleton starts")
    both.command("eu", "lock", "locked", "a free lock is granted")
    both.command("us", "compete", "competes", "a node waits for the lock")
    return both


def expect_back(both: TwoDatacenters, datacenter: str, since: float, with_lock: bool = False) -> None:
    both.check(datacenter, "all", BACK)
    both.command(datacenter, "singleton", "answered", BACK)
    if with_lock:
        both.command(datacenter, "lock", "locked", BACK)
    took = time.monotonic() - since
    both.stage.say(f"all has answered in {datacenter} {took:.1f} s after the fault")
    expect(BACK, took <= BACK_WITHIN, f"{took:.1f} s")


@case(quick=False)
def most_of_a_datacenter_vanishes(stage: Stage) -> None:
    """Two of three nodes of a datacenter lose their power, and the one that renews its lease remains."""
    both = with_defaults(stage)
    both.vanish("eu-2", "eu-3")
    vanished = time.monotonic()

    both.await_holder("us", "eu", "us", "a datacenter that cannot serve its homes gives them up")
    expect_back(both, "us", vanished)
    expect_back(both, "eu", vanished, with_lock=True)

    generation = both.await_holder("us", "eu", "eu", "a datacenter takes its home back when it can serve")
    stage.say(f"the home is back {time.monotonic() - vanished:.1f} s after the fault")
    expect("the home moves away once, and back once", generation == 3, f"generation {generation}")
    both.expect_own_grains_to_work("eu")
    expect("a node that serves is ready", both.is_ready("eu-1"), "eu-1")
    both.judge()
    both.judge_locks()


@case(quick=False)
def datacenter_replaced(stage: Stage) -> None:
    """All nodes of a datacenter lose their power, and others start under new names."""
    both = with_defaults(stage)
    both.vanish("eu-1", "eu-2", "eu-3")
    vanished = time.monotonic()
    both.start_nodes("eu-4", ask=True)
    both.start_nodes("eu-5", "eu-6")

    expect("a node that has not learnt the datacenters is not ready", not both.is_ready("eu-4"), "eu-4")
    expect_back(both, "us", vanished, with_lock=True)
    expect_back(both, "eu", vanished)

    both.await_holder("us", "eu", "eu", "a home returns to its datacenter")
    both.expect_own_grains_to_work("eu")
    expect("a node that serves is ready", both.is_ready("eu-4"), "eu-4")
    both.judge()
    both.judge_locks()


@case(quick=False)
def node_of_a_datacenter_rejected(stage: Stage) -> None:
    """A firewall answers for a live node with TCP resets, while that node holds a global lock and reads its grains."""
    if shutil.which("nft") is None:
        raise Skipped("this needs the program nft: apt-get install nftables")
    both = with_defaults(stage, reader="eu")
    nft = [*both.machines.enter("eu-1"), "nft", "-f", "-"]
    subprocess.run(nft, input=REJECT_ALL, text=True, check=True)
    rejected = time.monotonic()

    expect_back(both, "us", rejected, with_lock=True)

    subprocess.run(nft, input="delete table inet reject_all", text=True, check=True)
    both.judge()
    both.judge_locks()


@case(quick=False)
def node_without_the_global_control_plane(stage: Stage) -> None:
    """One node cannot reach the global control plane, and reaches all else."""
    both = TwoDatacenters(stage)
    both.await_grains_on("eu-2")
    links = both_ways("eu-2", [GLOBAL])
    both.machines.cut(links)
    cut_at = time.monotonic()

    both.check("us", "all", "the global grains of a node that cannot save them move")
    stage.say(f"all grains have saved {time.monotonic() - cut_at:.1f} s after the cut; the lease is {both.lease} s")
    expect("a node that cannot save is not ready", not both.is_ready("eu-2"), "eu-2")

    both.machines.heal(links)
    while not both.is_ready("eu-2"):
        expect("the node takes grains again", time.monotonic() - cut_at < BACK_WITHIN, "eu-2 is not ready")
        let_pass(stage, 2, "the node has to reach the global control plane for a lease")
    both.judge()


def back_up_and_raise_the_terms(both: TwoDatacenters) -> None:
    let_pass(both.stage, 1, "mirrored saves are copied")
    both.brokers[GLOBAL].stop()
    shutil.copytree(both.stage.folder / GLOBAL / "jetstream", both.stage.folder / "backup")
    both.brokers[GLOBAL].start()
    both.serves()
    for verb, holder in (("drain", "us"), ("undrain", "eu")):
        both.command("us", f"{verb} eu", "changed", "a drain and its end are confirmed")
        both.await_holder("us", "eu", holder, "a home follows a drain")
    both.serves()


def replace_the_store(both: TwoDatacenters, with_backup: bool) -> None:
    store = both.stage.folder / GLOBAL / "jetstream"
    both.brokers[GLOBAL].stop()
    shutil.rmtree(store)
    if with_backup:
        shutil.copytree(both.stage.folder / "backup", store)
    both.brokers[GLOBAL].start()


def await_recovery(both: TwoDatacenters) -> None:
    """Waits until both datacenters have the homes of the next era, and grant the global lock in it."""
    began = time.monotonic()
    for datacenter in DATACENTERS:
        both.command(datacenter, f"generation {datacenter} {GENERATIONS_PER_ERA}", "reached", RECOVERS)
    both.command("us", "lock", "locked", RECOVERS)
    both.stage.say(f"the global lock is granted again after {time.monotonic() - began:.1f} s; the lease is {both.lease} s")


def judge_across_the_loss(both: TwoDatacenters, lost_at: float) -> None:
    """The state has gone back to the backup, so only the asks after the loss are compared with it."""
    history = both.end()
    for grain, asks in history.asks.items():
        old = [ask for ask in asks if ask.code == "OK" and ask.epoch[0] < TERMS_PER_ERA]
        new = [ask for ask in asks if ask.code == "OK" and ask.epoch[0] >= TERMS_PER_ERA]
        expect("each grain has answered before the loss, and under a higher term after it", bool(old and new), f"g{grain}")
        expect("no grain of the former era answers after one of the next", max(ask.sent for ask in old) < new[0].answered, new[0])
    later = {grain: [ask for ask in asks if (ask.epoch[0] >= TERMS_PER_ERA if ask.code == "OK" else ask.sent > lost_at * 1e6)]
             for grain, asks in history.asks.items()}
    both.stage.judge_history(History(later, history.kept, history.unread))
    both.judge_locks()


@case(quick=False)
def global_control_plane_restored(stage: Stage) -> None:
    """The global control plane goes back to a backup under running nodes."""
    both = TwoDatacenters(stage)
    back_up_and_raise_the_terms(both)
    both.command("us", "lock", "locked", "a free lock is granted")

    lost_at = time.monotonic()
    replace_the_store(both, with_backup=True)

    await_recovery(both)
    both.accept_loss("us-1")
    both.serves()
    both.expect_own_grains_to_work(*DATACENTERS)
    judge_across_the_loss(both, lost_at)
    evicted = [line for node in both.nodes.values() for line in node.said("evicted")]
    expect("no node has to join again", not evicted, evicted)


@case(quick=False)
def global_control_plane_restored_between_runs(stage: Stage) -> None:
    """All nodes stop, the global control plane goes back to a backup, and mirrored grains have working copies of later terms."""
    both = TwoDatacenters(stage, mirrored=True)
    back_up_and_raise_the_terms(both)
    both.command("us", "lock", "locked", "a free lock is granted")

    for datacenter in DATACENTERS:
        both.kill(datacenter)
    lost_at = time.monotonic()
    replace_the_store(both, with_backup=True)
    both.start(*DATACENTERS)

    await_recovery(both)
    both.accept_loss("us-1")
    both.serves()
    judge_across_the_loss(both, lost_at)


@case(quick=False)
def global_control_plane_emptied(stage: Stage) -> None:
    """The global control plane loses its disk under running nodes."""
    both = TwoDatacenters(stage)
    both.command("us", "lock", "locked", "a free lock is granted")

    replace_the_store(both, with_backup=False)

    await_recovery(both)
    let_pass(stage, 2 * both.lease, "the askers call the lost grains")
    asks = both.asks_so_far()
    empty = [ask for ask in asks if ask.code == "OK" and ask.epoch[0] >= TERMS_PER_ERA]
    expect("lost grains are refused", not empty and any(ask.code == "DATA_LOSS" for ask in asks), empty[:3] or asks[-3:])
    both.accept_loss("us-1")
    both.serves()
    spawned = both.command("us", "spawn eu", "spawned", "a spawn ends")
    expect("the datacenters find each other again", spawned.endswith(" OK"), spawned)
    both.nodes["eu-2"].kill()
    both.start_nodes("eu-2")
    status = both.command("us", "drain eu", "changed", "a drain ends")
    expect("a drain succeeds", status == "OK", status)
    both.await_holder("us", "eu", "us", "a home follows a drain")
    both.judge_locks()
