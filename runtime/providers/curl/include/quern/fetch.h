// Fetch() calls an HTTP or HTTPS service from a handler, and suspends only its fiber (docs/use/fetch.md).
//
//   auto paid =
//       quern::Fetch({.method = "POST", .url = url, .body = R"({"cents":5})", .key = "order-17"});
//   if (!paid.ok()) return paid.status();
//   return paid->ToStatus();  // OK for 2xx
//
// It sends nothing until the saves that the grain has begun are stored. It follows no redirect, and sends a
// request again only if the server has refused it unprocessed, or if it is a GET or HEAD and its connection
// has closed without an answer. The HTTP port hides the text of its errors from clients. Thread-safe.

#ifndef QUERN_FETCH_H_
#define QUERN_FETCH_H_

#include <chrono>
#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern {

class System;

using FetchHeaders = std::vector<std::pair<std::string, std::string>>;

inline constexpr size_t kFetchHeaderBytesMax = 256 << 10;  // of a response

struct FetchRequest {
  std::string method = "GET";
  std::string url = {};
  FetchHeaders query = {};  // appended to the URL, with any bytes escaped
  FetchHeaders headers =
      {};  // the Content-Type of a body is application/json, unless these have one
  std::string body = {};
  std::string key = {};  // the header Idempotency-Key
  // Bounds the whole call, within the deadline of the ask that is being handled.
  Duration timeout = std::chrono::seconds(30);
  size_t response_bytes_max = 16 << 20;  // of the body, after its decompression
};

// A plain struct, so a workflow can store it.
struct FetchResponse {
  // Returns the first value of a header, in any letter case, or "".
  std::string_view Header(std::string_view name) const;

  // Returns OK for 2xx. Any other status is an error with `retry_after`. Its ToString() has the beginning of
  // the body, and its message() does not.
  //   RESOURCE_EXHAUSTED   429
  //   UNAVAILABLE          408, 425, 503, and 409 with Retry-After
  //   DEADLINE_EXCEEDED    500, 502, 504 and above 511, after which the outcome is unknown
  //   NOT_FOUND            404, 410
  //   PERMISSION_DENIED    401, 403
  //   FAILED_PRECONDITION  Any other.
  Status ToStatus() const;

  int status = 200;
  FetchHeaders headers = {};
  std::string body = {};
  Duration retry_after = {};  // from that header, in seconds or as a date
};

// Returns the response, whatever its status. No error quotes the path, query or password of the URL. Suspends.
//   UNAVAILABLE          The request has not run: it was not sent in time, or was refused unprocessed.
//   DEADLINE_EXCEEDED    The request may have run, but no whole response has arrived.
//   PERMISSION_DENIED    The certificate of the server is not trusted; nothing was sent.
//   OUT_OF_RANGE         The response is too large.
//   INVALID_ARGUMENT     The method, the URL, a header or a file of FetchOptions is malformed.
//   CANCELLED            The calling actor is being stopped; the request may have run.
//   FAILED_PRECONDITION  The caller is no handler, or is within a transaction.
StatusOr<FetchResponse> Fetch(FetchRequest request);
// The same for any caller. It blocks a plain thread.
StatusOr<FetchResponse> Fetch(System& system, FetchRequest request);

struct FetchOptions {
  std::string ca_file = {};           // PEM; empty: the CAs of the machine
  std::string certificate_file = {};  // PEM, for servers that demand one
  std::string private_key_file = {};
  // A URL, or empty for none. By default https_proxy, http_proxy and no_proxy apply, as for curl.
  std::optional<std::string> proxy = {};
  int connections_per_host_max = 1024;  // further requests wait
  // For tests: it answers all requests in the caller's place, and may suspend.
  std::function<StatusOr<FetchResponse>(const FetchRequest&)> stub = nullptr;
};

// Returns an entry of ClusterNodeOptions::kinds that sets the options; put it first. For another System, call it.
//   FAILED_PRECONDITION  The System has sent a request already.
std::function<Status(System&)> FetchWith(FetchOptions options);

}  // namespace quern

#endif  // QUERN_FETCH_H_
