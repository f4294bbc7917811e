#include "quern/support/subprocess.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <string_view>
#include <utility>

namespace quern::support {
namespace {

// The default of fs.nr_open. The limit of a process in a container may be a thousand times higher.
constexpr int kDescriptorsMax = 1 << 20;
constexpr int kExitNoExec = 127;
constexpr size_t kReadBytes = 4096;
// This empties a pipe, and keeps a process that never stops writing from starving the others.
constexpr int kReadsPerCall = 32;

struct Pipe {
  Fd read;
  Fd write;

  bool valid() const { return read.valid() && write.valid(); }
};

Pipe NewPipe() {
  int ends[2] = {-1, -1};
  if (::pipe2(ends, O_CLOEXEC) != 0) return {};
  return {AboveStandardStreams(Fd(ends[0])), AboveStandardStreams(Fd(ends[1]))};
}

Pipe NewTerminal() {
  constexpr int kFlags = O_RDWR | O_NOCTTY | O_CLOEXEC;
  Fd master(::posix_openpt(kFlags));
  if (!master.valid() || ::unlockpt(master.get()) != 0) return NewPipe();
  Fd peer(::ioctl(master.get(), TIOCGPTPEER, kFlags));
  termios modes{};
  if (!peer.valid() || ::tcgetattr(peer.get(), &modes) != 0) return NewPipe();
  ::cfmakeraw(&modes);
  ::tcsetattr(peer.get(), TCSANOW, &modes);
  return {std::move(master), std::move(peer)};
}

// Launch has all that the child needs before exec. Until then the child shares the parent's memory,
// so it changes none and makes only system calls.
class Launch {
 public:
  // `output` may be -1. The child writes its errno to `report` if it fails.
  Launch(const Subprocess::Options& options, int input, int output, int report)
      : options_(options), arguments_(ExecArray(options.command)), report_(report) {
    if (options.environment) environment_ = ExecArray(*options.environment);
    descriptors_.push_back({input, STDIN_FILENO});
    if (output >= 0) {
      descriptors_.push_back({output, STDOUT_FILENO});
      descriptors_.push_back({output, STDERR_FILENO});
    }
    for (const Subprocess::Descriptor& given : options.descriptors) descriptors_.push_back(given);
  }

  // Returns the id of the child, or -1 with errno.
  pid_t Run() {
    for (Subprocess::Descriptor& descriptor : descriptors_) {
      if (!MoveAside(descriptor.in_parent)) return -1;
    }
    if (!MoveAside(report_)) return -1;
    // No signal handler of the parent may run in the child.
    sigset_t all;
    sigset_t before;
    ::sigfillset(&all);
    ::pthread_sigmask(SIG_SETMASK, &all, &before);
    const pid_t pid = Fork();
    ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
    return pid;
  }

 private:
  // Replaces `fd` by a duplicate if the child gives its number to another file.
  bool MoveAside(int& fd) {
    const auto overwrites = [&fd](const Subprocess::Descriptor& other) {
      return other.in_child == fd && other.in_parent != fd;
    };
    while (std::ranges::any_of(descriptors_, overwrites)) {
      fd = duplicates_.emplace_back(::fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1)).get();
    }
    return fd >= 0;
  }

  // posix_spawn cannot ask for the death with the parent, and fork copies the page tables of a large
  // node. Not inlined, because vfork returns twice and may clobber the variables of its caller.
  [[gnu::noinline]] pid_t Fork() const {
    const pid_t pid = ::vfork();  // NOLINT(bugprone-unsafe-functions)
    if (pid == 0) RunChild();
    return pid;
  }

  [[noreturn, gnu::noinline]] void RunChild() const {
    if (EnterGroup() && PlaceDescriptors()) {
      for (int number = 1; number < NSIG; ++number) {
        const bool was_ignored = ::signal(number, SIG_DFL) == SIG_IGN;
        if (was_ignored && number == SIGHUP) ::signal(SIGHUP, SIG_IGN);
      }
      if (options_.has_private_files) ::umask(S_IRWXG | S_IRWXO);
      sigset_t none;
      ::sigemptyset(&none);
      ::sigprocmask(SIG_SETMASK, &none, nullptr);
      const auto exec = options_.search_path ? ::execvpe : ::execve;
      exec(arguments_[0], arguments_.data(), options_.environment ? environment_.data() : environ);
    }
    const int error = errno;
    [[maybe_unused]] const ssize_t written = ::write(report_, &error, sizeof error);
    ::_exit(kExitNoExec);
  }

