// Implements TlsStreams() in a build without OpenSSL.

#include "server/socket_stream.h"

namespace quern::http {

StatusOr<StreamMaker> TlsStreams(const ListenOptions& /*options*/, const HttpServerOptions& server,
                                 Logger& /*logger*/) {
  return absl::InvalidArgumentError(server.prefix +
                                    ".certificate_file needs a build with QUERN_BUILD_TLS");
}

}  // namespace quern::http
