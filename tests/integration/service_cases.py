"""The service of the storm (tests/storm) in real processes, with its state in PostgreSQL."""

from __future__ import annotations

import os
import pathlib
import random
import time

from cases import case
from postgres_cases import postgres_pair
from processes import Failure, Process
from stage import Stage, expect, let_pass
from whole_cluster import PATIENCE, need_current_server

NODES = 3
SECONDS = int(os.environ.get("FAULTS_SECONDS", "600"))
WARM_UP = 15  # seconds in which the first processes start
CALM = 10  # seconds between two troubles
AUDIT = 300.0
ACCEPTED_SHARE = 0.8  # the books of a service that refuses everything would balance, too
STREAMS = (
    "grain tells=1 idle_ms=3000", "stateless", "relay tells=1 variant=1 eager=1", "keyed variant=1", "transaction variant=1",
    "workflow variant=2 width=8 period_ms=2000", "outbox", "producer variant=1", "reminder", "projection", "topic", "durable_topic",
    "queue", "channel", "work_pool variant=2", "actor tells=1 deactivate_every=10", "child tells=1 idle_ms=1000", "router tells=1",
    "remote_actor", "remote_router", "named_actor variant=1 tells=1")
EVENTS = ("throw stream=queue amount=4000", "throw stream=work_pool amount=4000", "throw stream=outbox amount=4000",
          "impatient stream=grain amount=3")


class Service:
    """Three nodes, which note their work in one ledger. This class adds the troubles."""

    def __init__(self, stage: Stage, control_plane: str, database: str) -> None:
        self.stage = stage
        self.release = 1
        self.failed_stops: list[str] = []
        self._ledger = stage.folder / "ledger"
        self._start = time.time() + WARM_UP
        self._variables = ["QUERN_CLUSTER=service", f"QUERN_CONTROL_PLANE={control_plane}", f"QUERN_STATE_STORE={database}",
                           "QUERN_NATS_SYNCS_ALWAYS=yes", "QUERN_WORKERS=2", "SSL_CERT_FILE=/dev/null"]
        streams = [f"stream {name} callers={NODES} keys=8 period_ms=600 {options}"
                   for name, _, options in (stream.partition(" ") for stream in STREAMS)]
        events = [f"event {event} for_ms={SECONDS * 1000}" for event in EVENTS]
        self._plan = " ".join([f"world seconds={SECONDS} nodes={NODES} database=1", *streams, *events])
        self.nodes = [self.launch("serve", node) for node in range(NODES)]
        self.connect(*self.nodes)

    def now(self) -> float:
        return time.time() - self._start

    def launch(self, role: str, node: int) -> Process:
        program = pathlib.Path(self.stage.program).parents[1] / "storm" / "quern_storm_node"
        arguments = (program, role, node, self.release, round(self._start * 1000), self._ledger, self._plan)
        return self.stage.start(f"node-{node}", [str(word) for word in arguments],
                                ["env", *self._variables, f"QUERN_DATA={self.stage.folder / str(node)}"])

    def note(self, kind: str, begin: float, node: int, exit_status: int = 0) -> None:
        with self._ledger.open("a") as ledger:
            ledger.write(f"trouble {kind} {round(begin * 1000)} {round(self.now() * 1000)} {node} {exit_status}\n")

    def restart(self, node: int) -> None:
        self.nodes[node] = self.launch("serve", node)
        self.connect(self.nodes[node])

    @staticmethod
    def connect(*processes: Process) -> None:
        for process in processes:
            process.wait_for("is open", PATIENCE, "a node starts")
        for process in processes:
            process.command("", "serves", PATIENCE, "a node finds its peers")

    def kill(self, node: int, away: float) -> None:
        begin = self.now()
        self.nodes[node].kill()
        self.note("crash", begin, node)
        let_pass(self.stage, away, f"node-{node} is killed")
        self.restart(node)

    def deploy(self) -> None:
        self.release += 1
        self.stage.say(f"release {self.release} is deployed")
        for node in range(NODES):
            begin = self.now()
            status = self.nodes[node].end(PATIENCE)
            self.note("deploy", begin, node, int(status != 0))
            if status != 0:
                self.failed_stops += self.nodes[node].tail()
            self.restart(node)

    def audit(self) -> None:
        auditor = self.launch("audit", NODES)
        if auditor.wait(AUDIT) != 0:
            raise Failure("the books balance", auditor.said("conservation") or auditor.tail())
        for line in auditor.said("sums: "):
            self.stage.say(line)
            sent, accepted, _ = (int(word) for word in line.split() if word.isdigit())
            expect("most work is accepted", accepted > ACCEPTED_SHARE * sent, line)


@case(quick=False)
def service_under_deploys_and_kills(stage: Stage) -> None:
    """A service with all features runs for ten minutes, while it is deployed and its nodes and database are killed."""
    need_current_server(stage)
    chance = random.Random(os.environ.get("FAULTS_SEED", "1"))
    with postgres_pair(stage) as (database, url):
        broker = stage.broker(configuration=f'jetstream {{ store_dir: "{stage.folder}/jetstream", sync_interval: always }}')
        broker.start()
        service = Service(stage, broker.url(), url)
        rounds = 0
        while service.now() < SECONDS:
            let_pass(stage, CALM, "the service runs")
            service.kill(chance.randrange(NODES), chance.choice((0, 5)))
            let_pass(stage, CALM, "the service runs")
            service.deploy()
            rounds += 1
            if rounds == 2:
                begin = service.now()
                database.command("kill", "done", PATIENCE, "the database can be killed")
                database.command("restart", "done", PATIENCE, "the database returns")
                service.note("store_faults", begin, 0)
        service.audit()
        expect("each stop finishes its work", not service.failed_stops, "\n".join(service.failed_stops))
        stage.say(f"the books balance after {rounds} deploys and {rounds} kills of nodes")
