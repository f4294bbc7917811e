#include "quern/support/http_client.h"

#include <fcntl.h>

#include <algorithm>
#include <atomic>
#include <optional>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include <absl/strings/str_cat.h>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/generic/stream_protocol.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/local/stream_protocol.hpp>
#include <boost/asio/post.hpp>
#include <boost/beast/http/message.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/serializer.hpp>
#include <boost/beast/http/string_body.hpp>
#ifdef QUERN_HTTP_TLS
#include <boost/asio/ssl.hpp>

#include "quern/support/tls.h"
#endif

namespace quern::support {
namespace {

namespace asio = boost::asio;
namespace http = boost::beast::http;
using asio::ip::tcp;
using boost::system::error_code;
using Protocol = asio::generic::stream_protocol;
using Kind = HttpFailure::Kind;
using Failure = std::optional<HttpFailure>;
using Parser = http::response_parser<http::string_body>;

constexpr size_t kReadBytes = 4096;
constexpr uint32_t kAnswerHeaderBytesMax = 60'000;  // Beast throws for a field of 64 KiB
constexpr Duration kLookupCheckEvery = std::chrono::milliseconds(5);

Failure Failed(Kind kind, const error_code& error) {
  if (!error) return std::nullopt;
#ifdef QUERN_HTTP_TLS
  const bool of_tls = error.category() == asio::error::get_ssl_category();
  if (kind == Kind::kNoAnswer && of_tls) kind = Kind::kTlsEnded;
#endif
  return HttpFailure{kind, error.message(), error == asio::error::timed_out};
}

// The lookup of a name. It has a thread that is never joined, because getaddrinfo() cannot be
// interrupted, and a stop must not wait for it.
struct Lookup {
  void Run(const std::string& host, uint16_t port) {
    asio::io_context own;
    for (const auto& entry : tcp::resolver(own).resolve(host, std::to_string(port),
                                                        tcp::resolver::numeric_service, error)) {
      endpoints.emplace_back(entry.endpoint());
    }
    done.store(true, std::memory_order_release);  // publishes the other members
  }

  std::vector<Protocol::endpoint> endpoints;
  error_code error;
  std::atomic<bool> done{false};
};

class BeastClient final : public HttpClient {
 public:
  explicit BeastClient(Options options) : options_(std::move(options)) {}

  Status PrepareTls();

  Failure Connect(Time deadline) override {
    deadline_ = deadline;
    Failure failure = Dial();
    if (failure) Close();
    return failure;
  }

  int descriptor() override { return socket_.native_handle(); }

  HttpAnswer Send(const std::string& target, std::optional<std::string> json,
                  Time deadline) override {
    const std::string request = Serialize(target, std::move(json));
    deadline_ = deadline;
    if (was_used_) {
      // The server may have closed the idle connection, perhaps with a 408 (RFC 9110, 15.5.9).
      HttpAnswer answer = Exchange(request);
      const bool closed = answer.status == 0 && answer.failure && !answer.failure->timed_out;
      if (!closed && answer.status != 408) return answer;
      Close();
    }
    if (!socket_.is_open()) {
      if (Failure failure = Connect(deadline)) return {.failure = std::move(failure)};
    }
    return Exchange(request);
  }

  void Pause(Duration duration, const std::function<bool()>& over) override {
    RunUntil(TimeAfter(SystemClock().Now(), duration), over);
  }
  void Wake() override {
    asio::post(io_, [] {});
  }
  void EndBy(Time deadline) override {
    end_.store(deadline);
    Wake();
  }

 private:
  // The result of an operation of Asio.
  struct Result {
    error_code error;
    size_t bytes = 0;
    bool done = false;
  };
  struct Handler {
    void operator()(const error_code& error, size_t bytes = 0) const {
      *result = {error, bytes, true};
    }
    Result* result;
  };

  // Returns false if the time is over before `done` returns true.
  bool RunUntil(Time deadline, const std::function<bool()>& done) {
    while (!done()) {
      const Duration left = std::min(deadline, end_.load()) - SystemClock().Now();
      if (left <= Duration::zero()) return false;
      io_.run_one_for(std::min<Duration>(left, std::chrono::hours(1)));
    }
    return true;
  }

  // Calls `start` with a handler for an operation, and waits for its end. A timeout closes the socket.
  template <typename Start>
  Result Await(Time deadline, Start start) {
    Result result;
    start(Handler{&result});
    if (RunUntil(deadline, [&] { return result.done; })) return result;
    error_code ignored;
    socket_.close(ignored);
    while (!result.done) io_.run_one();
    return {.error = asio::error::timed_out};
  }

  // Calls `use` with the stream that carries HTTP.
  template <typename Use>
  Result OnStream(Use use) {
#ifdef QUERN_HTTP_TLS
    if (tls_.has_value()) return Await(deadline_, [&](Handler done) { use(*tls_, done); });
#endif
    return Await(deadline_, [&](Handler done) { use(socket_, done); });
  }

