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
#include "topic/remainder_sender.h"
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
  // `resumes` says that an earlier feed has run the subscription. `remainders` is what that feed
  // has returned from remainders().
  GrainFeed(const SubscriberKind& kind, const std::string& key, StoredSubscription stored,
            bool resumes, std::vector<uint64_t> remainders);
  ~GrainFeed() { Close(); }
  GrainFeed(const GrainFeed&) = delete;
  GrainFeed& operator=(const GrainFeed&) = delete;

  // Starts the feed unless it runs, or this program lacks its type. Suspends. Fails as
  // SystemTopics::Subscribe(). If it `replaces` another feed, it does not count as a new subscription.
  Status Open(bool replaces = false);
  void Close();
  bool is_open() const { return is_open_; }

  // Closes the feed, but keeps the messages of a plain one for the next feed.
  // Returns their sender, or null if there is none.
  std::unique_ptr<RemainderSender> Leave();
  // Returns the ids of the Remainders that the next feed has to await, the oldest first. It is empty while
  // this one is open.
  const std::vector<uint64_t>& remainders() const { return remainders_; }
  // Takes messages of a former feed. The feed must be open.
  RemainderReceipt Accept(const RemainderPage& page);
  // Returns true while it awaits such messages. It gives up on former feeds that are silent.
  bool AwaitsRemainders();

  // Returns the subscription with its present position.
  StoredSubscription Stored() const;

 private:
  System& system_;
  const internal::CellPtr<internal::Cell> target_;
  const SubscriberType* type_ = nullptr;
  StoredSubscription stored_;
  const std::shared_ptr<std::atomic<uint64_t>> handled_;  // shared with the courier
  std::vector<uint64_t> remainders_;
  std::shared_ptr<PlainRun> run_;   // null unless a plain subscription is open
  uint64_t hub_interruptions_ = 0;  // when it was opened
  Time heard_at_;                   // of a former feed
  bool resumes_;
  bool is_open_ = false;
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_GRAIN_FEED_H_
