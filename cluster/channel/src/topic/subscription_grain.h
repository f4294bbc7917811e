// A SubscriptionGrain stores the subscriptions that one grain has made for itself, and runs their feeds.
// It has the key of that grain. The cluster keeps it running as it does a named actor, so the subscriber
// may become idle, move or crash (docs/internals/wire.md).

#ifndef QUERN_CHANNEL_SRC_TOPIC_SUBSCRIPTION_GRAIN_H_
#define QUERN_CHANNEL_SRC_TOPIC_SUBSCRIPTION_GRAIN_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "quern/runtime/grain.h"
#include "quern/runtime/state.h"
#include "topic/grain_feed.h"

namespace quern::topic {

struct AwaitedRemainder {
  std::string pattern;
  std::string type;
  uint64_t id = 0;

  bool operator==(const AwaitedRemainder&) const = default;
};

struct SubscriptionRecord {
  std::vector<StoredSubscription> subscriptions;
  // The oldest comes first. An earlier version may refuse to save an unknown field within `subscriptions`.
  std::vector<AwaitedRemainder> remainders{};
};

class SubscriptionGrain final : public Grain<SubscriptionsApi> {
 public:
  explicit SubscriptionGrain(const SubscriberKind* kind) : kind_(*kind) {}

  Status OnActivate() override;
  void OnDeactivate(const Status& why) override;

  Status On(const AddSubscription& add);
  StatusOr<bool> On(const RemoveSubscription& remove);
  // Opens the feeds that do not run, and saves the positions.
  Status On(const CheckFeeds&);
  //   UNAVAILABLE  The feed has not started yet.
  StatusOr<RemainderReceipt> On(const RemainderPage& page);

 private:
  Status KeepRunning();
  void Start(std::unique_ptr<RemainderSender> sender) const;
  // Makes the record match the feeds.
  Status SaveChanges();
  void CheckLater();

  const SubscriberKind& kind_;
  State<SubscriptionRecord> record_{this};
  // By pattern and type.
  std::map<std::pair<std::string, std::string>, std::unique_ptr<GrainFeed>> feeds_;
  bool check_is_due_ = false;
  bool has_warned_ = false;
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_SUBSCRIPTION_GRAIN_H_
