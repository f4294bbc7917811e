// Builds the contexts of TLS, so that versions, ciphers and the rules of trust stand in one place.
//
//   StatusOr<Owned<SSL_CTX>> context = NewTlsContext(TlsProfile::kOutward);
//   Status trusts = VerifyServers(context->get(), ca_file);
//   const Owned<SSL> ssl(SSL_new(context->get()));
//   if (!ExpectHost(ssl.get(), "etcd.example")) ..
//
// The functions that read a file fail with INVALID_ARGUMENT. The message is the reason alone: the
// caller adds the option, and the path if that cannot be a secret.
//
// One thread builds a context; afterwards all threads may use it.

#ifndef QUERN_SUPPORT_TLS_H_
#define QUERN_SUPPORT_TLS_H_

#include <cstdint>
#include <span>
#include <string>

#include "quern/runtime/status.h"
#include "quern/support/openssl.h"

namespace quern::support {

// Neither profile renegotiates or resumes sessions.
enum class TlsProfile {
  kBetweenNodes,  // TLS 1.3
  kOutward,       // towards other software: also TLS 1.2, with forward secrecy and AEAD
};

// Returns a context for clients and servers.
//   FAILED_PRECONDITION  OpenSSL's configuration does not allow it.
StatusOr<Owned<SSL_CTX>> NewTlsContext(TlsProfile profile);

// Loads the own certificate, followed by its intermediate authorities.
//   FAILED_PRECONDITION  The file was read, but OpenSSL refuses a certificate, such as a weak one.
Status UseCertificateChain(SSL_CTX* context, const std::string& file);

// Loads the key of that certificate.
Status UsePrivateKey(SSL_CTX* context, const std::string& file);

// Trusts each certificate in the file, even an intermediate authority without its root.
Status TrustAuthorities(SSL_CTX* context, const std::string& file);

// Makes a client demand a certificate from an authority in `ca_file`, or from one of the system if
// that is empty. Each connection needs ExpectHost() as well.
Status VerifyServers(SSL_CTX* context, const std::string& ca_file);

// Demands that the server's certificate names `host`, a name or an IP address without brackets.
// Returns false if no certificate can; the connection must not be used then.
[[nodiscard]] bool ExpectHost(SSL* ssl, std::string host);

// Returns a pre-shared key for a connection of kBetweenNodes. The caller owns the session.
SSL_SESSION* NewKeySession(SSL* ssl, std::span<const uint8_t> key);

}  // namespace quern::support

#endif  // QUERN_SUPPORT_TLS_H_
