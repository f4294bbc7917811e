"""Cuts, losses and drains of datacenters. Callers in both datacenters write the history."""

from __future__ import annotations

import os
import time

from cases import case
from history import History
from stage import Stage, expect, let_pass
from two_datacenters import DATACENTERS, GLOBAL, PATIENCE, TwoDatacenters, links_between

FAILS_OVER = "a successor takes the home of a datacenter that is lost"
RETURNS = "a home returns to its datacenter"
FAST_MS = 2000


def terms_in(history: History, grain: int) -> int:
    return len({ask.epoch[0] for ask in history.asks[grain] if ask.code == "OK"})


@case(quick=False)
def datacenters_cut_apart(stage: Stage) -> None:
    """No packet passes between two datacenters, but both reach the global control plane."""
    both = TwoDatacenters(stage)
    spawned = both.command("us", "spawn eu", "spawned", "a spawn ends")
    expect("a spawn in another datacenter succeeds", spawned.endswith(" OK"), spawned)
    links = links_between("eu", "us")
    both.machines.cut(links)
    cut_at = time.monotonic()

    while "(dc_unreachable)" not in (spawned := both.command("us", "spawn eu", "spawned", "a spawn ends")):
        expect("calls across a cut fail with dc_unreachable", time.monotonic() - cut_at < PATIENCE, spawned)
    stage.say(f"{time.monotonic() - cut_at:.1f} s after the cut, a spawn has failed in {spawned.split()[0]} ms with dc_unreachable")
    spawned = both.command("us", "spawn eu", "spawned", "a spawn ends")
    expect("further calls fail fast", int(spawned.split()[0]) <= FAST_MS and "(dc_unreachable)" in spawned, spawned)
    let_pass(stage, 2 * both.lease, "a home would have moved by now")
    both.expect_own_grains_to_work(*DATACENTERS)
    for datacenter in DATACENTERS:
        both.check(datacenter, datacenter, "global grains answer in their home")

    both.machines.heal(links)
    for datacenter in DATACENTERS:
        generation = both.await_holder(datacenter, datacenter, datacenter, "a home stays")
        expect("no home moves while its datacenter renews its lease", generation == 1, f"{datacenter} has generation {generation}")
    both.judge()


@case(quick=False)
def datacenter_killed(stage: Stage) -> None:
    """All nodes of a datacenter and its nats-server are killed, and later started again."""
    both = TwoDatacenters(stage)
    both.kill("eu")
    assert both.brokers["eu"].process is not None
    both.brokers["eu"].process.kill()
    killed_at = time.monotonic()

    both.await_holder("us", "eu", "us", FAILS_OVER)
    both.check("us", "all", "the grains of a lost datacenter continue at its successor")
    stage.say(f"all grains have answered {time.monotonic() - killed_at:.1f} s after the kill; the lease is {both.lease} s")

    both.brokers["eu"].start()
    both.start("eu")
    both.await_holder("us", "eu", "eu", RETURNS)
    history = both.judge()
    expect("the history covers the failover and the return", terms_in(history, 0) >= 3, history.asks[0][-1])


def cut_off_and_return(stage: Stage, lease: float, rounds: int) -> None:
    """The datacenter that is cut off keeps its own control plane, so only the lease on its home can stop its grains."""
    both = TwoDatacenters(stage, lease)
    for number in range(rounds):
        lost, other = DATACENTERS if number % 2 == 0 else DATACENTERS[::-1]
        links = links_between(lost, other, GLOBAL)
        both.machines.cut(links)
        both.await_holder(other, lost, other, FAILS_OVER)
        both.check(other, lost, "the grains of a datacenter that is cut off continue at its successor")
        both.expect_own_grains_to_work(lost)

        both.machines.heal(links)
        both.await_holder(other, lost, lost, RETURNS)
        both.check(lost, lost, "grains answer after their home has returned")
        if (number + 1) % 10 == 0:
            stage.say(f"{number + 1} returns")
    history = both.judge()
    terms = terms_in(history, 0) + terms_in(history, 1) - 2
    expect("the history covers each failover and each return", terms >= 2 * rounds, f"{terms} changes of the term")
    stage.say(f"{rounds} returns, {terms} changes of the term; 0 old epochs accepted")


@case(quick=False)
def datacenter_cut_off_returns(stage: Stage) -> None:
    """A datacenter is cut off from everything while its callers continue, loses its home, and returns."""
    cut_off_and_return(stage, lease=5, rounds=1)


@case(quick=False)
def datacenters_cut_off_in_turns(stage: Stage) -> None:
    """The two datacenters are cut off and return in turns, 20 times or FAULTS_ROUNDS."""
    cut_off_and_return(stage, lease=2, rounds=int(os.environ.get("FAULTS_ROUNDS", "20")))


@case(quick=True)
def datacenter_drained_under_load(stage: Stage) -> None:
    """A datacenter with mirrored state is drained while calls continue, killed, started and given its home again."""
    both = TwoDatacenters(stage, lease=8, mirrored=True, timeout_ms=20_000)
    began = time.monotonic()
    status = both.command("us", "drain eu", "changed", "a drain ends")
    expect("a drain succeeds", status == "OK", status)
    drained = time.monotonic()
    stage.say(f"the drain took {drained - began:.1f} s")
    both.serves()
    served = time.monotonic()

    both.kill("eu")
    both.check("us", "all", "no grain needs a drained datacenter")
    both.start("eu")
    status = both.command("us", "undrain eu", "changed", "the end of a drain is confirmed")
    expect("a drain can be ended", status == "OK", status)
    both.await_holder("us", "eu", "eu", RETURNS)

    history = both.judge()
    failed = [ask for asks in history.asks.values() for ask in asks
              if ask.code != "OK" and began * 1e6 <= ask.sent and ask.answered <= served * 1e6]
    expect("no call fails during a drain", not failed, "; ".join(map(str, failed[:3])))
    expect("the history covers the drain and the return", terms_in(history, 0) >= 3, history.asks[0][-1])


@case(quick=False)
def global_control_plane_away(stage: Stage) -> None:
    """Neither datacenter reaches the global control plane for three leases."""
    both = TwoDatacenters(stage)
    links = links_between(GLOBAL, *DATACENTERS)
    both.machines.cut(links)
    let_pass(stage, 3 * both.lease, "the leases on both homes run out")
    both.expect_own_grains_to_work(*DATACENTERS)

    both.machines.heal(links)
    healed_at = time.monotonic()
    both.serves()
    stage.say(f"all grains have answered {time.monotonic() - healed_at:.1f} s after the cut was healed")
    # If one datacenter reconnects a lease later than the other, it loses its home for a while.
    generations = [both.await_holder("us", home, home, RETURNS) for home in DATACENTERS]
    stage.say(f"the homes have moved {sum(generations) - 2} times")
    both.judge()
