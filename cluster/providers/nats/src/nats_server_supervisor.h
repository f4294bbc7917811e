// The thread behind a NatsServer. It starts the child process, reads its log, and restarts it when
// it dies or hangs.

#ifndef QUERN_CLUSTER_SRC_NATS_SERVER_SUPERVISOR_H_
#define QUERN_CLUSTER_SRC_NATS_SERVER_SUPERVISOR_H_

#include <atomic>
#include <deque>
#include <memory>
#include <string>
#include <thread>

#include <absl/synchronization/notification.h>

#include "data_folder.h"
#include "quern/cluster/nats_server.h"
#include "quern/support/subprocess.h"
#include "server_probe.h"

namespace quern::cluster {

class NatsServer::Supervisor {
 public:
  Supervisor(NatsServerOptions options, std::string program, uint16_t port, DataFolder folder);
  ~Supervisor() { Stop(); }

  // Waits for the first start and returns its result. Blocks the thread.
  Status WaitUntilReady();

  // Ends the child and the thread. Blocks the thread. Idempotent.
  void Stop();

  void Reload() { reload_ = true; }

  const std::string& host() const { return host_; }
  const std::string& token() const { return options_.token; }
  uint16_t port() const { return port_; }
  int pid() const { return pid_; }
  int restarts() const { return restarts_; }

 private:
  enum class Wait : uint8_t { kReady, kDied, kStop, kTimeout };

  // Which settings are passed in a configuration file. Older servers do not know all of them.
  enum class Configuration : uint8_t { kNone, kCapacity, kCapacityAndSync };

  void Run();
  // Supervises the child until Stop() is called or the restarts are used up.
  void Serve();
  // Waits until the running child ends, or ends it if it does not work. Returns false if Stop() was
  // called.
  bool AwaitDeath(std::string* how);
  // Returns true if the disk has space, and logs when it has become full.
  bool HasRoom();
  // Waits for free disk space. Returns false if Stop() was called.
  bool AwaitRoom();
  // Starts the child again. Returns false if the attempt failed and may be repeated.
  bool Restarted();

  Status StartOne();
  Status StartConfigured();
  // Writes the configuration to memory, so that a full disk cannot prevent a restart.
  StatusOr<support::Fd> WriteConfiguration();

  // Waits until `deadline`, a signal to stop, or the child's end, and reads the child's log and the
  // probe's answers meanwhile. If `until_ready`, also returns when the server reports that it is
  // ready.
  Wait WaitFor(Time deadline, bool until_ready);
  // Reads the log. Returns true if the server reported that it is ready.
  bool TakeLines();
  // Asks the child to end, kills it if it does not, and returns how it ended.
  std::string EndChild();
  std::string Reap();
  void Tell(NatsServerEvent::Kind kind, const std::string& detail);

  const NatsServerOptions options_;
  const ServerRole role_ = options_.cluster ? ServerRole::kClustered : ServerRole::kSingle;
  const std::string program_;
  const std::string host_;
  const uint16_t port_;
  const support::Fd stop_;
  std::atomic<int> pid_{0};
  std::atomic<int> restarts_{0};
  std::atomic<bool> reload_{false};
  absl::Notification ready_;
  Status start_status_;

  // Used by the thread only.
  DataFolder folder_;
  Configuration configuration_;
  uint64_t capacity_ = 0;  // in bytes
  std::unique_ptr<support::Subprocess> child_;
  std::unique_ptr<ServerProbe> probe_;
  std::deque<std::string> lines_;
  bool write_failed_ = false;  // the server refuses writes until it is restarted
  bool was_full_ = false;      // at the last call of HasRoom()

  std::thread thread_;  // last: the thread uses all members above
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NATS_SERVER_SUPERVISOR_H_
