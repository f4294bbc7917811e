#include "http/listener.h"

#include <sys/socket.h>

#include <cerrno>
#include <system_error>
#include <utility>

#include <boost/asio/post.hpp>
#include <boost/asio/write.hpp>

#include "http/http_connection.h"

namespace quern::admin {
namespace {

namespace asio = boost::asio;
using boost::system::error_code;
using remoting::Fd;

class PlainStream final : public SocketStream {
 public:
  explicit PlainStream(Socket socket) : socket_(std::move(socket)) {}

  void ReadSome(std::span<char> buffer, Done done) override {
    socket_.async_read_some(
        asio::buffer(buffer.data(), buffer.size()),
        [done = std::move(done)](const error_code&, size_t bytes) mutable { done(bytes); });
  }
  void Write(std::string_view bytes, Done done) override {
    asio::async_write(socket_, asio::buffer(bytes),
                      [done = std::move(done)](const error_code& error, size_t written) mutable {
                        done(error ? 0 : written);
                      });
  }
  size_t WriteNow(std::string_view bytes) override {
    const ssize_t sent =
        ::send(socket_.native_handle(), bytes.data(), bytes.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
    return sent < 0 ? 0 : static_cast<size_t>(sent);
  }
  Socket& lowest_layer() override { return socket_; }

 private:
  Socket socket_;
};

}  // namespace

Listener::Listener(std::vector<asio::io_context*> loops, Fd fd, HttpClient::Listener kind,
                   StreamMaker make_stream, const HttpServerOptions& options,
                   const HttpHandler& handler, Logger& logger)
    : loops_(std::move(loops)),
      protocol_(remoting::LocalAddress(fd.get()).storage.ss_family, 0),
      socket_(*loops_.front(), protocol_, fd.release()),
      pause_(*loops_.front()),
      kind_(kind),
      make_stream_(std::move(make_stream)),
      logger_(logger),
      connections_max_(options.connections_max) {
  for (asio::io_context* loop : loops_) {
    const asio::steady_timer opens_descriptors(*loop);  // Asio would throw later if it got none
    connections_.push_back(std::make_shared<ConnectionSet>(options, handler, open_));
  }
  AwaitConnection();
}

// Closing a listener resets the connections in its queue (tcp_close() in net/ipv4/tcp.c), and their
// clients could not know that nothing has run. So those are accepted first.
void Listener::Close() {
  for (Fd fd = AcceptOne(); fd.valid(); fd = AcceptOne()) Place(std::move(fd), /*tries=*/1);
  error_code ignored;
  socket_.close(ignored);
}

void Listener::AwaitConnection() {
  socket_.async_wait(Socket::wait_read, [this](const error_code& closed) {
    if (!closed) Accept();
  });
}

// Asio's own accept() does not set CLOEXEC, and a node starts other programs.
Fd Listener::AcceptOne() {
  return Fd(::accept4(socket_.native_handle(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
}

void Listener::Accept() {
  constexpr Duration kPauseWithoutDescriptors = std::chrono::milliseconds(100);
  if (!socket_.is_open()) return;
  // At the limit, connections are placed in the order of their arrival. Otherwise those of a thread
  // that lags would displace newer ones, and would hold any number of descriptors until then.
  awaits_placing_ = placing_ != 0 && *open_ + placing_ >= connections_max_;
  if (awaits_placing_) return;
  Fd fd = AcceptOne();
  if (!fd.valid() && errno == EAGAIN) return AwaitConnection();
  const bool aborted = !fd.valid() && errno == ECONNABORTED;
  if (!fd.valid() && !aborted) LogFailure(errno);
  // One connection at a time, so that those which exist are served between.
  pause_.expires_after(fd.valid() || aborted ? Duration() : kPauseWithoutDescriptors);
  pause_.async_wait([this](const error_code& closed) {
    if (!closed) Accept();
  });
  if (fd.valid()) Place(std::move(fd), loops_.size());
}

void Listener::Place(Fd fd, size_t tries) {
  ++placing_;
  HandOver(std::move(fd), accepted_++, tries);
}

void Listener::HandOver(Fd fd, size_t loop, size_t tries) {
  loop %= loops_.size();
  asio::post(*loops_[loop], [this, fd = std::move(fd), loop, tries]() mutable {
    const bool has_room = connections_[loop]->MakeRoom();
    if (!has_room && tries > 1) return HandOver(std::move(fd), loop + 1, tries - 1);
    if (has_room) Serve(std::move(fd), loop);
    asio::post(*loops_.front(), [this] {
      --placing_;
      if (awaits_placing_) Accept();
    });
  });
}

void Listener::Serve(Fd fd, size_t loop) {
  HttpClient client = Describe(fd.get());
  client.loop = loop;
  client.holder =
      Budget::HolderOf(std::string_view(client.address).substr(0, client.address.rfind(':')));
  Socket socket{*loops_[loop]};
  error_code error;
  socket.assign(protocol_, fd.get(), error);
  if (error) return;
  remoting::SetNoDelay(fd.release());
  StartConnection(make_stream_ != nullptr ? make_stream_(std::move(socket))
                                          : std::make_unique<PlainStream>(std::move(socket)),
                  std::move(client), connections_[loop]);
}

// The failure repeats after each pause while it lasts, so it is logged once per minute.
void Listener::LogFailure(int error) {
  const Time now = SystemClock().Now();
  if (now < next_log_) return;
  next_log_ = TimeAfter(now, std::chrono::minutes(1));
  logger_.Log(LogLevel::kWarn,
              connections_.front()->options().name +
                  (error == EMFILE ? " cannot accept: the process has no file descriptor "
                                     "left; raise its limit (ulimit -n, LimitNOFILE)"
                                   : " cannot accept"),
              {{"why", std::generic_category().message(error)},
               {"descriptors_max", remoting::DescriptorsMax()}});
}

HttpClient Listener::Describe(int fd) const {
  if (protocol_.family() != AF_UNIX) return {kind_, remoting::PeerAddressOf(fd).ToString()};
  ucred peer{};
  socklen_t bytes = sizeof peer;
  if (::getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &bytes) != 0)
    return {kind_, "an unknown user"};
  return {kind_, "user " + std::to_string(peer.uid), peer.uid};
}

}  // namespace quern::admin
