"""PostgreSQL fails over or is restored under nodes with default settings: a loss is reported, and only a loss."""

from __future__ import annotations

import collections.abc
import re
import time

from cases import case
from default_cluster import CRITICAL, FIRST, RECOVERY, SINGLETON
from history import Ask
from machines import both_ways
from postgres_cluster import PostgresCluster
from recovery_cases import WRITABLE
from stage import START, Stage, expect, let_pass

LOST = range(100, 120)  # counters whose first save comes after the copy
LAG = 30.0  # seconds
NOT_EMPTY = "a grain whose state is lost does not start empty"

Step = collections.abc.Callable[[], None]


def refuses_lost_grains(cluster: PostgresCluster, since: float) -> bool:
    """Returns whether all of them have answered DATA_LOSS. The counters were active at the time of the loss, and the blobs were not."""
    blobs = {answer for machine in FIRST for answer in cluster.ask_blobs(machine, "size")}
    asks = [ask for ask in cluster.asked_by(FIRST, since) if ask.grain in LOST]
    cluster.expect_none(NOT_EMPTY, (ask for ask in asks if ask.code == "OK"))
    expect(NOT_EMPTY, "0" not in blobs, f"the blobs answer {blobs}")
    refused = {ask.grain for ask in asks if ask.code == "DATA_LOSS" and "quern accept-loss" in ask.node}
    return blobs == {"DATA_LOSS"} and refused == set(LOST)


def go_back(cluster: PostgresCluster, copied: float, end_database: Step, start_copy: Step) -> None:
    """Replaces the database by a copy that has all saves up to the time `copied`, and none from now on."""
    stage = cluster.stage
    cluster.save_once(LOST)
    cluster.store_blobs(100)
    let_pass(stage, LAG, "the copy falls behind")
    dumped = time.monotonic()
    stage.judge_history(cluster.history().without(lambda ask: ask.answered > dumped * 1e6))

    end_database()
    ended = time.monotonic()
    start_copy()
    cluster.keep_writing(LOST)
    cluster.wait(lambda: refuses_lost_grains(cluster, ended), RECOVERY, "each lost grain answers DATA_LOSS, and names the way out")
    stage.say(f"all lost grains answer DATA_LOSS after {time.monotonic() - ended:.1f} s")
    cluster.await_check(CRITICAL, "state_lost", "quern check reports the loss")
    expect("the loss is logged", bool(cluster.losses_logged()), cluster.nodes["n3"].tail())
    let_pass(stage, 2 * cluster.lease, "the database gets more writes than it has lost")
    cluster.wait(lambda: refuses_lost_grains(cluster, ended), START, "the refusal lasts until the loss is accepted")

    loss = re.findall(r"quern accept-loss (\w{12})", cluster.quern("n3", "accept-loss")[1])[0]
    code, said = cluster.quern("n3", "accept-loss", loss)
    expect("the loss can be accepted", code == 0 and "is accepted" in said, said)
    accepted = time.monotonic()
    cluster.wait(lambda: cluster.saved(FIRST, accepted) >= set(LOST) and cluster.ask_blobs("n1", "size") == {"0"}, START,
                 "lost grains start empty after the acceptance")
    cluster.await_back(FIRST, accepted)
    cluster.await_check(0, "", "quern check finds nothing critical after the acceptance")

    old_activations = {(ask.grain, ask.epoch) for ask in cluster.asks if ask.code == "OK" and ask.answered < ended * 1e6}

    def may_show_lost_writes(ask: Ask) -> bool:
        """An old activation answers reads from memory until it ends. Each write that it acknowledges after the loss must be kept."""
        last = accepted if ask.verb == "read" else ended
        return ask.grain != SINGLETON and (ask.grain, ask.epoch) in old_activations and ask.answered > copied * 1e6 and ask.sent < last * 1e6

    cluster.judge(exempt=may_show_lost_writes)


@case(quick=False)
def lagging_standby_promoted(stage: Stage) -> None:
    """The primary loses its power, and a standby that lacks the last 30 s is promoted."""
    cluster = PostgresCluster(stage, WRITABLE, "QUERN_ALLOW_ASYNCHRONOUS_STANDBYS=yes", standby="async")
    copied = time.monotonic()
    position = cluster.primary.sql("SELECT pg_current_wal_flush_lsn()")
    cluster.wait(lambda: cluster.standby.sql(f"SELECT pg_last_wal_receive_lsn() >= '{position}'") == "t", START, "the standby follows")
    cluster.machines.cut(both_ways(cluster.standby.machine, [cluster.primary.machine]))
    go_back(cluster, copied, cluster.primary.power_off, cluster.standby.promote)


@case(quick=False)
def database_restored_under_nodes(stage: Stage) -> None:
    """The database is restored to a point 30 s ago while the nodes run."""
    cluster = PostgresCluster(stage, WRITABLE)
    copied = time.monotonic()
    cluster.primary.back_up()
    go_back(cluster, copied, cluster.primary.shut_down, cluster.primary.restore)


@case(quick=False)
def synchronous_standby_promoted(stage: Stage) -> None:
    """The primary loses its power, and its synchronous standby is promoted."""
    cluster = PostgresCluster(stage, standby="sync")
    cluster.keep_writing_new_grains(3)
    let_pass(stage, cluster.lease / 2, "each node renews its record in the database")

    cluster.primary.power_off()
    begin = time.monotonic()
    cluster.standby.promote()
    cluster.await_back(FIRST, begin)
    stage.say(f"every grain has saved on the standby after {time.monotonic() - begin:.1f} s")
    let_pass(stage, 2 * cluster.lease, "a false alarm would appear")
    cluster.save_once(range(100, 120))
    cluster.judge_without_loss()
