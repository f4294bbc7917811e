#include "quern/remoting/internal/openssl_failure.h"

#include <openssl/err.h>

#include <string>

namespace quern::remoting {

Status OpenSslFailure(std::string_view action) {
  const char* const reason = ERR_reason_error_string(ERR_peek_last_error());
  ERR_clear_error();
  return absl::FailedPreconditionError(
      "OpenSSL cannot " + std::string(action) + " (" +
      (reason == nullptr ? "unknown reason" : reason) +
      "): check the providers in its configuration, openssl.cnf or OPENSSL_CONF");
}

}  // namespace quern::remoting
