// A GrainFeed runs one stored subscription in the hub of this System, until it is destroyed.
//
// Owner only.

#ifndef QUERN_CHANNEL_SRC_TOPIC_GRAIN_FEED_H_
#define QUERN_CHANNEL_SRC_TOPIC_GRAIN_FEED_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "quern/channel/internal/grain_subscriptions.h"
#include "topic/stored_subscription.h"

namespace quern::topic {

// A hosted kind of grains, with the types to which the program subscribes them.
struct SubscriberKind {
  System* system;
  std::string kind;
  const internal::WireTable* api;
  std::vector<const SubscriberType*> types;
};

class GrainFeed {
 public:
  // `resumes` says that an earlier feed has run the subscription.
  GrainFeed(const SubscriberKind& kind, const std::string& key, StoredSubscription stored,
            bool resumes);
  ~GrainFeed() { Close(); }
  GrainFeed(const GrainFeed&) = delete;
  GrainFeed& operator=(const GrainFeed&) = delete;

  // Starts the feed unless it runs, or this program lacks its type. Suspends. Fails as
  // SystemTopics::Subscribe(). If it `replaces` another feed, it does not count as a new subscription.
  Status Open(bool replaces = false);
  void Close();
  bool is_open() const { return is_open_; }

  // Returns the subscription with its present position.
  StoredSubscription Stored() const;

 private:
  System& system_;
  const internal::CellPtr<internal::Cell> target_;
  const SubscriberType* type_ = nullptr;
  StoredSubscription stored_;
  const std::shared_ptr<std::atomic<uint64_t>> handled_;  // shared with the courier
  bool resumes_;
  bool is_open_ = false;
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_GRAIN_FEED_H_
