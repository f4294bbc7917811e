// The url of an etcd cluster (EtcdControlPlaneOptions::url). Pure functions.

#ifndef QUERN_CLUSTER_SRC_ETCD_URL_H_
#define QUERN_CLUSTER_SRC_ETCD_URL_H_

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "etcd_limits.h"
#include "quern/runtime/status.h"

namespace quern::cluster {

struct EtcdEndpoint {
  std::string host;     // without brackets
  std::string address;  // HOST:PORT
};

struct EtcdCredentials {
  std::string user;
  std::string password;
};

struct EtcdUrl {
  // Each endpoint may have a scheme of its own, also http:// or https://, as etcdctl takes them.
  // INVALID_ARGUMENT says what to write and never shows credentials.
  static StatusOr<EtcdUrl> Parse(std::string_view text);

  // Returns the url without credentials.
  std::string ToString() const;

  std::vector<EtcdEndpoint> endpoints;
  bool tls = false;
  std::optional<EtcdCredentials> credentials;
  std::string prefix = "/quern";  // begins with a slash and does not end with one
  size_t request_bytes_max = kEtcdRequestBytesDefault;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_ETCD_URL_H_
