#include "tools/project/deployment.h"

#include <algorithm>
#include <span>

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_replace.h>

namespace quern::tools {
namespace {

constexpr size_t kMemberServers = 3;

constexpr char kNodeVariables[] = R"file(# The settings of this host for @NAME@.service.
QUERN_DATACENTER=@SITE@
QUERN_NODE=@NODE@
QUERN_LISTEN=@ANY@:7000
QUERN_ADVERTISE=@HOST@:7000
# These three nodes each run a nats-server, with a copy of the datacenter's records.
QUERN_CONTROL_PLANE=members://@MEMBERS@
# These servers stand at three sites, so any one site may be lost.
QUERN_GLOBAL_CONTROL_PLANE=@GLOBAL@
# The nats-servers of this deployment have sync_interval: always, which a node cannot see.
QUERN_NATS_SYNCS_ALWAYS=yes
# A save takes one round trip at the site of the first server here, and two elsewhere. All nodes need the same list.
QUERN_GLOBAL_LEADERS=@LEADERS@
)file";

constexpr char kRegionVariables[] =
    R"file(# The global grains of this datacenter are stored only on these servers.
QUERN_REGION=@REGION@
QUERN_REGION_STATE_STORE=@SERVERS@
QUERN_REGION_LEADERS=@LEADERS@
)file";

constexpr char kRegionInstructions[] = R"file(
## The region @REGION@

Its store runs on @SERVERS@. Open the ports 7300 and 7301 (TCP) there, only for the hosts of this region. The program needs a
home rule. The backup above lacks the states of this region, so keep one of those in the region:

```sh
quern backup /var/backups/@NAME@-@REGION@.backup --cluster @NAME@ --region @REGION@ --ca-file nats-ca.pem \
  --credentials-file nats.credentials --allow-inconsistent --from @URL@
```
)file";

constexpr char kNodeUnit[] = R"file([Unit]
Description=Node of the Quern cluster @NAME@
Wants=network-online.target
After=network-online.target @NAME@-nats.service
# The node keeps trying for as long as a control plane is unavailable.
StartLimitIntervalSec=0

[Service]
ExecStart=/usr/local/bin/@NAME@
Type=notify
WatchdogSec=30s
Restart=on-failure
RestartSec=2s
# A start may wait 30 s for each connection, for its server's copy of the data, and for the cluster.
TimeoutStartSec=300s
# This is above QUERN_STOP_TIMEOUT, so that the node ends its stop itself and logs what held it up.
TimeoutStopSec=60s
# Only the node gets SIGTERM, because its nats-server has to outlive the leave.
KillMode=mixed
LimitNOFILE=65536
StateDirectory=@NAME@

LoadCredential=cluster.keys:/etc/@NAME@/cluster.keys
LoadCredential=admin.token:/etc/@NAME@/admin.token
LoadCredential=nats.credentials:/etc/@NAME@/nats.credentials
LoadCredential=nats-ca.pem:/etc/@NAME@/nats-ca.pem
Environment=QUERN_CLUSTER=@NAME@
Environment=QUERN_DATA=%S/@NAME@
Environment=QUERN_KEY_FILE=%d/cluster.keys
Environment=QUERN_NATS_SERVER=/usr/local/bin/nats-server
Environment=QUERN_GLOBAL_CONTROL_PLANE_CA_FILE=%d/nats-ca.pem
Environment=QUERN_GLOBAL_CONTROL_PLANE_CREDENTIALS_FILE=%d/nats.credentials
Environment=QUERN_ADMIN_LISTEN=127.0.0.1:7070
Environment=QUERN_ADMIN_TOKEN_FILE=%d/admin.token
# An operator needs this to drain, and it cannot be set without a restart.
Environment=QUERN_ADMIN_WRITABLE=yes
Environment=QUERN_STOP_TIMEOUT=45s
# This file has the addresses, and overrides the lines above.
EnvironmentFile=/etc/@NAME@/@NAME@.env
)file";

