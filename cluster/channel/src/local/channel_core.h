// A ChannelCore is one channel in this process: its ends, its waiting values, and the one lock that
// guards them all (docs/internals/wire.md). It has the steps that plain calls and Select
// share; a send begins in send_handle.cc.
//
// A lock-free ring would serve one receiver better. But the choice among receivers, the order of
// waiting senders, closing and Select each need several fields to change in one step.
//
// Its ends own it together. Functions that take an Aftermath need the lock; the others take it.

#ifndef QUERN_CHANNEL_SRC_LOCAL_CHANNEL_CORE_H_
#define QUERN_CHANNEL_SRC_LOCAL_CHANNEL_CORE_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include <absl/functional/function_ref.h>

#include "local/ends.h"
#include "local/identity.h"
#include "local/loss_log.h"
#include "local/returned_values.h"
#include "local/roster.h"
#include "local/seam.h"
#include "local/send_queue.h"
#include "quern/channel/stats.h"
#include "wait/spin_lock.h"

namespace quern::channel {

class ChannelCore : public std::enable_shared_from_this<ChannelCore> {
 public:
  ChannelCore(Identity identity, uint64_t seed) : identity_(std::move(identity)), random_(seed) {}

  const Identity& identity() const { return identity_; }
  SpinLock& lock() { return lock_; }
  Roster& roster() { return roster_; }
  SendQueue& queue() { return queue_; }
  LossLog& loss_log() { return loss_log_; }

  // These count one handle, which the caller must create. `id` is 0 on a channel without a name.
  //   RESOURCE_EXHAUSTED  The channel has kChannelEndsMax such ends.
  StatusOr<std::shared_ptr<SendEnd>> OpenSender(const SendOptions& options, uint64_t id);
  StatusOr<std::shared_ptr<ReceiveEnd>> OpenReceiver(const ReceiveOptions& options, uint64_t id);

  // Closes the channel for all ends and for good.
  void Shut(const CloseReason& reason);
  // Sets the name of this process in receipts.
  void SetNode(NodeName node);
  // Returns true if no end is left, and no unread value waits that was sent at least once.
  bool Unused();
  ChannelStats Stats();

  // Counts one handle less, and removes the end after the last. Returns the number of lost values, for LogUnread().
  size_t DropReference(ReceiveEnd& end, Aftermath& after);
  // Passes the unread values of an end that no handle can read any more to the other receivers, or
  // to the next one that opens. Logs those that are lost instead.
  void Reclaim(ReceiveEnd& end);
  // The same under the lock. Returns the number of lost values, for LogUnread(). SendQueue::Review() must follow.
  size_t Reclaim(ReceiveEnd& end, Aftermath& after);
  void LogUnread(size_t lost);
  // Adds to ChannelStats::lost. It needs no lock.
  void CountLost(size_t values) { lost_.fetch_add(values, std::memory_order_relaxed); }

  // Returns true once a sender of this process has chosen a mode that repeats values.
  bool repeats() const { return repeats_.load(std::memory_order_relaxed); }

  // Completes a receive if that needs no wait.
  [[gnu::always_inline]] bool TryTake(ReceiveEnd& end, ReceivePlace& place, Aftermath& after) {
    if (place.handle->id != 0) SettleBeforeReceive(end, *place.handle, after);
    if (place.handle->closed && end.handles > 0) return false;
    if (end.inbox.size() == 0) return TryMeet(end, place, after);
    const bool was_full = end.inbox.room() == 0;
    end.inbox.Take(place);
    end.inbox.NoteRoom(!roster_.senders().empty(), after);
    if (was_full) queue_.Pump(after);
    return true;
  }
  // Queues a receive for which TryTake() has failed.
  void Enqueue(ReceiveEnd& end, ReceivePlace& place, Aftermath& after);
  // Has `wake` called once when a receive may no longer have to wait. Returns false instead if the
  // caller should receive now: it need not wait, or must do so itself, in a rendezvous or beside others.
  bool WakeOnChange(const ReceiveHandle& handle, const NetworkWake& wake);
  void ForgetWake(const ReceiveHandle& handle, const NetworkWake& wake);

