// A child process whose output is read line by line. The kernel kills it when the thread that
// started it ends. For a single thread.

#ifndef QUERN_CLUSTER_SRC_CHILD_PROCESS_H_
#define QUERN_CLUSTER_SRC_CHILD_PROCESS_H_

#include <sys/types.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "quern/runtime/status.h"
#include "unique_fd.h"
#include "watched_process.h"

namespace quern::cluster {

class ChildProcess {
 public:
  // Starts the program at path `arguments[0]`. Its standard input is empty, and its standard output
  // and error can be read here. It inherits the descriptors in `inherited`, all above 2, under the
  // same numbers, and no others. Errors carry the reason of exec.
  static StatusOr<std::unique_ptr<ChildProcess>> Spawn(const std::vector<std::string>& arguments,
                                                       const std::vector<int>& inherited = {});

  // Kills the child and waits for its end.
  ~ChildProcess();
  ChildProcess(const ChildProcess&) = delete;
  ChildProcess& operator=(const ChildProcess&) = delete;

  pid_t pid() const { return pid_; }
  int output_fd() const { return output_.get(); }  // readable: call ReadLines; -1 after its end
  WatchedProcess& process() { return process_; }   // when it has ended, call Reap

  // Returns the complete lines that have arrived. Never blocks.
  std::vector<std::string> ReadLines();

  // Returns how the child ended: "exit 1" or "signal 9". Blocks until then.
  std::string Reap();

 private:
  ChildProcess(pid_t pid, UniqueFd output) : pid_(pid), output_(std::move(output)), process_(pid) {}

  const pid_t pid_;
  UniqueFd output_;
  WatchedProcess process_;
  std::string partial_line_;
  std::string ended_;  // the result of Reap()
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_CHILD_PROCESS_H_
