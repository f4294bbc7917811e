// A WatchedProcess tells when a process has ended, whether or not it is a child of this one. It
// uses a pidfd. Where there is none, as under valgrind 3.19, before Linux 5.3 or at the limit on
// file descriptors, it polls the state of the process instead.
//
//   pollfd fds[] = {{stop, POLLIN, 0}, {process.fd(), POLLIN, 0}};
//   poll(fds, 2, process.PollTimeout(1000));
//   if (process.HasEnded()) ..
//
// For a single thread.

#ifndef QUERN_CLUSTER_SRC_WATCHED_PROCESS_H_
#define QUERN_CLUSTER_SRC_WATCHED_PROCESS_H_

#include <sys/types.h>

#include "quern/runtime/clock.h"
#include "unique_fd.h"

namespace quern::cluster {

class WatchedProcess {
 public:
  // A `pid` of 0 or less names no process, which counts as ended.
  explicit WatchedProcess(pid_t pid = 0);

  // Returns a descriptor that becomes readable at the end of the process, or -1.
  int fd() const { return fd_.get(); }

  // Returns how long a poll() of fd() may wait before HasEnded() has to be called.
  int PollTimeout(int wanted_ms) const;

  // Returns true also for a zombie. Never blocks, and does not reap the process.
  bool HasEnded();

  // Waits until the process has ended, also if signals interrupt the wait. Returns false after
  // `patience`.
  bool AwaitEnd(Duration patience);

  // Sends a signal, unless the process has ended and its id may belong to another one.
  void Signal(int number);

 private:
  pid_t pid_;
  UniqueFd fd_;
  bool ended_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_WATCHED_PROCESS_H_
