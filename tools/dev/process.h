// A child process in a process group of its own, whose output is read line by line. Signals go to
// the whole group, and the group ends with its leader.
//
// For the main thread, because the kernel kills the child when the thread that started it ends.

#ifndef QUERN_TOOLS_DEV_PROCESS_H_
#define QUERN_TOOLS_DEV_PROCESS_H_

#include <sys/types.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "quern/runtime/status.h"
#include "quern/support/subprocess.h"
#include "tools/dev/janitor.h"
#include "tools/dev/setting.h"

namespace quern::tools::dev {

class Process {
 public:
  // Starts `command`, whose first word is looked for in PATH unless it has a slash. Its input is
  // empty. Fails with the system's error. `janitor` must outlive the process.
  static StatusOr<std::unique_ptr<Process>> Start(const std::vector<std::string>& command,
                                                  const Setting& setting, Janitor& janitor);

  // Kills the group, and waits for the end of the process.
  ~Process();
  Process(const Process&) = delete;
  Process& operator=(const Process&) = delete;

  void Signal(int signal);

  // Returns some of the lines that have arrived. Never blocks. After Ending() has returned a value,
  // it returns all that are left, even an incomplete one.
  std::vector<std::string> ReadLines() { return child_->ReadLines(); }

  // Returns "exit code 1" or "signal 9 (Killed)" if the process has ended. Never blocks.
  std::optional<std::string> Ending();

  // Returns true if a signal has stopped the process.
  bool is_paused() const;

  pid_t pid() const { return child_->pid(); }
  int output_fd() const { return child_->output_fd(); }  // -1 after the end of the output

 private:
  Process(std::unique_ptr<support::Subprocess> child, Janitor& janitor);

  const std::unique_ptr<support::Subprocess> child_;
  Janitor& janitor_;
};

// Returns the error for a program that exec has refused with `error`.
Status CannotRun(const std::string& program, int error);

}  // namespace quern::tools::dev

#endif  // QUERN_TOOLS_DEV_PROCESS_H_
