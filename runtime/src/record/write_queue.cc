#include "record/write_queue.h"

#include <exception>
#include <utility>

#include "quern/runtime/check.h"
#include "record/held_saves.h"

namespace quern::internal {

WriteQueue::Front::Front(WriteQueue& queue) ABSL_NO_THREAD_SAFETY_ANALYSIS
    : queue_(queue),
      cell_(queue.host_->cell()),
      holds_mailbox_(cell_.reentrant() && cell_.Interleaving()->has_away()) {
  if (holds_mailbox_) cell_.Interleaving()->BeginHold();
  if (turn_ != nullptr) turn_->passes_sections = true;  // an update may need the front
  queue_.front_.Lock();
  queue_.at_front_ = turn_;
}

WriteQueue::Front::~Front() ABSL_NO_THREAD_SAFETY_ANALYSIS {
  queue_.at_front_ = nullptr;
  queue_.front_.Unlock();
  cell_.EndAnswerWait(holds_mailbox_);
  if (turn_ == nullptr) return;
  turn_->passes_sections = false;
  if (cell_.reentrant() && std::uncaught_exceptions() == 0) cell_.AwaitOtherHandlers(*turn_);
}

void WriteQueue::Open(RecordHost& host, StateClaim claim, uint64_t last_event) {
  host_ = &host;
  claim_ = std::move(claim);
  last_event_ = last_event;
}

Status WriteQueue::Push(Write& write, WriteMode mode) {
  const uint64_t number = ++pushed_;
  // OnActivate and OnDeactivate wait, because their outcome decides what becomes of the activation.
  if (Turn* const turn = CurrentTurn();
      mode != WriteMode::kWait && turn != nullptr && turn->output != nullptr) {
    HeldSaves& held = host_->MakeHeldSaves();
    held.Add(*turn, *this, number, std::move(write.snapshot), mode == WriteMode::kHoldForReply);
    for (RecordPart::OnStored& on_stored : write.on_stored) {
      held.gate().Pass([notify = std::move(on_stored)](const Status& saved) {
        if (saved.ok()) notify();
      });
    }
    return absl::OkStatus();
  }
  if (Status earlier = host_->AwaitHeldSaves(); !earlier.ok()) return earlier;
  QUERN_CHECK(stored_ + 1 == number);
  Status stored = Store(number, write.is_empty ? nullptr : &write.snapshot);
  if (!stored.ok()) return stored;
  if (HandlerEffects* effects = EffectsOfCaller(); effects != nullptr) effects->NoteAction();
  for (const RecordPart::OnStored& on_stored : write.on_stored) on_stored();
  return stored;
}

Status WriteQueue::Store(uint64_t number, StateSnapshot* snapshot) {
  // Relaxed: only this check reads the flag.
  const bool another_is_in_flight = in_flight_.exchange(true, std::memory_order_relaxed);
  QUERN_CHECK(!another_is_in_flight);
  if (snapshot != nullptr) {
    for (const StoredEvent& event : snapshot->events) {
      QUERN_CHECK(event.number == last_event_ + 1);
      last_event_ = event.number;
    }
  }
  const StatusOr<StateClaim> written =
      joint_ != nullptr && snapshot != nullptr
          ? std::exchange(joint_, nullptr)->Write(claim_, *snapshot)
      : stored_ < owed_.load(std::memory_order_relaxed) ? host_->WriteOwed(claim_, snapshot)
                                                        : host_->Write(claim_, snapshot);
  in_flight_.store(false, std::memory_order_relaxed);
  if (!written.ok()) return written.status();
  QUERN_CHECK(number > stored_);  // confirmations arrive in order
  stored_ = number;
  // Handlers read the id meanwhile.
  if (written->id != claim_.id) claim_.id = written->id;
  claim_.epoch = written->epoch;
  claim_.revision = written->revision;
  return absl::OkStatus();
}

}  // namespace quern::internal
