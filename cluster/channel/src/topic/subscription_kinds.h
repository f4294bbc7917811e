// SubscriptionKinds hosts the SubscriptionGrains of a node, and passes calls of SystemTopics on to them.
// Outside a node it has no kinds.
//
// Thread-safe.

#ifndef QUERN_CHANNEL_SRC_TOPIC_SUBSCRIPTION_KINDS_H_
#define QUERN_CHANNEL_SRC_TOPIC_SUBSCRIPTION_KINDS_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "quern/runtime/system_service.h"
#include "topic/grain_feed.h"

namespace quern::topic {

class SubscriptionKinds final : public SystemService {
 public:
  explicit SubscriptionKinds(System& system) : system_(system) {}
  void Stop() override {}

  // Implements HostGrainSubscriptions().
  Status Host();

  // Returns true if the caller is the grain `target`, and such a subscription of it is stored.
  bool Stores(const internal::Cell& target, const SubscriberType& type) const;
  // Returns true if the SubscriptionGrain of `target` is active in this System.
  bool FeedsFromHere(const internal::Cell& target) const;

  // These wait and fail as an ask does. Add() requires Stores(). Remove() returns false if there is no
  // such subscription.
  Status Add(const internal::Cell& target, std::string_view pattern, const SubscriberType& type,
             const SubscriptionOptions& options) const;
  StatusOr<bool> Remove(const internal::Cell& target, std::string_view pattern,
                        const std::string& type) const;

 private:
  // Returns the id of the SubscriptionGrain, or nothing if `target` can have none here.
  std::optional<GrainId> GrainFor(const internal::Cell& target) const;

  System& system_;
  std::atomic<bool> is_hosted_{false};  // from then on the members below are constant
  std::map<std::string, SubscriberKind> kinds_;
  uint64_t run_ = 0;
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_SUBSCRIPTION_KINDS_H_
