// An ActorCursor gives the messages of a plain subscription to an actor of this process, on the turns of
// that actor. The feed of the subscription rests meanwhile. It takes over a message that is refused, fails
// or has no answer yet, so the rules for repeats, losses and warnings exist only there (feed.h).
//
// Thread-safe.

#ifndef QUERN_CHANNEL_SRC_TOPIC_ACTOR_CURSOR_H_
#define QUERN_CHANNEL_SRC_TOPIC_ACTOR_CURSOR_H_

#include <cstdint>
#include <memory>
#include <optional>

#include <absl/base/thread_annotations.h>

#include "quern/channel/internal/grain_subscriptions.h"
#include "quern/runtime/internal/message_source.h"
#include "topic/cursor.h"
#include "wait/event_count.h"
#include "wait/spin_lock.h"

namespace quern::topic {

class ActorCursor final : public Cursor, public internal::MessageSource {
 public:
  // Returns null if the subscription needs a buffer of its own, and an ask for each message.
  static std::shared_ptr<ActorCursor> MakeIfSuited(const SubscriberType& type,
                                                   const internal::CellPtr<internal::Cell>& target,
                                                   const SubscriptionOptions& options);

  ActorCursor(const SubscriberType& type, internal::CellPtr<internal::Cell> target,
              const SubscriptionOptions& options)
      : Cursor(options), MessageSource(*type.source, std::move(target)), subscriber_(type) {}

  // Returns the courier of the feed, whose end halts the cursor. `handle` is that of the subscription.
  std::unique_ptr<channel::Courier> MakeCourier(channel::ReceiveHandle handle);

 private:
  class FeedCourier;

  // Says which side has to call Advance().
  enum class Holder : uint8_t {
    kActor,
    kAnswer,  // the feed, after the answer has come
    kFeed,
  };

  void Wake() override { Announce(); }
  internal::Envelope* Lend() override;
  void Refused() override { HandOver(Holder::kFeed, std::nullopt); }
  void Postpone() override;
  void Finish(const Status& result) override;

  // Wakes the feed. `result` is that of the first try, if there has been one.
  void HandOver(Holder holder, std::optional<Status> result);
  void NoteLateAnswer(const Status& result);

  // These are for the feed. Deliver() suspends.
  Status Deliver(const AskOptions& options);
  void TakeBack();
  void EndFeed();

  bool is_postponed_ = false;  // only for the calls of the MessageSource
  bool has_feed_ ABSL_GUARDED_BY(lock_) = true;
  Holder holder_ ABSL_GUARDED_BY(lock_) = Holder::kActor;
  channel::SpinLock lock_;
  std::optional<Status> first_result_ ABSL_GUARDED_BY(lock_);
  channel::EventCount answers_;
  const SubscriberType& subscriber_;
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_ACTOR_CURSOR_H_
