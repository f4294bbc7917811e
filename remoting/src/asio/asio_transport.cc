#include "asio/asio_transport.h"

#include <sys/socket.h>

#include <cerrno>
#include <optional>
#include <utility>

#include <boost/asio/executor_work_guard.hpp>

#include "asio/dial.h"
#include "asio/own_addresses.h"
#include "asio/threaded_stream.h"
#include "quern/remoting/internal/peer_users.h"
#include "quern/remoting/internal/socket_file.h"
#include "quern/runtime/check.h"
#include "quern/runtime/internal/cause.h"

namespace quern::remoting {
namespace {

using boost::system::error_code;

// If no descriptor is left, accept() fails at once every time, so wait before trying again.
constexpr auto kAcceptPause = std::chrono::milliseconds(20);

// A listening socket. It exists as long as a wait or a closure refers to it.
class Acceptor : public std::enable_shared_from_this<Acceptor> {
 public:
  // The listener owns the function, and all its acceptors call it.
  using OnSocket = std::function<void(Fd)>;

  Acceptor(EventLoop& loop, Fd fd, std::weak_ptr<OnSocket> on_socket)
      : loop_(loop), descriptor_(loop.io(), fd.release()), on_socket_(std::move(on_socket)) {}

  void Await() {
    if (!descriptor_.is_open()) return;
    descriptor_.async_wait(Descriptor::wait_read,
                           [self = shared_from_this()](const error_code&) { self->AcceptSome(); });
  }

  void Close() {
    error_code ignored;
    descriptor_.close(ignored);
  }

