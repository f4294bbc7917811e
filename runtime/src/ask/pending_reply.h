// A PendingReply is the asker's side of an ask that is awaited later. It holds the memory for the
// reply. Asker and replier may finish with it in either order:
//
//   asker     StartAsk .. LinkAwait, AwaitAsk, CancelAsk .. FreePending
//   replier   ClaimReply, writes the slot, Done()
//
// The last one frees it: FreePending(), or Done() if the asker has called FreePending() before. The
// deadline is checked only while the ask is awaited, so an unawaited ask needs no timer.

#ifndef QUERN_RUNTIME_SRC_ASK_PENDING_REPLY_H_
#define QUERN_RUNTIME_SRC_ASK_PENDING_REPLY_H_

#include <atomic>

#include <absl/base/thread_annotations.h>

#include "ask/answer_wait.h"
#include "quern/runtime/ask.h"
#include "quern/runtime/fiber_sync.h"

namespace quern::internal {

// Wakes a waiter when the first of several asks is done.
class FirstDone {
 public:
  explicit FirstDone(Environment* environment) : waiter_(environment) {}

  // Wakes the waiter, once. A PendingReply calls it under its lock. StopListening() takes that
  // lock, so the waiter's stack exists until the call has returned.
  void Notify() {
    if (!woken_.exchange(true, std::memory_order_acq_rel)) waiter_.Wake();
  }
  // Call it after the wait, when no Notify() can begin any more. If one has begun, it waits for the
  // Wake(), which accesses this object.
  void Settle() {
    if (woken_.exchange(true, std::memory_order_acq_rel)) waiter_.Wait();
  }
  Waiter& waiter() { return waiter_; }

 private:
  Waiter waiter_;
  std::atomic<bool> woken_{false};
};

class alignas(kMessageAlignmentMax) PendingReply final : public Completion {
 public:
  PendingReply(const Signature& signature, Cell* target);

  // Sends the envelope, or keeps the status that says why it cannot.
  void Start(Envelope* envelope, const AskOptions& options);

  // Returns true if the ask has ended, with a reply or an error. This function and those up to
  // StopListening() are for the owner only.
  bool answered();
  bool marks_handler_errors() const { return marks_handler_errors_; }
  bool marks_for_step() const { return marks_for_step_; }
  // Makes the ask part of the call chain, before it is awaited. Detects cycles.
  void Link();
  // Waits for the end of the ask. Returns true if the reply is in the slot; else `*status` is the
  // error. Suspends.
  bool Await(Status* status);
  // Returns true if this is a forked child and the ask was under way at the fork. Then it ends
  // here.
  bool LostByFork();
  void Cancel();
  void Free();
  Time deadline() const { return deadline_; }
  AnswerWait wait() const { return {target_.get(), &signature_, envelope_, asked_at_, open_}; }
  // Returns false if the ask has a result already. Otherwise `first` is notified until
  // StopListening().
  bool Listen(FirstDone* first);
  void StopListening();

  void* slot() { return this + 1; }
  CellServices* services() const { return target_ ? &target_->services() : nullptr; }

  // Called by the replier.
  void Done() override;
  bool ReadsCauses() const override;
  bool MarksHandlerErrors() const override { return marks_handler_errors_ || marks_for_step_; }

 private:
  ~PendingReply();
  static void Delete(PendingReply* ask);

  Status Prepare(Turn* turn, Envelope* envelope, const AskOptions& options);
  // Gives up the ask. Returns false if a reply is in the slot or is being written.
  bool Abandon(Status why);
  void AwaitDone();
  void EndLink();
  void EndWork();

  const Signature& signature_;
  const CellPtr<Cell> target_;
  // Owner only. The envelope is null after the reply was received or the ask was given up.
  Envelope* envelope_ = nullptr;
  CallChain* link_ = nullptr;  // counted
  // Where the ask counts until it ends. Null if it does not. They belong to the asker, which link_
  // keeps alive.
  OpenWork* work_ = nullptr;
  ReentrancyState* in_flight_ = nullptr;
  bool open_ = false;
  bool uninterruptible_ = false;
  bool marks_handler_errors_ = false;
  bool marks_for_step_ = false;
  Status failure_;
  Time asked_at_{};
  Time deadline_ = kNever;

  TinyLock lock_;
  // done_: Done() was called. asker_gone_: Free() was called before it.
  bool done_ ABSL_GUARDED_BY(lock_) = false;
  bool asker_gone_ ABSL_GUARDED_BY(lock_) = false;
  FirstDone* listener_ ABSL_GUARDED_BY(lock_) = nullptr;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_ASK_PENDING_REPLY_H_