  // Moves the value that `handle` has received last back to the front of its buffer.
  void PutBack(const ReceiveHandle& handle, void* value, const Origin& origin);

  // Remember how often such a value has failed, for the latest kChannelEndsMax of them.
  void NoteTries(const Origin& value, int64_t tries);
  int64_t TriesOf(const Origin& value);

  // Returns why a receive that has found no value must not wait, if so. It needs the lock.
  std::optional<CloseReason> Ending(const ReceiveEnd& end, const HandleState& handle) const;
  Status EndError(const CloseReason& reason) const;

  // Returns why a send is rejected, if it is. It needs the lock.
  std::optional<CloseReason> Refusal(const SendEnd& end, const HandleState& handle) const;
  // Completes a send if that needs no wait, or rejects it because the channel is closed. A parcel
  // gets the deadline of `send`, or the one after `timeout` if that is earlier.
  std::optional<Receipt> TrySend(SendPlace& send, Duration timeout, Aftermath& after);
  // Returns the receipt of a parcel.
  static Receipt ReceiptOf(std::shared_ptr<Parcel> parcel);

  // Waits in `places` until `done()`, which runs under the lock. Parcels expire meanwhile.
  WaitEnd Await(IntrusiveList<Place>& places, Time deadline, absl::FunctionRef<bool()> done,
                bool cancellable = true);

  // Ends a wait that was not woken: see ParkOrWithdraw().
  WaitEnd GiveUp(Waiting& waiting, WaitEnd end, absl::FunctionRef<void()> withdraw);

  // Returns the next number of a random stream. It needs no lock: callers that race may get the same one.
  uint64_t NextRandom() {
    constexpr uint64_t kGamma = 0x9e3779b97f4a7c15;  // with this step, KeyWeight() is SplitMix64
    const uint64_t state = random_.load(std::memory_order_relaxed) + kGamma;
    random_.store(state, std::memory_order_relaxed);
    return KeyWeight(state, 0);
  }

 private:
  bool TryMeet(ReceiveEnd& end, ReceivePlace& place, Aftermath& after);
  void NoteEmpty(Inbox& inbox, Aftermath& after);

  const Identity identity_;
  SpinLock lock_;
  Roster roster_;
  SendQueue queue_{identity_, roster_};
  ReturnedValues returned_{identity_, roster_, queue_};
  uint64_t returned_in_vain_ = 0;  // values that still waited when the channel was shut
  std::vector<std::pair<Origin, int64_t>> tries_;  // the oldest first
  std::atomic<uint64_t> random_;
  std::atomic<bool> repeats_{false};  // the lock orders its store before the values of that sender
  std::atomic<uint64_t> lost_{0};
  LossLog loss_log_;
};

// Holds the lock of a channel for a scope, and runs the aftermath when it has released it.
class Locked : public Aftermath {
 public:
  [[gnu::always_inline]] explicit Locked(ChannelCore& core) ABSL_NO_THREAD_SAFETY_ANALYSIS
      : lock_(&core.lock()) {
    lock_->Lock();
  }
  [[gnu::always_inline]] ~Locked() ABSL_NO_THREAD_SAFETY_ANALYSIS {
    if (lock_ != nullptr) lock_->Unlock();
  }

  // Does the work of the destructor now, for a call that has queued itself and is about to wait.
  void Release() ABSL_NO_THREAD_SAFETY_ANALYSIS {
    std::exchange(lock_, nullptr)->Unlock();
    Run();
  }

 private:
  SpinLock* lock_;  // null after Release()
};

// Parks a call that waits in one place. After a timeout or a cancellation it calls `withdraw` under
// the lock, unless the other side has completed the call meanwhile; it then returns kWoken.
template <typename Withdraw>
WaitEnd ParkOrWithdraw(ChannelCore& core, Waiting& waiting, Time deadline, const Withdraw& withdraw,
                       bool cancellable = true, size_t slack = 0) {
  const WaitEnd end = waiting.parker().Park(deadline, cancellable, slack);
  return end == WaitEnd::kWoken ? end : core.GiveUp(waiting, end, withdraw);
}

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_LOCAL_CHANNEL_CORE_H_
