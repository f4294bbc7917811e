#include "quern/support/watched_process.h"

#include <poll.h>
#include <signal.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <fstream>
#include <string>

namespace quern::support {
namespace {

constexpr int kPollEveryMs = 20;

// A process shows as a zombie as soon as its first thread has ended, while the others still hold
// its files (proc_pid_status(5)).
bool IsZombie(pid_t pid) {
  std::ifstream status("/proc/" + std::to_string(pid) + "/status");
  bool is_zombie = false;
  for (std::string line; std::getline(status, line);) {
    is_zombie |= line.starts_with("State:\tZ");
    if (line == "Threads:\t1") return is_zombie;
  }
  return false;
}

bool HasEndedById(pid_t pid) {
  siginfo_t child{};
  if (waitid(P_PID, static_cast<id_t>(pid), &child, WEXITED | WNOHANG | WNOWAIT) == 0) {
    return child.si_pid == pid;
  }
  return (kill(pid, 0) != 0 && errno == ESRCH) || IsZombie(pid);
}

}  // namespace

// A raw system call, because glibc 2.36 declares pidfd_open without C linkage.
WatchedProcess::WatchedProcess(pid_t pid)
    : pid_(pid),
      fd_(pid > 0 ? static_cast<int>(syscall(SYS_pidfd_open, pid, 0)) : -1),
      ended_(pid <= 0) {}

int WatchedProcess::PollTimeout(int wanted_ms) const {
  return fd() >= 0 ? wanted_ms : std::min(wanted_ms, kPollEveryMs);
}

bool WatchedProcess::HasEnded() {
  if (ended_) return true;
  pollfd end{fd(), POLLIN, 0};
  ended_ = fd() >= 0 ? poll(&end, 1, 0) > 0 : HasEndedById(pid_);
  return ended_;
}

bool WatchedProcess::AwaitEnd(std::chrono::nanoseconds patience) {
  using std::chrono::nanoseconds;
  const auto began = std::chrono::steady_clock::now();
  while (!HasEnded()) {
    const nanoseconds waited = std::chrono::steady_clock::now() - began;
    if (waited >= patience) return false;
    const auto left = std::min<nanoseconds>(patience - waited, std::chrono::hours(1));
    const auto ms = std::chrono::ceil<std::chrono::milliseconds>(left);
    pollfd end{fd(), POLLIN, 0};
    poll(&end, 1, PollTimeout(static_cast<int>(ms.count())));
  }
  return true;
}

void WatchedProcess::Signal(int number) {
  if (fd() >= 0 && syscall(SYS_pidfd_send_signal, fd(), number, nullptr, 0) == 0) return;
  if (!HasEnded()) kill(pid_, number);
}

void WatchedProcess::Terminate(std::chrono::nanoseconds grace) {
  Signal(SIGTERM);
  if (!AwaitEnd(grace)) Signal(SIGKILL);
}

std::optional<ProcessEnd> WatchedProcess::Ending() {
  siginfo_t child{};
  waitid(P_PID, static_cast<id_t>(pid_), &child, WEXITED | WNOHANG | WNOWAIT);
  if (child.si_pid == 0) return std::nullopt;
  return ProcessEnd{.by_signal = child.si_code != CLD_EXITED, .number = child.si_status};
}

}  // namespace quern::support
