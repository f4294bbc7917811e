#include "asio/dial.h"

#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "quern/remoting/internal/peer_users.h"
#include "quern/runtime/internal/cause.h"

namespace quern::remoting {
namespace {

using boost::asio::posix::descriptor_base;
using boost::system::error_code;

// Any user can take a port that a node has left, and would then get its messages.
Status CheckSameUser(int fd) {
  const std::optional<uid_t> user = PeerUsers().OfServer(fd);
  if (user == ::geteuid()) return absl::OkStatus();
  if (!user.has_value()) {
    return absl::DeadlineExceededError(
        "it has closed the connection, or the kernel does not show its user");
  }
  return absl::PermissionDeniedError(
      "it belongs to user " + std::to_string(*user) +
      ", and processes of different users need the cluster's key: make one with \"quern keys "
      "FILE\", and set key_file (QUERN_KEY_FILE) for both");
}

}  // namespace

Dial::Dial(boost::asio::io_context& io, Options options, Done done)
    : options_(std::move(options)), done_(std::move(done)), descriptor_(io), timer_(io) {}

void Dial::Start(Duration timeout, NameLookups& names) {
  const StatusOr<Address> address = Address::Parse(options_.address);
  if (!address.ok()) return Finish(address.status());
  address_ = *address;
  timer_.expires_after(timeout);
  deadline_ = timer_.expiry();
  if (address_.kind != Address::Kind::kName || address_.IsLoopback()) {
    const StatusOr<SocketAddress> target = ToSocketAddress(address_);
    if (!target.ok()) return Finish(target.status());
    return OnFound(std::vector<SocketAddress>{*target});
  }
  LimitStep(deadline_);
  names.Start(address_.host, [weak = weak_from_this()](const NameLookups::Found& found) {
    if (const std::shared_ptr<Dial> self = weak.lock()) self->OnFound(found);
  });
}

// Begins a step, and ends it at that time. The timer keeps this object alive.
void Dial::LimitStep(SteadyTime end) {
  timer_.expires_at(end);
  timer_.async_wait([self = shared_from_this(), step = ++step_](const error_code& error) {
    if (!error && step == self->step_) self->OnTimeout();
  });
}

void Dial::OnTimeout() {
  if (targets_.empty())
    return Fail(absl::DeadlineExceededError("the lookup of its name took too long"));
  failures_.push_back(absl::DeadlineExceededError("no answer in time"));
  TryNext();
}

void Dial::OnFound(const NameLookups::Found& found) {
  if (!done_) return;
  if (!found.ok()) return Fail(found.status());
  targets_ = *found;
  for (SocketAddress& target : targets_) {
    target.SetPort(address_.port);
    if (options_.beyond_loopback || target.IsLocal()) continue;
    return Fail(NeedsKeyError());
  }
  TryNext();
}

void Dial::TryNext() {
  while (failures_.size() < targets_.size()) {
    const Status begun = Try(targets_[failures_.size()]);
    if (begun.ok()) return;
    failures_.push_back(begun);
  }
  Fail(Failure());
}

Status Dial::Try(const SocketAddress& target) {
  error_code error;
  descriptor_.close(error);
  StatusOr<Fd> fd = NewSocket(target);
  if (!fd.ok()) return fd.status();
  if (::connect(fd->get(), target.get(), target.bytes) != 0 && errno != EINPROGRESS) {
    return ConnectError(errno);
  }
  descriptor_.assign(fd->get(), error);
  if (error) return absl::ResourceExhaustedError(error.message());
  fd->release();
  const auto others = static_cast<SteadyTime::rep>(targets_.size() - failures_.size() - 1);
  const auto time_left = deadline_ - std::chrono::steady_clock::now();
  LimitStep(deadline_ - time_left / (others + 1) * others);
  descriptor_.async_wait(descriptor_base::wait_write,
                         [self = shared_from_this(), step = step_](const error_code& failed) {
                           if (!failed && step == self->step_) self->OnWritable();
                         });
  return absl::OkStatus();
}

void Dial::OnWritable() {
  int error = 0;
  socklen_t bytes = sizeof error;
  ::getsockopt(descriptor_.native_handle(), SOL_SOCKET, SO_ERROR, &error, &bytes);
  if (error == 0 && IsConnectedToItself(descriptor_.native_handle())) error = ECONNREFUSED;
  const Status connected = error != 0                 ? ConnectError(error)
                           : options_.beyond_loopback ? absl::OkStatus()
                                                      : CheckSameUser(descriptor_.native_handle());
  if (!connected.ok()) {
    failures_.push_back(connected);
    return TryNext();
  }
  ++step_;
  timer_.cancel();
  std::exchange(done_, nullptr)(Fd(descriptor_.release()));
}

void Dial::Finish(const Status& status) {
  ++step_;
  timer_.cancel();
  error_code ignored;
  descriptor_.close(ignored);
  std::exchange(done_, nullptr)(status);
}

void Dial::Fail(const Status& reason) {
  Finish(quern::internal::Reworded(
      reason, "cannot reach " + options_.address + ": " + std::string(reason.message())));
}

// UNAVAILABLE means that no process listens, so each address must have refused.
Status Dial::Failure() const {
  const auto doubt =
      std::ranges::find_if(failures_, [](const Status& why) { return !absl::IsUnavailable(why); });
  const auto code = doubt == failures_.end() ? absl::StatusCode::kUnavailable : doubt->code();
  std::string reasons;
  for (size_t i = 0; i < failures_.size(); ++i) {
    reasons += (i == 0 ? "" : ", ") + std::string(failures_[i].message());
    if (address_.kind == Address::Kind::kName) reasons += " (" + targets_[i].ToString() + ")";
  }
  return Status(code, reasons);
}

}  // namespace quern::remoting
