// The bytes of one accepted connection, plain or encrypted. It keeps Asio's TLS, which is slow to compile
// and optional, in one source. Used on the thread of its connection only.

#ifndef QUERN_HTTP_SRC_SERVER_SOCKET_STREAM_H_
#define QUERN_HTTP_SRC_SERVER_SOCKET_STREAM_H_

#include <cstddef>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include <absl/functional/any_invocable.h>
#include <boost/asio/basic_stream_socket.hpp>
#include <boost/asio/generic/stream_protocol.hpp>
#include <boost/asio/io_context.hpp>

#include "quern/runtime/logger.h"
#include "quern/runtime/status.h"
#include "server/http.h"

namespace quern::http {

using Socket = boost::asio::basic_stream_socket<boost::asio::generic::stream_protocol,
                                                boost::asio::io_context::executor_type>;

class SocketStream {
 public:
  // Gets the number of bytes; 0 after the end or a failure.
  using Done = absl::AnyInvocable<void(size_t)>;

  virtual ~SocketStream() = default;

  virtual void ReadSome(std::span<char> buffer, Done done) = 0;
  virtual void Write(std::string_view bytes, Done done) = 0;
  // Returns how many bytes the socket has taken at once. No Write() may be under way.
  virtual size_t WriteNow(std::string_view /*bytes*/) { return 0; }
  // Ends the encryption, if there is any, and calls `done`. Only lowest_layer() may be used afterwards.
  virtual void Finish(std::function<void()> done) { done(); }
  virtual Socket& lowest_layer() = 0;
  // Brings the facts about the encryption and the certificate of the client up to date.
  virtual void Describe(HttpClient& /*client*/) {}
};

using StreamMaker = std::function<std::unique_ptr<SocketStream>(Socket)>;

// Returns a thread-safe maker of TLS streams. It reads the files of `options` again when they change, and
// warns of those that it cannot use and of a certificate that has expired.
//   INVALID_ARGUMENT  A file cannot be used, or this build has no TLS.
StatusOr<StreamMaker> TlsStreams(const ListenOptions& options, const HttpServerOptions& server,
                                 Logger& logger);

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_SERVER_SOCKET_STREAM_H_
