// HttpClient sends requests of HTTP/1.1 to one server, over a connection that it keeps. Every step has
// a deadline, also the lookup of the name. It uses libcurl, and never a proxy.
//
//   auto client = HttpClient::Make({.host = "localhost", .port = 80, .headers = {{"Host", "shop"}}});
//   const HttpAnswer answer = (*client)->Send("/ready", std::nullopt, deadline);
//   if (!answer.failure && answer.status == 200) ..
//
// One thread uses it, and is blocked meanwhile. Wake() and EndBy() are thread-safe.

#ifndef QUERN_SUPPORT_HTTP_CLIENT_H_
#define QUERN_SUPPORT_HTTP_CLIENT_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern::support {

// The reason why there is no whole answer. Callers word their own advice for each kind.
struct HttpFailure {
  enum class Kind {
    kLookup,
    kConnect,
    kForbidden,  // this user may not connect to the socket, or does not trust its listener
    kBadFile,    // a key or a certificate
    kHandshake,
    kUntrusted,  // the server's certificate
    kMisnamed,   // the certificate is for another host
    kNoAnswer,
    kTlsEnded,  // after the handshake; TLS 1.3 refuses a client's certificate this way
    kNotHttp,
    kTooLong,
  };

  Kind kind;
  std::string why;  // in the words of the system or library
  bool timed_out = false;
};

struct HttpAnswer {
  int status = 0;                 // 0 if no whole header has come
  std::string retry_after = {};   // that header, or ""
  std::string content_type = {};  // the same
  std::string body = {};          // empty after a failure
  std::optional<HttpFailure> failure = std::nullopt;
};

class HttpClient {
 public:
  struct Options {
    std::string socket_path = {};  // a Unix socket, abstract if it begins with '@'; empty: TCP
    std::string host = {};         // without the brackets of an IPv6 address
    uint16_t port = 0;
    std::map<std::string, std::string> headers = {};  // of each request, with Host
    size_t body_bytes_max = 64 << 10;                 // of an answer
    bool tls = false;
    std::string ca_file = {};  // empty: the authorities of the system
    std::string certificate_file = {};
    std::string private_key_file = {};  // if it has a password, OpenSSL asks on the terminal
    std::string server_name = {};       // that the server's certificate must have; empty: `host`
    // Gets the socket of each new connection. If it returns false, nothing is sent.
    std::function<bool(int)> trusts_listener = {};
  };

  // Reads the files, and does not connect yet.
  //   INVALID_ARGUMENT     A file cannot be used.
  //   FAILED_PRECONDITION  OpenSSL cannot work.
  //   RESOURCE_EXHAUSTED   There is no file descriptor.
  static StatusOr<std::unique_ptr<HttpClient>> Make(Options options);
  ~HttpClient();
  HttpClient(const HttpClient&) = delete;
  HttpClient& operator=(const HttpClient&) = delete;

  // Posts `json`, or gets `target` without it. A request that finds the connection of an earlier one
  // closed is sent once more; the first request of a connection never is.
  HttpAnswer Send(const std::string& target, const std::optional<std::string>& json, Time deadline);

  // Returns after `duration`, or when `over` returns true. That is called at first and after each
  // Wake().
  void Pause(Duration duration, const std::function<bool()>& over);
  void Wake();

  // Makes the present call and all later ones end by then. It includes Wake().
  void EndBy(Time deadline);

 private:
  class Exchange;

  HttpClient(Options options, void* multi) : options_(std::move(options)), multi_(multi) {}

  // Waits for sockets and for Wake() until `done` returns true or the time is over.
  void RunUntil(Time deadline, const std::function<bool()>& done);

  const Options options_;
  void* const multi_;  // libcurl's CURLM, which keeps the connection
  std::atomic<Time> end_{kNever};
};

}  // namespace quern::support

#endif  // QUERN_SUPPORT_HTTP_CLIENT_H_
