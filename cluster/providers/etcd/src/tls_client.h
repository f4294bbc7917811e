// The client's end of a TLS connection that carries HTTP/2. It has no socket: bytes go in and come
// out. For a single thread.

#ifndef QUERN_CLUSTER_SRC_TLS_CLIENT_H_
#define QUERN_CLUSTER_SRC_TLS_CLIENT_H_

#include <memory>
#include <string>
#include <string_view>

#include "quern/cluster/etcd_control_plane.h"
#include "quern/runtime/status.h"

namespace quern::cluster {

class TlsClient {
 public:
  virtual ~TlsClient() = default;

  // Takes bytes from the server, and appends what they decrypt to `plain`.
  //   PERMISSION_DENIED  One side refuses the other's certificate.
  //   UNAVAILABLE        Any other failure.
  virtual Status Receive(std::string_view bytes, std::string* plain) = 0;

  virtual bool established() const = 0;

  // Encrypts `plain`, which must be empty until the connection is established. Returns all bytes
  // that are due to the server.
  virtual std::string Send(std::string_view plain) = 0;
};

// Reads the files and begins a handshake with `host`, a name or an IP address.
//   INVALID_ARGUMENT     A file is invalid; see EtcdFileError().
//   FAILED_PRECONDITION  Quern was built without OpenSSL.
StatusOr<std::unique_ptr<TlsClient>> StartTlsClient(const EtcdSecurity& security,
                                                    const std::string& host);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_TLS_CLIENT_H_
