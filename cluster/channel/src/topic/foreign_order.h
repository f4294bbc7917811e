// ForeignOrder lets the messages of each publisher in another datacenter pass once, and only in their order.
// The streams guarantee that on one way; this class does when a bridge changes, and messages are sent again
// or overtaken. Owner only.

#ifndef QUERN_CHANNEL_SRC_TOPIC_FOREIGN_ORDER_H_
#define QUERN_CHANNEL_SRC_TOPIC_FOREIGN_ORDER_H_

#include <cstdint>
#include <utility>

#include <absl/container/flat_hash_map.h>

#include "quern/channel/topic_limits.h"

namespace quern::topic {

class ForeignOrder {
 public:
  // Returns false if this message or a later one of its origin has passed.
  bool Admit(uint64_t origin, uint64_t number) {
    if (recent_.size() >= topic_limits::kForeignPublishersMin && !recent_.contains(origin)) {
      older_ = std::exchange(recent_, {});
    }
    const auto [last, is_new] = recent_.try_emplace(origin, 0);
    if (is_new) {
      if (const auto known = older_.find(origin); known != older_.end())
        last->second = known->second;
    }
    if (number <= last->second) return false;
    last->second = number;
    return true;
  }

 private:
  // The last number of each origin. One that is silent for two generations of the table is forgotten.
  absl::flat_hash_map<uint64_t, uint64_t> recent_;
  absl::flat_hash_map<uint64_t, uint64_t> older_;
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_FOREIGN_ORDER_H_
