// A nats-server with a configuration file that a test rewrites while it runs.

#ifndef QUERN_TESTS_CLUSTER_NATS_CONFIGURED_NATS_SERVER_H_
#define QUERN_TESTS_CLUSTER_NATS_CONFIGURED_NATS_SERVER_H_

#include <signal.h>

#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <utility>

#include "../nats_test_server.h"
#include "quern/cluster/nats_server.h"

namespace quern::cluster {

// The program that NatsServer starts is a script. It keeps the port and replaces all other options
// by a configuration file, because a server ignores its command line when it reloads the file.
// Without credentials the supervisor gets no answers from the server, so its hang timeout is long.
class ConfiguredNatsServer {
 public:
  explicit ConfiguredNatsServer(const std::string& configuration,
                                const std::string& named_program = {}) {
    Write(configuration);
    const auto program = NatsServer::Program(named_program);
    EXPECT_TRUE(program.ok()) << program.status();
    const std::string script = folder_.path() + "/nats-server";
    std::ofstream(script)
        << "#!/bin/sh\nwhile [ $# -gt 0 ]; do [ \"$1\" = -p ] && port=$2; shift; done\n"
        << "exec '" << program.value() << "' -a 127.0.0.1 -p $port -c '" << file() << "'\n";
    std::filesystem::permissions(script, std::filesystem::perms::owner_all);
    auto started = NatsServer::Start({.data_folder = folder_.path() + "/data",
                                      .program = script,
                                      .hang_timeout = std::chrono::hours(1),
                                      .insecure = true});
    EXPECT_TRUE(started.ok()) << started.status();
    if (started.ok()) server_ = *std::move(started);
  }

  // Changes the configuration. The server loads it soon afterwards.
  void Reconfigure(const std::string& configuration) {
    Write(configuration);
    kill(server_->pid(), SIGHUP);
  }

  NatsServer& server() { return *server_; }
  uint16_t port() const { return server_->port(); }

 private:
  std::string file() const { return folder_.path() + "/nats.conf"; }
  // Replaces the file in one step, because the server may be reading it.
  void Write(const std::string& configuration) {
    // A reload ignores the options of the command line, so the file has the name and the storage.
    std::ofstream(file() + ".new")
        << "server_name: quern\njetstream { store_dir: \"" << folder_.path() << "/data\" }\n"
        << configuration;
    std::filesystem::rename(file() + ".new", file());
  }

  const TempFolder folder_;
  std::unique_ptr<NatsServer> server_;
};

}  // namespace quern::cluster

#endif  // QUERN_TESTS_CLUSTER_NATS_CONFIGURED_NATS_SERVER_H_
