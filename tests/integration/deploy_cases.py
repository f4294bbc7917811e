"""The files that `quern deploy` writes for deploy/datacenters/hosts.txt, on seven machines."""

from __future__ import annotations

import os
import pathlib
import re
import shutil
import subprocess
import time

from cases import case
from machines import both_ways
from own_servers_cases import tool
from processes import Process
from stage import Stage, expect
from two_datacenters import DATACENTERS, PATIENCE, TwoDatacenters, nodes_of
from whole_cluster import need_current_server

HOSTS = pathlib.Path(__file__).resolve().parents[2] / "deploy/datacenters/hosts.txt"
WITNESS = "witness-1"


class Deployed(TwoDatacenters):
    """Runs each unit as systemd would, without its sandbox. Only /usr/local/bin, /etc and /var/lib lie elsewhere.

    The hosts of the datacenters are known by name, and the witness by its address.
    """

    def __init__(self, stage: Stage) -> None:  # the base class would start servers of its own
        self.stage = stage
        self.nodes = {}
        self.servers: dict[str, Process] = {}
        self._askers = {datacenter: nodes_of(datacenter)[0] for datacenter in DATACENTERS}
        self._histories = []
        self._variables: dict[tuple[str, str], list[str]] = {}
        self._restarts_left = 12  # a loaded machine may need longer than join_timeout for nine servers
        self.machines = stage.machines(re.findall(r"\w+-\d", HOSTS.read_text()))
        self._names = stage.folder / "etc-hosts"
        self._names.write_text("127.0.0.1 localhost\n" + "".join(f"{self.machines.address(name)} {name}\n" for name in self.machines.names))
        witness = self.machines.address(WITNESS)
        subprocess.run([tool(stage), "deploy", stage.folder / "prod", "--cluster", "shop", "--hosts", "/dev/stdin"],
                       input=HOSTS.read_text().replace(WITNESS, witness), text=True, capture_output=True, check=True)
        self._files = {name: stage.folder / "prod/hosts" / (witness if name == WITNESS else name) for name in self.machines.names}
        self._programs = {"/usr/local/bin/nats-server": stage.nats_server,
                          "/usr/local/bin/shop": os.fspath(pathlib.Path(stage.program).with_name("quern_datacenter_node"))}

    def hosts_of(self, site: str) -> list[str]:
        return [name for name in self.machines.names if name.startswith(site)]

    def start(self, *datacenters: str) -> None:
        """Starts all units of these sites at once."""
        hosts = [host for site in datacenters for host in self.hosts_of(site)]
        for host in hosts:
            for unit in sorted(self._files[host].glob("*.service")):
                (self.nodes if unit.name == "shop.service" else self.servers)[host] = self._start_unit(host, unit)
        for host in filter(self.nodes.__contains__, hosts):
            while "refused" in self.nodes[host].wait_for(("joined the cluster", "refused "), PATIENCE, "a node starts"):
                self.stage.say(f"{host} is restarted, as by Restart=on-failure: {self.nodes[host].lines[-1]}")
                self._restarts_left -= 1
                expect("a node starts", self._restarts_left > 0, self.nodes[host].tail())
                self.nodes[host].wait(PATIENCE)
                self.nodes[host] = self._start_unit(host, self._files[host] / "shop.service")

    def _start_unit(self, host: str, unit: pathlib.Path) -> Process:
        root = self.stage.folder / "machines" / host
        credentials = root / "credentials" / unit.name
        credentials.mkdir(parents=True, exist_ok=True)
        text = unit.read_text().replace("/etc/shop", os.fspath(self._files[host]))
        for name, place in {"%d": credentials, "%S": root, **self._programs}.items():
            text = text.replace(name, os.fspath(place))

        def values(key: str) -> list[str]:
            return re.findall(rf"^{key}=(.*)", text, re.MULTILINE)

        (root / values("StateDirectory")[0]).mkdir(exist_ok=True)
        for name, source in (value.split(":") for value in values("LoadCredential")):
            shutil.copy(source, credentials / name)
        variables = values("Environment")
        for path in values("EnvironmentFile"):
            variables += re.findall(r"^\w+=.*", pathlib.Path(path).read_text(), re.MULTILINE)
        self._variables[host, unit.name] = variables
        command = values("ExecStart")[0].split()
        if unit.name == "shop.service" and host.endswith("-1"):
            self._histories.append(self.stage.folder / f"history-{len(self._histories)}")
            self._histories[-1].touch()
            command += ["node", f"history={self._histories[-1]}", f"first_id={10 * len(self._histories)}"]
        return self.stage.start(f"{host} {unit.name}", ["env", "-i", *variables, *command], self._enter(host))

    def _enter(self, host: str) -> list[str]:
        return [*self.machines.enter(host), "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', os.fspath(self._names)]

    def quern(self, host: str, *arguments: str) -> str:
        """Runs `quern` on a host with the variables of its node, and expects success."""
        done = subprocess.run([*self._enter(host), "env", "-i", *self._variables[host, "shop.service"], tool(self.stage), *arguments],
                              capture_output=True, text=True, check=False)
        expect(f"quern {arguments[0]} succeeds", done.returncode == 0, done.stdout + done.stderr)
        return done.stdout

    def kill(self, datacenter: str) -> None:
        """Ends the processes of a site. Its machines answer no packet, as without power."""
        for host in self.hosts_of(datacenter):
            self.machines.cut(both_ways(host, self.machines.names))
        for host in self.hosts_of(datacenter):
            for process in filter(None, (self.nodes.get(host), self.servers.get(host))):
                process.kill()

    def revive(self, datacenter: str) -> None:
        for host in self.hosts_of(datacenter):
            self.machines.heal(both_ways(host, self.machines.names))
        self.start(datacenter)


@case(quick=False)
def deployed_datacenter_killed(stage: Stage) -> None:
    """The files of `quern deploy`: a datacenter loses power with its server of the global control plane, and returns"""
    need_current_server(stage)
    sites = Deployed(stage)
    sites.start("witness", *DATACENTERS)
    sites.serves()
    stage.say("all sites serve")
    check = sites.quern("us-2", "check", "--min-nodes", "6", "--timeout", "30s")
    expect("quern check finds replicated stores", "no_replicas" not in check and "servers_missing" not in check, check)
    replicas = sites.quern("us-2", "replicas")
    expect("the global control plane has three replicas from the start", "1 replica " not in replicas and "2 replicas" not in replicas, replicas)

    sites.kill("eu")
    begin = time.monotonic()
    sites.check("us", "all", "the grains of a lost datacenter continue in the other one")
    stage.say(f"every grain has saved in us after {time.monotonic() - begin:.1f} s")

    sites.revive("eu")
    sites.await_holder("us", "eu", "eu", "the home returns to its datacenter")
    sites.judge()
