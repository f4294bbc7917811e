// SystemTopics is the hub behind System::topics(). Besides all that Topics does, it delivers messages
// to actors and grains. It stops with its System and appears in its metrics and dumps. A ClusterNode
// attaches it to the cluster.
//
//   quern::Status OnStart(quern::Context& context) {
//     return context.system().topics().Subscribe<Price>("prices.>", Self());
//   }
//   void On(const quern::TopicMessage<Price>& message) { last_[message.topic] = message.value; }
//
// Thread-safe.

#ifndef QUERN_CHANNEL_SYSTEM_TOPICS_H_
#define QUERN_CHANNEL_SYSTEM_TOPICS_H_

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "quern/channel/feed.h"
#include "quern/channel/internal/grain_subscriptions.h"
#include "quern/channel/topics.h"
#include "quern/runtime/system_service.h"

namespace quern {

class System;

namespace topic {
class GrainFeed;
}

class SystemTopics final : public SystemService, public Topics {
 public:
  // For System::Service().
  explicit SystemTopics(System& system);
  ~SystemTopics() override;

  using Topics::Subscribe;

  // Subscribes an actor or grain, whose Api accepts TopicMessage<T> or else T. It gets the next message
  // when its handler has returned, so the options apply as to any subscriber (feed.h). A durable
  // subscription repeats a message while the target is away, or fails with an error that may pass
  // (docs/use/channels/topics.md). Actors of this process whose handlers take a const reference share
  // one value.
  //
  // The subscription ends with Unsubscribe(), or when the actor stops. For a grain it outlasts the
  // activation, and a message activates the grain, on any node. Subscribing the same target to the same
  // pattern and type again changes nothing.
  //
  // If a grain on a node of a cluster subscribes itself, the subscription is stored, and outlives the node.
  // The call then suspends, and may fail as an ask does. Any other subscription belongs to this System.
  // It fails as Topics::Subscribe(), or with:
  //   NOT_FOUND  The Ref is empty.
  template <channel::CanTravel T, typename Api>
  Status Subscribe(std::string_view pattern, const Ref<Api>& target,
                   const SubscriptionOptions& options = {}) {
    if constexpr (internal::kCanBeRemote<Api>) (void)&topic::kKnownSubscriber<T, Api>;
    return Add(pattern, topic::kSubscriberType<T, Api>, target.cell(), options);
  }

  // Ends a subscription. A message that is on its way may still arrive. One that a grain has made for
  // itself can be ended on each node that hosts its kind; the search for it waits and fails as an ask does.
  //   NOT_FOUND  There is no such subscription.
  template <channel::CanTravel T, typename Api>
  Status Unsubscribe(std::string_view pattern, const Ref<Api>& target) {
    return Remove(pattern, topic::TypeNameOf<T>(), target.cell());
  }

  void Stop() override;
  void AddMetrics(MetricsSnapshot& snapshot) const override;
  void AddToDump(std::string& text) const override { text += Stats().ToString(); }

 private:
  friend class topic::GrainFeed;
  class Listeners;
  using Target = internal::CellPtr<internal::Cell>;
  using MakeCourier = std::function<std::unique_ptr<channel::Courier>(channel::ReceiveHandle)>;

  Status Add(std::string_view pattern, const topic::SubscriberType& type, const Target& target,
             const SubscriptionOptions& options);
  Status Remove(std::string_view pattern, const std::string& type, const Target& target);

  // These begin and end a feed in this System.
  // `resumes` is true for a stored subscription that has run before.
  Status Listen(std::string_view pattern, const topic::TopicType& type, const Target& target,
                const SubscriptionOptions& options, const std::string& delivered_type,
                const MakeCourier& make_courier, bool resumes = false,
                std::shared_ptr<topic::Spool> spool = nullptr,
                const std::shared_ptr<topic::Cursor>& cursor = nullptr);
  Status Forget(std::string_view pattern, const std::string& type, const Target& target);
  // Acts as Forget(), but returns the feed instead of ending it.
  Feed Withdraw(std::string_view pattern, const std::string& type, const Target& target);

  System& system_;
  const std::unique_ptr<Listeners> listeners_;
};

// The metrics that topics add to System::Metrics(); topic_stats.h explains them.
namespace metric_names {

// Counters, with the label "event": published, delivered, lost, other_type, dropped, resent and
// unconfirmed.
inline constexpr std::string_view kTopicMessages = "quern_topic_messages_total";
// Gauges of the subscriptions in this process, with the label "pattern". Beyond kListedMax patterns,
// the rest share the value "(others)".
inline constexpr std::string_view kTopicSubscribers = "quern_topic_subscribers";
inline constexpr std::string_view kTopicDepth = "quern_topic_depth";
inline constexpr std::string_view kTopicLost = "quern_topic_lost";
// Gauges: the other members that subscribe, and the messages that they have not acknowledged.
inline constexpr std::string_view kTopicMembers = "quern_topic_members";
inline constexpr std::string_view kTopicInFlight = "quern_topic_in_flight";

}  // namespace metric_names

}  // namespace quern

#endif  // QUERN_CHANNEL_SYSTEM_TOPICS_H_
