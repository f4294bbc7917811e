#include "tools/dev/process.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <utility>

#include "tools/dev/limits.h"
#include "tools/dev/plan.h"
#include "tools/output/text.h"

namespace quern::tools::dev {

Status CannotRun(const std::string& program, int error) {
  std::string advice;
  if (error == ENOENT && ::access(program.c_str(), X_OK) == 0) {
    // execve(2) has the same error for a missing interpreter.
    advice = program.find('/') == program.npos
                 ? "; for the file in this folder, write ./" + Printable(program)
                 : "; the file exists, so check its #! line, and that its lines do not end in CRLF";
  }
  return absl::FailedPreconditionError("cannot run " + Quoted(program) + ": " +
                                       std::strerror(error) + advice);
}

StatusOr<std::unique_ptr<Process>> Process::Start(const std::vector<std::string>& command,
                                                  const Setting& setting, Janitor& janitor) {
  support::Subprocess::Options options{.command = command,
                                       .search_path = true,
                                       .environment = setting.Environment(),
                                       .capture = support::Subprocess::Capture::kTerminal,
                                       .line_bytes_max = kLineBytesMax};
  support::Fd sockets;
  if (!setting.sockets_folder.empty()) {
    sockets = support::Fd(::open(setting.sockets_folder.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
    if (!sockets.valid()) return CannotRun(command.front(), errno);
    options.descriptors.push_back({sockets.get(), kSocketsFd});
  }
  std::unique_ptr<support::Subprocess> child = support::Subprocess::Start(options);
  if (child == nullptr) return CannotRun(command.front(), errno);
  return std::unique_ptr<Process>(new Process(std::move(child), janitor));
}

Process::Process(std::unique_ptr<support::Subprocess> child, Janitor& janitor)
    : child_(std::move(child)), janitor_(janitor) {
  janitor_.Watch(pid());
}

// The process is reaped only after this, so until then its id cannot be reused for another group.
Process::~Process() {
  Signal(SIGKILL);
  janitor_.Forget(pid());
}

void Process::Signal(int signal) {
  // A program may have moved to another group.
  if (::getpgid(pid()) != pid()) child_->Signal(signal);
  ::kill(-pid(), signal);
}

std::optional<std::string> Process::Ending() {
  const std::optional<support::ProcessEnd> end = child_->Ending();
  if (!end) return std::nullopt;
  if (!end->by_signal) return "exit code " + std::to_string(end->number);
  return end->ToString() + " (" + ::strsignal(end->number) + ")";
}

bool Process::is_paused() const {
  siginfo_t info{};
  ::waitid(P_PID, static_cast<id_t>(pid()), &info, WSTOPPED | WNOHANG | WNOWAIT);
  return info.si_pid != 0;
}

}  // namespace quern::tools::dev
