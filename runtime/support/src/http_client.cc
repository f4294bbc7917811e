#include "quern/support/http_client.h"

#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <system_error>
#include <utility>

#include <absl/strings/str_cat.h>

#include "quern/support/curl_handle.h"
#ifdef QUERN_HTTP_TLS
#include "quern/support/tls.h"
#endif

namespace quern::support {
namespace {

using Kind = HttpFailure::Kind;

constexpr size_t kAnswerHeaderBytesMax = 60'000;  // with interim answers and trailers

std::string WrittenHost(const std::string& host) {
  return host.contains(':') ? "[" + host + "]" : host;
}

// libcurl checks the certificate against the host of the URL, wherever it connects.
std::string OriginOf(const HttpClient::Options& options) {
  if (!options.socket_path.empty()) return "http://localhost";
  const bool is_renamed = options.tls && !options.server_name.empty();
  return absl::StrCat(options.tls ? "https://" : "http://",
                      WrittenHost(is_renamed ? options.server_name : options.host), ":",
                      options.port);
}

// libcurl reads the files at the first connection, but a node must refuse a wrong one when it starts.
Status CheckFiles([[maybe_unused]] const HttpClient::Options& options) {
#ifdef QUERN_HTTP_TLS
  const StatusOr<Owned<SSL_CTX>> context = NewTlsContext(TlsProfile::kOutward);
  if (!context.ok()) return context.status();
  const auto check = [&](auto load, const std::string& file, const char* what) {
    const Status loaded = file.empty() ? absl::OkStatus() : load(context->get(), file);
    if (loaded.ok()) return loaded;
    return absl::InvalidArgumentError(
        absl::StrCat("cannot use ", file, " as ", what, ": ", loaded.message()));
  };
  Status status = check(VerifyServers, options.ca_file, "the certificate of an authority");
  status.Update(check(UseCertificateChain, options.certificate_file, "a certificate"));
  return status;
#else
  return absl::OkStatus();
#endif
}

}  // namespace

// One request with its answer. libcurl calls the static functions.
class HttpClient::Exchange {
 public:
  Exchange(const Options& options, const std::string& target,
           const std::optional<std::string>& json)
      : options_(options), handle_(OriginOf(options), /*proxy=*/"", nullptr) {
    handle_.Set(CURLOPT_REQUEST_TARGET, target.c_str());
    handle_.Set(CURLOPT_HTTP_VERSION, long{CURL_HTTP_VERSION_1_1});
    for (const auto& [name, value] : options.headers) handle_.AddHeader(name + ": " + value);
    if (json.has_value()) {
      handle_.AddHeader("Content-Type: application/json");
      handle_.AddHeader("Expect:");
      handle_.Set(CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(json->size()));
      handle_.Set(CURLOPT_POSTFIELDS, json->data());
    }
    SetRoute();
    if (options.tls) SetTls();
    handle_.Set(CURLOPT_OPENSOCKETFUNCTION, &OpenSocket);
    handle_.Set(CURLOPT_PREREQFUNCTION, &BeforeRequest);
    handle_.Set(CURLOPT_HEADERFUNCTION, &TakeHeader);
    handle_.Set(CURLOPT_WRITEFUNCTION, &TakeBody);
    for (const CURLoption data :
         {CURLOPT_OPENSOCKETDATA, CURLOPT_PREREQDATA, CURLOPT_HEADERDATA, CURLOPT_WRITEDATA})
      handle_.Set(data, this);
  }

  CURL* handle() const { return handle_.is_set() ? handle_.get() : nullptr; }
  bool has_reused_a_connection() const { return socket_ < 0; }

  // Returns what has come. Call it while the multi handle still has the connection.
  HttpAnswer End(CURLcode code) {
    HttpAnswer answer;
    if (has_header_) {
      answer = {.status = static_cast<int>(Number(CURLINFO_RESPONSE_CODE)),
                .retry_after = Header("Retry-After"),
                .content_type = Header("Content-Type")};
    }
    if (code == CURLE_OK && !has_header_) code = CURLE_GOT_NOTHING;
    if (code == CURLE_OK) {
      answer.body = std::move(body_);
    } else {
      answer.failure = {KindOf(code), WhyOf(code), code == CURLE_OPERATION_TIMEDOUT};
    }
    return answer;
  }

 private:
  void SetRoute() {
    const std::string& path = options_.socket_path;
    if (path.starts_with('@')) {
      handle_.Set(CURLOPT_ABSTRACT_UNIX_SOCKET, path.c_str() + 1);
    } else if (!path.empty()) {
      handle_.Set(CURLOPT_UNIX_SOCKET_PATH, path.c_str());
    } else if (!options_.server_name.empty()) {
      route_.reset(curl_slist_append(nullptr, ("::" + WrittenHost(options_.host) + ":").c_str()));
      handle_.Set(CURLOPT_CONNECT_TO, route_.get());
    }
  }