  bool EnterGroup() const {
    if (options_.group == Subprocess::Group::kDetached) return ::setsid() >= 0 && ::chdir("/") == 0;
    if (options_.group == Subprocess::Group::kOwn) ::setpgid(0, 0);
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (::getppid() != parent_) ::_exit(kExitNoExec);  // the parent died before the call of prctl
    return true;
  }

  bool PlaceDescriptors() const {
    if (::close_range(STDERR_FILENO + 1, ~0U, CLOSE_RANGE_CLOEXEC) != 0) {  // before Linux 5.11
      const int end = std::min(::getdtablesize(), kDescriptorsMax);
      for (int fd = STDERR_FILENO + 1; fd < end; ++fd) ::fcntl(fd, F_SETFD, FD_CLOEXEC);
    }
    for (const auto& [from, to] : descriptors_) {
      if ((from == to ? ::fcntl(to, F_SETFD, 0) : ::dup2(from, to)) < 0) return false;
    }
    return true;
  }

  const Subprocess::Options& options_;
  const pid_t parent_ = ::getpid();
  const std::vector<char*> arguments_;
  std::vector<char*> environment_;
  std::vector<Subprocess::Descriptor> descriptors_;
  std::vector<Fd> duplicates_;
  int report_;
};

}  // namespace

std::unique_ptr<Subprocess> Subprocess::Start(const Options& options) {
  Pipe output;
  if (options.capture != Capture::kNone) {
    output = options.capture == Capture::kTerminal ? NewTerminal() : NewPipe();
    if (!output.valid()) return nullptr;
    ::fcntl(output.read.get(), F_SETFL, O_NONBLOCK);
  }
  Pipe report = NewPipe();
  const Fd input(::open("/dev/null", O_RDONLY | O_CLOEXEC));
  if (!report.valid() || !input.valid()) return nullptr;
  const pid_t pid = Launch(options, input.get(), output.write.get(), report.write.get()).Run();
  if (pid < 0) return nullptr;

  report.write = Fd();
  int error = 0;
  while (::read(report.read.get(), &error, sizeof error) < 0 && errno == EINTR) {
  }
  std::unique_ptr<Subprocess> child(new Subprocess(pid, std::move(output.read), options));
  if (error == 0) return child;
  child->Reap();
  errno = error;
  return nullptr;
}

Subprocess::Subprocess(pid_t pid, Fd output, const Options& options)
    : WatchedProcess(pid),
      is_detached_(options.group == Group::kDetached),
      line_bytes_max_(options.line_bytes_max),
      output_(std::move(output)) {}

Subprocess::~Subprocess() {
  if (is_detached_ || reaped_) return;
  Signal(SIGKILL);
  Reap();
}

ProcessEnd Subprocess::Reap() {
  if (reaped_) return *reaped_;
  int status = 0;
  while (::waitpid(pid(), &status, 0) < 0 && errno == EINTR) {
  }
  NoteEnd();
  const bool by_signal = WIFSIGNALED(status);
  reaped_ = ProcessEnd{by_signal, by_signal ? WTERMSIG(status) : WEXITSTATUS(status)};
  return *reaped_;
}

std::vector<std::string> Subprocess::ReadLines() {
  const bool has_ended = HasEnded();
  std::vector<std::string> lines;
  const auto end_line = [&] {
    if (line_.ends_with('\r')) line_.pop_back();
    lines.push_back(std::exchange(line_, {}));
  };
  char buffer[kReadBytes];
  for (int i = 0; i < kReadsPerCall && output_.valid(); ++i) {
    const ssize_t count = ::read(output_.get(), buffer, sizeof buffer);
    // At its end a pipe stays readable, and poll() would return at once for ever.
    if (count == 0 || (count < 0 && errno != EAGAIN)) output_ = Fd();
    if (count <= 0) break;
    for (const char c : std::string_view(buffer, static_cast<size_t>(count))) {
      if (c == '\n' || line_.size() == line_bytes_max_) end_line();
      if (c != '\n') line_ += c;
    }
  }
  if (has_ended && !line_.empty()) end_line();
  return lines;
}

std::vector<char*> ExecArray(const std::vector<std::string>& words) {
  std::vector<char*> pointers;
  for (const std::string& word : words) pointers.push_back(const_cast<char*>(word.c_str()));
  pointers.push_back(nullptr);
  return pointers;
}

}  // namespace quern::support
