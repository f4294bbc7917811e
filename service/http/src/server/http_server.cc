#include "server/http_server.h"

#include <pthread.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstddef>
#include <deque>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>

#include "quern/remoting/internal/address.h"
#include "quern/remoting/internal/socket.h"
#include "quern/remoting/internal/socket_file.h"
#include "quern/runtime/internal/start_thread.h"
#include "quern/support/futex.h"
#include "server/listener.h"

namespace quern::http {
namespace {

namespace asio = boost::asio;
using boost::system::error_code;
using remoting::Fd;
using remoting::SocketAddress;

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

class AsioLoop final : public HttpLoop {
 public:
  asio::io_context& io() { return io_; }

  void Post(std::function<void()> work) override { asio::post(io_, std::move(work)); }
  void After(Duration delay, std::function<void()> work) override {
    const auto timer = std::make_shared<asio::steady_timer>(io_, delay);
    timer->async_wait([timer, work = std::move(work)](const error_code&) { work(); });
  }

  void Start(const std::string& name) {
    thread_ = std::thread([this, name] {
      pthread_setname_np(pthread_self(), name.c_str());
      const auto until_stopped = asio::make_work_guard(io_);
      io_.run();
    });
  }
  bool runs() const { return thread_.joinable(); }
  void Stop() {
    io_.stop();
    if (thread_.joinable()) thread_.join();
  }

 private:
  asio::io_context io_{1};
  std::thread thread_;
};

}  // namespace

class HttpServer::Impl {
 public:
  Impl(HttpServerOptions options, Logger& logger, HttpHandler handler)
      : options_(std::move(options)),
        logger_(logger),
        handler_(std::move(handler)),
        loops_(options_.threads) {}

  const HttpServerOptions& options() const { return options_; }
  Logger& logger() const { return logger_; }
  HttpLoop& loop(size_t index) { return loops_[index]; }

  bool is_on_network() const {
    return std::ranges::count(listeners_, HttpClient::Listener::kNetwork, &Listener::kind) != 0;
  }

  StatusOr<std::string> Listen(const std::string& text, StreamMaker make_stream, Proxies proxies) {
    using enum HttpClient::Listener;
    const StatusOr<remoting::Address> parsed = remoting::Address::Parse(text);
    if (!parsed.ok()) return parsed.status();
    if (parsed->scheme != remoting::Address::Scheme::kNone) {
      return absl::InvalidArgumentError("write HOST:PORT or unix:/PATH");
    }
    const StatusOr<SocketAddress> address = Resolve(loops_.front().io(), *parsed);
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
        std::move(make_stream), std::move(proxies));
    return bound;
  }

  void Add(Fd fd, HttpClient::Listener kind, StreamMaker make_stream, Proxies proxies = {}) {
    std::vector<asio::io_context*> loops;
    for (AsioLoop& loop : loops_) loops.push_back(&loop.io());
    listeners_.push_back(std::make_unique<Listener>(std::move(loops), std::move(fd), kind,
                                                    std::move(make_stream), options_, handler_,
                                                    logger_, std::move(proxies)));
  }

  void Start() {
    if (listeners_.empty()) return;
    for (AsioLoop& loop : loops_) loop.Start("quern-" + options_.prefix);
  }

  void Drain(Duration timeout) {
    if (!loops_.back().runs()) return;
    const auto undrained = std::make_shared<LoopCount>(static_cast<uint32_t>(loops_.size()));
    loops_.front().Post([this, undrained] {
      for (const auto& listener : listeners_) listener->Close();
      for (size_t i = 0; i < loops_.size(); ++i) {
        loops_[i].Post([this, undrained, i] {
          for (const auto& listener : listeners_) listener->connections(i).Drain();
          NotifyWhenDrained(i, undrained, kLinger);
        });
      }
    });
    const Time deadline = TimeAfter(SystemClock().Now(), timeout);
    for (uint32_t left = *undrained; left != 0 && SystemClock().Now() < deadline;
         left = *undrained) {
      support::FutexWait(*undrained, left, deadline - SystemClock().Now());
    }
  }

  void Stop() {
    for (AsioLoop& loop : loops_) loop.Stop();
    listeners_.clear();
    file_.reset();
  }

 private:
  // After the last response, clients get this long to read theirs and to close. A request that crosses
  // the final close would be answered by a reset.
  static constexpr Duration kLinger = std::chrono::milliseconds(250);

  using LoopCount = std::atomic<uint32_t>;

  void NotifyWhenDrained(size_t loop, const std::shared_ptr<LoopCount>& undrained,
                         Duration linger) {
    constexpr Duration kStep = std::chrono::milliseconds(5);
    size_t open = 0;
    size_t busy = 0;
    for (const auto& listener : listeners_) {
      open += listener->connections(loop).size();
      busy += listener->connections(loop).busy();
    }
    if (open == 0 || linger <= Duration::zero()) {
      --*undrained;
      return support::FutexWake(undrained.get());
    }
    loops_[loop].After(kStep, [=, this] {
      NotifyWhenDrained(loop, undrained, busy != 0 ? kLinger : linger - kStep);
    });
  }

  const HttpServerOptions options_;
  Logger& logger_;
  const HttpHandler handler_;
  std::deque<AsioLoop> loops_;
  std::unique_ptr<remoting::SocketFile> file_;
  std::vector<std::unique_ptr<Listener>> listeners_;
};

HttpServer::HttpServer(HttpServerOptions options, Logger& logger, HttpHandler handler)
    : impl_(std::make_unique<Impl>(std::move(options), logger, std::move(handler))) {}
HttpServer::~HttpServer() { Stop(); }

StatusOr<std::string> HttpServer::Listen(const ListenOptions& options) {
  StatusOr<StreamMaker> streams = options.certificate_file.empty()
                                      ? StreamMaker()
                                      : TlsStreams(options, impl_->options(), impl_->logger());
  if (!streams.ok()) return streams.status();
  StatusOr<Proxies> proxies = Proxies::Parse(impl_->options().prefix + ".proxies", options.proxies);
  if (!proxies.ok()) return proxies.status();
  StatusOr<std::string> bound;
  try {
    bound = impl_->Listen(options.listen, *std::move(streams), *std::move(proxies));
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
    impl_->Add(*std::move(fd), HttpClient::Listener::kLocalSocket, nullptr);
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

HttpLoop& HttpServer::loop(size_t index) { return impl_->loop(index); }
bool HttpServer::is_on_network() const { return impl_->is_on_network(); }
void HttpServer::Drain(Duration timeout) { impl_->Drain(timeout); }
void HttpServer::Stop() { impl_->Stop(); }

}  // namespace quern::http
