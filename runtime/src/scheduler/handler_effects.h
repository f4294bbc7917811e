// HandlerEffects records what the handler of an ask has done so far. It decides whether the asker may
// still get UNAVAILABLE (messaging/handler_error.h).
//
// A handler passes UNAVAILABLE on if it returns that code after one of its calls has, whatever the
// text. Asks that are awaited later, pipes and FiberGroups count as effects, because their outcome
// is not known. A Deferred has the effects of its own handler and of the turn that answers it.
//
// The handler's fiber writes it, or a function that the handler has offloaded and waits for. Another
// handler of the same cell may read it during that wait, so the flags are atomic. They order nothing.

#ifndef QUERN_RUNTIME_SRC_SCHEDULER_HANDLER_EFFECTS_H_
#define QUERN_RUNTIME_SRC_SCHEDULER_HANDLER_EFFECTS_H_

#include <atomic>

#include "quern/runtime/status.h"

namespace quern::internal {

class HandlerEffects {
 public:
  // `acted`: an earlier handler of the same ask has had effects.
  void Reset(bool acted) {
    Restore(acted, false);
    met_unavailable_.store(false, std::memory_order_relaxed);
  }
  void Restore(bool acted, bool asked) {
    acted_.store(acted, std::memory_order_relaxed);
    asked_.store(asked, std::memory_order_relaxed);
  }

  // Notes a save, a tell, a spawn, a lock, or an ask that may have run.
  void NoteAction() { acted_.store(true, std::memory_order_relaxed); }
  // Notes an ask or a fiber whose result comes later.
  void NoteStart() { asked_.store(true, std::memory_order_relaxed); }
  // Notes the result of a call. UNAVAILABLE has had no effect, but the handler may pass it on.
  void NoteResult(const Status& result) {
    !result.ok() && absl::IsUnavailable(result) ? NoteUnavailable() : NoteAction();
  }
  void NoteUnavailable() { met_unavailable_.store(true, std::memory_order_relaxed); }

  bool acted() const { return acted_.load(std::memory_order_relaxed); }
  bool asked() const { return asked_.load(std::memory_order_relaxed); }
  bool any() const { return acted() || asked(); }
  bool met_unavailable() const { return met_unavailable_.load(std::memory_order_relaxed); }

 private:
  std::atomic<bool> acted_ = false;
  std::atomic<bool> asked_ = false;
  std::atomic<bool> met_unavailable_ = false;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SCHEDULER_HANDLER_EFFECTS_H_
