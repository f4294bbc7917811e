// Marks the result of a write that a control plane has refused for lack of space. That usually lasts
// until an operator acts, so a caller need not try again until its deadline. Users never include this
// header.

#ifndef QUERN_CLUSTER_INTERNAL_FULL_STORE_H_
#define QUERN_CLUSTER_INTERNAL_FULL_STORE_H_

#include <string_view>

#include "quern/cluster/control_plane.h"

namespace quern::cluster {

inline constexpr std::string_view kStoreIsFull = "the store is full: ";

inline void MarkStoreFull(CasResult& result) {
  result.store_full = true;
  result.detail.insert(0, kStoreIsFull);
}
inline bool IsStoreFull(const CasResult& result) { return result.store_full; }

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_INTERNAL_FULL_STORE_H_
