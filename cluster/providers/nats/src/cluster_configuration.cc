#include "cluster_configuration.h"

#include "jetstream_wire.h"

namespace quern::cluster {
namespace {

std::string Quoted(const std::string& text) { return "\"" + EscapeJson(text) + "\""; }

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

// The routes include the server's own, because their number is the size of the cluster that it expects
// at its first start (nats-server 2.15.2, server/raft.go, bootstrapRaftNode). The pings end a route to
// a silent server within 6 s instead of 90 s.
std::string ClusterConfiguration(const NatsServerCluster& cluster, const std::string& name,
                                 uint16_t port) {
  std::string routes;
  for (const std::string& route : cluster.routes) routes += "  " + Quoted("nats://" + route) + "\n";
  // A reload forgets the name on the command line (server/opts.go, MergeOptions).
  return "server_name: " + Quoted(name) + "\n" + TlsBlock(cluster.security) +
         SystemAccount(cluster.system_password) + "cluster {\nname: " + Quoted(cluster.name) +
         "\nhost: " + Quoted(cluster.host) + "\nport: " + std::to_string(port + 1) +
         "\nadvertise: " + Quoted(cluster.advertise) +
         "\nno_advertise: true\nping_interval: \"2s\"\nroutes: [\n" + routes + "]\n" +
         TlsBlock(cluster.security) + "}\n";
}

}  // namespace quern::cluster
