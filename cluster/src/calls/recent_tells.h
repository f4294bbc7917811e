// The receivers to which the grains of this node have lately sent messages that may still be under way.
// When a grain ends, its messages are flushed before its next activation may begin.
//
// It has two generations, and forgets the older one when the newer one is full or Age() is called.
// Senders are known by a hash: a collision only causes a needless flush. One thread uses it at a time.

#ifndef QUERN_CLUSTER_SRC_NODE_RECENT_TELLS_H_
#define QUERN_CLUSTER_SRC_NODE_RECENT_TELLS_H_

#include <cstddef>
#include <utility>
#include <vector>

#include <absl/container/flat_hash_map.h>
#include <absl/container/flat_hash_set.h>

#include "quern/runtime/grain_id.h"

namespace quern::cluster {

class RecentTells {
 public:
  explicit RecentTells(size_t generation_max) : generation_max_(generation_max) {}

  void Add(const GrainId& sender, const GrainId& receiver) {
    if (!newer_[GrainIdHash()(sender)].insert(receiver).second) return;
    if (++added_ >= generation_max_) Age();
  }

  // Appends the receivers of that sender to `receivers`, and forgets them.
  void Take(const GrainId& sender, std::vector<GrainId>* receivers) {
    if (empty()) return;
    Receivers all;
    for (Generation* generation : {&newer_, &older_}) {
      auto node = generation->extract(GrainIdHash()(sender));
      if (!node.empty()) all.merge(node.mapped());
    }
    receivers->insert(receivers->end(), all.begin(), all.end());
  }

  void Age() {
    older_ = std::exchange(newer_, {});
    added_ = 0;
  }

  bool empty() const { return newer_.empty() && older_.empty(); }

 private:
  using Receivers = absl::flat_hash_set<GrainId, GrainIdHash>;
  using Generation = absl::flat_hash_map<size_t, Receivers>;

  const size_t generation_max_;
  size_t added_ = 0;
  Generation newer_;
  Generation older_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_RECENT_TELLS_H_
