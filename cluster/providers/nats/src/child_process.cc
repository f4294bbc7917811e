#include "child_process.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

namespace quern::cluster {
namespace {

constexpr size_t kLineBytesMax = 4096;

struct Pipe {
  UniqueFd read;
  UniqueFd write;
};

StatusOr<Pipe> NewPipe() {
  int fds[2];
  if (pipe2(fds, O_CLOEXEC) != 0) return absl::ErrnoToStatus(errno, "pipe");
  return Pipe{AboveStandardStreams(UniqueFd(fds[0])), AboveStandardStreams(UniqueFd(fds[1]))};
}

// Runs in the child, between fork and exec, where only async-signal-safe calls are allowed.
[[noreturn]] void Become(char* const* arguments, pid_t parent, int output, int error_report,
                         const std::vector<int>& inherited) {
  sigset_t none;
  sigemptyset(&none);
  sigprocmask(SIG_SETMASK, &none, nullptr);
  signal(SIGPIPE, SIG_DFL);
  // The child gets its own process group, so that Ctrl-C reaches only the supervisor, which then
  // stops its children in order.
  setpgid(0, 0);
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (getppid() != parent) _exit(1);  // the parent died before prctl took effect
  const int null = open("/dev/null", O_RDONLY);
  dup2(null, STDIN_FILENO);
  dup2(output, STDOUT_FILENO);
  dup2(output, STDERR_FILENO);
  close_range(STDERR_FILENO + 1, ~0U, CLOSE_RANGE_CLOEXEC);
  for (const int fd : inherited) fcntl(fd, F_SETFD, 0);
  execv(arguments[0], arguments);
  const int why = errno;
  [[maybe_unused]] const ssize_t written = write(error_report, &why, sizeof why);
  _exit(127);
}

}  // namespace

StatusOr<std::unique_ptr<ChildProcess>> ChildProcess::Spawn(
    const std::vector<std::string>& arguments, const std::vector<int>& inherited) {
  StatusOr<Pipe> output = NewPipe();
  StatusOr<Pipe> report = NewPipe();
  if (!output.ok()) return output.status();
  if (!report.ok()) return report.status();
  std::vector<char*> raw;
  for (const std::string& argument : arguments) raw.push_back(const_cast<char*>(argument.c_str()));
  raw.push_back(nullptr);

  const pid_t parent = getpid();
  const pid_t pid = fork();
  if (pid < 0) return absl::ErrnoToStatus(errno, "fork");
  if (pid == 0) Become(raw.data(), parent, output->write.get(), report->write.get(), inherited);

  output->write = UniqueFd();
  report->write = UniqueFd();
  int why = 0;
  ssize_t reported = 0;
  do {
    reported = read(report->read.get(), &why, sizeof why);
  } while (reported < 0 && errno == EINTR);
  if (reported == static_cast<ssize_t>(sizeof why)) {
    while (waitpid(pid, nullptr, 0) < 0 && errno == EINTR) {
    }
    return absl::ErrnoToStatus(why, "run " + arguments[0]);
  }
  fcntl(output->read.get(), F_SETFL, O_NONBLOCK);
  return std::unique_ptr<ChildProcess>(new ChildProcess(pid, std::move(output->read)));
}

ChildProcess::~ChildProcess() {
  if (ended_.empty()) process_.Signal(SIGKILL);
  Reap();
}

std::vector<std::string> ChildProcess::ReadLines() {
  std::vector<std::string> lines;
  char buffer[4096];
  ssize_t count = 0;
  while ((count = read(output_.get(), buffer, sizeof buffer)) > 0) {
    for (const char c : std::string_view(buffer, static_cast<size_t>(count))) {
      if (c == '\n' || partial_line_.size() >= kLineBytesMax) {
        lines.push_back(std::exchange(partial_line_, {}));
      } else {
        partial_line_.push_back(c);
      }
    }
  }
  // At its end a pipe stays readable, and poll() would return at once for ever.
  if (count == 0) output_ = UniqueFd();
  return lines;
}

std::string ChildProcess::Reap() {
  if (!ended_.empty()) return ended_;
  int status = 0;
  while (waitpid(pid_, &status, 0) < 0 && errno == EINTR) {
  }
  ended_ = WIFSIGNALED(status) ? "signal " + std::to_string(WTERMSIG(status))
                               : "exit " + std::to_string(WEXITSTATUS(status));
  return ended_;
}

}  // namespace quern::cluster
