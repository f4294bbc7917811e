#include "process/systemd_notifier.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstdlib>
#include <system_error>

#include "options/shown_text.h"
#include "options/values.h"

namespace quern::internal {
namespace {

constexpr Duration kStatusEvery = std::chrono::seconds(1);
constexpr Duration kLookEveryMin = std::chrono::milliseconds(1);
// Covers the time between the end of a stop and that of the process.
constexpr Duration kExitTime = std::chrono::seconds(2);
// systemd drops a datagram beyond PIPE_BUF, and Printable() may make a text six times as long.
constexpr size_t kStatusBytesMax = 512;

std::string StatusLine(std::string_view status) {
  return "STATUS=" + Printable(status.substr(0, std::min(status.find('\n'), kStatusBytesMax)));
}

}  // namespace

SystemdNotifier::~SystemdNotifier() {
  EndWatch();
  if (health_ != nullptr) return;
  for (const auto& [name, value] : taken_) setenv(name, value.c_str(), /*replace=*/0);
}

void SystemdNotifier::Open(Logger& logger) {
  logger_ = &logger;
  const auto take = [this](const char* name) {
    const char* const value = getenv(name);
    if (value == nullptr) return std::string();
    taken_.emplace_back(name, value);
    unsetenv(name);
    return taken_.back().second;
  };
  const std::string address = take("NOTIFY_SOCKET");
  if (address.empty()) return;
  const int64_t microseconds = ParseInteger(take("WATCHDOG_USEC")).value_or(0);
  const std::string process = take("WATCHDOG_PID");
  if (microseconds > 0 && (process.empty() || ParseInteger(process) == getpid())) {
    watchdog_ = SaturatingMultiply(std::chrono::microseconds(1), microseconds);
  }
  if ((address[0] != '/' && address[0] != '@') || address.size() > sizeof(sockaddr_un::sun_path)) {
    logger.Log(LogLevel::kWarn, "systemd is not notified: NOTIFY_SOCKET is no Unix socket",
               {{"value", address}});
    return;
  }
  socket_ = support::Fd(socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  if (!socket_.valid()) {
    logger.Log(LogLevel::kWarn, "systemd is not notified",
               {{"why", std::generic_category().message(errno)}});
    return;
  }
  const timeval patience{.tv_sec = 1, .tv_usec = 0};
  setsockopt(socket_.get(), SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
  address_ = address;
}

// The socket is not connected, because systemd binds its own anew when it re-executes.
bool SystemdNotifier::Send(const std::string& message) {
  if (address_.empty()) return false;
  sockaddr_un to{.sun_family = AF_UNIX, .sun_path = {}};
  std::ranges::copy(address_, to.sun_path);
  if (address_[0] == '@') to.sun_path[0] = '\0';  // an abstract name, whose length must be exact
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + address_.size());
  while (sendto(socket_.get(), message.data(), message.size(), MSG_NOSIGNAL,
                reinterpret_cast<const sockaddr*>(&to), size) < 0) {
    const int error = errno;
    if (error == EINTR) continue;
    if (warned_.exchange(true)) return false;
    logger_->Log(LogLevel::kWarn, "cannot notify systemd",
                 {{"socket", address_}, {"why", std::generic_category().message(error)}});
    return false;
  }
  return true;
}

void SystemdNotifier::SetStatus(std::string_view status) { Send(StatusLine(status)); }

void SystemdNotifier::Ready(std::function<Health()> health) {
  if (address_.empty()) return;
  health_ = std::move(health);
  status_ = health_().status;
  ready_sent_ = Send("READY=1\n" + StatusLine(status_));
  if (const Status set = alarm_.Set(Duration::zero(), [this] { Watch(); }); !set.ok()) {
    logger_->Log(LogLevel::kError, "cannot feed the watchdog of systemd", {{"why", set}});
  }
}

// A node that is not alive is checked at short intervals, so that it can recover in time.
void SystemdNotifier::Watch() {
  if (!ready_sent_ && !stopping_) ready_sent_ = Send("READY=1");
  const Health health = health_();
  if (std::exchange(status_, health.status) != health.status && !stopping_) SetStatus(status_);
  Duration delay = kStatusEvery;
  if (watchdog_ > Duration::zero()) {
    const Time now = SystemClock().Now();
    if (health.alive && now >= next_feed_) {
      Send("WATCHDOG=1");
      next_feed_ = TimeAfter(now, watchdog_ / 2);
    }
    delay =
        std::clamp(health.alive ? next_feed_ - now : watchdog_ / 10, kLookEveryMin, kStatusEvery);
  }
  alarm_.Set(delay, [this] { Watch(); }).IgnoreError();  // its thread exists
}

void SystemdNotifier::Stopping(Duration timeout) {
  stopping_ = true;
  std::string message = "STOPPING=1";
  if (timeout < Duration::max() - kExitTime) {
    message += "\nEXTEND_TIMEOUT_USEC=" +
               std::to_string((timeout + kExitTime) / std::chrono::microseconds(1));
  }
  Send(message);
}

}  // namespace quern::internal
