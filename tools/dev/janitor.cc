#include "tools/dev/janitor.h"

#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <set>

#include "tools/dev/plan.h"

namespace quern::tools::dev {
namespace {

constexpr int kSweepsMax = 50;
constexpr int kSweepPauseMs = 100;

[[noreturn]] void RunJanitor(int channel, const std::string& folder) {
  // Signals to the launcher's group, terminal or name must not reach this process.
  ::setsid();
  ::prctl(PR_SET_NAME, "dev-janitor");
  sigset_t all;
  ::sigfillset(&all);
  ::sigprocmask(SIG_SETMASK, &all, nullptr);
  ::dup2(channel, STDIN_FILENO);
  ::close_range(STDIN_FILENO + 1, ~0U, 0);

  std::set<pid_t> groups;
  for (pid_t message = 0; ::recv(STDIN_FILENO, &message, sizeof message, 0) > 0;) {
    if (message > 0) groups.insert(message);
    groups.erase(-message);
  }
  for (const pid_t group : groups) ::kill(-group, SIGKILL);
  // A nats-server that is about to be killed may still create files.
  std::error_code error;
  for (int i = 0; i < kSweepsMax && std::filesystem::remove_all(folder, error) != 0; ++i) {
    ::poll(nullptr, 0, kSweepPauseMs);
  }
  ::_exit(0);
}

}  // namespace

StatusOr<std::unique_ptr<Janitor>> Janitor::Start() {
  const char* const variable = std::getenv("TMPDIR");
  const std::string parent = variable != nullptr && *variable != '\0' ? variable : "/tmp";
  std::error_code ignored;
  std::string folder = std::filesystem::absolute(parent, ignored) / "quern-dev-XXXXXX";
  if (::mkdtemp(folder.data()) == nullptr) {
    const std::string why = std::strerror(errno);
    return absl::FailedPreconditionError("cannot create a folder in " + Quoted(parent) + ": " +
                                         why + "; set TMPDIR to a writable folder");
  }
  std::unique_ptr<Janitor> janitor(new Janitor(folder));

  int ends[2];
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) {
    return absl::ErrnoToStatus(errno, "cannot create a socket");
  }
  janitor->channel_ = support::Fd(ends[0]);
  const support::Fd theirs(ends[1]);
  janitor->pid_ = ::fork();
  if (janitor->pid_ < 0) return absl::ErrnoToStatus(errno, "cannot start a process");
  if (janitor->pid_ == 0) RunJanitor(theirs.get(), folder);
  return janitor;
}

Janitor::~Janitor() {
  std::error_code ignored;
  std::filesystem::remove_all(folder_, ignored);
  if (pid_ <= 0) return;
  ::kill(pid_, SIGKILL);
  ::waitpid(pid_, nullptr, 0);
}

void Janitor::Send(pid_t message) {
  ::send(channel_.get(), &message, sizeof message, MSG_NOSIGNAL);
}

}  // namespace quern::tools::dev
