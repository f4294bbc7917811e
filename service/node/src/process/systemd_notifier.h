// Reports the state of a node to systemd, for units of Type=notify. Each report is a datagram to the socket
// that NOTIFY_SOCKET names (sd_notify(3), sd_watchdog_enabled(3)). Without that variable, all methods do
// nothing.
//
// Open() comes first. All other methods are thread-safe, and block for a second at most.

#ifndef QUERN_NODE_SRC_PROCESS_SYSTEMD_NOTIFIER_H_
#define QUERN_NODE_SRC_PROCESS_SYSTEMD_NOTIFIER_H_

#include <atomic>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "process/alarm.h"
#include "quern/runtime/logger.h"
#include "quern/support/fd.h"

namespace quern::internal {

class SystemdNotifier {
 public:
  struct Health {
    bool alive = true;
    std::string status;  // one line for `systemctl status`
  };

  SystemdNotifier() = default;
  // Restores the variables unless Ready() was called, so that another attempt to start finds them.
  ~SystemdNotifier();

  // Reads systemd's variables and removes them from the environment, so that neither child processes nor
  // further nodes of this process report. The logger must outlive this object.
  void Open(Logger& logger);

  void SetStatus(std::string_view status);

  // Reports READY=1. From then on it calls `health` on a thread of its own: it reports a changed status,
  // and feeds the watchdog while the node is alive.
  void Ready(std::function<Health()> health);

  // Reports STOPPING=1, and asks systemd to wait for `timeout`. The status is left to SetStatus().
  void Stopping(Duration timeout);

  // Ends the calls of `health`. Blocks the thread until a running one has returned.
  void EndWatch() { alarm_.Close(); }

 private:
  // Returns false if systemd has not taken the message.
  bool Send(const std::string& message);
  void Watch();

  Logger* logger_ = nullptr;
  std::vector<std::pair<const char*, std::string>> taken_;  // variables with their values
  std::string address_;                                     // empty: no systemd
  support::Fd socket_;
  Duration watchdog_ = Duration::zero();  // zero: systemd expects no sign of life
  std::function<Health()> health_;
  std::atomic<bool> stopping_{false};
  std::atomic<bool> warned_{false};

  // Used by Watch() only.
  std::string status_;
  bool ready_sent_ = false;
  Time next_feed_ = Time::min();

  Alarm alarm_{"quern-systemd"};
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_PROCESS_SYSTEMD_NOTIFIER_H_
