// The SendQueue holds the values of one channel that wait for a receiver, in the order of their
// sends, and gives each its outcome. The lock of the channel guards it.
//
// Between two calls, no waiting value fits into a receiver that could take it. So a new value that
// finds room overtakes nothing, and does not need to look at the queue.
//
// The queue has no timer. A call that waits for an outcome wakes at next_expiry() and calls Expire(),
// and a parcel whose deadline has passed is never handed on.

#ifndef QUERN_CHANNEL_SRC_LOCAL_SEND_QUEUE_H_
#define QUERN_CHANNEL_SRC_LOCAL_SEND_QUEUE_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>

#include "local/ends.h"
#include "local/identity.h"
#include "local/roster.h"

namespace quern::channel {

class SendQueue {
 public:
  SendQueue(const Identity& identity, Roster& roster) : identity_(identity), roster_(roster) {}

  bool empty() const { return queue_.empty() && selects_.empty(); }
  size_t size() const { return queue_.size(); }
  Time next_expiry() const { return next_expiry_; }
  uint64_t count(SendOutcome outcome) const { return counts_[static_cast<size_t>(outcome)]; }
  void SetNode(NodeName node) { node_ = std::move(node); }

  // Counts the outcome of a send, and returns its receipt.
  Receipt Conclude(Verdict verdict) {
    ++counts_[static_cast<size_t>(verdict.outcome)];
    return Receipt(std::move(verdict));
  }
  [[gnu::always_inline]] Receipt Accepted() {
    ++counts_[static_cast<size_t>(SendOutcome::kAccepted)];
    return Receipt(node_);
  }

  // Moves a value to a receiver of this process if one has room for it.
  [[gnu::always_inline]] bool TryDirect(SendEnd& end, void* value, uint64_t key_hash,
                                        Aftermath& after) {
    if (end.remote() || end.broadcasts()) return false;
    if (!Put(end, value, key_hash, end.sequence + 1, after)) return false;
    ++end.sequence;
    return true;
  }

  // Returns true if the end takes another parcel from a call that does not wait.
  bool HasRoomForParcel(const SendEnd& end) const;
  bool SelectWaitsFor(const SendEnd& end) const;

  // Makes a parcel of a value. It is encoded for an end that is remote, and moved otherwise. This
  // function alone needs no lock.
  StatusOr<std::shared_ptr<Parcel>> Pack(const SendPlace& send, bool encode) const;

  // Sends a parcel on its way. If its caller `waits`, Parcel::blocks says whether it has to.
  void Admit(const std::shared_ptr<Parcel>& parcel, bool waits, Aftermath& after);

  // Queues a call that has found no room. A Select whose value would be packed only waits for room.
  void Enqueue(SendCallPlace& place);
  // Removes a call, unless it has left the queue.
  void Withdraw(SendCallPlace& place);
  // Ends a parcel that has not left. If the network has it, asks that to end it, and returns false.
  bool Withdraw(Parcel& parcel, const Verdict& verdict, Aftermath& after);
  // Notes that the Send() of a parcel waits no longer.
  static void LetGo(Parcel& parcel, Aftermath& after);

  // Hands on the values that fit now.
  void Pump(Aftermath& after) {
    if (!empty()) PumpWaiting(after);
  }
  // Tells the Selects that wait for room that a rendezvous has some.
  void NoteWaitingReceive(Aftermath& after) {
    if (!selects_.empty()) WakeSelects(after);
  }
  // Looks at all values again, after an end has opened or closed or has changed its route.
  void Review(Aftermath& after);
  // Ends the parcels whose deadline has passed.
  void Expire(Aftermath& after);

  // ---- For the network (seam.h)

  void Free(SendEnd& end, size_t count, Aftermath& after);
  // Gives a parcel that is in no queue its outcome.
  void Settle(Parcel& parcel, const Verdict& verdict, Aftermath& after);
  // Puts a parcel that the network has taken at the front. Review() must follow.
  void GiveBack(std::shared_ptr<Parcel> parcel, Aftermath& after);

 private:
  [[gnu::always_inline]] bool Put(SendEnd& end, void* value, uint64_t key_hash, uint64_t sequence,
                                  Aftermath& after) {
    for (;;) {
      const size_t index = roster_.Choose(end, key_hash);
      if (index == Roster::kNone) return false;
      if (!roster_.receivers()[index]->inbox.Put(value, {{end.id, sequence}}, after)) continue;
      end.cursor = index + 1;
      return true;
    }
  }

  void PumpWaiting(Aftermath& after);
  void Dispatch(SendCallPlace& call, Aftermath& after);
  void Dispatch(Parcel& parcel, Aftermath& after);
  void Broadcast(Parcel& parcel, Aftermath& after);
  void Review(SendCallPlace& call, Aftermath& after);
  void Review(Parcel& parcel, Aftermath& after);
  void QueueForNetwork(Parcel& parcel, Aftermath& after);
  void End(Parcel& parcel, const Verdict& verdict, Aftermath& after);
  void EndCopy(Parcel& copy, const Verdict* verdict, Aftermath& after);
  void Unlink(Parcel& parcel, Aftermath& after);
  void WakeSelects(Aftermath& after);
  bool Overdue(const Parcel& parcel) const;

  const Identity& identity_;
  Roster& roster_;
  IntrusiveList<SendPlace> queue_;
  IntrusiveList<SendPlace> selects_;  // calls that wait for room for a parcel
  std::array<uint64_t, 4> counts_{};  // by SendOutcome
  NodeName node_;
  Time next_expiry_ = kNever;  // no parcel in a queue has an earlier deadline
};

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_LOCAL_SEND_QUEUE_H_
