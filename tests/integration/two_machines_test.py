"""Two machines, as two network namespaces: nodes form a cluster over TLS, and a nats-server wants TLS and a password.

two_machines_test.py PROGRAM QUERN

PROGRAM is the sample cluster_hello, QUERN the command line tool. Needs the right to create network namespaces, and ends with
status 77 without it.
"""

from __future__ import annotations

import pathlib
import shutil
import subprocess
import sys
import tempfile

import processes
from machines import Machines

PATIENCE = 30.0
SKIPPED = 77
EAST = "10.213.0.1"  # Machines numbers them in order
WEST = "10.213.0.2"
NATS_CONFIG = """
host: {host}
port: 4222
jetstream {{ store_dir: "{folder}/nats" }}
tls {{ cert_file: "{folder}/nats.pem", key_file: "{folder}/nats-key.pem" }}
authorization {{ user: shop, password: "open sesame" }}
"""


def run(*arguments: str) -> None:
    subprocess.run(arguments, check=True, capture_output=True, text=True)


def start(machines: Machines, machine: str, name: str, arguments: list[str], variables: dict[str, str]) -> processes.Process:
    settings = [f"{key}={value}" for key, value in variables.items()]
    return processes.Process(name, [*machines.enter(machine), "env", *settings, *arguments], group=True)


def visit(process: processes.Process) -> int:
    """Returns the next visit that this process counts."""
    return int(process.wait_for("visit ", PATIENCE, "a visit is counted each second").split()[-1])


def try_cluster(machines: Machines, program: str, quern: str, folder: pathlib.Path) -> None:
    run(quern, "keys", f"{folder}/shop.keys")
    run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2", "-subj",
        "/CN=nats", "-addext", f"subjectAltName=IP:{EAST}", "-keyout", f"{folder}/nats-key.pem", "-out", f"{folder}/nats.pem")
    (folder / "nats.conf").write_text(NATS_CONFIG.format(host=EAST, folder=folder))
    (folder / "nats-login").write_text("shop:open sesame\n")
    nats = start(machines, "east", "nats", ["nats-server", "-c", f"{folder}/nats.conf"], {})
    nats.wait_for("Server is ready", PATIENCE, "the nats-server starts")

    shared = {"QUERN_CONTROL_PLANE": f"tls://{EAST}:4222", "QUERN_CONTROL_PLANE_CA_FILE": f"{folder}/nats.pem",
              "QUERN_CONTROL_PLANE_CREDENTIALS_FILE": f"{folder}/nats-login", "QUERN_LEASE": "5s", "QUERN_ALLOW_OLD_NATS_SERVER": "yes"}
    key = {"QUERN_KEY_FILE": f"{folder}/shop.keys"}
    east = start(machines, "east", "east", [program], shared | key | {"QUERN_LISTEN": f"{EAST}:7000"})
    visit(east)
    west = start(machines, "west", "west", [program], shared | key | {"QUERN_LISTEN": "0.0.0.0:7000"})
    visit(west)
    visit(east)

    no_key = start(machines, "west", "no key", [program], shared | {"QUERN_LISTEN": f"{WEST}:7001"})
    no_key.wait_for("key_file", PATIENCE, "a node without a key is told what to set")
    open_node = start(machines, "west", "insecure", [program], shared | {"QUERN_LISTEN": f"{WEST}:7002", "QUERN_INSECURE": "yes"})
    open_node.wait_for("accepts only nodes with the cluster's key: set key_file", PATIENCE,
                       "a node that gives up security is refused with advice")

    machines.renumber("west", "10.213.0.102")
    west.wait_for("10.213.0.102:7000", PATIENCE, "it chooses the new address")
    west.wait_for("joined the cluster again", PATIENCE, "it joins again with the new address")
    machines.renumber("west", WEST, "10.213.0.102")
    west.wait_for(f"has a better address now, {WEST}:7000", PATIENCE, "a node returns to its former address")

    after = [visit(east), visit(west), visit(east), visit(west)]
    counted = [int(line.split()[-1]) for process in (east, west) for line in process.said("visit ")]
    if len(counted) != len(set(counted)):
        raise processes.Failure("both machines share one count", [str(sorted(counted)), str(after)])
    for process in (west, east):
        process.end()

    machines.renumber("west", WEST)
    alone = start(machines, "west", "alone", [program], shared | key | {"QUERN_CLUSTER": "alone", "QUERN_LISTEN": "0.0.0.0:7003"})
    visit(alone)
    machines.renumber("west", "10.213.0.103")
    # Beside other members, the eviction after the short lease may come first.
    alone.wait_for(f"no longer has the address of {WEST}:7003", PATIENCE, "a node notices that its address is gone")
    alone.wait_for("10.213.0.103:7003", PATIENCE, "a node that is alone chooses the new address, too")
    alone.wait_for("joined the cluster again", PATIENCE, "a later node could reach it")
    for process in (alone, nats):
        process.end()


def main() -> int:
    try:
        if shutil.which("openssl") is None:
            raise processes.Skipped("this needs the program openssl")
        machines = Machines(["east", "west"])
    except processes.Skipped as missing:
        print(missing)
        return SKIPPED
    try:
        with tempfile.TemporaryDirectory(prefix="quern-machines-") as folder:
            try_cluster(machines, sys.argv[1], sys.argv[2], pathlib.Path(folder))
    except processes.Failure as failure:
        print(f"BROKEN: {failure}", *failure.shown, sep="\n")
        return 1
    finally:
        machines.remove()
    return 0


if __name__ == "__main__":
    sys.exit(main())
