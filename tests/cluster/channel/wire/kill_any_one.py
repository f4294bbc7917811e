"""Runs the sample from_dchan on three processes, once for each of them as the victim of kill -9.

The two others must continue to reach each other, no greeting may arrive twice, and each one that a survivor has accepted
must appear in its output.
"""

import collections
import queue
import subprocess
import sys
import threading
from collections.abc import Callable

NAMES = "abc"
PATIENCE_SECONDS = 30


class Cluster:
    def __init__(self, program: str) -> None:
        self.program = program
        self.processes: dict[str, subprocess.Popen[str]] = {}
        self.lines: queue.Queue[tuple[str, str]] = queue.Queue()
        self.address = ""
        self.got: dict[str, list[str]] = collections.defaultdict(list)  # the receivers of each greeting
        self.accepted: list[tuple[str, str]] = []  # a greeting, and the node in its receipt

    def start(self, name: str) -> None:
        command = [self.program, name, *([self.address] if self.address else [])]
        process = self.processes[name] = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)

        def read() -> None:
            for line in process.stdout or ():
                self.lines.put((name, line.strip()))

        threading.Thread(target=read, daemon=True).start()

    def until(self, what: str, condition: Callable[[], bool]) -> None:
        while not condition():
            try:
                name, line = self.lines.get(timeout=PATIENCE_SECONDS)
            except queue.Empty:
                sys.exit(f"the processes fell silent before {what}")
            kind, _, rest = line.partition(" ")
            greeting, _, receipt = rest.partition(": ")
            if kind == "address":
                self.address = self.address or rest
            elif kind == "got":
                self.got[greeting].append(name)
            elif receipt.startswith("accepted "):
                self.accepted.append((greeting, receipt.split()[1]))

    def all_reach_each_other(self, names: str) -> None:
        since = len(self.accepted)

        def done() -> bool:
            pairs = collections.Counter((greeting[-1], node) for greeting, node in self.accepted[since:])
            return all(pairs[sender, receiver] >= 3 for sender in names for receiver in names)

        self.until(f"{names} reached each other", done)


def run(program: str, victim: str) -> None:
    cluster = Cluster(program)
    try:
        for name in NAMES:
            cluster.start(name)
            cluster.until("the first one listened", lambda: bool(cluster.address))
        cluster.all_reach_each_other(NAMES)
        cluster.processes[victim].kill()
        cluster.processes[victim].wait()
        cluster.all_reach_each_other(NAMES.replace(victim, ""))
        promised = [(greeting, node) for greeting, node in cluster.accepted if node != victim]
        cluster.until("each accepted greeting arrived", lambda: all(node in cluster.got[text] for text, node in promised))
    finally:
        for process in cluster.processes.values():
            process.kill()
            process.wait()
    if twice := [greeting for greeting, nodes in cluster.got.items() if len(nodes) > 1]:
        sys.exit(f"these greetings arrived twice: {twice}")
    print(f"{victim} was killed; the two others have accepted {len(promised)} greetings")


if __name__ == "__main__":
    for killed in NAMES:
        run(sys.argv[1], killed)
