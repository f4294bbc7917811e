#include "flights/child_process.h"

#include <fcntl.h>
#include <google/protobuf/message_lite.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <utility>

#include "flights/limits.h"

namespace flights {
namespace {

using quern::support::Fd;
using quern::support::Subprocess;

quern::Status SystemError(const std::string& what) {
  const int error = errno;
  const std::string text = what + ": " + std::strerror(error);
  if (error == EAGAIN || error == EMFILE || error == ENFILE || error == ENOMEM || error == ENOSPC) {
    return absl::ResourceExhaustedError(text);
  }
  return absl::InternalError(text);
}

}  // namespace

quern::StatusOr<std::unique_ptr<ChildProcess>> ChildProcess::Start(const Options& options) {
  int ends[2];
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) {
    return SystemError("cannot make a control channel");
  }
  Fd ours(ends[0]), theirs(ends[1]);
  const Fd output(
      ::open(options.output_path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
  if (output.get() < 0) return SystemError("cannot write " + options.output_path);

  std::vector<std::string> words = options.arguments;
  words.insert(words.begin(), options.executable);
  std::unique_ptr<Subprocess> process =
      Subprocess::Start({.command = std::move(words),
                         .descriptors = {{output.get(), STDOUT_FILENO},
                                         {output.get(), STDERR_FILENO},
                                         {theirs.get(), kControlFd}}});
  if (process == nullptr) return SystemError("cannot start another process");
  if (process->fd() < 0)
    return SystemError("cannot watch process " + std::to_string(process->pid()));
  return std::unique_ptr<ChildProcess>(new ChildProcess(std::move(ours), std::move(process)));
}

quern::Status ChildProcess::Signal(int signal) {
  if (waited_for_) return absl::NotFoundError("process " + std::to_string(pid()) + " has ended");
  process_->Signal(signal);
  return absl::OkStatus();
}

std::string ChildProcess::WaitForExit() {
  const quern::support::ProcessEnd end = process_->Reap();
  waited_for_ = true;
  return end.by_signal ? end.ToString() + " (" + ::strsignal(end.number) + ")" : end.ToString();
}

quern::Status SendControl(int fd, const google::protobuf::MessageLite& message) {
  const std::string bytes = message.SerializeAsString();
  while (::send(fd, bytes.data(), bytes.size(), MSG_NOSIGNAL) < 0) {
    if (errno != EINTR)
      return absl::UnavailableError("the other process has closed the control channel");
  }
  return absl::OkStatus();
}

quern::StatusOr<bool> ReceiveControl(int fd, google::protobuf::MessageLite* message) {
  std::string bytes(kControlBytesMax, '\0');
  ssize_t n;
  while ((n = ::recv(fd, bytes.data(), bytes.size(), MSG_TRUNC)) < 0 && errno == EINTR) {
  }
  if (n <= 0) return false;
  if (static_cast<size_t>(n) > bytes.size() ||
      !message->ParseFromArray(bytes.data(), static_cast<int>(n))) {
    return absl::DataLossError("malformed message on a control channel");
  }
  return true;
}

}  // namespace flights
