// X.509 certificates and their private keys, as PEM text and as objects of OpenSSL.

#ifndef QUERN_SUPPORT_X509_H_
#define QUERN_SUPPORT_X509_H_

#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "quern/runtime/status.h"
#include "quern/support/openssl.h"

namespace quern::support {

using Certificate = Owned<X509>;
using PrivateKey = Owned<EVP_PKEY>;

// The contents of a new certificate.
struct CertificateRequest {
  std::string common_name = {};  // ASCII, for people; what X.509 has no space for is cut
  std::string uri = {};          // in the subject alternative names, unless it is empty
  std::chrono::sys_seconds begin = {};
  std::chrono::sys_seconds end = {};
  std::optional<int> serial = std::nullopt;  // random without one
  // Each has a NID and a value as in x509v3_config(5). Empty: the usual ones of a node or, without a
  // `uri`, of an authority.
  std::vector<std::pair<int, std::string>> extensions = {};
};

// The certificate and private key that sign another certificate.
struct Issuer {
  X509* certificate;
  EVP_PKEY* key;
};

// Returns a new key for ECDSA on the curve P-256.
StatusOr<PrivateKey> MakePrivateKey();

// Returns a certificate for the owner of `key`. With an empty `issuer`, that key signs it.
StatusOr<Certificate> MakeCertificate(const CertificateRequest& request, EVP_PKEY* key,
                                      const Issuer& issuer);

// Parse the text of a PEM file, or say in INVALID_ARGUMENT what is wrong. A text may have several
// certificates, but one key, which is not encrypted.
StatusOr<std::vector<Certificate>> ParseCertificates(std::string_view pem);
StatusOr<PrivateKey> ParsePrivateKey(std::string_view pem);

std::string ToPem(X509* certificate);
std::string ToPem(EVP_PKEY* key);

std::string CommonNameOf(X509* certificate);
std::string UriOf(const X509* certificate);  // the first quern:// URI, unchecked, or ""
std::chrono::sys_seconds EndOf(X509* certificate);

// Returns true if the owner of `authority` has signed `certificate`.
bool IsIssuedBy(X509* certificate, X509* authority);

}  // namespace quern::support

#endif  // QUERN_SUPPORT_X509_H_
