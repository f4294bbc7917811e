#include "flights/process.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <fstream>

namespace flights {
namespace {

std::vector<char*> ForExec(std::vector<std::string>& words) {
  std::vector<char*> pointers;
  pointers.reserve(words.size() + 1);
  for (std::string& word : words) pointers.push_back(word.data());
  pointers.push_back(nullptr);
  return pointers;
}

// Returns the event of the child that `flags` ask for, without consuming it. si_pid is 0 for none.
siginfo_t EventOf(pid_t pid, int flags) {
  siginfo_t event = {};
  ::waitid(P_PID, pid, &event, flags | WNOWAIT);
  return event;
}

}  // namespace

quern::StatusOr<std::unique_ptr<Process>> Process::Start(Launch launch) {
  std::vector<std::string> variables = launch.settings;
  for (char** variable = environ; *variable != nullptr; ++variable) {
    const bool is_setting = std::string_view(*variable).starts_with("QUERN_");
    if (!is_setting || launch.settings.empty()) variables.emplace_back(*variable);
  }
  const std::vector<char*> arguments = ForExec(launch.command);
  const std::vector<char*> environment = ForExec(variables);
  const char* const output_path = launch.output_path.c_str();

  const pid_t parent = ::getpid();
  const pid_t pid = ::fork();
  if (pid < 0) {
    return absl::ResourceExhaustedError(std::string("cannot start a process: ") +
                                        std::strerror(errno));
  }
  if (pid > 0) return std::unique_ptr<Process>(new Process(pid, launch.output_path));

  // The parent has threads, so the child makes only system calls until exec.
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  ::setpgid(0, 0);  // Ctrl-C reaches only the launcher
  const int output = ::open(output_path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
  if (::getppid() == parent && ::dup2(output, STDOUT_FILENO) >= 0 &&
      ::dup2(output, STDERR_FILENO) >= 0) {
    ::execve(arguments[0], arguments.data(), environment.data());
  }
  ::_exit(127);
}

Process::~Process() {
  Signal(SIGKILL);
  ::waitpid(pid_, nullptr, 0);
}

void Process::Signal(int signal) const { ::kill(pid_, signal); }

std::optional<std::string> Process::Ending() const {
  if (EventOf(pid_, WEXITED | WNOHANG).si_pid == 0) return std::nullopt;
  return Wait();
}

std::string Process::Wait() const {
  const siginfo_t end = EventOf(pid_, WEXITED);
  return (end.si_code == CLD_EXITED ? "exit " : "signal ") + std::to_string(end.si_status);
}

std::optional<std::string> Process::LastLine(std::string_view prefix) const {
  std::optional<std::string> found;
  std::ifstream output(output_path_);
  for (std::string line; std::getline(output, line);) {
    if (line.starts_with(prefix)) found = line.substr(prefix.size());
  }
  return found;
}

}  // namespace flights
