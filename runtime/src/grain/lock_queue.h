// A LockQueue has the messages that wait for a GrainLock. A transaction that begins again keeps its place among
// them. One that could not finish by its deadline is refused when it arrives, and so is a plain ask
// (docs/internals/stores.md).
//
// For the activation's turn.

#ifndef QUERN_RUNTIME_SRC_GRAIN_LOCK_QUEUE_H_
#define QUERN_RUNTIME_SRC_GRAIN_LOCK_QUEUE_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include <absl/container/flat_hash_map.h>
#include <absl/container/flat_hash_set.h>

#include "grain/lock_messages.h"
#include "messaging/envelope_extra.h"

namespace quern::internal {

inline bool IsLockRequest(const Envelope& envelope) {
  return envelope.signature == &kSignature<transaction::Locked(transaction::Lock)>;
}

class LockQueue {
 public:
  // Returns OK if a request for the lock or a plain ask should wait.
  //   DEADLINE_EXCEEDED  The attempt of the request has ended.
  //   UNAVAILABLE        The work ahead of it would use up its time.
  Status Admit(Envelope& ask, Time now);
  void Add(Envelope* envelope);
  // Refuses the request of an attempt that has ended, if it waits.
  void Withdraw(uint64_t id, const Status& why);
  // Notes that a transaction has had the lock for so long, if that is known. It keeps its place if it `begins_again`.
  void NoteHeld(uint64_t ticket, std::optional<Duration> held, bool begins_again);
  // Returns the messages. The next lock adds the rest again, in this order.
  std::vector<Envelope*> Take(Time now);
  // Notes that the lock was granted, so the plain messages in front of that request have run.
  void NoteGranted(Time now);

  size_t size() const { return waiting_.size(); }

 private:
  struct Place {
    uint64_t number = 0;   // rises with the first arrival of each transaction
    uint64_t attempt = 0;  // the last one that was added
    bool has_held = false;
  };

  // The latest times of one sort of work.
  class Times {
   public:
    void Add(Duration time) { times_.at(count_++ % times_.size()) = time; }
    // Returns their mean. The longest is left out, so that one slow call causes no refusal.
    Duration Usual() const;

   private:
    std::array<Duration, 16> times_{};
    size_t count_ = 0;
  };

  size_t PositionOf(const Place& place) const;

  std::vector<Envelope*> waiting_;
  size_t requests_ = 0;                          // among them
  absl::flat_hash_map<uint64_t, Place> places_;  // by ticket
  uint64_t last_number_ = 0;
  Times holds_;
  Times plain_calls_;
  Time overloaded_until_ = Time::min();
  absl::flat_hash_set<uint64_t> callers_;  // of the asks that were admitted during an overload
  Time taken_{};
  int64_t plain_ahead_ = 0;  // of the first request, at that time
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_LOCK_QUEUE_H_
