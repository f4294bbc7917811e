// One nats-server shared by all processes of this machine that name the same data folder. A cluster
// can be developed and tried out with it, without an administered broker.
//
//   auto server = LocalNatsServer::Start({.data_folder = "/var/tmp/shop"});
//   if (!server.ok()) return server.status();
//   auto plane = NatsControlPlane::Connect({.url = (*server)->url(), .cluster = "shop"});
//
// The first process starts the server, and others find it. The server outlives each of them, ends
// when the last one stops using it, and keeps its data. If it dies, hangs, or refuses writes
// because its disk was full, one of the processes restarts it with the same port and data. If all
// its processes were killed, the server runs until the next one that uses it has stopped; `kill
// $(cat FOLDER/nats-server.pid)` ends it by hand. Its log is FOLDER/nats-server.log.
//
// It listens on loopback, and demands a token that only this user can read in the folder. With
// nats-server 2.15.2 or later, acknowledged writes survive a power failure.
//
// Runs options.program, or else the program named by QUERN_NATS_SERVER, or else nats-server from
// PATH.
//
// Thread-safe. Each object has one thread, which supervises the server.

#ifndef QUERN_CLUSTER_LOCAL_NATS_SERVER_H_
#define QUERN_CLUSTER_LOCAL_NATS_SERVER_H_

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>

#include "quern/runtime/clock.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/status.h"

namespace quern::cluster {

struct LocalNatsServerOptions {
  std::string data_folder;  // created if missing, never deleted
  std::string program = {};
  Duration start_timeout = std::chrono::seconds(15);
  Logger* logger = &NullLogger();
  // As in NatsServerOptions.
  Duration hang_timeout = std::chrono::seconds(10);
};

class LocalNatsServer {
 public:
  // Returns when the server is ready. Blocks the thread. Fails as NatsServer::Start().
  static StatusOr<std::unique_ptr<LocalNatsServer>> Start(LocalNatsServerOptions options);

  // Calls Stop(). In a forked child it does nothing, because the server belongs to the parent.
  ~LocalNatsServer();
  LocalNatsServer(const LocalNatsServer&) = delete;
  LocalNatsServer& operator=(const LocalNatsServer&) = delete;

  // Stops using the server. If no other process uses it, ends the server and waits for that. Blocks
  // the thread. Idempotent.
  void Stop();

  std::string url() const;  // "nats://TOKEN@127.0.0.1:21042"
  uint16_t port() const;
  int pid() const;  // of the server; 0 while it does not run

 private:
  class Share;

  explicit LocalNatsServer(std::unique_ptr<Share> share);

  std::unique_ptr<Share> share_;
  const int process_;  // the process that created this object
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_LOCAL_NATS_SERVER_H_
