#include "http/http_server.h"

#include <pthread.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstddef>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/write.hpp>

#include "http/connection_set.h"
#include "http/http_connection.h"
#include "http/socket_stream.h"
#include "quern/cluster/wake_event.h"
#include "quern/remoting/internal/address.h"
#include "quern/remoting/internal/socket.h"
#include "quern/remoting/internal/socket_file.h"
#include "quern/runtime/internal/start_thread.h"

namespace quern::admin {
namespace {

namespace asio = boost::asio;
using boost::system::error_code;
using remoting::Fd;
using remoting::SocketAddress;

class PlainStream final : public SocketStream {
 public:
  explicit PlainStream(Socket socket) : socket_(std::move(socket)) {}

  static std::unique_ptr<SocketStream> Make(Socket socket) {
    return std::make_unique<PlainStream>(std::move(socket));
  }

  void ReadSome(std::span<char> buffer, Done done) override {
    socket_.async_read_some(
        asio::buffer(buffer.data(), buffer.size()),
        [done = std::move(done)](const error_code&, size_t bytes) { done(bytes); });
  }
  void Write(std::string_view bytes, Done done) override {
    asio::async_write(socket_, asio::buffer(bytes),
                      [done = std::move(done)](const error_code& error, size_t written) {
                        done(error ? 0 : written);
                      });
  }
  Socket& lowest_layer() override { return socket_; }

 private:
  Socket socket_;
};

// Accepts the connections of one socket.
class Listener {
 public:
  Listener(asio::io_context& io, Fd fd, HttpClient::Listener kind, StreamMaker make_stream,
           std::shared_ptr<ConnectionSet> connections, Logger& logger)
      : io_(io),
        protocol_(remoting::LocalAddress(fd.get()).storage.ss_family, 0),
        socket_(io, protocol_, fd.release()),
        pause_(io),
        kind_(kind),
        make_stream_(std::move(make_stream)),
        connections_(std::move(connections)),
        logger_(logger) {
    AwaitConnection();
  }

  HttpClient::Listener kind() const { return kind_; }
  const ConnectionSet& connections() const { return *connections_; }

  // Closing a listener resets the connections in its queue (tcp_close() in net/ipv4/tcp.c), and their
  // clients could not know that nothing has run. So those are accepted first.
  void Drain() {
    for (Fd fd = AcceptOne(); fd.valid(); fd = AcceptOne()) Serve(std::move(fd));
    error_code ignored;
    socket_.close(ignored);
    connections_->Drain();
  }

 private:
  void AwaitConnection() {
    socket_.async_wait(Socket::wait_read, [this](const error_code& closed) {
      if (!closed) Accept();
    });
  }

