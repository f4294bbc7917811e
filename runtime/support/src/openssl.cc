#include "quern/support/openssl.h"

#include <openssl/crypto.h>
#include <openssl/err.h>

#include <system_error>

#include "quern/runtime/internal/cause.h"

namespace quern::support {
namespace {

// A process may exit while an I/O thread uses OpenSSL, so OpenSSL must not clean up at the exit. The
// option has an effect only before its first use (OPENSSL_init_crypto(3)).
[[maybe_unused]] const int kNoCleanUpAtExit = OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);

}  // namespace

std::string TakeOpenSslError() {
  const auto error = ERR_peek_error();
  ERR_clear_error();
  if (ERR_SYSTEM_ERROR(error)) return std::generic_category().message(ERR_GET_REASON(error));
  const char* const reason = ERR_reason_error_string(error);
  return reason == nullptr ? "unknown reason" : reason;
}

Status OpenSslFailure(std::string_view action) {
  const Status failure = absl::FailedPreconditionError(
      "OpenSSL cannot " + std::string(action) + " (" + TakeOpenSslError() +
      "): check the providers in its configuration, openssl.cnf or OPENSSL_CONF");
  return quern::internal::WithCause(failure, quern::internal::ErrorCause::kOption);
}

}  // namespace quern::support