// The routes include the server's own (server_configuration.cc of the NATS provider says why).
constexpr char kServerConfiguration[] =
    R"file(# One of the three servers of @STORE@. @NAME@-@UNIT@.service sets the variables.
server_name: "@SITE@"
listen: "@ANY@:@PORT@"
include "nats-token.conf"
tls {
  cert_file: $NATS_CERTIFICATE
  key_file: $NATS_KEY
  min_version: "1.3"
  timeout: 5
}
jetstream {
  store_dir: $NATS_DATA
  # A write is on the disk before it is acknowledged.
  sync_interval: always
}
cluster {
  name: "@NAME@-@GROUP@"
  listen: "@ANY@:@ROUTE_PORT@"
  advertise: "@HOST@:@ROUTE_PORT@"
  # The nodes know all three servers.
  no_advertise: true
  # A route to a silent site ends within seconds.
  ping_interval: "2s"
  routes: [@ROUTES@]
  # Only a server with a certificate of this authority can join.
  tls {
    ca_file: $NATS_CA
    cert_file: $NATS_CERTIFICATE
    key_file: $NATS_KEY
    verify: true
    min_version: "1.3"
    timeout: 5
  }
}
)file";

constexpr char kServerUnit[] = R"file([Unit]
Description=Server of @STORE@ of the Quern cluster @NAME@
Wants=network-online.target
After=network-online.target
StartLimitIntervalSec=0

[Service]
ExecStart=/usr/local/bin/nats-server --config %d/nats.conf
Type=exec
Restart=always
RestartSec=2s
LimitNOFILE=65536
StateDirectory=@NAME@-@UNIT@

LoadCredential=nats.conf:/etc/@NAME@/@UNIT@.conf
LoadCredential=nats-token.conf:/etc/@NAME@/nats-token.conf
LoadCredential=nats-ca.pem:/etc/@NAME@/nats-ca.pem
LoadCredential=nats.pem:/etc/@NAME@/nats.pem
LoadCredential=nats-key.pem:/etc/@NAME@/nats-key.pem
Environment=NATS_DATA=%S/@NAME@-@UNIT@
Environment=NATS_CA=%d/nats-ca.pem
Environment=NATS_CERTIFICATE=%d/nats.pem
Environment=NATS_KEY=%d/nats-key.pem
)file";

// The end of both units. ProtectProc and PrivateUsers stay off: deploy/systemd/shop.service says why.
constexpr char kUnitSandbox[] = R"file(
DynamicUser=yes
UMask=0077
CapabilityBoundingSet=
LockPersonality=yes
MemoryDenyWriteExecute=yes
PrivateDevices=yes
ProtectClock=yes
ProtectControlGroups=yes
ProtectHome=yes
ProtectHostname=yes
ProtectKernelLogs=yes
ProtectKernelModules=yes
ProtectKernelTunables=yes
RestrictNamespaces=yes
RestrictRealtime=yes
RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX AF_NETLINK
SystemCallArchitectures=native
SystemCallFilter=@system-service mincore
SystemCallErrorNumber=EPERM

[Install]
WantedBy=multi-user.target
)file";

constexpr char kInstructions[] = R"file(# Installing @NAME@

Each host needs systemd 251 and nats-server 2.15.2, or later ones.

1. Put `nats-server` into `/usr/local/bin` on each host. In the datacenters, add `@NAME@` and `quern`.
2. Open these ports:

   | Port | On | For |
   | --- | --- | --- |
   | 7000, TCP and UDP | The hosts of all datacenters | The hosts of all datacenters |
   | 7100 and 7101, TCP | The first three hosts of a datacenter | The hosts of that datacenter |
   | 7200 and 7201, TCP | @SERVERS@ | All hosts |