  // Asio's own accept() does not set CLOEXEC, and a node starts other programs.
  Fd AcceptOne() {
    return Fd(::accept4(socket_.native_handle(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
  }

  void Accept() {
    constexpr Duration kPauseWithoutDescriptors = std::chrono::milliseconds(100);
    if (!socket_.is_open()) return;
    Fd fd = AcceptOne();
    if (!fd.valid() && errno == EAGAIN) return AwaitConnection();
    const bool aborted = !fd.valid() && errno == ECONNABORTED;
    if (!fd.valid() && !aborted) LogFailure(errno);
    // One connection at a time, so that those which exist are served between.
    pause_.expires_after(fd.valid() || aborted ? Duration() : kPauseWithoutDescriptors);
    pause_.async_wait([this](const error_code& closed) {
      if (!closed) Accept();
    });
    if (fd.valid()) Serve(std::move(fd));
  }

  void Serve(Fd fd) {
    if (!connections_->MakeRoom()) return;
    HttpClient client = Describe(fd.get());
    Socket socket{io_};
    error_code error;
    socket.assign(protocol_, fd.get(), error);
    if (error) return;
    remoting::SetNoDelay(fd.release());
    StartConnection(make_stream_(std::move(socket)), std::move(client), connections_);
  }

  // The failure repeats after each pause while it lasts, so it is logged once per minute.
  void LogFailure(int error) {
    const Time now = SystemClock().Now();
    if (now < next_log_) return;
    next_log_ = TimeAfter(now, std::chrono::minutes(1));
    logger_.Log(LogLevel::kWarn,
                connections_->options().name +
                    (error == EMFILE ? " cannot accept: the process has no file descriptor "
                                       "left; raise its limit (ulimit -n, LimitNOFILE)"
                                     : " cannot accept"),
                {{"why", std::generic_category().message(error)},
                 {"descriptors_max", remoting::DescriptorsMax()}});
  }

  HttpClient Describe(int fd) const {
    if (protocol_.family() != AF_UNIX) return {kind_, remoting::PeerAddressOf(fd).ToString()};
    ucred peer{};
    socklen_t bytes = sizeof peer;
    if (::getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &bytes) != 0)
      return {kind_, "an unknown user"};
    return {kind_, "user " + std::to_string(peer.uid), peer.uid};
  }

  asio::io_context& io_;
  const asio::generic::stream_protocol protocol_;
  Socket socket_;
  asio::steady_timer pause_;
  const HttpClient::Listener kind_;
  const StreamMaker make_stream_;
  const std::shared_ptr<ConnectionSet> connections_;  // they outlive the listener
  Logger& logger_;
  Time next_log_ = Time::min();
};

// Blocks the thread if it has to look up a name.
StatusOr<SocketAddress> Resolve(asio::io_context& io, remoting::Address address) {
  if (address.kind == remoting::Address::Kind::kName && !address.IsLoopback()) {
    error_code error;
    const auto found = asio::ip::tcp::resolver(io).resolve(address.host, "0", error);
    if (error) return absl::UnavailableError("the host is unknown: " + error.message());
    const asio::ip::address host = found.begin()->endpoint().address();
    address.kind = host.is_v4() ? remoting::Address::Kind::kIpv4 : remoting::Address::Kind::kIpv6;
    address.host = host.to_string();
  }
  return remoting::ToSocketAddress(address);
}

}  // namespace

class HttpServer::Impl {
 public:
  Impl(HttpServerOptions options, Logger& logger, HttpHandler handler)
      : options_(std::move(options)), logger_(logger), handler_(std::move(handler)) {}

  const HttpServerOptions& options() const { return options_; }
  Logger& logger() const { return logger_; }
  asio::io_context& io() { return io_; }

  bool is_on_network() const {
    return std::ranges::count(listeners_, HttpClient::Listener::kNetwork, &Listener::kind) != 0;
  }

  StatusOr<std::string> Listen(const std::string& text, StreamMaker make_stream) {
    using enum HttpClient::Listener;
    const StatusOr<remoting::Address> parsed = remoting::Address::Parse(text);
    if (!parsed.ok()) return parsed.status();
    if (parsed->scheme != remoting::Address::Scheme::kNone) {
      return absl::InvalidArgumentError("write HOST:PORT or unix:/PATH");
    }
    const StatusOr<SocketAddress> address = Resolve(io_, *parsed);
    if (!address.ok()) return address.status();
    if (address->IsUnix()) {
      auto file = remoting::SocketFile::Take(*parsed);
      if (!file.ok()) return file.status();
      file_ = *std::move(file);
    }
    StatusOr<Fd> fd = remoting::ListenOn(*address);
    if (!fd.ok()) return fd.status();
    const std::string bound = remoting::LocalAddress(fd->get()).ToString();
    Add(*std::move(fd),
        address->IsUnix()    ? kSocketFile
        : address->IsLocal() ? kLoopback
                             : kNetwork,
        std::move(make_stream));
    return bound;
  }

  void Add(Fd fd, HttpClient::Listener kind, StreamMaker make_stream) {
    listeners_.push_back(
        std::make_unique<Listener>(io_, std::move(fd), kind, std::move(make_stream),
                                   std::make_shared<ConnectionSet>(options_, handler_), logger_));
  }

  void Start() {
    if (listeners_.empty()) return;
    thread_ = std::thread([this] {
      pthread_setname_np(pthread_self(), ("quern-" + options_.prefix).c_str());
      const auto until_stopped = asio::make_work_guard(io_);
      io_.run();
    });
  }

  void After(Duration delay, std::function<void()> work) {
    const auto timer = std::make_shared<asio::steady_timer>(io_, delay);
    timer->async_wait([timer, work = std::move(work)](const error_code&) { work(); });
  }

  void Drain(Duration timeout) {
    if (!thread_.joinable()) return;
    const auto drained = std::make_shared<Drained>();
    asio::post(io_, [this, drained] {
      for (const auto& listener : listeners_) listener->Drain();
      NotifyWhenDrained(drained, kLinger);
    });
    const Time deadline = TimeAfter(SystemClock().Now(), timeout);
    for (Time now = SystemClock().Now(); !drained->is_done && now < deadline;
         now = SystemClock().Now()) {
      drained->event.Wait(deadline - now);
    }
  }

