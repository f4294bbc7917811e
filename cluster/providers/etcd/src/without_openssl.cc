#include "tls_client.h"

namespace quern::cluster {

StatusOr<std::unique_ptr<TlsClient>> StartTlsClient(const EtcdSecurity&, const std::string&) {
  return absl::FailedPreconditionError(
      "this Quern was built without TLS: build it with QUERN_BUILD_TLS=ON");
}

}  // namespace quern::cluster
