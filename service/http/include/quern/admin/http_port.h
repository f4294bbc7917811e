// The HTTP port of a System without a cluster. A ClusterNode has its own, by its option `http`.
//
//   auto port =
//       quern::HttpPort::Start(system, {.listen = address, .expose = {quern::Expose<CartApi>()}});
//
// Threads of its own serve the connections, and each exposed pattern of topics has one more. When the System
// stops, the port first answers the calls in flight, and refuses further ones with 503. Thread-safe.

#ifndef QUERN_ADMIN_HTTP_PORT_H_
#define QUERN_ADMIN_HTTP_PORT_H_

#include <memory>
#include <string>
#include <string_view>

#include "quern/http/options.h"
#include "quern/runtime/status.h"

namespace quern {

class System;

class HttpPort {
 public:
  // Listens. `system` must outlive the port. The message of an error names the option.
  //   INVALID_ARGUMENT     An option or a file is wrong, or something cannot be exposed.
  //   FAILED_PRECONDITION  The address is beyond this machine, and nothing authenticates.
  //   UNAVAILABLE          The address is taken.
  static StatusOr<std::unique_ptr<HttpPort>> Start(System& system, HttpOptions options);

  // The same, but requests get the status 503 until Open().
  static StatusOr<std::unique_ptr<HttpPort>> StartClosed(System& system, HttpOptions options);
  void Open();

  // Closes the port as the stop of the System does. Blocks the thread.
  ~HttpPort();
  HttpPort(const HttpPort&) = delete;
  HttpPort& operator=(const HttpPort&) = delete;

  // Returns the address that `listen` has got.
  const std::string& address() const;

 private:
  class Impl;

  explicit HttpPort(std::shared_ptr<Impl> impl);

  const std::shared_ptr<Impl> impl_;  // a shutdown hook may use it at the same time
};

namespace metric_names {

// A counter of the responses of the port, with the label "status".
inline constexpr std::string_view kHttpResponses = "quern_http_responses_total";
// A counter of the requests that got an error before a grain or a function had them.
inline constexpr std::string_view kHttpRefusals = "quern_http_refusals_total";

}  // namespace metric_names

}  // namespace quern

#endif  // QUERN_ADMIN_HTTP_PORT_H_