  void SetTls() {
    handle_.Set(CURLOPT_SSLVERSION, long{CURL_SSLVERSION_TLSv1_2});
    if (!options_.ca_file.empty()) {
      handle_.Set(CURLOPT_CAINFO, options_.ca_file.c_str());
      handle_.Set(CURLOPT_CAPATH, static_cast<const char*>(nullptr));
    } else {  // OpenSSL's variables hold for Quern's other connections, and libcurl does not read them.
      // NOLINTBEGIN(concurrency-mt-unsafe): Quern sets no variable
      if (const char* file = std::getenv("SSL_CERT_FILE")) handle_.Set(CURLOPT_CAINFO, file);
      if (const char* folder = std::getenv("SSL_CERT_DIR")) handle_.Set(CURLOPT_CAPATH, folder);
      // NOLINTEND(concurrency-mt-unsafe)
    }
    if (options_.certificate_file.empty()) return;
    handle_.Set(CURLOPT_SSLCERT, options_.certificate_file.c_str());
    handle_.Set(CURLOPT_SSLKEY, options_.private_key_file.c_str());
  }

  static curl_socket_t OpenSocket(void* self, curlsocktype /*purpose*/, curl_sockaddr* address) {
    return static_cast<Exchange*>(self)->socket_ =
               ::socket(address->family, address->socktype | SOCK_CLOEXEC, address->protocol);
  }

  static int BeforeRequest(void* data, char* /*remote*/, char* /*local*/, int /*remote_port*/,
                           int /*local_port*/) {
    Exchange& self = *static_cast<Exchange*>(data);
    const bool is_new = self.options_.trusts_listener && !self.has_reused_a_connection();
    if (is_new && !self.options_.trusts_listener(self.socket_)) return CURL_PREREQFUNC_ABORT;
    self.has_begun_ = true;
    return CURL_PREREQFUNC_OK;
  }

  static size_t TakeHeader(char* bytes, size_t /*one*/, size_t size, void* data) {
    Exchange& self = *static_cast<Exchange*>(data);
    const std::string_view line(bytes, size);
    if ((line == "\r\n" || line == "\n") && self.Number(CURLINFO_RESPONSE_CODE) >= 200)
      self.has_header_ = true;
    self.header_bytes_ += size;
    return self.header_bytes_ <= kAnswerHeaderBytesMax ? size : 0;
  }

  static size_t TakeBody(char* bytes, size_t /*one*/, size_t size, void* data) {
    Exchange& self = *static_cast<Exchange*>(data);
    curl_off_t announced = -1;
    curl_easy_getinfo(self.handle_.get(), CURLINFO_CONTENT_LENGTH_DOWNLOAD_T, &announced);
    const size_t limit = self.options_.body_bytes_max;
    if (std::cmp_greater(announced, limit) || self.body_.size() + size > limit) return 0;
    self.body_.append(bytes, size);
    return size;
  }

  long Number(CURLINFO which) const {
    long number = 0;
    curl_easy_getinfo(handle_.get(), which, &number);
    return number;
  }

  std::string Header(const char* name) const {
    curl_header* header = nullptr;
    const bool has =
        curl_easy_header(handle_.get(), name, 0, CURLH_HEADER, -1, &header) == CURLHE_OK;
    return has ? header->value : "";
  }

  Kind KindOf(CURLcode code) const {
    switch (code) {
      case CURLE_COULDNT_RESOLVE_HOST:
      case CURLE_URL_MALFORMAT:
        return Kind::kLookup;
      case CURLE_COULDNT_CONNECT:
        return Number(CURLINFO_OS_ERRNO) == EACCES ? Kind::kForbidden : Kind::kConnect;
      case CURLE_ABORTED_BY_CALLBACK:
        return Kind::kForbidden;
      case CURLE_SSL_CERTPROBLEM:
      case CURLE_SSL_CACERT_BADFILE:
        return Kind::kBadFile;
      case CURLE_PEER_FAILED_VERIFICATION:  // the result stays at 1 if only the name is wrong
        return Number(CURLINFO_SSL_VERIFYRESULT) > 1 ? Kind::kUntrusted : Kind::kMisnamed;
      case CURLE_WRITE_ERROR:
        return header_bytes_ > kAnswerHeaderBytesMax ? Kind::kNotHttp : Kind::kTooLong;
      case CURLE_UNSUPPORTED_PROTOCOL:
      case CURLE_WEIRD_SERVER_REPLY:
        return Kind::kNotHttp;
      default:
        break;
    }
    if (has_begun_) {
      if (code != CURLE_RECV_ERROR || Number(CURLINFO_OS_ERRNO) != 0) return Kind::kNoAnswer;
      // The socket is sound, so this is a malformed chunk, or an alert of TLS.
      if (!options_.tls) return Kind::kNotHttp;
      return has_header_ ? Kind::kNoAnswer : Kind::kTlsEnded;
    }
    if (code != CURLE_OPERATION_TIMEDOUT) return options_.tls ? Kind::kHandshake : Kind::kConnect;
    if (socket_ < 0) return Kind::kLookup;
    sockaddr peer = {};
    socklen_t size = sizeof(peer);
    return options_.tls && getpeername(socket_, &peer, &size) == 0 ? Kind::kHandshake
                                                                   : Kind::kConnect;
  }