3. Copy each folder in `hosts/` to its host. As root, in that copy:

   ```sh
   install -D -m 600 -t /etc/@NAME@ *
   install -m 644 *.service /etc/systemd/system/
   systemctl enable --now --no-block *.service
   ```

   The order does not matter: the nodes wait for the other hosts.
4. Run `quern check --strict` and `quern datacenters` as root on a node.

`secrets/` has the originals of all secrets, and the key that signs the servers' certificates. Keep it safe, and off the hosts.
Git ignores it, and the secrets in `hosts/`.

To add a node, repeat the command with a further host at the end of its datacenter. The servers' certificates and their authority
are valid for ten years. Before then, delete each `nats.pem` and `nats-ca.pem`, repeat the command, and install the new ones.

## Backups

The state of global grains, which are the default, is in the global control plane. As root, in `/etc/@NAME@` on a node:

```sh
quern backup /var/backups/@NAME@.backup --cluster @NAME@ --global --ca-file nats-ca.pem --credentials-file nats.credentials \
  --from @GLOBAL@
```

NATS has no snapshots, so this fails if a grain saves meanwhile: stop the nodes, or add `--allow-inconsistent`. Jobs and the grains of
one datacenter (`kDatacenter`) are not in that file. For those, run `quern backup FILE` with the variables of one of its nodes, or
stop its nodes and copy `/var/lib/@NAME@/` of each.

To restore, stop all nodes, restore each datacenter (`quern restore --help`) or put its folders back, and run the command above
with `restore` and `--to`.
)file";

std::string AnyAddress(const Host& host) {
  return host.kind == Host::Kind::kIpv6 ? "[::]" : "0.0.0.0";
}

std::string MembersOf(const Site& site) {
  const auto add = [](std::string* list, const Host& host) {
    *list += host.kind == Host::Kind::kIpv6 ? host.Name() + "=" + host.InUrl() : host.address;
  };
  return absl::StrJoin(std::span(site.hosts).first(std::min(site.hosts.size(), kMemberServers)),
                       ",", add);
}

// The three servers of the global control plane, or of a region's store.
struct ServerGroup {
  // Returns `form` for each server, with its host in the place of '*'.
  std::string Each(const std::string& form, const std::string& separator) const {
    return absl::StrJoin(sites, separator, [&](std::string* list, const Site* site) {
      *list += absl::StrReplaceAll(form, {{"*", site->hosts.front().InUrl()}});
    });
  }
  std::string Url() const { return Each(absl::StrCat("tls://*:", port), ","); }
  // Returns the two servers at datacenters, with `first` in front if it is one of them.
  std::string Leaders(const std::string& first = {}) const {
    const size_t front = sites[1]->name == first ? 1 : 0;
    return sites[front]->name + "," + sites[1 - front]->name;
  }

  std::string title;
  std::string name;
  std::string unit;
  int port;
  std::vector<const Site*> sites = {};  // the witness last
};

// `region` is null for the global control plane.
ServerGroup ServersOf(const Deployment& deployment, const Region* region) {
  std::vector<std::string> datacenters;
  for (const Site& site : deployment.sites) {
    if (!site.is_witness && (region == nullptr || region->Has(site.name)))
      datacenters.push_back(site.name);
  }
  ServerGroup group = region == nullptr
                          ? ServerGroup{"the global control plane", "global", "nats", 7200}
                          : ServerGroup{"the store of the region " + region->name,
                                        "region-" + region->name, "region", 7300};
  const auto [first, second] = ChooseServerSites(datacenters, deployment.regions);
  for (const std::string& name :
       {first, second, region == nullptr ? kWitnessSite : WitnessOf(*region)})
    group.sites.push_back(&*std::ranges::find(deployment.sites, name, &Site::name));
  return group;
}

}  // namespace

Status Deployment::CheckLeader() const {
  const ServerGroup global = ServersOf(*this, nullptr);
  if (leader.empty() || leader == global.sites[0]->name || leader == global.sites[1]->name)
    return absl::OkStatus();
  return absl::InvalidArgumentError(
      "--leader takes a datacenter with a server of the global control plane: " + global.Leaders());
}

