#include "record/record_transaction.h"

#include <utility>

#include <absl/strings/cord.h>

#include "base/describe_exception.h"
#include "record/held_saves.h"
#include "record/merged_saves.h"
#include "scheduler/worker.h"

namespace quern::internal {

PastTransaction::PastTransaction() {
  ScheduledTurn* const turn = CurrentScheduledTurn();
  const OutputGate* const gate = ClosedGateOf(turn);
  if (gate == nullptr || !gate->in_transaction()) return;
  turn_ = turn;
  output_ = std::exchange(turn->output, nullptr);
  keys_ = std::exchange(turn->keys, nullptr);
}

PastTransaction::~PastTransaction() {
  if (turn_ == nullptr) return;
  turn_->output = output_;
  turn_->keys = keys_;
}

Status RecordTransaction::Begin() {
  if (Status idle = record_.parts().CheckNoUpdate(); !idle.ok()) return idle;
  if (Status saved = record_.host()->AwaitHeldSaves(); !saved.ok()) return saved;
  StatusOr<RecordValue::Checkpoint> checkpoint = record_.value().Remember();
  if (!checkpoint.ok()) return checkpoint.status();
  checkpoint_ = *std::move(checkpoint);
  record_.parts().BeginTransaction();
  record_.set_transaction(this);
  CurrentTurn()
      ->worker->tells()
      .End();  // earlier tells must not stay behind those that the gate holds
  gate_ = &record_.host()->MakeHeldSaves().gate();
  number_ = gate_->Close();
  gate_->set_in_transaction(true);
  return absl::OkStatus();
}

bool RecordTransaction::DefersSave(bool clears) {
  owes_save_ = !clears && !prepares_;
  owes_save_ ? record_.value().OnSaved(/*clears=*/false) : ForgoUndo();
  return owes_save_;
}

void RecordTransaction::Stage(WriteQueue::Write& write, WriteMode mode) {
  ForgoUndo();
  must_wait_ = prepares_ && mode == WriteMode::kWait;
  if (staged_.has_value()) MergeSaves(*staged_, write.snapshot);
  staged_ = std::move(write.snapshot);
  for (RecordPart::OnStored& on_stored : write.on_stored) {
    gate_->Pass([notify = std::move(on_stored)](const Status& saved) {
      if (saved.ok()) notify();
    });
  }
}

StatusOr<StateSnapshot> RecordTransaction::Prepare() {
  prepares_ = true;
  Status made;
  const bool has_key = record_.parts().StoresReplyOf(CurrentTurn()->envelope);
  if (owes_save_ || (has_key && !record_.keeps_value())) {
    made = record_.Save(/*clears=*/false, WriteMode::kHold);
  } else if (has_key) {
    StoredReplies& replies = record_.parts().replies();
    made = record_.Commit(replies, *replies.Collect(/*clears=*/false), WriteMode::kHold);
  }
  if (made.ok()) made = record_.host()->BeforeWrite();
  if (!made.ok()) return made;
  if (!staged_.has_value()) return absl::FailedPreconditionError("the grain has saved nothing");
  if (staged_->rows.has_value()) KeepLastChanges(*staged_->rows);
  return *std::exchange(staged_, std::nullopt);
}

void RecordTransaction::Confirm(uint64_t revision) {
  if (prepares_) record_.queue().Adopt(revision, record_.image().content().events.last);
  Detach();
  gate_->Confirm(number_);
}

void RecordTransaction::Abort() {
  static const Status* const rolled_back = [] {
    auto* const why = new Status(absl::AbortedError("a transaction was rolled back"));
    why->SetPayload(kRolledBackPayload, absl::Cord());
    return why;
  }();
  const bool is_undone = Undo();
  Detach();
  gate_->Discard(*rolled_back);
  if (!is_undone) record_.host()->LoseState(absl::AbortedError(rolled_back->message()));
}

void RecordTransaction::Abandon(const Status& why) {
  if (!has_saved() && !has_sent()) return Abort();
  Undo();
  Detach();
  gate_->Discard(why);
  record_.host()->LoseState(why);
}

Status RecordTransaction::Hold(StateSnapshot prepared, std::unique_ptr<JointWrite> joint,
                               WriteMode mode) {
  Detach();
  const WriteQueue::Front front(record_.queue());
  record_.queue().Join(std::move(joint));
  WriteQueue::Write write{std::move(prepared)};
  return record_.queue().Push(write, mode);
}

void RecordTransaction::ForgoUndo() {
  if (std::exchange(checkpoint_, std::nullopt)) record_.parts().EndTransaction(/*undo=*/false);
}

bool RecordTransaction::Undo() {
  const auto checkpoint = std::exchange(checkpoint_, std::nullopt);
  if (!checkpoint.has_value()) return false;
  bool is_undone = false;
  (void)Caught([&] {
    record_.parts().EndTransaction(/*undo=*/true);
    is_undone = record_.value().Restore(*checkpoint).ok();
  });
  return is_undone;
}

void RecordTransaction::Detach() {
  ForgoUndo();
  record_.set_transaction(nullptr);
  gate_->set_in_transaction(false);
}

}  // namespace quern::internal
