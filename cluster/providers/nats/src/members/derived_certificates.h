// Certificates that are derived from the cluster's keys, because nats-server knows no pre-shared
// keys.
//
// HMAC-SHA-256 of a node's key is the Ed25519 key of an authority. So all nodes compute the same
// authorities, and only they can issue certificates. The certificates never expire, like the keys.
//
// Thread-safe. FAILED_PRECONDITION in a build without OpenSSL.

#ifndef QUERN_CLUSTER_SRC_MEMBERS_DERIVED_CERTIFICATES_H_
#define QUERN_CLUSTER_SRC_MEMBERS_DERIVED_CERTIFICATES_H_

#include <string>
#include <string_view>

#include "quern/runtime/status.h"
#include "server_list.h"

namespace quern::cluster {

// All in PEM form.
struct DerivedCertificates {
  std::string authorities;  // one for each key with the role "node"
  std::string certificate;  // for the hosts of all servers, from the first authority
  std::string private_key;
};

// Returns the certificates for the text of a key file.
//   NOT_FOUND         The text has no key of a node.
//   INVALID_ARGUMENT  A line is neither a key nor a comment.
StatusOr<DerivedCertificates> DeriveCertificates(std::string_view keys, const ServerList& list);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_MEMBERS_DERIVED_CERTIFICATES_H_
