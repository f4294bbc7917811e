"""The benchmarks that ./dev bench knows: what each needs, where its code is, and which page has its results.

The module of a group has a docstring, which is its --help, and two functions:

    add_arguments(parser)          adds its own options
    measure(arguments, results)    fills `results.tables`; raises results.Failed

It may have `check(arguments)`, which raises results.WrongUsage before anything is built.
"""

import importlib
import pathlib
import sys
import types
from dataclasses import dataclass

ROOT = pathlib.Path(__file__).resolve().parents[2]
SHARED_FOLDERS = ("bench/cluster", "bench/saves/peers", "tests/integration")


@dataclass(frozen=True)
class Group:
    name: str
    title: str
    source: str  # below bench/
    page: str
    packages: str  # a group of packages.txt
    targets: str  # of CMake
    prepare: str = ""  # steps of tools/drivers/bench.sh
    must_meet: bool = False  # a miss is exit code 1

    def load(self) -> types.ModuleType:
        source = ROOT / "bench" / self.source
        sys.path += [str(folder) for folder in (source.parent, *(ROOT / name for name in SHARED_FOLDERS))]
        return importlib.import_module(source.stem)


# `all` runs them in this order; saves compares with the results of saves-peers.
GROUPS = {group.name: group for group in (
    Group("local", "In one process", "suite/local.py", "bench/RESULTS.md", "bench",
          "quern_workloads quern_floor quern_runtime_bench quern_codec_bench quern_cluster_bench"),
    Group("feature-costs", "What features cost", "suite/feature_costs.py", "bench/RESULTS.md", "test", "quern_workloads"),
    Group("remote", "Between two processes", "suite/remote.py", "bench/RESULTS.md", "bench", "bench/remote/all"),
    Group("members", "Between two members", "suite/members.py", "bench/RESULTS.md", "bench", "bench/remote/all"),
    Group("members-instructions", "Instructions between two members", "suite/members_instructions.py", "bench/RESULTS.md", "test",
          "quern_remote_workloads"),
    Group("shapes", "Shapes of messaging", "shapes/shapes_rows.py", "bench/shapes/RESULTS.md", "test", "quern_shapes"),
    Group("cluster", "A cluster", "cluster/cluster_rows.py", "bench/cluster/RESULTS.md", "test",
          "quern_faults quern_target_node quern_lock_bench", "current_nats_server"),
    Group("datacenters", "Between datacenters", "datacenter/datacenter_rows.py", "bench/RESULTS.md", "bench",
          "quern_tool quern_datacenter_bench_node", "current_nats_server"),
    Group("saves-peers", "Saves on other runtimes", "saves/peers/measure_peers.py", "bench/saves/RESULTS.md", "test", ""),
    Group("saves", "Saves", "saves/saves_rows.py", "bench/saves/RESULTS.md", "test", "quern_saves_bench", "current_nats_server"),
    Group("http", "The HTTP port", "http/measure_http.py", "bench/http/RESULTS.md", "bench", "quern_http_bench_node quern_http_bare_server"),
    Group("service", "A whole service", "service/service_rows.py", "bench/service/RESULTS.md", "test", "quern_service_bench"),
    Group("overload", "An overloaded store", "overload/overload_rows.py", "bench/overload/RESULTS.md", "test", "quern_overload_bench"),
    Group("admin", "The admin port", "admin/measure_costs.py", "bench/admin/RESULTS.md", "test", "quern_admin_node quern_admin_tells quern_tool"),
    Group("channels", "Channels between two processes", "channels/channels_rows.py", "bench/channels/RESULTS.md", "build", "quern_channels_bench"),
    Group("channels-local", "Channels in one process", "channels_local/local_channels_rows.py", "bench/channels_local/RESULTS.md", "bench",
          "quern_channels_local"),
    Group("delivery", "Reliable delivery", "delivery/delivery_rows.py", "bench/delivery/RESULTS.md", "bench", "quern_delivery_bench"),
    Group("topics", "Topics", "topics/topics_rows.py", "bench/RESULTS.md", "bench", "quern_topic_bench"),
    Group("layouts", "Layouts of structs", "layouts/layouts_rows.py", "bench/RESULTS.md", "test", "quern_layouts_bench"),
    Group("gossip", "Gossip between processes", "gossip_hosts/compare_hosts.py", "bench/gossip_hosts/RESULTS.md", "bench", "quern_gossip_member"),
    Group("gossip-seal", "Sealing", "gossip_hosts/seal_rows.py", "bench/gossip_hosts/RESULTS.md", "bench", "quern_gossip_seal"),
    Group("gossip-sim", "Gossip in virtual time", "gossip/simulation_rows.py", "bench/gossip/RESULTS.md", "build", "quern_gossip_sim",
          must_meet=True),
    Group("compile", "What the headers cost a compiler", "compile/compile_bench.py", "bench/RESULTS.md", "runtime", "", must_meet=True),
)}
