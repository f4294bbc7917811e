// Checks over one connection whether the JetStream of a nats-server on this machine still answers.
//
// A hanging server keeps its connections and may even answer pings, so the probe sends a request to
// JetStream. The supervisor polls fd() and calls Ask() at regular intervals.
//
// For a single thread. Only the constructor blocks, to look up the host.

#ifndef QUERN_CLUSTER_SRC_SERVER_PROBE_H_
#define QUERN_CLUSTER_SRC_SERVER_PROBE_H_

#include <sys/socket.h>

#include <cstdint>
#include <string>
#include <string_view>

#include "unique_fd.h"

namespace quern::cluster {

// After this many unanswered requests a server counts as hanging. Requests are counted instead of
// time, because a paused process sends none, so its pause does not count against the server.
inline constexpr int kUnansweredMax = 5;

// Part of the log line in which a server from 2.14 on reports that it refuses all writes because
// one has failed.
inline constexpr const char* kWriteFailed = "ritical write error";

// Part of the log line of a server that has switched JetStream off, because its disk is full.
inline constexpr const char* kJetStreamDisabled = "will be DISABLED";

class ServerProbe {
 public:
  // The sign of life. A greeting needs no login, and does not depend on other servers.
  enum class Sign : uint8_t { kJetStream, kGreeting };

  ServerProbe(const std::string& host, uint16_t port, Sign sign);

  // Sends a request. Connects first if necessary.
  void Ask();

  // Reads what has arrived.
  void Read();

  int fd() const { return connection_.get(); }  // readable: call Read(); -1 if disconnected

  // Returns the number of requests since the last answer.
  int unanswered() const { return unanswered_; }

 private:
  void Connect();
  void Disconnect();
  void Send(std::string_view text);
  void Take(std::string_view line);

  const Sign sign_;
  sockaddr_storage address_{};
  socklen_t address_bytes_ = 0;  // 0: the host is unknown
  UniqueFd connection_;
  std::string received_;  // the beginning of an incomplete line
  bool greeted_ = false;
  bool in_reply_ = false;  // the next line is the payload of a reply
  int unanswered_ = 0;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_SERVER_PROBE_H_
