// The requests and responses of the HTTP server, without the types of a library. Plain values.

#ifndef QUERN_HTTP_SRC_SERVER_HTTP_H_
#define QUERN_HTTP_SRC_SERVER_HTTP_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/budget.h"

namespace quern::http {

// The facts about the other end of a connection.
struct HttpClient {
  enum class Listener : uint8_t { kLocalSocket, kSocketFile, kLoopback, kNetwork };

  Listener listener = Listener::kNetwork;
  std::string address{};           // "10.0.0.7:51234", or "user 1000" on a Unix socket
  std::optional<uint32_t> user{};  // unless the listener is open to the network
  bool has_certificate = false;    // that is trusted now
  std::string subject{};           // of that certificate, in RFC 2253
  std::string common_name{};       // likewise, in UTF-8
  uint16_t holder = 0;             // its host, for a Budget
  size_t loop = 0;                 // the thread of the server that has its connection
  // Its requests may have secrets: they come by TLS, from this machine, or from a named proxy.
  bool is_confidential = false;
};

struct HttpRequest {
  HttpClient client{};
  std::string method{};  // "GET" for HEAD, too
  std::string path{};    // as it was sent
  std::string query{};
  std::string body{};
  // The headers of these names.
  std::string host{};
  std::string origin{};
  std::string authorization{};
  std::string content_type{};
  std::string upgrade{};
  std::vector<std::pair<std::string, std::string>> headers{};  // the others; names in lower case

  // Returns the first of `headers` with this name, or null.
  const std::string* Find(std::string_view name) const {
    for (const auto& header : headers) {
      if (header.first == name) return &header.second;
    }
    return nullptr;
  }
};

// A text that many streams send. It counts once among the buffers.
struct CountedText {
  std::string text;
  Credit room;
};
using SharedText = std::shared_ptr<const CountedText>;

// A response whose body has no end. Used on the thread of its connection only. No method destroys it, or calls
// a function, before it returns.
class HttpStream {
 public:
  virtual ~HttpStream() = default;

  // Closes the connection instead if its client is too far behind.
  virtual void Send(SharedText text) = 0;
  // Calls `next` once the socket has taken all that was sent, unless the stream ends first.
  virtual void WhenWritten(std::function<void()> next) = 0;
  virtual void Close() = 0;
  // Returns the facts as they are now.
  virtual const HttpClient& client() = 0;
};

struct HttpResponse {
  unsigned status = 200;
  std::string content_type{};  // empty: plain text
  std::string body{};
  std::vector<std::pair<std::string, std::string>> headers{};
  // If it is set, `body` is the beginning of a stream. The connection keeps the result until it ends,
  // and the stream is valid for that long.
  std::function<std::shared_ptr<void>(HttpStream&)> on_stream{};
};

inline constexpr size_t kUncountedBytes = 4 << 10;  // of each connection

// Where a port listens, and with which certificate. The fields are those of its options.
struct ListenOptions {
  std::string listen = {};
  std::string certificate_file = {};
  std::string private_key_file = {};
  std::string ca_file = {};
  std::vector<std::string> proxies = {};
};

// The name and the limits of a server.
struct HttpServerOptions {
  std::string name;    // in logs and errors: "the admin port"
  std::string prefix;  // of its options and its thread: "admin"
  size_t body_bytes_max = 0;
  size_t connections_max = 0;  // per listener
  // Counts the requests that are being read and the responses that are being written, beyond kUncountedBytes
  // each. Small requests are refused only at twice its total. Null: no bound.
  std::shared_ptr<Budget> buffers = nullptr;
  std::chrono::nanoseconds idle_timeout{};  // between requests
  // Returns the response to a request that the server refuses by itself. Null: plain text. If it is set,
  // an idle connection also gets one before it is closed. A client whose request crosses that response
  // then knows that it has not run.
  HttpResponse (*refusal)(unsigned status, const std::string& why) = nullptr;
  std::function<void(unsigned status)> on_response = nullptr;  // is called for each request
  size_t threads = 1;
  bool needs_host = false;        // refuses HTTP/1.1 without that header (RFC 9112, 3.2)
  bool has_optional_tls = false;  // a listener with a certificate also takes plain connections
};

// May be called on any thread, once, and not after the server has been destroyed.
using Respond = std::function<void(HttpResponse)>;

// Runs on the thread of the connection, and must not block. A request that it does not take is reused.
using HttpHandler = std::function<void(HttpRequest&&, Respond)>;

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_SERVER_HTTP_H_
