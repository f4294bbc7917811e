// The messages that callers have queued and the carrier has not taken yet: one queue per recipient,
// and one for broadcasts. A recipient that is slow fills only its own.
//
// Thread-safe.

#ifndef QUERN_GOSSIP_SRC_MESSAGING_SEND_QUEUES_H_
#define QUERN_GOSSIP_SRC_MESSAGING_SEND_QUEUES_H_

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "messaging/byte_budget.h"
#include "messaging/reply_slot.h"

namespace quern::gossip {

inline constexpr MemberId kEverybody{};  // the recipient of broadcasts

struct Outgoing {
  std::shared_ptr<const std::string> letter;  // encoded once for all recipients
  bool reliable = true;
  // Set for a request. It is called once, on the executor.
  OnAnswer done{};
  Time deadline = kNever;
};

class SendQueues {
 public:
  // Starts to accept messages. `filled` is called when a recipient's queue has become non-empty.
  void Open(size_t letter_bytes_max, std::function<void(const MemberId&)> filled);
  // Refuses further messages with `why`.
  void Close(const Status& why);

  // Returns INVALID_ARGUMENT if a letter of so many bytes is too large.
  Status CheckSize(size_t bytes) const;

  //   INVALID_ARGUMENT    The letter is too large.
  //   RESOURCE_EXHAUSTED  The queue is full.
  Status Push(const MemberId& to, Outgoing message);

  // One thread reads: it looks at the oldest message, and pops it when the carrier has taken it.
  // The pointer is null for an empty queue, and valid until Pop().
  Outgoing* Front(const MemberId& to);
  void Pop(const MemberId& to);
  std::vector<MemberId> recipients() const;  // whose queues are not empty

 private:
  mutable absl::Mutex mutex_;
  std::map<MemberId, std::deque<Outgoing>> queues_ ABSL_GUARDED_BY(mutex_);
  ByteBudget budget_ ABSL_GUARDED_BY(mutex_);
  Status closed_ ABSL_GUARDED_BY(mutex_);
  // Open() sets these before any caller has the queues.
  size_t letter_bytes_max_ = 0;
  std::function<void(const MemberId&)> filled_;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_MESSAGING_SEND_QUEUES_H_
