// A RemainderSender outlives the activation of a SubscriptionGrain. It keeps a halted subscription open
// until publishers know the next one, and then sends its Remainder there.
//
// 1. The deactivation halts the feed between two deliveries, and saves a random id for the
//    Remainder.
// 2. The next activation subscribes, holds its messages back, and removes the id from the record,
//    so that no feed accepts the Remainder again after a crash.
// 3. The sender gets a receipt from that activation, and waits for the publishers (news_time.h) and
//    for the delivery in flight. It then closes its subscription and sends the Remainder in pages.
// 4. The next Spool delivers the Remainder first, and skips the numbers that have passed.
//
// The sender runs even if the save has failed, because the save may have been applied. It counts
// its messages as dropped if the next host does not await them, or if later ones have overtaken
// them.
//
// Owner only.

#ifndef QUERN_CHANNEL_SRC_TOPIC_REMAINDER_SENDER_H_
#define QUERN_CHANNEL_SRC_TOPIC_REMAINDER_SENDER_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "quern/channel/feed.h"
#include "quern/channel/internal/topic_type.h"
#include "topic/grain_courier.h"
#include "topic/stored_subscription.h"
#include "wait/parker.h"

namespace quern::topic {

class RemainderSender {
 public:
  struct Parts {
    System& system;
    std::string pattern;
    const TopicType& type;
    uint64_t id;  // of the Remainder
    std::shared_ptr<PlainRun> run;
    Feed feed;
    uint64_t hub_interruptions;  // Topics::Losses::interruptions when the feed began
  };

  explicit RemainderSender(Parts parts) : parts_(std::move(parts)) {}

  // Runs `sender` in an actor of its own. `grain` is the SubscriptionGrain, and `home_term` that of
  // the calling activation.
  static void Start(std::unique_ptr<RemainderSender> sender, Ref<SubscriptionsApi> grain,
                    uint64_t home_term);

 private:
  class Runner;

  // Returns the number of messages that it has dropped. A stop of its actor only shortens it. Suspends.
  uint64_t Run();
  void AwaitPublishers(uint64_t next_home_term);
  void AwaitDelivery(bool is_awaited);
  std::vector<Remainder> Close(uint64_t* dropped);
  Status Send(const Remainder& remainder);
  // Asks the grain, and repeats that after transient errors.
  StatusOr<RemainderReceipt> Ask(Remainder page, uint64_t first);
  void Pause(Duration pause) const;
  void Hurry();

  Parts parts_;
  const channel::WaitContext context_;
  Ref<SubscriptionsApi> grain_;
  uint64_t home_term_ = 0;
  Time deadline_ = kNever;
  bool hurries_ = false;  // its actor is being stopped
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_REMAINDER_SENDER_H_
