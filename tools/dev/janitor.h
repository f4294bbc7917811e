// The janitor owns the temporary folder of a cluster. It is also a process that waits for the end
// of this one, so that even after SIGKILL it can kill the nodes' process groups and remove the
// folder. The kernel's parent-death signal alone would miss the children of a wrapper script.
//
//   auto janitor = Janitor::Start();
//   (*janitor)->Watch(process_group);
//
// For one thread.

#ifndef QUERN_TOOLS_DEV_JANITOR_H_
#define QUERN_TOOLS_DEV_JANITOR_H_

#include <sys/types.h>

#include <memory>
#include <string>

#include "quern/runtime/status.h"
#include "quern/support/fd.h"

namespace quern::tools::dev {

class Janitor {
 public:
  // Creates a folder in TMPDIR that only this user can enter, and forks. Call it before any other
  // thread exists. Fails with the system's error.
  static StatusOr<std::unique_ptr<Janitor>> Start();

  // Removes the folder and ends the janitor's process.
  ~Janitor();
  Janitor(const Janitor&) = delete;
  Janitor& operator=(const Janitor&) = delete;

  // Add a process group to those that are killed if this process dies, and remove it again.
  void Watch(pid_t group) { Send(group); }
  void Forget(pid_t group) { Send(-group); }

  const std::string& folder() const { return folder_; }  // an absolute path

 private:
  explicit Janitor(std::string folder) : folder_(std::move(folder)) {}

  void Send(pid_t message);

  const std::string folder_;
  support::Fd channel_;
  pid_t pid_ = 0;
};

}  // namespace quern::tools::dev

#endif  // QUERN_TOOLS_DEV_JANITOR_H_
