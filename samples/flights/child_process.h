// A child process that never outlives its parent. It is killed when this object is destroyed, and
// by the kernel if the parent dies for any reason.
//
//   auto child = ChildProcess::Start({.executable = "/proc/self/exe", .arguments = {"node", ..},
//                                     .output_path = folder + "/node-1.log"});
//   (*child)->Signal(SIGSTOP);
//   poll on (*child)->exit_fd();       // readable once the process has ended
//
// The child reads and writes whole messages on kControlFd, the parent on control_fd(). If one side
// ends, the other reads an end of file. The child inherits no other descriptors.
//
// Not thread-safe. Start it from a thread that lives as long as the program, because the kernel
// kills the child when the thread that started it ends.

#ifndef QUERN_SAMPLES_FLIGHTS_CHILD_PROCESS_H_
#define QUERN_SAMPLES_FLIGHTS_CHILD_PROCESS_H_

#include <sys/types.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "quern/runtime/status.h"
#include "quern/support/fd.h"
#include "quern/support/subprocess.h"

namespace google::protobuf {
class MessageLite;
}

namespace flights {

inline constexpr int kControlFd = 3;

class ChildProcess {
 public:
  struct Options {
    std::string executable;
    std::vector<std::string> arguments;  // without the name of the program
    std::string output_path;             // receives standard output and standard error
  };

  // Starts the process. The message contains the system's error.
  //   RESOURCE_EXHAUSTED  a limit of the system is reached
  //   INTERNAL            any other failure
  static quern::StatusOr<std::unique_ptr<ChildProcess>> Start(const Options& options);

  // Sends a signal to the process.
  //   NOT_FOUND  the process has ended
  quern::Status Signal(int signal);

  // Waits until the process ends. Returns, for example, "exit 3" or "signal 11 (Segmentation
  // fault)". Blocks the thread.
  std::string WaitForExit();

  pid_t pid() const { return process_->pid(); }
  int exit_fd() const { return process_->fd(); }
  int control_fd() const { return control_.get(); }

 private:
  ChildProcess(quern::support::Fd control, std::unique_ptr<quern::support::Subprocess> process)
      : control_(std::move(control)), process_(std::move(process)) {}

  const quern::support::Fd control_;
  const std::unique_ptr<quern::support::Subprocess> process_;
  bool waited_for_ = false;
};

// Sends a message over a control channel.
//   UNAVAILABLE  the other side has closed it
quern::Status SendControl(int fd, const google::protobuf::MessageLite& message);

// Receives the next message from a control channel. Returns false at its end. Blocks the thread.
quern::StatusOr<bool> ReceiveControl(int fd, google::protobuf::MessageLite* message);

}  // namespace flights

#endif  // QUERN_SAMPLES_FLIGHTS_CHILD_PROCESS_H_
