// Built instead of the other sources of this folder if there is no OpenSSL.

#include "security/secure_transport.h"

namespace quern::remoting {
namespace {

Status WithoutTls() {
  return absl::FailedPreconditionError(
      "keys and certificates need a Quern that was built with OpenSSL (libssl-dev)");
}

}  // namespace

StatusOr<std::unique_ptr<Transport>> NewSecureTransport(Transport&, Executor&, Clock&, Logger&,
                                                        SecureTransportOptions) {
  return WithoutTls();
}

StatusOr<std::string> NewKey(std::string_view) { return WithoutTls(); }

StatusOr<PeerIdentity> IdentityInFile(const std::string&) { return WithoutTls(); }

}  // namespace quern::remoting
