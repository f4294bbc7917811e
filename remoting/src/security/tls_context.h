// The keys and certificates of a node as OpenSSL uses them. Immutable: when the files change, a new
// TlsContext takes the place of the old one, which connections keep until they end.
//
// Thread-safe.

#ifndef QUERN_REMOTING_SRC_SECURITY_TLS_CONTEXT_H_
#define QUERN_REMOTING_SRC_SECURITY_TLS_CONTEXT_H_

#include <openssl/ssl.h>

#include <chrono>
#include <memory>
#include <optional>
#include <string>

#include "quern/remoting/security.h"
#include "quern/support/openssl.h"
#include "security/key_ring.h"

namespace quern::remoting {

class TlsContext {
 public:
  // The end of the certificate that expires first in a chain.
  struct Expiry {
    std::chrono::sys_seconds time;  // nanoseconds would overflow in 2262, and 9999 means "never"
    std::string authority;          // its subject and file; empty for the own certificate
  };

  // Reads the files of `options`, which are on(). `self` is the node's cluster and name; an empty
  // name matches every certificate. The errors name the option and the file.
  //   NOT_FOUND            A file is missing.
  //   PERMISSION_DENIED    A file cannot be read.
  //   INVALID_ARGUMENT     A file has other contents than expected.
  //   FAILED_PRECONDITION  The certificate or an authority is not valid at this time, or the
  //                        certificate is for another cluster, node or purpose, or OpenSSL cannot work.
  static StatusOr<std::shared_ptr<const TlsContext>> Load(const SecurityOptions& options,
                                                          PeerIdentity self);
  TlsContext(const TlsContext&) = delete;
  TlsContext& operator=(const TlsContext&) = delete;

  SSL_CTX* get() const { return context_.get(); }
  const std::string& cluster() const { return self_.cluster; }
  const KeyRing* keys() const { return keys_.has_value() ? &*keys_ : nullptr; }

  // Returns the id of the CA of the own certificate; empty without one.
  const std::string& authority() const { return authority_; }

  // Returns true if a certificate comes from a CA of this context, whatever its dates are. It is the
  // first one of `chain`.
  bool Trusts(STACK_OF(X509) * chain) const;

  // Returns when the own certificate stops being valid; nullopt without one.
  const std::optional<Expiry>& expires() const { return expires_; }

 private:
  TlsContext(PeerIdentity self, support::Owned<SSL_CTX> context);
  Status LoadKeys(const std::string& file);
  Status LoadCertificates(const SecurityOptions& options);
  Status CheckOwnCertificate(const SecurityOptions& options);

  const PeerIdentity self_;
  const support::Owned<SSL_CTX> context_;
  std::optional<KeyRing> keys_;
  std::optional<Expiry> expires_;
  std::string authority_;
};

// The means by which the peer of a session has authenticated.
struct TlsGrounds {
  struct Free {
    void operator()(STACK_OF(X509) * stack) const { sk_X509_pop_free(stack, X509_free); }
  };

  std::shared_ptr<const TlsContext> context;
  std::string key_id;                           // counts only without a chain
  std::unique_ptr<STACK_OF(X509), Free> chain;  // from the peer's certificate to its CA
};

// Returns an id of the CA at the end of a verified chain. It stays the same when that CA is renewed.
std::string IdOfAuthority(const STACK_OF(X509) * chain);

// Returns the identity in the URI of a certificate.
//   NOT_FOUND  The certificate has no such URI.
StatusOr<PeerIdentity> IdentityOf(const X509& certificate);

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_SECURITY_TLS_CONTEXT_H_