 private:
  void AcceptSome() {
    const std::shared_ptr<OnSocket> on_socket = on_socket_.lock();  // may destroy the listener
    for (int i = 0; i < limits::kTurnAccepts && descriptor_.is_open(); ++i) {
      Fd fd(::accept4(descriptor_.native_handle(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
      if (fd.valid()) {
        (*on_socket)(std::move(fd));
      } else if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
        loop_.PostAfter(kAcceptPause, [self = shared_from_this()] { self->Await(); });
        return;
      } else if (errno == EAGAIN) {
        break;
      }
    }
    loop_.PostFor(shared_from_this(), [this] { Await(); });
  }

  EventLoop& loop_;
  Descriptor descriptor_;
  const std::weak_ptr<OnSocket> on_socket_;
};

class AsioListener final : public Listener {
 public:
  AsioListener(EventLoop& loop, std::vector<Fd> fds, std::unique_ptr<SocketFile> file,
               Acceptor::OnSocket on_socket)
      : file_(std::move(file)),
        bound_(LocalAddress(fds.front().get())),
        on_socket_(std::make_shared<Acceptor::OnSocket>(std::move(on_socket))) {
    for (Fd& fd : fds) {
      acceptors_.emplace_back(std::make_shared<Acceptor>(loop, std::move(fd), on_socket_))->Await();
    }
  }
  ~AsioListener() override {
    for (const std::shared_ptr<Acceptor>& acceptor : acceptors_) acceptor->Close();
  }

  std::string bound_address() const override { return bound_.ToString(); }

  std::string reachable_address() const override {
    return (bound_.IsWildcard() ? ChooseAddress(bound_) : bound_).ToString();
  }

 private:
  const std::unique_ptr<SocketFile> file_;  // of a Unix socket
  const SocketAddress bound_;
  const std::shared_ptr<Acceptor::OnSocket> on_socket_;
  std::vector<std::shared_ptr<Acceptor>> acceptors_;
};

// Returns the thread for a connection, by Fibonacci hashing. Each peer opens its lanes in the same
// order, so round robin could give all the busy ones to one thread.
size_t ThreadOf(uint32_t connection, size_t threads) {
  constexpr uint32_t kGoldenFraction = 0x9e3779b9;
  const uint32_t fraction = connection * kGoldenFraction;
  return (uint64_t{fraction} * threads) >> 32;
}

}  // namespace

// Returns the addresses that `address` stands for. A name is looked up with an event loop of its
// own, because the caller waits for the result.
StatusOr<std::vector<SocketAddress>> AsioTransport::PlacesOf(const Address& address) const {
  if (address.kind != Address::Kind::kName || address.IsLoopback()) {
    const StatusOr<SocketAddress> place = ToSocketAddress(address);
    if (!place.ok()) return place.status();
    return std::vector<SocketAddress>{*place};
  }
  NameLookups::Found found = absl::DeadlineExceededError("the lookup of its name took too long");
  boost::asio::io_context loop;
  const auto work = boost::asio::make_work_guard(loop);
  NameLookups names(loop, options_.look_up);
  names.Start(address.host, [&](const NameLookups::Found& places) {
    found = places;
    loop.stop();
  });
  loop.run_for(options_.listen_lookup_max);
  return found;
}

StatusOr<std::unique_ptr<Listener>> AsioTransport::Listen(const std::string& address,
                                                          AcceptCallback on_accept) {
  QUERN_DCHECK(executor_.IsCallerSerialized());
  const StatusOr<Address> parsed = Address::Parse(address);
  if (!parsed.ok()) return parsed.status();
  const auto failed = [&](const Status& why) {
    const std::string text = "cannot listen on " + address + ": " + std::string(why.message());
    return WithCause(quern::internal::Reworded(why, text), quern::internal::ErrorCause::kOption,
                     "listen");
  };
  StatusOr<std::vector<SocketAddress>> places = PlacesOf(*parsed);
  if (!places.ok()) return failed(places.status());
  for (SocketAddress& place : *places) {
    place.SetPort(parsed->port);
    if (options_.beyond_loopback || place.IsLocal()) continue;
    return failed(NeedsKeyError());
  }
  std::unique_ptr<SocketFile> file;
  if (parsed->kind == Address::Kind::kUnix) {
    StatusOr<std::unique_ptr<SocketFile>> taken = SocketFile::Take(*parsed);
    if (!taken.ok()) return failed(taken.status());
    file = *std::move(taken);
  }
  StatusOr<std::vector<Fd>> fds = ListenOn(places->front(), options_.sockets);
  for (size_t i = 1; !fds.ok() && i < places->size(); ++i) {
    fds = ListenOn((*places)[i], options_.sockets);
  }
  if (!fds.ok()) return failed(fds.status());
  // Closures are copyable, so the pointer is shared.
  const auto users = options_.beyond_loopback ? nullptr : std::make_shared<PeerUsers>();
  auto on_socket = [this, users, on_accept = std::move(on_accept)](Fd fd) {
    if (users == nullptr || IsOwnUserOrRoot(users->OfClient(fd.get())))
      Accept(std::move(fd), on_accept);
  };
  return std::make_unique<AsioListener>(executor_, *std::move(fds), std::move(file),
                                        std::move(on_socket));
}

void AsioTransport::Connect(const std::string& address, Duration timeout, StreamEvents* events,
                            std::function<void(StatusOr<std::unique_ptr<Stream>>)> done) {
  QUERN_DCHECK(executor_.IsCallerSerialized());
  auto on_dialled = [this, events, done = std::move(done)](StatusOr<Fd> fd) {
    if (!fd.ok()) return done(fd.status());
    std::unique_ptr<AsioStream> stream = NewStream(*std::move(fd));
    stream->Start(events);
    done(std::move(stream));
  };
  const Dial::Options options{.address = address, .beyond_loopback = options_.beyond_loopback};
  auto dial = std::make_shared<Dial>(executor_.io(), options, std::move(on_dialled));
  executor_.Post([this, dial = std::move(dial), timeout] { dial->Start(timeout, names_); });
}

StatusOr<std::unique_ptr<Stream>> AsioTransport::Adopt(int descriptor, StreamEvents* events) {
  if (Status prepared = PrepareForAdoption(descriptor); !prepared.ok()) return prepared;
  std::unique_ptr<AsioStream> stream = NewStream(Fd(descriptor));
  stream->Start(events);
  return stream;
}

void AsioTransport::Accept(Fd fd, const AcceptCallback& on_accept) {
  std::unique_ptr<AsioStream> stream = NewStream(std::move(fd));
  const auto start = stream->Starter();
  if (StreamEvents* const events = on_accept(std::move(stream))) start(events);
}

std::unique_ptr<AsioStream> AsioTransport::NewStream(Fd fd) {
  QUERN_DCHECK(executor_.IsCallerSerialized());
  if (options_.sockets.no_delay) SetNoDelay(fd.get());
  const auto& loops = options_.socket_loops;
  if (loops.empty()) return std::make_unique<DirectStream>(executor_, std::move(fd));
  EventLoop& loop = *loops[ThreadOf(streams_made_++, loops.size())];
  return std::make_unique<ThreadedStream>(executor_, std::move(fd), loop);
}

}  // namespace quern::remoting
