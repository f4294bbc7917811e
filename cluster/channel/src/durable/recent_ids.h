// The ids of the records that a queue or a log in memory has stored lately.
//
// Owner only.

#ifndef QUERN_CHANNEL_SRC_DURABLE_RECENT_IDS_H_
#define QUERN_CHANNEL_SRC_DURABLE_RECENT_IDS_H_

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "quern/channel/durable_store.h"

namespace quern::durable {

class RecentIds {
 public:
  explicit RecentIds(Duration window) : window_(window) {}

  // Returns the first write with this id, if it lies within the window.
  std::optional<DurableWrite> Find(const std::string& id, Time now) {
    for (; !ends_.empty() && ends_.front().first <= now; ends_.pop_front()) {
      sequences_.erase(ends_.front().second);
    }
    const auto found = sequences_.find(id);
    if (found == sequences_.end()) return std::nullopt;
    return DurableWrite{.sequence = found->second, .duplicate = true};
  }

  void Add(const std::string& id, uint64_t sequence, Time now) {
    if (id.empty()) return;
    sequences_[id] = sequence;
    ends_.emplace_back(TimeAfter(now, window_), id);
  }

 private:
  const Duration window_;
  std::map<std::string, uint64_t> sequences_;
  std::deque<std::pair<Time, std::string>> ends_;
};

}  // namespace quern::durable

#endif  // QUERN_CHANNEL_SRC_DURABLE_RECENT_IDS_H_
