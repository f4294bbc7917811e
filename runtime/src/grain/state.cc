#include "quern/runtime/state.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/cord.h>
#include <absl/strings/str_cat.h>

#include "codec/own_layout.h"
#include "grain/activation.h"
#include "grain/held_saves.h"
#include "grain/record_parts.h"
#include "grain/record_write.h"
#include "grain/store_call.h"
#include "quern/runtime/grain.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/record_marks.h"
#include "quern/runtime/internal/state_versions.h"

namespace quern::internal {
namespace {

// Keeps further handlers of a reentrant grain from beginning while it lives. A handler that has
// waited for an answer has left the mailbox to another turn, so suspending it does not do that.
class MailboxHold {
 public:
  explicit MailboxHold(MailboxCell& cell)
      : cell_(cell), holds_(cell.reentrant() && cell.Interleaving()->has_away()) {
    if (holds_) cell_.Interleaving()->BeginHold();
  }
  ~MailboxHold() { cell_.EndAnswerWait(holds_); }
  MailboxHold(const MailboxHold&) = delete;
  MailboxHold& operator=(const MailboxHold&) = delete;

 private:
  MailboxCell& cell_;
  const bool holds_;
};

}  // namespace

Status StateIsTooNew(StateVersions versions) {
  const std::string cause =
      versions.stored == kOutboxRecordVersion
          ? "its state was saved by a StateWithOutbox, and this program has a State"
          : absl::StrCat("its state has schema version ", versions.stored,
                         " and this program supports up to ", versions.program);
  return absl::FailedPreconditionError(
      cause + ": host the grain where the newer program runs; the stored record is unchanged");
}

Status StateDoesNotParse(StateVersions versions, const Status& error) {
  return Reworded(BlameReceiver(error),
                  absl::StrCat("its state of schema version ", versions.stored, " (this program: ",
                               versions.program, ") does not parse: ", error.message()));
}

struct StateBase::Updates {
  FiberMutex one_at_a_time;
  bool runs = false;
  const Turn* turn = nullptr;  // on which it runs
  // The former value of each mark that it has set.
  std::vector<std::pair<std::string, uint64_t>> marks;
};

StateBase::~StateBase() = default;

StateBase::StateBase(GrainBase* grain, uint32_t schema_version)
    : schema_version_(schema_version), in_system_(grain->activation_ != nullptr) {
  if (grain->state_ != nullptr) {
    grain->second_state_ = true;
  } else {
    grain->state_ = this;
  }
}

uint64_t StateBase::mark(std::string_view source) const {
  const auto found = marks_.find(source);
  return found == marks_.end() ? 0 : found->second;
}

void StateBase::set_mark(std::string_view source, uint64_t sequence) {
  if (updates_ != nullptr && updates_->runs) updates_->marks.emplace_back(source, mark(source));
  const auto found = marks_.find(source);
  if (found == marks_.end()) {
    if (sequence != 0) marks_.emplace(source, sequence);
  } else if (sequence != 0) {
    found->second = sequence;
  } else {
    marks_.erase(found);
  }
}

StateBase* StateBase::Of(const GrainBase& grain) { return grain.state_; }

RecordParts& StateBase::parts() {
  if (parts_ == nullptr) parts_ = std::make_unique<RecordParts>();
  return *parts_;
}

Status StateBase::Load(Activation* activation, ClaimedState claimed) {
  activation_ = activation;
  claim_ = std::move(claimed.claim);
  exists_ = has_data_ = claimed.exists;
  StateSnapshot& stored = claimed.snapshot;
  const GrainOptions& options = activation->kind().options;
  if (parts_ != nullptr || RecordParts::AreNeeded(options, stored)) {
    parts().Load(options, claimed.exists, stored);
  }
  if (options.keep_json && View().schema == nullptr) {
    return absl::FailedPreconditionError(
        "its kind has keep_json, and its State has no fields: wrap the value in a struct");
  }
  if (!exists_) return absl::OkStatus();
  exists_ = !IsClearedValue(stored);
  stored.marks.erase(std::string(kClearedMark));
  if (!exists_ && stored.data.empty()) return absl::OkStatus();  // the record has only other parts
  stored_schema_version_ = stored.schema_version;
  const StateVersions versions{.stored = stored_schema_version_, .program = schema_version_};
  if (versions.stored > versions.program) return StateIsTooNew(versions);
  // Older programs have stored marks of 0, too.
  for (const auto& [source, sequence] : stored.marks) {
    if (sequence != 0) marks_.emplace(source, sequence);
  }
  if (Status decoded = DecodeValue(stored_schema_version_, stored.data); !decoded.ok()) {
    // An outbox names the versions of its value itself.
    return schema_version_ == kOutboxRecordVersion ? decoded : StateDoesNotParse(versions, decoded);
  }
  if (!exists_) {
    ResetValue();  // the other fields may have new defaults
    Settle(Operation::kClearExceptMarks);
  }
  if (parts_ == nullptr) return absl::OkStatus();
  if (const uint64_t count = parts_->events().after_snapshot(); count != 0) {
    if (Status replayed = Replay(count); !replayed.ok()) return replayed;
  }
  // A write without a new value needs the JSON of this one. An outbox knows better whether it has one.
  if (schema_version_ == kOutboxRecordVersion) return absl::OkStatus();
  StatusOr<StateSnapshot> loaded = TakeChanges(exists_);
  if (!loaded.ok()) return loaded.status();
  UseChanges(*std::move(loaded));
  return absl::OkStatus();
}

Status StateBase::Replay(uint64_t count) {
  return absl::FailedPreconditionError(
      absl::StrCat("a Journal has saved its state, which lacks the last ", count,
                   " events: keep the Journal until each grain has saved a snapshot"));
}

StatusOr<StateSnapshot> StateBase::TakeChanges(bool has_value) {
  if (parts_ == nullptr) return StateSnapshot();
  const ValueView view = has_value ? View() : ValueView();
  return parts_->TakeChanges(view.schema, view.value);
}

void StateBase::UseChanges(StateSnapshot changes) {
  if (parts_ != nullptr) parts_->UseChanges(std::move(changes));
}

bool StateBase::HoldsSaves() const {
  const Turn* const turn = parts_ == nullptr ? nullptr : CurrentTurn();
  return turn != nullptr && turn->output != nullptr && parts_->replies().IsRunning(turn->envelope);
}

Status StateBase::BeginUpdate() ABSL_NO_THREAD_SAFETY_ANALYSIS {
  if (updates_ == nullptr) updates_ = std::make_unique<Updates>();
  const Turn* const turn = CurrentTurn();
  // A fiber of a group may belong to the running update, which would wait for it.
  if (updates_->runs && (turn == updates_->turn || turn == nullptr ||
                         (turn->in_group && turn->envelope == updates_->turn->envelope))) {
    return CheckNoUpdate();
  }
  updates_->one_at_a_time.Lock();
  updates_->runs = true;
  updates_->turn = turn;
  if (parts_ != nullptr) parts_->events().BeginUndo();
  BeginUndo();
  return absl::OkStatus();
}

void StateBase::EndUpdate(bool undo) ABSL_NO_THREAD_SAFETY_ANALYSIS {
  updates_->runs = false;
  for (auto& marks = updates_->marks; !marks.empty(); marks.pop_back()) {
    if (undo) set_mark(marks.back().first, marks.back().second);
  }
  if (undo) Undo();
  if (undo && parts_ != nullptr) parts_->events().Undo();
  updates_->one_at_a_time.Unlock();
}

Status StateBase::CheckNoUpdate() const {
  if (updates_ == nullptr || !updates_->runs) return absl::OkStatus();
  return absl::FailedPreconditionError(
      "the state cannot be written while the function of an Update() runs, which may still fail; "
      "Update() saves when that function has returned");
}

bool StateBase::PrependLayout(uint32_t from, std::string* bytes) const {
  const Schema* const schema = SchemaOfStored(from);
  const DescribedValue stored = SplitLayout(*bytes);
  if (schema == nullptr || schema->count == 0 || !stored.layout.empty()) return false;
  *bytes = JoinLayout({.layout = OwnLayout::Of(*schema).bytes(), .value = stored.value});
  return true;
}

// The value in memory may have unsaved changes, so the record is read again.
StatusOr<bool> StateBase::AddLayout() {
  const MailboxHold hold(*activation_);
  const FiberMutexLock lock(writing_);
  GrainObject& object = activation_->object();
  if (Status saved = object.AwaitHeldSaves(); !saved.ok()) return saved;
  if (!exists_) return false;
  const GrainKind& kind = activation_->kind();
  const Duration timeout = kind.options.state_timeout;
  StatusOr<ClaimedState> stored = AwaitStore<ClaimedState>(*activation_, timeout, [&](auto done) {
    kind.state_store->Claim(claim_.id, claim_.epoch, timeout, std::move(done));
  });
  const bool adds = stored.ok() && stored->exists &&
                    PrependLayout(stored->snapshot.schema_version, &stored->snapshot.data);
  if (adds && parts_ != nullptr) parts_->AddJsonTo(stored->snapshot);
  StatusOr<StateClaim> written = !stored.ok() ? StatusOr<StateClaim>(stored.status())
                                 : adds ? WriteRecord(*activation_, stored->claim, stored->snapshot)
                                        : stored->claim;
  if (!written.ok()) {
    object.LoseState(written.status());
    return written.status();
  }
  claim_ = *std::move(written);
  return adds;
}

Status StateBase::Save() { return Write(Operation::kSave, !HoldsSaves()); }

Status StateBase::SaveSoon() { return Write(Operation::kSave, /*waits=*/false); }

Status StateBase::AwaitSaved() {
  return activation_ == nullptr ? Status() : activation_->object().AwaitHeldSaves();
}

Status StateBase::Clear() { return Write(Operation::kClear, !HoldsSaves()); }

StatusOr<StateSnapshot> StateBase::Encode(Operation operation) {
  StateSnapshot snapshot;
  if (operation != Operation::kClear) {
    const Status encoded = EncodeValue(&snapshot.data);
    if (!encoded.ok()) return CannotStore("its state", encoded);
    snapshot.schema_version = schema_version_;
    snapshot.marks.insert(marks_.begin(), marks_.end());
  }
  if (operation != Operation::kSave) MarkAsCleared(snapshot);
  if (parts_ == nullptr) return snapshot;
  if (schema_version_ != kOutboxRecordVersion) {
    StatusOr<StateSnapshot> changes = TakeChanges(operation == Operation::kSave);
    if (!changes.ok()) return changes;
    UseChanges(*std::move(changes));
  }
  if (!parts_->replies().empty())
    parts_->replies().Expire(activation_->services().clock().WallNow());
  parts_->AddTo(snapshot);
  return snapshot;
}

Status StateBase::Write(Operation operation, bool waits) {
  if (in_system_ && activation_ == nullptr) {
    return absl::FailedPreconditionError(
        "the state cannot be written before OnActivate, because it has not been claimed yet");
  }
  // An outbox checks this itself, because it also writes the stored value again on its own.
  if (Status idle = CheckNoUpdate(); !idle.ok() && schema_version_ != kOutboxRecordVersion) {
    if (in_system_) activation_->object().LoseState(idle);
    return idle;
  }
  // The value is reset or encoded before the first wait. Changes that other handlers or fibers make
  // during a wait belong to their own writes, which follow in the order of their calls.
  if (operation == Operation::kClear) {
    if (ResetValue()) operation = Operation::kClearExceptMarks;
    marks_.clear();
  }
  if (!in_system_) {
    TakeChanges(/*has_value=*/false).IgnoreError();
    Settle(operation);
    return absl::OkStatus();
  }
  StatusOr<StateSnapshot> snapshot = Encode(operation);
  const bool keeps_record = operation != Operation::kClear || (parts_ && parts_->NeedRecord());

  const MailboxHold hold(*activation_);
  FiberMutexLock lock(writing_);  // each write needs the revision that the previous one returned
  GrainObject& object = activation_->object();
  const auto fail = [&](Status why) {
    object.LoseState(why);  // also fails the ask being handled
    return why;
  };
  if (!object.state_lost().ok()) return fail(object.state_lost());
  if (!snapshot.ok()) return fail(snapshot.status());
  // OnActivate and OnDeactivate wait, because their outcome decides what becomes of the activation.
  if (Turn* const turn = CurrentTurn(); !waits && turn != nullptr && turn->output != nullptr) {
    object.MakeHeldSaves().Add(*turn, *std::move(snapshot), &claim_, HoldsSaves());
  } else {
    if (Status earlier = object.AwaitHeldSaves(); !earlier.ok()) return earlier;
    StatusOr<StateClaim> written = WriteRecord(
        *activation_, claim_, keeps_record ? std::optional(*std::move(snapshot)) : std::nullopt);
    if (!written.ok()) return fail(written.status());
    if (HandlerEffects* effects = EffectsOfCaller(); effects != nullptr) effects->NoteAction();
    claim_ = *std::move(written);
  }
  Settle(operation);
  has_data_ = keeps_record;
  return absl::OkStatus();
}

void StateBase::SaveReplies() {
  StateSnapshot snapshot = parts_->Repeat();
  const MailboxHold hold(*activation_);
  const FiberMutexLock lock(writing_);
  GrainObject& object = activation_->object();
  if (!object.state_lost().ok()) return;
  object.MakeHeldSaves().Add(*CurrentTurn(), std::move(snapshot), &claim_, /*reply_follows=*/false);
  has_data_ = true;
}

void StateBase::Settle(Operation operation) {
  exists_ = operation == Operation::kSave;
  has_data_ = operation != Operation::kClear;
  stored_schema_version_ = exists_ ? schema_version_ : 0;
}

}  // namespace quern::internal
