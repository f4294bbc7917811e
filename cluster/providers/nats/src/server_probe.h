// The health rules for a nats-server on this machine, which NatsServer and LocalNatsServer share. A
// ServerProbe finds out over one connection whether the server still answers.
//
// A hanging server keeps its connections and may even answer pings, so the probe sends a request to
// JetStream. The supervisor polls fd() and calls Ask() once per interval().
//
// For a single thread. Only the constructor blocks, to look up the host.

#ifndef QUERN_CLUSTER_SRC_SERVER_PROBE_H_
#define QUERN_CLUSTER_SRC_SERVER_PROBE_H_

#include <sys/socket.h>

#include <cstdint>
#include <string>
#include <string_view>

#include "quern/runtime/clock.h"
#include "quern/support/fd.h"

namespace quern::cluster {

// After this many unanswered requests a server counts as hanging. Requests are counted instead of
// time, because a paused process sends none, so its pause does not count against the server.
inline constexpr int kUnansweredMax = 5;

// A server that has not ended this long after SIGTERM is killed.
inline constexpr Duration kServerStopTimeout = std::chrono::seconds(5);

// The role of a server. The JetStream of a clustered one depends on the others, so its sign of life is
// its greeting, which also needs no login.
enum class ServerRole : uint8_t { kSingle, kClustered };

// Returns true if this part of a server's log says that it serves.
bool SaysReady(std::string_view log, ServerRole role);

// Returns true if it says that the server refuses writes until it is restarted.
bool SaysWriteFailed(std::string_view log, ServerRole role);

class ServerProbe {
 public:
  // With a `hang_timeout` of zero or Duration::max(), the probe is disabled and sends nothing.
  ServerProbe(const std::string& host, uint16_t port, ServerRole role, Duration hang_timeout,
              const std::string& token);

  bool enabled() const {
    return hang_timeout_ > Duration::zero() && hang_timeout_ != Duration::max();
  }
  Duration interval() const {
    return enabled() ? hang_timeout_ / kUnansweredMax : Duration(std::chrono::seconds(1));
  }

  // Sends a request. Connects first if necessary.
  void Ask();

  // Reads what has arrived.
  void Read();

  int fd() const { return connection_.get(); }  // readable: call Read(); -1 if disconnected

  bool hangs() const { return unanswered_ >= kUnansweredMax; }

 private:
  void Connect();
  void Disconnect();
  void Send(std::string_view text);
  void Take(std::string_view line);

  const ServerRole role_;
  const Duration hang_timeout_;
  const std::string greeting_;
  sockaddr_storage address_{};
  socklen_t address_bytes_ = 0;  // 0: the host is unknown
  support::Fd connection_;
  std::string received_;  // the beginning of an incomplete line
  bool greeted_ = false;
  bool in_reply_ = false;  // the next line is the payload of a reply
  int unanswered_ = 0;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_SERVER_PROBE_H_
