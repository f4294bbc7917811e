// A nats-server with JetStream as a supervised child process, so that a first cluster needs no
// administered broker.
//
//   auto server = NatsServer::Start({.data_folder = "/tmp/demo/us-west"});
//   if (!server.ok()) return server.status();
//   auto plane = NatsControlPlane::Connect({.url = (*server)->url(), .cluster = "us-west"});
//
// The server listens on loopback, on a free port outside the range that the kernel uses for
// outgoing connections, because a client that dials a dead port in that range may connect to
// itself. Only if that range covers all ports is one of them used. The server never outlives this
// process, however the process ends.
//
// It is restarted on the same data, up to restarts_max times in a row, when it
//   - dies,
//   - hangs: JetStream has not answered for hang_timeout (the server is killed first), or
//   - refuses writes because its disk was full, as soon as there is space again.
//
// Clients must show a token, which url() contains, so keep that off command lines. Unless the options
// give one, it is generated once and kept in the file nats-server.token of the data folder. Other
// processes of the user can name that file as their credentials_file.
//
// A data folder serves one server at a time. A second Start() on it fails, also from another
// process. A nats-server that was started by other means is not detected.
//
// An acknowledged write always survives the death of the server. To survive a power failure or a
// kernel crash it needs nats-server 2.15.2 or later. From 2.10 on every write is synced first, but
// servers before 2.15.2 can lose records, because they compact blocks without a sync
// (docs/operate/nats.md). Debian's 2.9.10 always syncs every two minutes. Syncing makes saves much
// slower (bench/saves/RESULTS.md). `sync_always = false` switches it off.
//
// Runs options.program, or else the program named by QUERN_NATS_SERVER, or else nats-server from
// PATH.
//
// Thread-safe. Each object has one supervising thread.

#ifndef QUERN_CLUSTER_NATS_SERVER_H_
#define QUERN_CLUSTER_NATS_SERVER_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "quern/cluster/nats_control_plane.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/status.h"

namespace quern::cluster {

struct NatsServerEvent {
  enum class Kind : uint8_t {
    kDied,       // or hung and was killed; a restart follows
    kRestarted,  // it serves again
    kGaveUp,     // it died and is not started again
  };
  Kind kind = Kind::kDied;
  std::string detail;  // one line
  int restarts = 0;    // so far
};

// Makes a server one of a cluster; NatsMembers (nats_members.h) fills it in. The server then takes
// the other servers on the port after its own, and counts as hanging only if it does not greet new
// connections, because its JetStream also depends on the others.
struct NatsServerCluster {
  std::string name;
  std::string host;                      // on which it listens
  std::string advertise;                 // "host:port" that the other servers dial
  std::vector<std::string> routes = {};  // those of all servers, this one included
  NatsSecurity security = {};            // with a certificate, clients and servers need one as well
  std::vector<int> descriptors = {};     // that it inherits, for files below /proc/self/fd
  std::string system_password =
      {};  // of the user "system" of the system account; empty: no such user
};

struct NatsServerOptions {
  std::string data_folder;  // created if missing, never deleted
  uint16_t port = 0;        // 0: any free port
  std::string name = {};    // shown in the server's own log
  std::string program = {};
  int restarts_max = 3;
  Duration start_timeout = std::chrono::seconds(15);
  Logger* logger = nullptr;  // null: warnings and errors to standard error
  // Called on the supervising thread; must not call Stop() or destroy the server.
  std::function<void(const NatsServerEvent&)> on_event = nullptr;
  // A server that has not answered for this long is killed and restarted. Time in which this
  // process is paused does not count.
  Duration hang_timeout = std::chrono::seconds(10);
  // False trades safety for speed: a power failure may lose the writes of the last two minutes.
  bool sync_always = true;
  // After serving for this long, the server has all of restarts_max available again.
  Duration restarts_forgotten_after = std::chrono::minutes(10);
  std::optional<NatsServerCluster> cluster = std::nullopt;
  // Letters and digits that clients must show, as NatsServer::NewToken() returns them. Empty: that of the
  // data folder. The servers of a `cluster` need a common one, or certificates.
  std::string token = {};
  // Generates no token, so that every user of the machine can read and change the data through the port.
  bool insecure = false;
};

class NatsServer {
 public:
  // Returns when the server is ready. Blocks the thread. The error message is one line that says
  // how to fix the problem.
  //   INVALID_ARGUMENT    The token has another character than letters and digits, or a cluster
  //                       would be open to all.
  //   NOT_FOUND           The program does not exist.
  //   ALREADY_EXISTS      The port is taken, or another server uses the data folder.
  //   RESOURCE_EXHAUSTED  The disk of the data folder is full.
  //   PERMISSION_DENIED   The data folder cannot be created or written to.
  //   DEADLINE_EXCEEDED   The server was not ready in time.
  //   UNAVAILABLE         The server ended for another reason.
  static StatusOr<std::unique_ptr<NatsServer>> Start(NatsServerOptions options);

  // Calls Stop(). In a forked child it does nothing, because the server belongs to the parent.
  ~NatsServer();
  NatsServer(const NatsServer&) = delete;
  NatsServer& operator=(const NatsServer&) = delete;

  // Asks the server to end, kills it if it does not, and waits for its end. Blocks the thread.
  // Idempotent.
  void Stop();

  // Makes the server read its certificates again, within a fifth of hang_timeout.
  void Reload();

  std::string url() const;  // "nats://TOKEN@127.0.0.1:21042"
  uint16_t port() const;
  int pid() const;       // 0 while it is not running
  int restarts() const;  // so far

  // Returns the program that Start() would run. NOT_FOUND: the message says how to fix that.
  static StatusOr<std::string> Program(const std::string& program = {});

  // Returns 128 random bits for NatsServerOptions::token. Fails if the kernel gives none.
  static StatusOr<std::string> NewToken();

 private:
  class Supervisor;

  explicit NatsServer(std::unique_ptr<Supervisor> supervisor);

  std::unique_ptr<Supervisor> supervisor_;
  const int process_;  // the process that created this object
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_NATS_SERVER_H_
