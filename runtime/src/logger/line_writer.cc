#include "logger/line_writer.h"

#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <climits>
#include <csignal>
#include <ctime>
#include <string_view>
#include <utility>

#include "quern/runtime/internal/log_health.h"

namespace quern::internal {
namespace {

constexpr std::chrono::milliseconds kStderrPatience(1000);

// Writes like write(2), but a pipe without a reader only causes EPIPE. The signal is blocked in this
// thread and then discarded, because its disposition belongs to the program.
ssize_t WriteWithoutSigpipe(int fd, std::string_view bytes) {
  sigset_t sigpipe;
  sigemptyset(&sigpipe);
  sigaddset(&sigpipe, SIGPIPE);
  sigset_t former;
  pthread_sigmask(SIG_BLOCK, &sigpipe, &former);
  const ssize_t written = write(fd, bytes.data(), bytes.size());
  const int error = errno;
  // A reader that ends during the write causes the signal together with a short count.
  if (written != std::ssize(bytes)) {
    const timespec no_wait{};
    sigtimedwait(&sigpipe, nullptr, &no_wait);
  }
  pthread_sigmask(SIG_SETMASK, &former, nullptr);
  errno = error;
  return written;
}

// Returns as poll(2): 0 if the descriptor is still full after `patience`.
int AwaitRoom(int fd, std::chrono::milliseconds patience) {
  const Time deadline = TimeAfter(SystemClock().Now(), patience);
  pollfd wanted{.fd = fd, .events = POLLOUT, .revents = 0};
  while (patience.count() >= 0) {
    const int ready = poll(&wanted, 1, static_cast<int>(patience.count()));
    if (ready >= 0 || errno != EINTR) return ready;
    patience = std::chrono::ceil<std::chrono::milliseconds>(deadline - SystemClock().Now());
  }
  return 0;
}

// Returns the bytes for one write. A pipe with room takes PIPE_BUF without blocking. A file gets all,
// so that the lines of several processes do not mix.
std::string_view PieceFor(int fd, std::string_view bytes) {
  struct stat about{};
  const bool is_whole =
      bytes.size() <= PIPE_BUF || (fstat(fd, &about) == 0 && S_ISREG(about.st_mode));
  return is_whole ? bytes : bytes.substr(0, PIPE_BUF);
}

// The program may open a file before it creates a logger.
[[maybe_unused]] const bool kReservedBeforeMain = (LineWriter::ReserveStandardDescriptors(), true);

}  // namespace

// open() returns the lowest number that is free.
void LineWriter::ReserveStandardDescriptors() {
  for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; ++fd) {
    if (fcntl(fd, F_GETFD) >= 0) continue;
    if (const int null = open("/dev/null", O_RDWR); null > STDERR_FILENO) close(null);
  }
}

// The writer is global like its descriptor, and is never destroyed. The child of a fork() gets a
// new one, because a thread that does not exist there may hold the lock.
LineWriter& LineWriter::OfStderr() {
  static LineWriter* writer = nullptr;
  [[maybe_unused]] static const int registered = [] {
    const auto create = [] {
      writer = new LineWriter(STDERR_FILENO, kStderrPatience, SystemClock());
    };
    create();
    return pthread_atfork(nullptr, nullptr, create);
  }();
  return *writer;
}

void LineWriter::Write(std::string line, absl::FunctionRef<std::string(uint64_t)> report) {
  const absl::MutexLock lock(&mutex_);
  bool accepts = Flush(std::chrono::milliseconds::zero());
  if (accepts && dropped_ > 0) {
    unwritten_ = report(dropped_);
    dropped_ = 0;
    accepts = Flush(patience_);
  }
  if (!accepts) {
    ++dropped_;
    return;
  }
  unwritten_ = std::move(line);
  Flush(patience_);
}

bool LineWriter::Flush(std::chrono::milliseconds patience) {
  std::string_view rest = unwritten_;
  if (rest.empty()) return true;
  writing_since_.store(clock_.Now(), std::memory_order_relaxed);
  while (!rest.empty()) {
    // O_NONBLOCK would spare the poll, but would change the descriptor for other processes, too.
    const int ready = AwaitRoom(fd_, patience);
    if (ready == 0) break;
    const ssize_t written = WriteWithoutSigpipe(fd_, PieceFor(fd_, rest));
    if (written > 0) {
      rest.remove_prefix(static_cast<size_t>(written));
      continue;
    }
    const bool retries = written < 0 && (errno == EINTR || (errno == EAGAIN && ready > 0));
    if (!retries) break;
  }
  writing_since_.store(kIdle, std::memory_order_relaxed);
  unwritten_.erase(0, unwritten_.size() - rest.size());
  return unwritten_.empty();
}

Status LineWriter::Check() const {
  const Time since = writing_since_.load(std::memory_order_relaxed);
  if (since == kIdle || clock_.Now() - since < kBlockedAfter) return absl::OkStatus();
  return absl::UnavailableError(
      "a write to standard error blocks, and so does each thread that logs");
}

Status CheckStderrLog() { return LineWriter::OfStderr().Check(); }

}  // namespace quern::internal
