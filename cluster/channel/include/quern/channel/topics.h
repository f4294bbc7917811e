// Topics is a hub for publish/subscribe, in one process or among the members of a Gossip. Each
// subscription whose pattern matches a topic gets each of its messages once, and those of one process
// in the order of their Publish() calls. It is told how many it has lost (docs/use/channels/topics.md).
//
//   quern::Topics topics;
//   topics.Attach(*gossip);
//   auto prices = topics.Subscribe<Price>("prices.*.gold").value();
//   auto sent = topics.Publish("prices.eu.gold", Price{2400});
//   if (!sent.ok()) return sent.status();
//   auto message = prices.Receive(5s).value();
//   std::cout << message.topic << ": " << message.value.cents << "\n";
//
// A hub has no thread, and sends nothing to a member without a matching subscription. A System has
// one in topics() (system_topics.h). That of a ClusterNode also reaches all other datacenters.
//
// Thread-safe. "Waits" means that a call suspends the handler of an actor, and blocks a plain thread.
// Such calls fail with CANCELLED if the actor is asked to stop. After Stop(), calls fail with
// UNAVAILABLE.

#ifndef QUERN_CHANNEL_TOPICS_H_
#define QUERN_CHANNEL_TOPICS_H_

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "quern/channel/durable_store.h"
#include "quern/channel/hub.h"
#include "quern/channel/internal/name_claim.h"
#include "quern/channel/internal/topic_type.h"
#include "quern/channel/receiver.h"
#include "quern/channel/topic_limits.h"
#include "quern/channel/topic_name.h"
#include "quern/channel/topic_options.h"
#include "quern/channel/topic_stats.h"

namespace quern {

namespace internal {
struct BridgeHost;
class TopicBridge;
}  // namespace internal
namespace topic {
class Cursor;
class Spool;
}  // namespace topic

// The receiving end of a subscription. It works in Select() as that of any channel does. The
// subscription ends when its last copy is closed or destroyed.
template <typename T>
using Subscriber = Receiver<TopicMessage<T>>;

struct TopicsOptions {
  Clock* clock = &SystemClock();  // it must outlive the hub and its subscribers
  Logger* logger = nullptr;       // it must outlive the hub; null: warnings go to standard error
};

class Topics {
 public:
  explicit Topics(const TopicsOptions& options = {}, channel::HubHooks hooks = {});
  // Calls Stop().
  ~Topics();
  Topics(const Topics&) = delete;
  Topics& operator=(const Topics&) = delete;

  // Joins the topics of a cluster, in place of the previous one; subscriptions stay open. The hub may
  // outlive the Gossip. A Gossip serves one hub, the last that was attached. Never waits.
  void Attach(gossip::Gossip& gossip);

  // Leaves the cluster. Waits up to kDetachWait for what is on its way.
  void Detach();

  // For the node of a datacenter (runtime/internal/topic_bridge.h). A hub has one bridge at a time.
  std::unique_ptr<internal::TopicBridge> OpenBridge(internal::BridgeHost host);

  // For the stop of such a node: returns how long it should wait at most for messages to other datacenters,
  // or zero once this hub carries none. Never waits.
  Duration ExportWait() const;

  // For the node of a cluster: later subscriptions with a name read only while they hold its claim.
  void SetNameClaims(topic::ClaimName claim);

  // For the node of a datacenter: later durable subscriptions need SubscriptionOptions::local.
  void NoteDatacenter();

  // Sets the store of durable messages. All hubs of a cluster should name the same log. Never waits.
  //   INVALID_ARGUMENT     The store is null, or the log's name or limits are invalid.
  //   FAILED_PRECONDITION  A store has been used already.
  Status SetDurableStore(std::shared_ptr<DurableStore> store, LogSpec log = {.name = "topics"});

  // Gives a message to all subscriptions that this process knows. It waits only for the store, for room
  // in its log, for a subscriber with SlowSubscriber::kBlock, and for a member that is kStreamBytesMax
  // behind. If it fails, no subscriber gets the message, unless the code says otherwise.
  //   INVALID_ARGUMENT     The topic is malformed, the value is too large, or the only subscriptions
  //                        to this topic have another type. The message names both.
  //   RESOURCE_EXHAUSTED   There was no room within the timeout. The message says where.
  //   FAILED_PRECONDITION  It is durable, and the hub has no store.
  //   UNAVAILABLE          The store was not reached.
  //   DEADLINE_EXCEEDED    The store has not answered: durable subscribers may get it.
  template <channel::CanTravel T>
  StatusOr<Published> Publish(std::string_view topic, const T& value,
                              const PublishOptions& options = {}) {
    std::string bytes;
    if (const Status encoded = internal::EncodeToStore(value, &bytes); !encoded.ok()) {
      return internal::CannotStore("publish: the value", encoded);
    }
    return PublishBytes(topic, topic::TypeNameOf<T>(), bytes, internal::SignOf<T>(), options);
  }
  StatusOr<Published> Publish(std::string_view topic, const char* text,
                              const PublishOptions& options = {}) {
    return Publish(topic, std::string(text), options);
  }

