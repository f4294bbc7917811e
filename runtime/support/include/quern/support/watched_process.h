// A WatchedProcess tells when a process has ended, whether or not it is a child of this one. It
// uses a pidfd. Where there is none, as under valgrind 3.19, before Linux 5.3 or at the limit on
// file descriptors, it polls the state of the process instead.
//
//   pollfd fds[] = {{stop, POLLIN, 0}, {process.fd(), POLLIN, 0}};
//   poll(fds, 2, process.PollTimeout(1000));
//   if (process.HasEnded()) ..
//
// For a single thread.

#ifndef QUERN_SUPPORT_WATCHED_PROCESS_H_
#define QUERN_SUPPORT_WATCHED_PROCESS_H_

#include <sys/types.h>

#include <chrono>
#include <optional>
#include <string>

#include "quern/support/fd.h"

namespace quern::support {

struct ProcessEnd {
  bool by_signal = false;
  int number = 0;  // of the signal, or the exit code

  // Returns "exit 1" or "signal 9".
  std::string ToString() const {
    return (by_signal ? "signal " : "exit ") + std::to_string(number);
  }
};

class WatchedProcess {
 public:
  // A `pid` of 0 or less names no process, which counts as ended.
  explicit WatchedProcess(pid_t pid = 0);

  pid_t pid() const { return pid_; }

  // Returns a descriptor that becomes readable at the end of the process, or -1.
  int fd() const { return fd_.get(); }

  // Returns how long a poll() of fd() may wait before HasEnded() has to be called.
  int PollTimeout(int wanted_ms) const;

  // Returns true also for a zombie. Never blocks, and does not reap the process.
  bool HasEnded();

  // Waits until the process has ended, also if signals interrupt the wait. Returns false after
  // `patience`.
  bool AwaitEnd(std::chrono::nanoseconds patience);

  // Sends a signal, unless the process has ended and its id may belong to another one.
  void Signal(int number);

  // Sends SIGTERM, and SIGKILL if the process has not ended after `grace`. Blocks the thread.
  void Terminate(std::chrono::nanoseconds grace);

  // Returns how the process has ended, if it is a child that was not reaped yet. Never blocks.
  std::optional<ProcessEnd> Ending();

 protected:
  void NoteEnd() { ended_ = true; }

 private:
  pid_t pid_;
  Fd fd_;
  bool ended_;
};

}  // namespace quern::support

#endif  // QUERN_SUPPORT_WATCHED_PROCESS_H_
