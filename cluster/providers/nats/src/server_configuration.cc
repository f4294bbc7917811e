#include "server_configuration.h"

#include <algorithm>
#include <string_view>

#include "quern/runtime/internal/json_text.h"

namespace quern::cluster {
namespace {

constexpr std::string_view kTokenBegin = "authorization { timeout: 10, token: \"";

std::string Quoted(const std::string& text) {
  std::string quoted;
  quern::internal::AppendQuoted(text, &quoted);
  return quoted;
}

// `verify` demands a certificate from the other side. The default of 2 s for a handshake is too short
// on a loaded machine.
std::string TlsBlock(const NatsSecurity& security) {
  if (security.certificate_file.empty()) return {};
  return "tls {\n  ca_file: " + Quoted(security.ca_file) +
         "\n  cert_file: " + Quoted(security.certificate_file) +
         "\n  key_file: " + Quoted(security.private_key_file) +
         "\n  verify: true\n  min_version: \"1.3\"\n  timeout: 5\n}\n";
}

// If this is the only account, other clients still need no login (server/server.go, configureAccounts).
std::string SystemAccount(const std::string& password) {
  if (password.empty()) return {};
  return "accounts { $SYS { users: [{user: system, password: " + Quoted(password) + "}] } }\n";
}

}  // namespace

std::vector<std::string> ServerCommand(const std::string& program, const std::string& host,
                                       uint16_t port, const std::string& folder,
                                       const std::string& name) {
  return {program, "-js",
          "-a",    host,
          "-p",    std::to_string(port),
          "-sd",   folder,
          "-n",    name.empty() ? "quern" : name};
}

// Without a limit, older servers use three quarters of the free space, ignoring their own data. On a
// disk that is half full of that data, they would refuse every write after a restart.
std::string JetStreamConfiguration(uint64_t capacity_bytes, bool sync_always) {
  return "jetstream {\n  max_file_store: " + std::to_string(std::max<uint64_t>(capacity_bytes, 1)) +
         (sync_always ? "\n  sync_interval: always" : "") + "\n}\n";
}

// The default of 2 s for a login is too short on a loaded machine.
std::string TokenConfiguration(const std::string& token) {
  return token.empty() ? "" : std::string(kTokenBegin) + token + "\" }\n";
}

std::string TokenIn(const std::string& configuration) {
  const size_t block = configuration.find(kTokenBegin);
  if (block == std::string::npos) return {};
  const size_t begin = block + kTokenBegin.size();
  return configuration.substr(begin, configuration.find('"', begin) - begin);
}

std::string ServerUrl(const std::string& host, uint16_t port, const std::string& token) {
  const bool is_ipv6 = host.find(':') != std::string::npos;
  return "nats://" + (token.empty() ? "" : token + "@") + (is_ipv6 ? "[" + host + "]" : host) +
         ":" + std::to_string(port);
}

// The routes include the server's own, because their number is the size of the cluster that it expects
// at its first start (nats-server 2.15.2, server/raft.go, bootstrapRaftNode). The pings end a route to
// a silent server within 6 s instead of 90 s.
std::string ClusterConfiguration(const NatsServerCluster& cluster, const std::string& name,
                                 uint16_t port, const std::string& token) {
  // Routes log in only by a user and a password (server/auth.go, isRouterAuthorized).
  const std::string scheme = token.empty() ? "nats://" : "nats://route:" + token + "@";
  const std::string login =
      token.empty()
          ? ""
          : "authorization { timeout: 10, user: route, password: " + Quoted(token) + " }\n";
  std::string routes;
  for (const std::string& route : cluster.routes) routes += "  " + Quoted(scheme + route) + "\n";
  // A reload forgets the name on the command line (server/opts.go, MergeOptions).
  return "server_name: " + Quoted(name) + "\n" + TlsBlock(cluster.security) +
         SystemAccount(cluster.system_password) + "cluster {\nname: " + Quoted(cluster.name) +
         "\nhost: " + Quoted(cluster.host) + "\nport: " + std::to_string(port + 1) +
         "\nadvertise: " + Quoted(cluster.advertise) +
         "\nno_advertise: true\nping_interval: \"2s\"\nroutes: [\n" + routes + "]\n" + login +
         TlsBlock(cluster.security) + "}\n";
}

}  // namespace quern::cluster
