// An active node of a cluster, as ClusterNode and ClusterClient list them. A plain value.

#ifndef QUERN_CLUSTER_MEMBER_H_
#define QUERN_CLUSTER_MEMBER_H_

#include <string>
#include <vector>

namespace quern {

struct ClusterMember {
  std::string node;
  std::string address;
  std::vector<std::string> kinds;  // of the grains and actors that it hosts
};

}  // namespace quern

#endif  // QUERN_CLUSTER_MEMBER_H_
