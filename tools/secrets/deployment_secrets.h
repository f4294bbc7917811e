// Makes the secrets of a deployment, as the texts of their files. Thread-safe functions.

#ifndef QUERN_TOOLS_SECRETS_DEPLOYMENT_SECRETS_H_
#define QUERN_TOOLS_SECRETS_DEPLOYMENT_SECRETS_H_

#include <string>

#include "quern/runtime/status.h"

namespace quern::tools {

// A certificate and its private key, as PEM.
struct PemPair {
  std::string certificate;
  std::string key;
};

StatusOr<std::string> NewClusterKeys();
StatusOr<std::string> NewToken();  // one line with 32 random bytes in hexadecimal
StatusOr<std::string> NewPrivateKey();

// Returns the certificate of an authority with this name and key. It is valid for ten years.
//   INVALID_ARGUMENT  `key` is no private key.
StatusOr<std::string> NewAuthority(const std::string& name, const std::string& key);

struct ServerIdentity {
  std::string host;
  bool is_address = false;
  std::string key;
};

// Returns a certificate with which a server accepts clients and dials other servers. It ends with that of
// its authority.
//   INVALID_ARGUMENT  A text is not what it should be, or the authority's two do not belong together.
StatusOr<std::string> NewServerCertificate(const ServerIdentity& server, const PemPair& authority);

}  // namespace quern::tools

#endif  // QUERN_TOOLS_SECRETS_DEPLOYMENT_SECRETS_H_
