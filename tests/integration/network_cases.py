"""Cuts between the machines of a cluster, in both directions or in one."""

from __future__ import annotations

from cases import case
from machines import Link, both_ways
from spread_cluster import CLIENT, STORE, SpreadCluster
from stage import AGAIN, DIVIDE, START, Stage, expect

OTHERS = [STORE, CLIENT, "n2", "n3"]


def lose_a_member(stage: Stage, links: list[Link]) -> None:
    """Cuts links without which n1 cannot stay a member."""
    cluster = SpreadCluster(stage, 3, DIVIDE)
    client = cluster.client()
    client.command("follow n1", "following", START, "each member gets grains")
    cluster.machines.cut(links)
    client.wait_for("moved", START, "the grains of a member that is cut off move to the others")
    stage.check(client)
    stage.work(client)

    stage.say("the cut is healed")
    cluster.machines.heal(links)
    cluster.nodes["n1"].wait_for("evicted", START, "a member learns of its eviction")
    cluster.nodes["n1"].wait_for("joined", START, "an evicted member joins again")
    client.command("follow n1", "following", AGAIN, "a member that has joined again gets grains")
    cluster.nodes["n1"].end(START)
    client.wait_for("moved", AGAIN, "the grains of a member that leaves move to the others")
    for name in ("n2", "n3"):
        expect("only the member that is cut off is evicted", not cluster.nodes[name].said("evicted ABORTED"), cluster.nodes[name].tail())
    stage.judge(client)


@case(quick=False)
def member_cut_off(stage: Stage) -> None:
    """No packet reaches a member or leaves it."""
    lose_a_member(stage, both_ways("n1", OTHERS))


@case(quick=False)
def member_receives_nothing(stage: Stage) -> None:
    """The packets of a member arrive, but it receives none."""
    lose_a_member(stage, [(other, "n1") for other in OTHERS])


@case(quick=False)
def member_is_not_heard(stage: Stage) -> None:
    """A member receives all packets, but its own are lost."""
    lose_a_member(stage, [("n1", other) for other in OTHERS])


@case(quick=False)
def member_cut_from_the_broker(stage: Stage) -> None:
    """A member reaches all other members, but not the broker."""
    lose_a_member(stage, both_ways("n1", [STORE]))


@case(quick=False)
def members_cut_from_each_other(stage: Stage) -> None:
    """A member reaches the broker, but no other member, for longer than its lease."""
    lose_a_member(stage, both_ways("n1", [CLIENT, "n2", "n3"]))
