// A TopicBacklog follows the messages that the plain subscriptions of actors and grains had in their
// buffers when a stop began. Later ones do not count, because publishers on other nodes never cease.
//
// One thread uses it at a time.

#ifndef QUERN_NODE_SRC_STOP_TOPIC_BACKLOG_H_
#define QUERN_NODE_SRC_STOP_TOPIC_BACKLOG_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "quern/channel/topic_stats.h"
#include "quern/runtime/internal/unfinished_work.h"

namespace quern::internal {

class TopicBacklog {
 public:
  void Begin(const TopicStats& stats) {
    for (const auto& one : stats.subscriptions) {
      if (!one.durable && !one.name.empty() && one.queued != 0) ends_[NameOf(one)] = one.delivered;
    }
  }

  // Returns the buffers that still have some of those messages.
  std::vector<UnfinishedWork> Left(const TopicStats& stats) const {
    std::vector<UnfinishedWork> work;
    for (const auto& one : stats.subscriptions) {
      const auto end = ends_.find(NameOf(one));
      if (end == ends_.end() || one.delivered < end->second) continue;
      const uint64_t later = one.delivered - end->second;
      if (one.queued <= later) continue;
      work.push_back({.place = UnfinishedWork::Place::kChannel,
                      .name = end->first,
                      .open = one.queued - later});
    }
    return work;
  }

  bool empty() const { return ends_.empty(); }

 private:
  static std::string NameOf(const TopicStats::Subscription& one) {
    return "topic " + one.pattern + " " + one.type + " " + one.name;
  }

  std::map<std::string, uint64_t> ends_;  // what each had been delivered at the beginning
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_STOP_TOPIC_BACKLOG_H_