  void Stop() {
    io_.stop();
    if (thread_.joinable()) thread_.join();
    listeners_.clear();
    file_.reset();
  }

 private:
  // After the last response, clients get this long to read theirs and to close. A request that crosses
  // the final close would be answered by a reset.
  static constexpr Duration kLinger = std::chrono::milliseconds(250);

  struct Drained {
    std::atomic<bool> is_done = false;
    cluster::WakeEvent event;
  };

  void NotifyWhenDrained(const std::shared_ptr<Drained>& drained, Duration linger) {
    constexpr Duration kStep = std::chrono::milliseconds(5);
    size_t open = 0;
    size_t busy = 0;
    for (const auto& listener : listeners_) {
      open += listener->connections().size();
      busy += listener->connections().busy();
    }
    if (open == 0 || linger <= Duration::zero()) {
      drained->is_done = true;
      return drained->event.Signal();
    }
    After(kStep, [=, this] { NotifyWhenDrained(drained, busy != 0 ? kLinger : linger - kStep); });
  }

  const HttpServerOptions options_;
  Logger& logger_;
  const HttpHandler handler_;
  asio::io_context io_{1};
  std::unique_ptr<remoting::SocketFile> file_;
  std::vector<std::unique_ptr<Listener>> listeners_;
  std::thread thread_;
};

HttpServer::HttpServer(HttpServerOptions options, Logger& logger, HttpHandler handler)
    : impl_(std::make_unique<Impl>(std::move(options), logger, std::move(handler))) {}
HttpServer::~HttpServer() { Stop(); }

StatusOr<std::string> HttpServer::Listen(const Options& options) {
  StatusOr<StreamMaker> streams = options.certificate_file.empty()
                                      ? StreamMaker(PlainStream::Make)
                                      : TlsStreams(options, impl_->options(), impl_->logger());
  if (!streams.ok()) return streams.status();
  StatusOr<std::string> bound;
  try {
    bound = impl_->Listen(options.listen, *std::move(streams));
  } catch (
      const boost::system::system_error& error) {  // Asio has got no descriptor for its own use
    bound = absl::UnavailableError(error.what());
  }
  if (bound.ok()) return bound;
  return Status(bound.status().code(), impl_->options().prefix + ".listen: cannot listen on " +
                                           options.listen + ": " +
                                           std::string(bound.status().message()));
}

Status HttpServer::ListenLocally(const std::string& name) {
  SocketAddress address;
  auto& local = reinterpret_cast<sockaddr_un&>(address.storage);
  local.sun_family = AF_UNIX;
  const size_t length =
      name.copy(local.sun_path + 1, sizeof local.sun_path - 1);  // after a zero byte
  address.bytes = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + 1 + length);
  StatusOr<Fd> fd = remoting::NewSocket(address);
  if (!fd.ok()) return absl::UnavailableError(fd.status().message());
  if (::bind(fd->get(), address.get(), address.bytes) != 0 || ::listen(fd->get(), SOMAXCONN) != 0) {
    const auto code =
        errno == EADDRINUSE ? absl::StatusCode::kAlreadyExists : absl::StatusCode::kUnavailable;
    return Status(code, remoting::ErrorText(errno));
  }
  try {
    impl_->Add(*std::move(fd), HttpClient::Listener::kLocalSocket, PlainStream::Make);
  } catch (const boost::system::system_error& error) {
    return absl::UnavailableError(error.what());
  }
  return absl::OkStatus();
}

Status HttpServer::Start() {
  try {
    impl_->Start();
  } catch (const std::system_error&) {
    return quern::internal::NoThreadFor(impl_->options().name);
  }
  return absl::OkStatus();
}

void HttpServer::Post(std::function<void()> work) { asio::post(impl_->io(), std::move(work)); }
void HttpServer::After(Duration delay, std::function<void()> work) {
  impl_->After(delay, std::move(work));
}
bool HttpServer::is_on_network() const { return impl_->is_on_network(); }
void HttpServer::Drain(Duration timeout) { impl_->Drain(timeout); }
void HttpServer::Stop() { impl_->Stop(); }

}  // namespace quern::admin
