"""Sessions of PostgreSQL that hang, under nodes with default settings: the harm is limited to the grains that they concern."""

from __future__ import annotations

import statistics
import time

from cases import case
from default_cluster import COUNTERS, CRITICAL, FIRST
from postgres_cluster import PostgresCluster
from stage import START, Stage, expect, let_pass

LARGE = 512 * 1024  # bytes, more than the buffer of a socket takes
SESSIONS_PER_NODE_MAX = 8
LOCKED = range(100, 130)
DELAY_MAX = 0.2  # seconds that locked rows may add to the median save of other grains
NO_LARGE_ANSWERS = "chain incoming { type filter hook input priority 0; tcp sport 5432 meta length > 1400 drop; }"


@case(quick=False)
def node_vanishes_while_loading(stage: Stage) -> None:
    """A node loses its power while the database sends it large states."""
    cluster = PostgresCluster(stage)
    cluster.store_blobs(LARGE)
    let_pass(stage, 5, "the blobs end, and the counters finish their moves")

    # The firewall only prolongs the moment between a claim and its answer.
    cluster.machines.set_firewall("n1", NO_LARGE_ANSWERS)
    cluster.nodes["n1"].send("blobs size")
    of_n1 = f"client_addr = '{cluster.machines.address('n1')}'"
    cluster.wait(lambda: cluster.primary.sessions(f"{of_n1} AND wait_event = 'ClientWrite'") > 0, START, "the server begins to send a state")
    cluster.vanish("n1")
    begin = time.monotonic()

    cluster.wait(lambda: cluster.ask_blobs("n3", "size") == {str(LARGE)}, 2 * cluster.lease,
                 "the grains that a vanished node was loading continue elsewhere")
    stage.say(f"the large states are back after {time.monotonic() - begin:.1f} s")
    sizes = cluster.ask_blobs("n2", "grow 1")
    expect("these grains save again", sizes == {str(LARGE + 1)}, sizes)
    cluster.await_back(["n2", "n3"], begin, 2 * cluster.lease)
    cluster.wait(lambda: cluster.primary.sessions(of_n1) == 0, START, "no session outlives its node")
    cluster.judge_without_loss()


@case(quick=False)
def synchronous_standby_away(stage: Stage) -> None:
    """Commits hang for two minutes without the only synchronous standby, while nine callers use new grains."""
    cluster = PostgresCluster(stage, standby="sync")
    sessions = [cluster.primary.sessions()]

    def sessions_are_bounded() -> bool:
        sessions.append(cluster.primary.sessions())
        return sessions[-1] <= SESSIONS_PER_NODE_MAX * len(FIRST)

    cluster.standby.power_off()
    begin = time.monotonic()
    cluster.keep_writing_new_grains(9)
    cluster.keep(sessions_are_bounded, 120, f"the server has at most {SESSIONS_PER_NODE_MAX} sessions per node")
    stage.say(f"the nodes had {sessions[0]} sessions before, and at most {max(sessions)}")
    cluster.await_check(CRITICAL, "standby", "quern check names the missing standby")
    expect("no save is acknowledged without the standby", not cluster.saved(FIRST, begin), cluster.saved(FIRST, begin))

    cluster.standby.start()
    cluster.await_back(FIRST, time.monotonic(), START)
    cluster.judge_without_loss()


def median_save(cluster: PostgresCluster, since: float) -> float:
    return statistics.median(ask.answered - ask.sent for ask in cluster.asked_by(FIRST, since) if ask.verb == "add" and ask.grain < COUNTERS) / 1e6


@case(quick=False)
def rows_locked(stage: Stage) -> None:
    """Another session locks the rows of 30 busy grains for 45 s."""
    cluster = PostgresCluster(stage)
    let_pass(stage, 5, "the counters finish their moves")
    cluster.save_once(LOCKED)
    usual = median_save(cluster, 0)

    session = cluster.primary.open_session()
    keys = ", ".join(f"'g{grain}'" for grain in LOCKED)
    session.command(f"BEGIN; SELECT 'locked', count(*) FROM (SELECT FROM quern.grain_state WHERE key IN ({keys}) FOR UPDATE) AS chosen;",
                    f"locked|{len(LOCKED)}", START, "the rows can be locked")
    begin = time.monotonic()
    cluster.keep_writing(LOCKED)
    cluster.keep_writing_new_grains(1)
    cluster.keep(lambda: all(map(cluster.is_ready, FIRST)), 45, "all nodes stay ready")

    median = median_save(cluster, begin)
    stage.say(f"the median save of other grains takes {median * 1000:.0f} ms, and took {usual * 1000:.0f} ms before")
    cluster.expect_none("exactly the locked grains fail",
                        (ask for ask in cluster.asked_by(FIRST, begin) if (ask.code != "OK") != (ask.grain in LOCKED)))
    expect("other grains do not wait for the locks", median < usual + DELAY_MAX, f"{median:.3f} s")

    session.command("COMMIT;", "COMMIT", START, "the locks can be released")
    released = time.monotonic()
    cluster.wait(lambda: cluster.saved(FIRST, released) >= set(LOCKED), cluster.lease, "the grains save again after the locks")
    cluster.judge_without_loss()
