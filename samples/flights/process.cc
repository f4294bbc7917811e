#include "flights/process.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <cstring>
#include <fstream>

#include "flights/commands.h"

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

// One request may arrive as several signals: timeout(1) signals its child and then its group.
constexpr int64_t kCopiesWithinMs = 500;

// This is global, because a signal handler has no other way to reach it.
std::atomic<int64_t> g_first_signal_ms = 0;

void OnSignal(int) {
  timespec time = {};
  ::clock_gettime(CLOCK_MONOTONIC, &time);
  const int64_t now_ms = int64_t{time.tv_sec} * 1000 + time.tv_nsec / 1'000'000;
  int64_t first_ms = 0;
  if (g_first_signal_ms.compare_exchange_strong(first_ms, now_ms)) return;
  if (now_ms - first_ms > kCopiesWithinMs) ::_exit(kExitInterrupted);
}

}  // namespace

void CatchInterrupts() {
  for (const int signal : {SIGINT, SIGTERM, SIGHUP}) ::signal(signal, OnSignal);
}

bool WaitForInterrupt(std::chrono::milliseconds timeout) {
  if (g_first_signal_ms == 0) ::poll(nullptr, 0, static_cast<int>(timeout.count()));
  return g_first_signal_ms != 0;
}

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
