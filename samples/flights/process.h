// The launcher's child processes, and the signals that end the launcher itself.

#ifndef QUERN_SAMPLES_FLIGHTS_PROCESS_H_
#define QUERN_SAMPLES_FLIGHTS_PROCESS_H_

#include <sys/types.h>

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "quern/runtime/status.h"

namespace flights {

// A child process that writes its output to a file. The destructor kills it, and so does the kernel
// if the thread that started it ends first. Owner only.
class Process {
 public:
  struct Launch {
    std::vector<std::string> command;  // the path of the program, and its arguments
    // "QUERN_NAME=VALUE". If there are any, the child inherits no other variable of Quern.
    std::vector<std::string> settings = {};
    std::string output_path;
  };

  static quern::StatusOr<std::unique_ptr<Process>> Start(Launch launch);
  ~Process();
  Process(const Process&) = delete;
  Process& operator=(const Process&) = delete;

  void Signal(int signal) const;

  // Return "exit 0", "signal 9" and so on. Wait() blocks the thread until the process has ended.
  std::optional<std::string> Ending() const;
  std::string Wait() const;

  // Returns the rest of the last line of output that begins with `prefix`.
  std::optional<std::string> LastLine(std::string_view prefix = "") const;

 private:
  Process(pid_t pid, std::string output_path) : pid_(pid), output_path_(std::move(output_path)) {}

  const pid_t pid_;  // only the destructor reaps the child, so no other process can get its id
  const std::string output_path_;
};

// Turns Ctrl-C, SIGTERM and SIGHUP into a request to stop. A second one ends the process at once.
void CatchInterrupts();

// Returns true as soon as there has been a request, or false after `timeout`. Blocks the thread.
bool WaitForInterrupt(std::chrono::milliseconds timeout);

}  // namespace flights

#endif  // QUERN_SAMPLES_FLIGHTS_PROCESS_H_
