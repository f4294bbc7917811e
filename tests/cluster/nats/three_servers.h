// The three servers of NatsMembers in this process, secured by a key. They need a current nats-server,
// which `./dev faults` has.

#ifndef QUERN_TESTS_CLUSTER_NATS_THREE_SERVERS_H_
#define QUERN_TESTS_CLUSTER_NATS_THREE_SERVERS_H_

#include <arpa/inet.h>
#include <sys/socket.h>

#include <array>
#include <fstream>
#include <memory>
#include <set>
#include <string>

#include <gtest/gtest.h>

#include "../../runtime/temp_folder.h"
#include "free_port.h"
#include "members/member_checks.h"
#include "quern/cluster/nats_members.h"
#include "quern/cluster/nats_server.h"
#include "quern/remoting/security.h"
#include "quern/support/fd.h"

namespace quern::cluster {

// Returns "n0=127.0.0.1:PORT,n1=..,n2=..", with ports that are free, as are their successors.
inline std::string ListOfFreePorts() {
  std::set<uint16_t> ports;
  while (ports.size() < NatsMembers::kCount) {
    const uint16_t odd = FindFreePort(EphemeralRange(), SystemRandom()).value();
    const support::Fd attempt(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    sockaddr_in even{};
    even.sin_family = AF_INET;
    even.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    even.sin_port = htons(odd - 1);
    if (odd % 2 == 1 && bind(attempt.get(), reinterpret_cast<sockaddr*>(&even), sizeof even) == 0) {
      ports.insert(odd - 1);
    }
  }
  std::string list;
  for (int node = 0; const uint16_t port : ports) {
    list += "n" + std::to_string(node++) + "=127.0.0.1:" + std::to_string(port) + ",";
  }
  return list;
}

class ThreeServers {
 public:
  static bool AreAvailable() {
    const StatusOr<std::string> program = NatsServer::Program();
    return program.ok() && CheckProgram(*program, /*allows_old_server=*/true).ok();
  }

  ThreeServers() {
    std::ofstream(folder_.path() + "/keys") << remoting::NewKey().value() << "\n";
    client_ = Open("client");
    for (size_t i = 0; i < servers_.size(); ++i) Start(i);
  }

  void Start(size_t i) { servers_[i] = Open("n" + std::to_string(i)); }
  void Stop(size_t i) { servers_[i].reset(); }

  // A server that is killed is restarted by its supervisor.
  void Signal(size_t i, int signal) const {
    const int pid = servers_[i]->pid();
    ASSERT_GT(pid, 0);
    kill(pid, signal);
  }

  // Connects to any of the servers.
  std::unique_ptr<NatsControlPlane> Connect() const {
    return NatsControlPlane::Connect({.url = client_->url(),
                                      .cluster = "c",
                                      .replicas = NatsMembers::kCount,
                                      .connect_timeout = std::chrono::minutes(2),
                                      .logger = &NullLogger(),
                                      .security = client_->security()})
        .value();
  }

 private:
  std::unique_ptr<NatsMembers> Open(const std::string& node) const {
    return NatsMembers::Start({.cluster = "c",
                               .members = list_,
                               .node = node,
                               .data = folder_.path() + "/" + node,
                               .key_file = folder_.path() + "/keys",
                               .logger = &NullLogger(),
                               .allow_old_server = true})
        .value();
  }

  const TempFolder folder_;
  const std::string list_ = ListOfFreePorts();
  std::unique_ptr<NatsMembers> client_;
  std::array<std::unique_ptr<NatsMembers>, NatsMembers::kCount> servers_;
};

}  // namespace quern::cluster

#endif  // QUERN_TESTS_CLUSTER_NATS_THREE_SERVERS_H_
