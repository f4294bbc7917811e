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
# Each site has one of these servers, so any one site may be lost.
QUERN_GLOBAL_CONTROL_PLANE=@GLOBAL@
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
    R"file(# One of the three servers of the global control plane. @NAME@-nats.service sets the variables.
server_name: "@SITE@"
listen: "@ANY@:7200"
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
  name: "@NAME@-global"
  listen: "@ANY@:7201"
  advertise: "@HOST@:7201"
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
Description=Server of the global control plane of the Quern cluster @NAME@
Wants=network-online.target
After=network-online.target
StartLimitIntervalSec=0

[Service]
ExecStart=/usr/local/bin/nats-server --config %d/nats.conf
Type=exec
Restart=always
RestartSec=2s
LimitNOFILE=65536
StateDirectory=@NAME@-nats

LoadCredential=nats.conf:/etc/@NAME@/nats.conf
LoadCredential=nats-token.conf:/etc/@NAME@/nats-token.conf
LoadCredential=nats-ca.pem:/etc/@NAME@/nats-ca.pem
LoadCredential=nats.pem:/etc/@NAME@/nats.pem
LoadCredential=nats-key.pem:/etc/@NAME@/nats-key.pem
Environment=NATS_DATA=%S/@NAME@-nats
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
   | 7000, TCP and UDP | The hosts of both datacenters | The hosts of both datacenters |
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

// Returns `form` for each server of the global control plane, with its host in the place of '*'.
std::string EachServer(const std::vector<Site>& sites, const std::string& form,
                       const std::string& separator) {
  return absl::StrJoin(sites, separator, [&](std::string* list, const Site& site) {
    *list += absl::StrReplaceAll(form, {{"*", site.hosts.front().InUrl()}});
  });
}

}  // namespace

std::vector<ProjectFile> Deployment::NodeFiles(const Site& site, const Host& host) const {
  return {
      {cluster + ".env",
       absl::StrReplaceAll(kNodeVariables, {{"@NAME@", cluster},
                                            {"@SITE@", site.name},
                                            {"@NODE@", host.Name()},
                                            {"@ANY@", AnyAddress(host)},
                                            {"@HOST@", host.InUrl()},
                                            {"@MEMBERS@", MembersOf(site)},
                                            {"@GLOBAL@", EachServer(sites, "tls://*:7200", ",")}})},
      {cluster + ".service", absl::StrReplaceAll(kNodeUnit, {{"@NAME@", cluster}}) + kUnitSandbox}};
}

std::vector<ProjectFile> Deployment::ServerFiles(const Site& site) const {
  const Host& host = site.hosts.front();
  return {{"nats.conf",
           absl::StrReplaceAll(kServerConfiguration,
                               {{"@NAME@", cluster},
                                {"@SITE@", site.name},
                                {"@ANY@", AnyAddress(host)},
                                {"@HOST@", host.InUrl()},
                                {"@ROUTES@", EachServer(sites, "\"nats://*:7201\"", ", ")}})},
          {cluster + "-nats.service",
           absl::StrReplaceAll(kServerUnit, {{"@NAME@", cluster}}) + kUnitSandbox}};
}

ProjectFile Deployment::TokenFile(const std::string& token) {
  return {"nats-token.conf", "authorization { token: \"" + token + "\", timeout: 5 }\n"};
}

std::string Deployment::Servers() const {
  std::string text = "cluster " + cluster + "\n";
  for (const Site& site : sites) absl::StrAppend(&text, site.name, ": ", MembersOf(site), "\n");
  return text;
}

std::string Deployment::Instructions() const {
  return absl::StrReplaceAll(kInstructions, {{"@NAME@", cluster},
                                             {"@SERVERS@", EachServer(sites, "*", ", ")},
                                             {"@GLOBAL@", EachServer(sites, "tls://*:7200", ",")}});
}

}  // namespace quern::tools