  std::string WhyOf(CURLcode code) const {
    const auto error = static_cast<int>(Number(CURLINFO_OS_ERRNO));
    if (code == CURLE_OPERATION_TIMEDOUT) return std::generic_category().message(ETIMEDOUT);
    return code == CURLE_COULDNT_CONNECT && error != 0 ? std::generic_category().message(error)
                                                       : handle_.ErrorText(code);
  }

  const Options& options_;
  int socket_ = -1;         // the last one that this request has opened
  bool has_begun_ = false;  // the request may have been sent
  bool has_header_ = false;
  size_t header_bytes_ = 0;
  std::string body_;
  std::unique_ptr<curl_slist, void (*)(curl_slist*)> route_{nullptr, curl_slist_free_all};
  CurlHandle handle_;  // the last member, because its end may call back
};

StatusOr<std::unique_ptr<HttpClient>> HttpClient::Make(Options options) {
  if (Status usable = options.tls ? CheckFiles(options) : absl::OkStatus(); !usable.ok())
    return usable;
  static const CURLcode initialised = curl_global_init(CURL_GLOBAL_DEFAULT);
  CURLM* const multi = initialised == CURLE_OK ? curl_multi_init() : nullptr;
  std::unique_ptr<HttpClient> client(new HttpClient(std::move(options), multi));
  // libcurl makes a multi handle even if it gets no sockets with which to wake it.
  if (multi == nullptr || curl_multi_wakeup(multi) != CURLM_OK)
    return absl::ResourceExhaustedError(
        "start an HTTP client: there is no memory or no file descriptor");
  return client;
}

HttpClient::~HttpClient() { curl_multi_cleanup(multi_); }

HttpAnswer HttpClient::Send(const std::string& target, const std::optional<std::string>& json,
                            Time deadline) {
  for (bool is_repeat = false;; is_repeat = true) {
    Exchange exchange(options_, target, json);
    if (curl_multi_add_handle(multi_, exchange.handle()) != CURLM_OK)
      return {.failure = HttpFailure{Kind::kConnect, "libcurl has refused the request"}};
    CURLcode code = CURLE_OPERATION_TIMEDOUT;
    RunUntil(deadline, [&] {
      int count = 0;
      curl_multi_perform(multi_, &count);
      const CURLMsg* const ended = curl_multi_info_read(multi_, &count);
      if (ended != nullptr) code = ended->data.result;
      return ended != nullptr;
    });
    HttpAnswer answer = exchange.End(code);
    curl_multi_remove_handle(multi_, exchange.handle());
    // A server may close an idle connection with a 408 (RFC 9110, 15.5.9). libcurl itself repeats a
    // request that finds one closed without an answer.
    if (answer.status != 408 || !exchange.has_reused_a_connection() || is_repeat) return answer;
  }
}

void HttpClient::Pause(Duration duration, const std::function<bool()>& over) {
  RunUntil(TimeAfter(SystemClock().Now(), duration), over);
}

void HttpClient::Wake() { curl_multi_wakeup(multi_); }

void HttpClient::EndBy(Time deadline) {
  end_.store(deadline);
  Wake();
}

void HttpClient::RunUntil(Time deadline, const std::function<bool()>& done) {
  while (!done()) {
    const Duration left = std::min(deadline, end_.load()) - SystemClock().Now();
    if (left <= Duration::zero()) return;
    const auto wait = std::chrono::ceil<std::chrono::milliseconds>(
        std::min<Duration>(left, std::chrono::hours(1)));
    curl_multi_poll(multi_, nullptr, 0, static_cast<int>(wait.count()), nullptr);
  }
}

}  // namespace quern::support
