// Ownership of OpenSSL's objects, and its errors. OpenSSL keeps one list of errors per thread.

#ifndef QUERN_SUPPORT_OPENSSL_H_
#define QUERN_SUPPORT_OPENSSL_H_

#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <memory>
#include <string>
#include <string_view>

#include "quern/runtime/status.h"

namespace quern::support {

struct OpenSslFree {
  void operator()(BIGNUM* object) const { BN_free(object); }
  void operator()(BIO* object) const { BIO_free(object); }
  void operator()(EVP_PKEY* object) const { EVP_PKEY_free(object); }
  void operator()(GENERAL_NAMES* object) const { GENERAL_NAMES_free(object); }
  void operator()(SSL* object) const { SSL_free(object); }
  void operator()(SSL_CTX* object) const { SSL_CTX_free(object); }
  void operator()(X509* object) const { X509_free(object); }
  void operator()(X509_EXTENSION* object) const { X509_EXTENSION_free(object); }
  void operator()(X509_STORE_CTX* object) const { X509_STORE_CTX_free(object); }
};
template <typename T>
using Owned = std::unique_ptr<T, OpenSslFree>;

// Returns the first error of the list, which has caused the others, and clears the list.
std::string TakeOpenSslError();

// Returns FAILED_PRECONDITION for an OpenSSL that cannot work, for example because its configuration
// demands a provider that is not loaded. `action` completes "OpenSSL cannot". Clears the list.
Status OpenSslFailure(std::string_view action);

// A callback for passwords that has none. OpenSSL's own one would ask on the terminal.
inline int NoPassword(char*, int, int, void*) { return -1; }

}  // namespace quern::support

#endif  // QUERN_SUPPORT_OPENSSL_H_
