#include "server/listener.h"

#include <sys/socket.h>

#include <cerrno>
#include <system_error>
#include <utility>

#include <boost/asio/post.hpp>
#include <boost/asio/write.hpp>

#include "server/http_connection.h"

namespace quern::http {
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

// A stream that is plain or encrypted, as its first byte says. TLS begins with a record of the type
// handshake (RFC 8446, 5.1), and a request with a letter.
class EitherStream final : public SocketStream {
 public:
  EitherStream(Socket socket, StreamMaker make_tls)
      : socket_(std::move(socket)), make_tls_(std::move(make_tls)) {}

  void ReadSome(std::span<char> buffer, Done done) override {
    if (chosen_ != nullptr) return chosen_->ReadSome(buffer, std::move(done));
    socket_.async_receive(
        asio::buffer(buffer.data(), 1), Socket::message_peek,
        [this, buffer, done = std::move(done)](const error_code& error, size_t) mutable {
          constexpr char kHandshake = 22;
          if (error || !socket_.is_open()) return done(0);
          if (buffer[0] == kHandshake) chosen_ = make_tls_(std::move(socket_));
          Chosen().ReadSome(buffer, std::move(done));
        });
  }
  void Write(std::string_view bytes, Done done) override { Chosen().Write(bytes, std::move(done)); }
  size_t WriteNow(std::string_view bytes) override { return Chosen().WriteNow(bytes); }
  void Finish(std::function<void()> done) override { Chosen().Finish(std::move(done)); }
  Socket& lowest_layer() override { return chosen_ == nullptr ? socket_ : chosen_->lowest_layer(); }
  void Describe(HttpClient& client) override { Chosen().Describe(client); }

 private:
  SocketStream& Chosen() {
    if (chosen_ == nullptr) chosen_ = std::make_unique<PlainStream>(std::move(socket_));
    return *chosen_;
  }

  Socket socket_;
  const StreamMaker make_tls_;
  std::unique_ptr<SocketStream> chosen_;
};

std::unique_ptr<SocketStream> NewStream(Socket socket, const StreamMaker& make_tls,
                                        const HttpServerOptions& options) {
  if (make_tls == nullptr) return std::make_unique<PlainStream>(std::move(socket));
  if (!options.has_optional_tls) return make_tls(std::move(socket));
  return std::make_unique<EitherStream>(std::move(socket), make_tls);
}

}  // namespace

Listener::Listener(std::vector<asio::io_context*> loops, Fd fd, HttpClient::Listener kind,
                   StreamMaker make_stream, const HttpServerOptions& options,
                   const HttpHandler& handler, Logger& logger, Proxies proxies)
    : loops_(std::move(loops)),
      protocol_(remoting::LocalAddress(fd.get()).storage.ss_family, 0),
      socket_(*loops_.front(), protocol_, fd.release()),
      pause_(*loops_.front()),
      kind_(kind),
      make_stream_(std::move(make_stream)),
      logger_(logger),
      proxies_(std::move(proxies)),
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
  StartConnection(NewStream(std::move(socket), make_stream_, connections_[loop]->options()),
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

HttpClient Listener::Describe(int fd) {
  HttpClient client{.listener = kind_};
  if (kind_ != HttpClient::Listener::kNetwork) client.user = users_.OfClient(fd);
  const remoting::SocketAddress peer = remoting::PeerAddressOf(fd);
  client.is_confidential = peer.IsLocal() || proxies_.Contains(peer);
  client.address = protocol_.family() != AF_UNIX ? peer.ToString()
                   : client.user.has_value()     ? "user " + std::to_string(*client.user)
                                                 : "an unknown user";
  return client;
}

}  // namespace quern::http
