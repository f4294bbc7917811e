#include "record/record.h"

#include <algorithm>
#include <memory>
#include <utility>

#include <absl/cleanup/cleanup.h>

#include "base/describe_exception.h"
#include "quern/runtime/check.h"
#include "quern/runtime/internal/erasure.h"
#include "quern/runtime/internal/handler_access.h"
#include "quern/runtime/internal/named_kind.h"
#include "quern/runtime/internal/reply_expiry.h"
#include "quern/runtime/internal/scrub.h"
#include "quern/runtime/internal/system_access.h"
#include "record/record_transaction.h"
#include "scheduler/call_keys.h"

namespace quern::internal {
namespace {

Status NotClaimedYet() {
  return absl::FailedPreconditionError(
      "the state cannot be written before OnActivate, because it has not been claimed yet");
}

Status ErasedMeanwhile(const GrainId& id) {
  return absl::AbortedError("save " + id.ToString() +
                            ": the grain has been erased, and only its next activation may save");
}

}  // namespace

Record& Record::Of(GrainBase& grain) {
  if (grain.record_ == nullptr) {
    grain.record_ = std::make_unique<Record>(/*in_system=*/grain.activation_ != nullptr);
  }
  return *grain.record_;
}

void Record::AddValue(TypedValue& typed, uint32_t version) {
  has_second_value_ = has_value();
  if (!has_second_value_) value_.emplace(*this, typed, version);
}

Status Record::CheckMembers() const {
  if (has_second_value_) {
    return absl::FailedPreconditionError("its class has more than one State, and a grain has one");
  }
  if (has_value()) return parts_.mistake();
  return absl::FailedPreconditionError(
      "its class has a StoredMap or an Outbox, but no State or Journal that saves it: add one");
}

Status Record::Load(RecordHost& host, ClaimedState claimed) {
  RecordContent& content = image_.content();
  if (claimed.exists) {
    StatusOr<RecordContent> decoded = DecodeRecord(std::move(claimed.snapshot));
    if (!decoded.ok()) return decoded.status();
    content = *std::move(decoded);
  }
  is_blank_ = !claimed.exists;
  const bool has_replies = host.options().keep_replies != Duration::zero() ||
                           !content.replies.empty() || content.parts.contains(kRepliesPart);
  keeps_value_ = parts_.has_members() || has_replies || content.parts.contains(kRemindersPart);
  may_lack_wake_up_ = !claimed.keeps_rows && claimed.claim.epoch.home_term != 0;
  image_.set_keeps_rows(claimed.keeps_rows);
  queue_.Open(host, std::move(claimed.claim), content.events.last);
  Status loaded = value_->Check();
  if (loaded.ok()) loaded = parts_.Load();
  if (loaded.ok()) loaded = value_->Load();
  if (!keeps_value_ && !value_->LacksLayout(content.value)) std::exchange(content.value, {});
  if (loaded.ok() && has_replies) NoteRepliesDue();
  if (loaded.ok() && parts_.has_reminders()) loaded = parts_.reminders().OnWake(/*is_busy=*/false);
  return loaded;
}

// Quern's own grains and workflows choose the moments of their saves.
void Record::WatchChanges() {
  if (!IsProgramKind(queue_.id().kind) || parts_.Has(kWorkflowPart)) return;
  value_->Watch();
  (void)Caught([&] { parts_.FindChangedLoans(); });  // the next save reports a Codec that throws
  unsaved_.Watch();
}

bool Record::NeedsLastSave() { return unsaved_.MayBeKept() && HasChange(); }

bool Record::HasAcknowledgedChange() { return unsaved_.has_success() && HasChange(); }

// A handler mostly uses the value after its own save only to reply, which is not worth an encoding.
void Record::NoteUpdate() {
  const bool is_open =
      unsaved_.has_later_success() && !unsaved_.has_left_change() && transaction_ == nullptr;
  if (is_open && value_->was_used() && value_->Differs()) unsaved_.NoteLeftChange();
  value_->NoteUpdate();
}

bool Record::HasChange() {
  if (eraser_ != nullptr) return false;
  bool has_changed_loan = true;
  (void)Caught([&] { has_changed_loan = parts_.FindChangedLoans(); });
  if (has_changed_loan) unsaved_.NotePartChange();
  return unsaved_.has_changed_part() || value_->Differs();
}

std::optional<WallTime> Record::ExpiryDue() const {
  const std::optional<WallTime> due = parts_.replies_due();
  return due.has_value() || !parts_.has_members() ? due : image_.part(kWorkflowPart).last_due;
}

void Record::NoteRepliesDue() {
  noted_replies_due_ = ExpiryDue();
  // Workflows need the schedules, which read their wake-ups.
  if (image_.keeps_rows() && image_.content().parts.contains(kWorkflowPart)) return;
  System* const system = SystemOf(host()->cell());
  if (system != nullptr) NoteReplyExpiry(*system, queue_.id(), noted_replies_due_);
}

bool Record::HoldsSaves() const {
  const Turn* const turn = keeps_value_ ? CurrentTurn() : nullptr;
  return turn != nullptr && turn->output != nullptr && parts_.IsInKeyedCall(turn->envelope);
}

Status Record::Fail(Status why) {
  if (host() != nullptr) host()->LoseState(why);
  return why;
}

Status Record::Save(bool clears, WriteMode mode) {
  if (in_system_ && host() == nullptr) return NotClaimedYet();
  // The activation ends anyway, and a lost state would fail the erasure.
  if (eraser_ != nullptr && (CurrentTurn() == nullptr || CurrentTurn()->envelope != eraser_)) {
    return ErasedMeanwhile(queue_.id());
  }
  if (Status idle = parts_.CheckNoUpdate(); !idle.ok()) return Fail(std::move(idle));
  const Turn* const turn = CurrentTurn();
  if (turn != nullptr && turn->keys != nullptr) [[unlikely]] {
    if (Status allowed = turn->keys->BeforeSave(); !allowed.ok()) return Fail(std::move(allowed));
  }
  if (transaction_ != nullptr && transaction_->DefersSave(clears)) return host()->state_lost();
  // Everything is collected before the first wait. Changes that other handlers or fibers make during a
  // wait belong to their own saves, which follow in the order of their calls.
  RecordValue::Encoded value;
  std::vector<Collected> changes;
  const UnsavedChanges earlier = unsaved_;
  const bool is_in_use = clears || value_->is_in_use();
  const bool may_be_mixed =
      value_->was_used() && !(value_->is_updated() && earlier.has_later_success());
  const uint64_t digest = value_->digest();
  unsaved_.NoteSave();
  Status saved = value_->Collect(clears, value);
  // If the caller has not touched the value, a change can only be that of an earlier handler.
  const bool differs = earlier.has_success() && (!saved.ok() || value_->digest() != digest);
  value.is_owed = earlier.has_left_change() || (differs && !is_in_use);
  const bool is_at_risk = value.is_owed || (differs && may_be_mixed);
  if (!parts_.all().empty()) saved.Update(CollectParts(clears, changes));
  if (has_second_value_ || !parts_.mistake().ok()) saved.Update(CheckMembers());
  if (HoldsSaves()) mode = WriteMode::kHoldForReply;
  // Under a derived key, a writer on another worker must not take a held save ahead of its reply either.
  if (keeps_value_ && mode == WriteMode::kHold && turn != nullptr &&
      parts_.StoresReplyOf(turn->envelope)) {
    mode = WriteMode::kHoldForReply;
  }
  // A conflict must fail no other call, so this save shares no write.
  if (value.changes_unique) mode = WriteMode::kWait;
  saved = in_system_ ? Apply(&value, changes, saved, mode) : absl::OkStatus();
  if (is_at_risk)
    risked_write_ = std::max(risked_write_, saved.ok() ? queue_.pushed() : UINT64_MAX);
  if (saved.ok()) value_->OnSaved(clears);
  return saved;
}

Status Record::CollectParts(bool clears, std::vector<Collected>& changes) {
  // The changes that earlier parts have given away must not be missing from a later save.
  absl::Cleanup after_exception = [this] {
    Fail(absl::InvalidArgumentError("a Codec has thrown during a save")).IgnoreError();
  };
  Status collected;
  for (RecordPart* part : parts_.all()) {
    StatusOr<PartChange> change = part->Collect(clears);
    collected.Update(change.status());
    if (change.ok() && (change->apply || change->admit)) {
      changes.push_back({part, *std::move(change)});
    }
  }
  std::move(after_exception).Cancel();
  return collected;
}

Status Record::Commit(RecordPart& part, PartChange change, WriteMode mode) {
  if (host() == nullptr) return in_system_ ? NotClaimedYet() : absl::OkStatus();
  QUERN_CHECK(keeps_value_ || !parts_.mistake().ok());
  const Collected changes[] = {{&part, std::move(change)}};
  return Apply(nullptr, changes, parts_.mistake(), mode);
}

Status Record::Apply(RecordValue::Encoded* value, std::span<const Collected> changes,
                     const Status& collected, WriteMode mode) {
  const WriteQueue::Front front(queue_);
  if (const Status& lost = host()->state_lost(); !lost.ok()) return Fail(lost);
  if (!collected.ok()) return Fail(collected);
  for (const Collected& one : changes) {
    if (Status admitted = Admit(one); !admitted.ok()) return Fail(std::move(admitted));
  }
  if (value != nullptr) {
    image_.content().value = std::move(value->stored);
    image_.set_json(std::move(value->json));
    if (value->is_owed && transaction_ == nullptr) queue_.OweNextWrite();
  }
  for (const Collected& one : changes) {
    if (one.change.apply) one.change.apply();
  }
  return WriteImage(mode);
}

// A wake-up ends only at the front of the queue, so it cannot end between this check and the write.
Status Record::Admit(const Collected& collected) {
  const PartChange& change = collected.change;
  const HarmlessCalls harmless;  // a handler with a key may run again after a needless wake-up
  const PastTransaction past;
  Status admitted = change.admit ? change.admit() : absl::OkStatus();
  if (!admitted.ok() || !change.adds_work) return admitted;
  has_new_work_ = true;
  may_lack_wake_up_ = false;
  if (std::exchange(has_wake_up_, true)) return admitted;
  return collected.part->ArrangeWakeUp(image_.keeps_rows()).status();
}

std::optional<WallTime> Record::FirstDue() const {
  std::optional<WallTime> first;
  for (const RecordPart* part : parts_.all()) {
    const std::optional<WallTime> due = part->HasWork();
    if (due.has_value() && (!first.has_value() || due < first)) first = due;
  }
  return first;
}

Status Record::WriteImage(WriteMode mode) {
  if (const Status& lost = host()->state_lost(); !lost.ok()) return Fail(lost);
  WriteQueue::Write write;
  for (RecordPart* part : parts_.all()) {
    if (auto on_stored = part->BeforeWrite()) write.on_stored.push_back(std::move(on_stored));
  }
  image_.content().wake_at = FirstDue();
  if (image_.content().wake_at.has_value() && may_lack_wake_up_) {
    const auto has_work = [](const RecordPart* part) { return part->HasWork().has_value(); };
    Status arranged = Admit({*std::ranges::find_if(parts_.all(), has_work), {.adds_work = true}});
    if (!arranged.ok()) return Fail(std::move(arranged));
  }
  const StatusOr<bool> is_empty = image_.TakeWrite(keeps_value_, write.snapshot);
  if (!is_empty.ok()) {
    const Status& why = is_empty.status();
    return Fail({why.code(), "save " + queue_.id().ToString() + ": " + std::string(why.message())});
  }
  write.is_empty = *is_empty;
  if (const std::optional<WallTime> due = ExpiryDue(); due.has_value()) {
    std::optional<WallTime>& wake_at = write.snapshot.wake_at;
    if (image_.keeps_rows()) wake_at = std::min(*due, wake_at.value_or(*due));
    if (due != noted_replies_due_) NoteRepliesDue();
  }
  if (transaction_ != nullptr) {
    transaction_->Stage(write, mode);
  } else if (Status written = queue_.Push(write, mode); !written.ok()) {
    return Fail(std::move(written));
  }
  is_blank_ = *is_empty && transaction_ == nullptr;
  owes_clear_ = *is_empty && !is_blank_;
  return absl::OkStatus();
}

Status Record::FinishClear() {
  if (!owes_clear_) return absl::OkStatus();
  const WriteQueue::Front front(queue_);
  return WriteImage(WriteMode::kWait);
}

StatusOr<bool> Record::AddLayout() {
  if (host() == nullptr) return false;
  const WriteQueue::Front front(queue_);
  if (!value_->LacksLayout(image_.content().value)) return false;
  value_->AddLayout(image_.content().value);
  if (Status written = WriteImage(WriteMode::kWait); !written.ok()) return written;
  return true;
}

Status Record::Erase(const Envelope* eraser) {
  if (host() == nullptr) return NotClaimedYet();
  if (transaction_ != nullptr) return OutputGate::WaitInTransaction();
  // The rollback of a running Update() would bring its value back, so this waits for it.
  if (Status begun = parts_.BeginUpdate(); !begun.ok()) return begun;
  parts_.EndUpdate(/*undo=*/false);
  eraser_ = eraser;
  parts_.events().Erase();
  StoredReplies& replies = parts_.replies();
  std::vector<Collected> changes;
  for (RecordPart* part : parts_.all()) {
    auto* const erasable = dynamic_cast<ErasablePart*>(part);
    if (erasable != nullptr) changes.push_back({part, {erasable->Erase()}});
  }
  const auto erase_replies = [&] {
    replies.EraseRecent(eraser);
    image_.Scrub();
    image_.NoteErasure(host()->WallNow());
  };
  changes.push_back({&replies, {std::cref(erase_replies)}});
  RecordValue::Encoded value;
  unsaved_.NoteSave();
  Status erased = value_->Collect(/*clears=*/true, value);
  erased.Update(CollectParts(/*clears=*/true, changes));
  erased = Apply(&value, changes, erased, WriteMode::kWait);
  if (!erased.ok()) return erased;
  value_->OnSaved(/*clears=*/true);
  return replies.EraseRows();
}

StatusOr<bool> Record::StoreHoldsEvents() {
  if (!host()->options().keep_events && image_.content().events.last == 0) return false;
  const WriteQueue::Front front(queue_);
  if (Status saved = host()->AwaitHeldSaves(); !saved.ok()) return saved;
  const auto held = host()->ReadEvents(queue_.claim(), {kWithDeletedEvents, kAllEvents, 1});
  if (!held.ok()) return held.status();
  return !held->empty();
}

StatusOr<bool> Record::OnWake(const WakeState& wake) {
  if (ExpiryDue().has_value()) {
    if (Status removed = parts_.replies().RemoveExpired(); !removed.ok()) return removed;
    NoteRepliesDue();  // this wake-up may have come early
  }
  if ((!parts_.has_members() && !parts_.has_reminders()) || host() == nullptr) return true;
  // The wake-up of a grain that keeps adding work stays, so that its saves need no further write.
  const bool is_busy = wake.may_end && std::exchange(has_new_work_, false);
  for (RecordPart* part : std::vector(parts_.all())) {
    if (Status woken = part->OnWake(is_busy); !woken.ok()) return woken;
  }
  if (!wake.may_end || is_busy) return false;
  const WriteQueue::Front front(queue_);
  if (Status lost = host()->state_lost(); !lost.ok()) return lost;
  for (RecordPart* part : parts_.all()) {
    if (!part->HasWork().has_value()) continue;
    // This wake-up may come from the store of one datacenter, which the grain can outlive.
    const HarmlessCalls harmless;
    if (may_lack_wake_up_ && part->ArrangeWakeUp(/*in_commit=*/false).ok())
      may_lack_wake_up_ = false;
    return false;
  }
  if (image_.content().wake_at.has_value()) {  // this program has dropped work that it has loaded
    if (Status written = WriteImage(WriteMode::kWait); !written.ok()) return written;
  }
  has_wake_up_ = false;
  return true;
}

}  // namespace quern::internal