  // Subscribes to the messages of type T on the topics that a pattern selects. Other members learn of
  // it within a round of gossip. Only a durable subscription waits, and fails as DurableStore does.
  // While another node of the cluster reads under its name, it is a standby and gets no messages.
  //   INVALID_ARGUMENT     The pattern or an option is invalid, or a known subscription to exactly
  //                        this topic has another type. The message names both.
  //   RESOURCE_EXHAUSTED   The hub has too many subscriptions.
  //   FAILED_PRECONDITION  It is durable, and the hub has no store, or is in a datacenter and `local`
  //                        is not set; or its name has read fewer topics (`widened_from`).
  //   DATA_LOSS            The log has removed messages that the name had not come to.
  //   ALREADY_EXISTS       A subscription of this name is open in this hub.
  template <channel::CanTravel T>
  StatusOr<Subscriber<T>> Subscribe(std::string_view pattern,
                                    const SubscriptionOptions& options = {}) {
    auto handle = Open(pattern, topic::kTopicType<T>, options, {});
    if (!handle.ok()) return handle.status();
    return Subscriber<T>(*std::move(handle));
  }

  // Forgets the position of a name, so that the log keeps no message for it. The next subscription of that name
  // begins as a new one. Waits, and fails as DurableStore does, or with:
  //   NOT_FOUND            The name has no position.
  //   FAILED_PRECONDITION  It is open, in this hub or on a node of its cluster; or the hub has no store.
  Status DropSubscription(const std::string& name);

  // Waits until `count` processes, this one included, are known to subscribe to a topic with type T.
  // Durable subscriptions do not count. In other datacenters, only those with the most common matching
  // pattern count.
  //   DEADLINE_EXCEEDED  There are fewer.
  template <channel::CanTravel T>
  Status WaitForSubscribers(std::string_view topic, size_t count = 1,
                            Duration timeout = Duration::max()) {
    return AwaitSubscribers(topic, topic::TypeNameOf<T>(), count, timeout);
  }

  // Waits until the subscribers on all reachable members have what was published. It does not wait
  // for other datacenters.
  //   DEADLINE_EXCEEDED  Some do not have it yet.
  Status Flush(Duration timeout = Duration::max());

  // Never waits.
  TopicStats Stats() const;

  // Counters of the whole hub that rise without a further message, unlike those of a TopicHeader. Never waits.
  struct Losses {
    uint64_t lost = 0;           // as TopicStats::lost
    uint64_t interruptions = 0;  // also counts failed members that had not published yet
  };
  Losses losses() const;

  // Detaches, and ends all subscriptions; their buffers can still be read. Waits. Idempotent.
  void Stop();

 protected:
  // As Subscribe(). `listener` stands for the subscription in the stats. `count_loss`, unless it
  // is null, receives a thread-safe function that counts one message of the subscription as lost.
  // A stored subscription that `resumes` has a higher limit than kDurableSubscriptionsMax, and a plain
  // one has a `spool`. With a `cursor`, that gets the messages in place of the handle.
  StatusOr<channel::ReceiveHandle> Open(std::string_view pattern, const topic::TopicType& type,
                                        const SubscriptionOptions& options, std::string listener,
                                        std::function<void()>* count_loss = nullptr,
                                        bool resumes = false,
                                        std::shared_ptr<topic::Spool> spool = nullptr,
                                        std::shared_ptr<topic::Cursor> cursor = nullptr);

  // Refuses a durable subscription that would miss the messages of other datacenters unawares.
  Status CheckScope(std::string_view pattern, const SubscriptionOptions& options) const;

  // Stores the time at which a durable message first fails on a subscriber, and returns how long ago
  // that was. Waits, and fails as DurableStore does.
  StatusOr<Duration> NoteFailure(const std::string& subscriber, uint64_t sequence);

 private:
  struct State;

  StatusOr<Published> PublishBytes(std::string_view topic, std::string_view type,
                                   std::string_view bytes, internal::Sign sign,
                                   const PublishOptions& options);
  Status AwaitSubscribers(std::string_view topic, std::string_view type, size_t count,
                          Duration timeout);

  const std::unique_ptr<State> state_;
};

}  // namespace quern

#endif  // QUERN_CHANNEL_TOPICS_H_