  std::string Serialize(const std::string& target, std::optional<std::string> json) const;
  error_code Resolve(std::vector<Protocol::endpoint>& endpoints);
  Failure Dial();
  Failure Handshake();
  HttpAnswer Exchange(const std::string& request);
  Failure Read(Parser& parser, std::string& unread);
  void Close();

  const Options options_;
  asio::io_context io_;
  const asio::executor_work_guard<asio::io_context::executor_type> keeps_waiting_{
      io_.get_executor()};
  Protocol::socket socket_{io_};
#ifdef QUERN_HTTP_TLS
  std::optional<asio::ssl::context> tls_context_;
  std::optional<asio::ssl::stream<Protocol::socket&>> tls_;
#endif
  std::shared_ptr<Lookup> lookup_;  // shared with its thread; at most one runs
  bool was_used_ = false;           // the connection has carried a request
  Time deadline_ = kNever;          // of the present request
  std::atomic<Time> end_{kNever};
};

std::string BeastClient::Serialize(const std::string& target,
                                   std::optional<std::string> json) const {
  http::request<http::string_body> request(json ? http::verb::post : http::verb::get, target, 11);
  for (const auto& [name, value] : options_.headers) request.set(name, value);
  if (json) {
    request.set(http::field::content_type, "application/json");
    request.body() = *std::move(json);
    request.prepare_payload();
  }
  http::request_serializer<http::string_body> serializer(request);
  std::string bytes;
  for (error_code error; !error && !serializer.is_done();) {
    serializer.next(error, [&](error_code&, const auto& buffers) {
      const size_t before = bytes.size();
      bytes.resize(before + asio::buffer_size(buffers));
      serializer.consume(asio::buffer_copy(asio::buffer(bytes) + before, buffers));
    });
  }
  return bytes;
}

error_code BeastClient::Resolve(std::vector<Protocol::endpoint>& endpoints) {
  if (std::string path = options_.socket_path; !path.empty()) {
    if (path.starts_with('@')) path[0] = '\0';
    endpoints.emplace_back(asio::local::stream_protocol::endpoint(path));
    return {};
  }
  error_code is_name;
  const asio::ip::address address = asio::ip::make_address(options_.host, is_name);
  if (!is_name) {
    endpoints.emplace_back(tcp::endpoint(address, options_.port));
    return {};
  }
  if (lookup_ == nullptr) {
    auto lookup = std::make_shared<Lookup>();
    try {
      std::thread(&Lookup::Run, lookup, options_.host, options_.port).detach();
    } catch (const std::system_error&) {
      return asio::error::try_again;
    }
    lookup_ = std::move(lookup);
  }
  const auto done = [this] { return lookup_->done.load(std::memory_order_acquire); };
  while (!RunUntil(SystemClock().Now() + kLookupCheckEvery, done)) {
    if (SystemClock().Now() >= std::min(deadline_, end_.load())) return asio::error::timed_out;
  }
  const std::shared_ptr<Lookup> found = std::move(lookup_);
  endpoints = found->endpoints;
  return found->error;
}

Failure BeastClient::Dial() {
  std::vector<Protocol::endpoint> endpoints;
  if (const error_code unknown = Resolve(endpoints)) return Failed(Kind::kLookup, unknown);
  error_code error = asio::error::host_not_found;
  auto untried = static_cast<int64_t>(endpoints.size());
  for (const Protocol::endpoint& endpoint : endpoints) {
    Close();
    socket_.open(endpoint.protocol(), error);
    const Time now = SystemClock().Now();
    const Duration share =
        (deadline_ - now) / untried--;  // a silent address leaves time to the next
    if (error) continue;
    ::fcntl(socket_.native_handle(), F_SETFD, FD_CLOEXEC);
    socket_.set_option(tcp::no_delay(true), error);
    const auto connect = [&](Handler done) { socket_.async_connect(endpoint, done); };
    error = Await(TimeAfter(now, share), connect).error;
    if (!error) return options_.tls ? Handshake() : std::nullopt;
  }
  return Failed(error == asio::error::access_denied ? Kind::kForbidden : Kind::kConnect, error);
}

#ifdef QUERN_HTTP_TLS
Status BeastClient::PrepareTls() {
  StatusOr<Owned<SSL_CTX>> made = NewTlsContext(TlsProfile::kOutward);
  if (!made.ok()) return made.status();
  SSL_CTX* const context = tls_context_.emplace(made->release()).native_handle();
  const auto use = [&](auto load, const std::string& file, const char* what) {
    const Status loaded = load(context, file);
    if (loaded.ok()) return absl::OkStatus();
    return absl::InvalidArgumentError(
        absl::StrCat("cannot use ", file, " as ", what, ": ", loaded.message()));
  };
  Status status = use(VerifyServers, options_.ca_file, "the certificate of an authority");
  if (!status.ok() || options_.certificate_file.empty()) return status;
  status = use(UseCertificateChain, options_.certificate_file, "a certificate");
  if (!status.ok()) return status;
  SSL_CTX_set_default_passwd_cb(context, nullptr);  // OpenSSL's own one
  return use(UsePrivateKey, options_.private_key_file, "the private key of the certificate");
}

Failure BeastClient::Handshake() {
  SSL* const ssl = tls_.emplace(socket_, *tls_context_).native_handle();
  if (!ExpectHost(ssl, options_.server_name.empty() ? options_.host : options_.server_name)) {
    return HttpFailure{Kind::kMisnamed, "no certificate can name this host"};
  }
  const auto shake = [&](Handler done) {
    tls_->async_handshake(asio::ssl::stream_base::client, done);
  };
  const error_code error = Await(deadline_, shake).error;
  const auto verdict = SSL_get_verify_result(ssl);
  if (verdict == X509_V_OK) return Failed(Kind::kHandshake, error);
  const bool misnamed =
      verdict == X509_V_ERR_HOSTNAME_MISMATCH || verdict == X509_V_ERR_IP_ADDRESS_MISMATCH;
  return HttpFailure{misnamed ? Kind::kMisnamed : Kind::kUntrusted,
                     X509_verify_cert_error_string(verdict)};
}
#else
Status BeastClient::PrepareTls() {
  return absl::UnimplementedError("https needs a build of Quern with QUERN_BUILD_TLS");
}
Failure BeastClient::Handshake() {
  return Failed(Kind::kHandshake, asio::error::operation_not_supported);
}
#endif

HttpAnswer BeastClient::Exchange(const std::string& request) {
  was_used_ = true;
  Result wrote;
  for (asio::const_buffer rest = asio::buffer(request); rest.size() != 0 && !wrote.error;) {
    wrote = OnStream([&](auto& stream, Handler done) { stream.async_write_some(rest, done); });
    rest += wrote.bytes;
  }
  // A server may refuse a request and close the connection before it has read the body. So the
  // answer is read even if the write has failed.
  std::string unread;
  std::optional<Parser> parser;
  Failure failure;
  if (wrote.error == asio::error::timed_out) failure = Failed(Kind::kNoAnswer, wrote.error);
  // A proxy may send interim answers first (RFC 9110, 15.2).
  while (!failure && (!parser || parser->get().result_int() / 100 == 1)) {
    failure = Read(parser.emplace(), unread);
  }
  if (failure || wrote.error || !parser->keep_alive() || !unread.empty()) Close();
  if (!parser || !parser->is_header_done()) return {.failure = failure};
  return {.status = static_cast<int>(parser->get().result_int()),
          .retry_after = std::string(parser->get()[http::field::retry_after]),
          .content_type = std::string(parser->get()[http::field::content_type]),
          .body = failure ? std::string() : std::move(parser->get().body()),
          .failure = failure};
}

Failure BeastClient::Read(Parser& parser, std::string& unread) {
  parser.body_limit(boost::none);  // the limit below leaves the status of a long answer readable
  parser.header_limit(kAnswerHeaderBytesMax);
  for (size_t total = 0; total <= kAnswerHeaderBytesMax + options_.body_bytes_max;) {
    error_code error;
    while (!error && !unread.empty() && !parser.is_done()) {
      unread.erase(0, parser.put(asio::buffer(unread), error));
      const auto length = parser.is_header_done() ? parser.content_length() : boost::none;
      if (length.value_or(parser.get().body().size()) > options_.body_bytes_max) {
        return Failed(Kind::kTooLong, http::error::body_limit);
      }
    }
    if (parser.is_done()) return std::nullopt;
    // Beast does not limit trailers.
    if (unread.size() > kAnswerHeaderBytesMax) error = http::error::header_limit;
    if (error != http::error::need_more && error) return Failed(Kind::kNotHttp, error);
    char bytes[kReadBytes];
    const Result got = OnStream(
        [&](auto& stream, Handler done) { stream.async_read_some(asio::buffer(bytes), done); });
    if (got.error == asio::error::eof && parser.is_header_done() && parser.need_eof()) {
      return std::nullopt;
    }
    if (got.error) return Failed(Kind::kNoAnswer, got.error);
    unread.append(bytes, got.bytes);
    total += got.bytes;
  }
  return Failed(Kind::kTooLong, http::error::body_limit);
}

void BeastClient::Close() {
  was_used_ = false;
#ifdef QUERN_HTTP_TLS
  tls_.reset();
#endif
  error_code ignored;
  socket_.close(ignored);
}

}  // namespace

StatusOr<std::unique_ptr<HttpClient>> HttpClient::Make(Options options) {
  const bool tls = options.tls;
  try {
    auto client = std::make_unique<BeastClient>(std::move(options));
    if (Status ready = tls ? client->PrepareTls() : absl::OkStatus(); !ready.ok()) return ready;
    return client;
  } catch (const boost::system::system_error& error) {
    return absl::ResourceExhaustedError(absl::StrCat("start an HTTP client: ", error.what()));
  }
}

}  // namespace quern::support
