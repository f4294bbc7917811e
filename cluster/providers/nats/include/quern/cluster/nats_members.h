// A JetStream cluster that three nodes run themselves, so that a cluster survives the loss of any
// one machine without an administered broker. Each of the three supervises one nats-server as
// NatsServer does. Further nodes only connect.
//
//   auto members = NatsMembers::Start({.cluster = "shop",
//                                      .members = "web-1,web-2,web-3",
//                                      .node = "web-1",
//                                      .data = "/var/lib/shop",
//                                      .key_file = "shop.keys"});
//   if (!members.ok()) return members.status();
//   auto plane = NatsControlPlane::Connect({.url = (*members)->url(),
//                                           .cluster = "shop",
//                                           .replicas = NatsMembers::kCount,
//                                           .security = (*members)->security()});
//
// With a key file, the servers accept only TLS with a certificate, from each other and from clients.
// Each key of the file yields a certificate authority, and each node issues its own certificate with
// the first key. These exist only in memory, and follow the file when it changes.
//
// Thread-safe. Each object has up to four threads: one supervises, two check the server, one reads the key file.

#ifndef QUERN_CLUSTER_NATS_MEMBERS_H_
#define QUERN_CLUSTER_NATS_MEMBERS_H_

#include <cstdint>
#include <memory>
#include <string>

#include "quern/cluster/nats_control_plane.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/status.h"

namespace quern::cluster {

struct NatsMembersOptions {
  std::string cluster;
  // Three times "[NODE=]HOST[:PORT]", separated by commas. Without NODE, the node is named like its
  // host. A server takes clients on PORT (default: 7100) and the other servers on PORT + 1.
  std::string members;
  std::string node;       // the name of this node. It runs a server if `members` has that name
  std::string data = {};  // the folder of that server; created if missing, never deleted
  // The cluster's keys, as `quern keys` writes them. The servers need them, or `insecure`.
  std::string key_file = {};
  bool insecure = false;
  // The address on which the server listens, such as 0.0.0.0 behind NAT. Empty: its HOST.
  std::string listen_host = {};
  std::string program = {};  // as in NatsServerOptions
  Logger* logger = nullptr;  // null: warnings and errors to standard error
  // Also runs a nats-server from 2.12 to 2.15.1, which can lose acknowledged writes in a power failure.
  bool allow_old_server = false;
};

class NatsMembers {
 public:
  static constexpr int kCount = 3;
  static constexpr uint16_t kDefaultPort = 7100;

  // Compares the options with the servers that run already, and starts the server of this node, if it
  // has one. Does not wait for the others. Blocks the thread. The error message begins with the name
  // of the option at fault and a colon, and says how to fix the problem.
  //   INVALID_ARGUMENT     An option or the key file is invalid, or the data folder is not named.
  //   FAILED_PRECONDITION  The nats-server is older than 2.12, a key is needed, a running server has
  //                        another list of members, or the data folder is that of another server.
  //   PERMISSION_DENIED    A running server has other keys.
  //   Other codes          As NatsServer::Start().
  static StatusOr<std::unique_ptr<NatsMembers>> Start(NatsMembersOptions options);

  // Checks the option `members` alone.
  //   INVALID_ARGUMENT  As from Start().
  static Status CheckList(const std::string& members);

  // Stops the server of this node. In a forked child it does nothing.
  ~NatsMembers();
  NatsMembers(const NatsMembers&) = delete;
  NatsMembers& operator=(const NatsMembers&) = delete;

  // Return the options for connections to the servers. The files exist as long as this object.
  std::string url() const;
  NatsSecurity security() const;

  bool has_server() const;  // this node is one of the three
  int pid() const;          // of its server; 0 while it does not run

  // Waits until the server of this node has a current copy of all data. Until then no other server may
  // stop, or lose its disk. Returns at once on a node without a server. Blocks the thread.
  //   DEADLINE_EXCEEDED  The copy is not current after `timeout`.
  //   UNAVAILABLE        The server has not answered for five seconds.
  Status AwaitCopy(Duration timeout) const;

  // Returns OK if the server of this node is in contact with a leader, or the node has no server. Never waits.
  //   UNAVAILABLE  It has had no contact for five seconds, as in a network partition.
  Status CheckContact() const;

  // Asks each server, and returns why JetStream does not answer: an error as from Start(), or
  // UNAVAILABLE, which names the servers that are missing. Blocks the thread.
  Status Diagnose() const;

 private:
  class Impl;

  explicit NatsMembers(std::unique_ptr<Impl> impl);

  std::unique_ptr<Impl> impl_;
  const int process_;  // the process that created this object
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_NATS_MEMBERS_H_