std::vector<ProjectFile> Deployment::NodeFiles(const Site& site, const Host& host) const {
  const ServerGroup global = ServersOf(*this, nullptr);
  std::string variables =
      absl::StrReplaceAll(kNodeVariables, {{"@NAME@", cluster},
                                           {"@SITE@", site.name},
                                           {"@NODE@", host.Name()},
                                           {"@ANY@", AnyAddress(host)},
                                           {"@HOST@", host.InUrl()},
                                           {"@MEMBERS@", MembersOf(site)},
                                           {"@GLOBAL@", global.Url()},
                                           {"@LEADERS@", global.Leaders(leader)}});
  if (const Region* const region = Region::Of(regions, site.name)) {
    const ServerGroup store = ServersOf(*this, region);
    variables += absl::StrReplaceAll(kRegionVariables,
                                     {{"@REGION@", region->name},
                                      {"@SERVERS@", store.Url()},
                                      {"@LEADERS@", store.Leaders(region->datacenters.front())}});
  }
  return {
      {cluster + ".env", variables},
      {cluster + ".service", absl::StrReplaceAll(kNodeUnit, {{"@NAME@", cluster}}) + kUnitSandbox}};
}

std::vector<ProjectFile> Deployment::ServerFiles(const Site& site) const {
  std::vector<ServerGroup> groups = {ServersOf(*this, nullptr)};
  for (const Region& region : regions) groups.push_back(ServersOf(*this, &region));
  std::vector<ProjectFile> files;
  const Host& host = site.hosts.front();
  for (const ServerGroup& group : groups) {
    if (std::ranges::count(group.sites, site.name, &Site::name) == 0) continue;
    const std::string route_port = absl::StrCat(group.port + 1);
    const std::vector<std::pair<std::string, std::string>> words = {
        {"@NAME@", cluster},
        {"@SITE@", site.name},
        {"@STORE@", group.title},
        {"@GROUP@", group.name},
        {"@UNIT@", group.unit},
        {"@ANY@", AnyAddress(host)},
        {"@HOST@", host.InUrl()},
        {"@PORT@", absl::StrCat(group.port)},
        {"@ROUTE_PORT@", route_port},
        {"@ROUTES@", group.Each("\"nats://*:" + route_port + "\"", ", ")}};
    files.push_back({group.unit + ".conf", absl::StrReplaceAll(kServerConfiguration, words)});
    files.push_back({cluster + "-" + group.unit + ".service",
                     absl::StrReplaceAll(kServerUnit, words) + kUnitSandbox});
  }
  return files;
}

ProjectFile Deployment::TokenFile(const std::string& token) {
  return {"nats-token.conf", "authorization { token: \"" + token + "\", timeout: 5 }\n"};
}

std::string Deployment::Servers() const {
  std::string text = "cluster " + cluster + "\n";
  for (const Site& site : sites) absl::StrAppend(&text, site.name, ": ", MembersOf(site), "\n");
  for (const Region& region : regions) absl::StrAppend(&text, "region ", region.ToString(), "\n");
  return text;
}

std::string Deployment::Instructions() const {
  const ServerGroup global = ServersOf(*this, nullptr);
  std::string text = absl::StrReplaceAll(
      kInstructions,
      {{"@NAME@", cluster}, {"@SERVERS@", global.Each("*", ", ")}, {"@GLOBAL@", global.Url()}});
  for (const Region& region : regions) {
    const ServerGroup store = ServersOf(*this, &region);
    text += absl::StrReplaceAll(kRegionInstructions, {{"@NAME@", cluster},
                                                      {"@REGION@", region.name},
                                                      {"@SERVERS@", store.Each("*", ", ")},
                                                      {"@URL@", store.Url()}});
  }
  return text;
}

}  // namespace quern::tools
