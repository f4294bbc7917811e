// A Spool stands in front of the buffer of a stored plain subscription, and joins the messages of its
// successive hosts into one sequence (docs/internals/wire.md). It holds messages back while it awaits
// the Remainders of former feeds, and after Leave(). In between it drops duplicates and passes the rest on.
//
// Thread-safe. Nothing waits. Its lock is taken after that of the Broker.

#ifndef QUERN_CHANNEL_SRC_TOPIC_SPOOL_H_
#define QUERN_CHANNEL_SRC_TOPIC_SPOOL_H_

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/clock.h"
#include "topic/publication.h"
#include "topic/remainder.h"

namespace quern::topic {

class Subscription;

class Spool {
 public:
  // `awaited` has the ids of Remainders, the oldest first. `interruptions` counts those of former feeds.
  Spool(const Clock& clock, const std::vector<uint64_t>& awaited, uint64_t interruptions);

  // ---- For the subscription

  // Sets the subscription, or removes it with null.
  void Attach(Subscription* subscription);
  // Acts as Subscription::Deliver().
  bool Offer(const Publication& publication, uint64_t interruptions);
  bool holds_back() const;
  // Returns true if it holds so much back that publishers should wait for a kBlock subscription.
  bool IsFull() const;

  // ---- For the feed

  // Moves messages into the room that the buffer has.
  void Refill();
  uint64_t interruptions() const;

  struct Progress {
    size_t received = 0;
    bool is_complete = false;
  };
  // Adds a page whose first message has the index `first`, unless it does not follow the former page.
  // Returns nothing if the Remainder is not awaited.
  std::optional<Progress> Accept(const Remainder& page, size_t first);
  bool awaits() const;
  // Continues without the missing Remainders, and counts an interruption. A page takes that back, unless
  // a message has overtaken them.
  void GiveUp();

  // ---- For the move to the next host

  // Holds all further messages back. Returns the ids that it still awaits.
  std::vector<uint64_t> Leave();
  // Makes IsFull() false for good.
  void Unblock();
  size_t size() const;
  // Returns the complete Remainders of former feeds, and last its own, without the buffer and an id.
  std::vector<Remainder> TakeRemainders();

 private:
  struct Last {
    uint64_t number = 0;
    Time seen;
  };

  bool holds() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return leaves_ || !awaited_.empty(); }
  // Returns false if this message or a later one of its origin has passed.
  bool Admit(uint64_t origin, uint64_t number) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Forget(Time now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Push(SpooledMessage message) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Release() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Returns true if a message stays here while the buffer is full.
  bool MayWait() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Drain() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const Clock& clock_;
  mutable absl::Mutex mutex_;
  Subscription* subscription_ ABSL_GUARDED_BY(mutex_) = nullptr;
  std::vector<Remainder> awaited_ ABSL_GUARDED_BY(mutex_);
  std::vector<Remainder> overdue_ ABSL_GUARDED_BY(mutex_);     // given up, and not overtaken yet
  std::map<uint64_t, size_t> joined_ ABSL_GUARDED_BY(mutex_);  // the sizes of those that came whole
  std::list<SpooledMessage> queue_ ABSL_GUARDED_BY(mutex_);    // an empty deque would allocate
  size_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  std::map<uint64_t, Last> last_ ABSL_GUARDED_BY(mutex_);  // by origin
  Time catch_up_until_ ABSL_GUARDED_BY(mutex_) = Time::min();
  uint64_t interruptions_ ABSL_GUARDED_BY(mutex_);
  uint64_t hub_interruptions_ ABSL_GUARDED_BY(mutex_) = 0;
  bool leaves_ ABSL_GUARDED_BY(mutex_) = false;
  bool may_block_ ABSL_GUARDED_BY(mutex_) = true;
  bool has_gap_ ABSL_GUARDED_BY(mutex_) = false;  // since Leave()
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_SPOOL_H_
