// A CallbackAsk is an ask that ends with a call instead of waking a waiter. Futures, callbacks,
// awaitables and routers are built on it.
//
//   class Print final : public CallbackAsk {
//     void Finish(const Status* failed) noexcept override;
//   };
//
//   auto ask = std::make_shared<Print>();
//   ask->Send(cell, envelope, slot, timeout);  // calls Finish() exactly once, possibly at once
//   ask->Cancel();                             // CANCELLED, unless the ask has ended
//
// Call Cancel() at any time after Send(). Finish() runs on the thread that ends the ask: the
// replier's worker, the worker whose timer fires, or the thread that cancels or sends. It must be
// short, and neither suspend nor throw. The ask is not part of the call chain. Thread-safe.

#ifndef QUERN_RUNTIME_INTERNAL_CALLBACK_ASK_H_
#define QUERN_RUNTIME_INTERNAL_CALLBACK_ASK_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <type_traits>
#include <utility>

#include "quern/runtime/clock.h"
#include "quern/runtime/internal/cell.h"
#include "quern/runtime/internal/envelope.h"
#include "quern/runtime/internal/signature.h"
#include "quern/runtime/protocol.h"
#include "quern/runtime/ref.h"
#include "quern/runtime/status.h"

namespace quern::internal {

class WorkerTimer;

class CallbackAsk : public std::enable_shared_from_this<CallbackAsk>, private Completion {
 public:
  CallbackAsk(const CallbackAsk&) = delete;
  CallbackAsk& operator=(const CallbackAsk&) = delete;

  // Sends the envelope and takes ownership of it. `slot` is this object's memory for the reply.
  // Fails with the codes of Ref::Ask. Call it once.
  void Send(CellPtr<Cell> cell, Envelope* envelope, void* slot, Duration timeout);
  // Like Send(), with a deadline, and for an envelope that has its sender and headers. With kNever
  // the ask ends only with the reply or the end of the target.
  void SendUntil(CellPtr<Cell> cell, Envelope* envelope, void* slot, Time deadline);

  // Gives up the ask, which may or may not run. No effect if it has ended.
  void Cancel();

 protected:
  CallbackAsk() = default;
  virtual ~CallbackAsk();

  // Called at the end of the ask. If `failed` is null, the reply is in the slot, and this function
  // must destroy it.
  virtual void Finish(const Status* failed) noexcept = 0;

 private:
  void Done() override;
  bool ReadsCauses() const override { return reads_causes_; }
  void Begin(CellPtr<Cell> cell, Envelope* envelope);
  void Post(void* slot, Time deadline);
  void Refuse(Status why);
  void RetireTimer();
  void GiveUp(bool timed_out);
  // Ends the ask, once. Returns the reference that kept this object alive: it may be destroyed when
  // that goes.
  std::shared_ptr<CallbackAsk> End();

  CellPtr<Cell> cell_;
  Envelope* envelope_ = nullptr;
  const Signature* signature_ = nullptr;
  bool reads_causes_ = false;
  bool owns_envelope_ = false;        // the asker's side must be released by the destructor
  std::atomic<bool> gave_up_{false};  // set by the first attempt to give up
  std::atomic<bool> ended_{false};
  std::atomic<WorkerTimer*> timer_{nullptr};
  std::shared_ptr<CallbackAsk> self_;  // keeps this object alive until the ask ends
};

// A CallbackAsk that calls a function with what Ref::Ask would return.
template <typename R, typename F>
class AskWithFunction final : public CallbackAsk {
 public:
  explicit AskWithFunction(F function) : function_(std::move(function)) {}
  void* slot() { return memory_.get(); }

 private:
  void Finish(const Status* failed) noexcept override {
    // Move the function out, so that its captures are destroyed now and not with the last reference
    // to the ask.
    F function = std::move(function_);
    if (failed != nullptr) {
      function(ReplySlot<R>(*failed));
    } else {
      function(memory_.Take());
    }
  }

  F function_;
  ReplyMemory<R> memory_;
};

// Creates an ask of `Api` that is ready to be sent once.
template <typename Api, typename M, typename F>
auto NewAskWithFunction(F&& function) {
  return std::make_shared<AskWithFunction<ReplyOf<Api, M>, std::decay_t<F>>>(
      std::forward<F>(function));
}

template <typename Api, typename M>
Envelope* AskEnvelope(M&& message) {
  using Entry = SignatureFor<Api, std::remove_cvref_t<M>>;
  constexpr uint16_t kIndex = IndexIn<Entry>(static_cast<const SignaturesOf<Api>*>(nullptr));
  return MakeEnvelope<Entry>(kIndex, /*ask=*/true, std::forward<M>(message));
}

template <typename Api, typename M, typename F>
std::shared_ptr<CallbackAsk> SendWithCallback(const CellPtr<Cell>& cell, M&& message,
                                              Duration timeout, F&& function) {
  Envelope* envelope = AskEnvelope<Api>(std::forward<M>(message));
  auto ask = NewAskWithFunction<Api, M>(std::forward<F>(function));
  ask->Send(cell, envelope, ask->slot(), timeout);
  return ask;
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_CALLBACK_ASK_H_
