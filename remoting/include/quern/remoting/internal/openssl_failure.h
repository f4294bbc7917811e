// The error for an OpenSSL that cannot work, for example because its configuration demands a provider
// that is not loaded. The function exists only in builds with TLS.
//
// Thread-safe.

#ifndef QUERN_REMOTING_INTERNAL_OPENSSL_FAILURE_H_
#define QUERN_REMOTING_INTERNAL_OPENSSL_FAILURE_H_

#include <string_view>

#include "quern/runtime/status.h"

namespace quern::support {

// Returns FAILED_PRECONDITION with OpenSSL's reason, and clears this thread's list of errors.
// `action` completes "OpenSSL cannot".
Status OpenSslFailure(std::string_view action);

}  // namespace quern::support

namespace quern::remoting {
using support::OpenSslFailure;
}  // namespace quern::remoting

#endif  // QUERN_REMOTING_INTERNAL_OPENSSL_FAILURE_H_
