// A Record is all that one grain stores: a value and parts, which are written in one fenced commit
// (docs/internals/stores.md). State and Journal are its facades. The grain owns it. Owner only.
//
// A save collects the value and the changes of all parts at once. Then it waits for the front of the
// WriteQueue, applies them to the RecordImage, and writes that image. So a part can also commit alone, and
// stores nothing that the grain has not saved.

#ifndef QUERN_RUNTIME_SRC_RECORD_RECORD_H_
#define QUERN_RUNTIME_SRC_RECORD_RECORD_H_

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "quern/runtime/internal/grain_access.h"
#include "record/part_set.h"
#include "record/record_image.h"
#include "record/record_value.h"
#include "record/unsaved_changes.h"
#include "record/write_queue.h"

namespace quern::internal {

class RecordTransaction;

class Record {
 public:
  // Returns the record of a grain, which the first call creates.
  static Record& Of(GrainBase& grain);

  explicit Record(bool in_system) : in_system_(in_system) {}

  void AddValue(TypedValue& typed, uint32_t version);
  bool has_value() const { return value_.has_value(); }
  // Returns FAILED_PRECONDITION if the members of the grain do not fit together.
  Status CheckMembers() const;

  // Takes over what the store holds, before OnActivate. Suspends.
  Status Load(RecordHost& host, ClaimedState claimed);

  bool in_system() const { return in_system_; }
  // Returns null until Load().
  RecordHost* host() const { return queue_.host(); }
  // Returns true if it is claimed, and the store has only a tombstone.
  bool is_blank() const { return is_blank_; }

  // Lets a part commit alone from the save on that is being collected.
  void KeepValue() { keeps_value_ = true; }
  bool keeps_value() const { return keeps_value_; }

  RecordValue& value() { return *value_; }
  PartSet& parts() { return parts_; }
  RecordImage& image() { return image_; }
  WriteQueue& queue() { return queue_; }
  UnsavedChanges& unsaved() { return unsaved_; }

  // Call these after OnActivate, after each handler of the program, and at the end of the activation.
  void WatchChanges();
  void NoteHandlerEnd(bool failed) {
    if (failed || !unsaved_.is_settled()) unsaved_.NoteHandlerEnd(failed, value_->is_used());
    if (value_->is_in_use()) value_->NoteHandlerEnd();
  }
  bool NeedsLastSave();
  // Call it before the function of an Update(), while the changes of earlier handlers can still be told apart.
  void NoteUpdate();

  // Returns true if memory may have a change of a handler that has succeeded, which no save has collected.
  bool HasAcknowledgedChange();
  // Returns true if a save has collected such a change, and has not stored it. No write may be under way.
  bool HasDroppedChange() const { return queue_.stored() < risked_write_; }

  // While it is not null, it takes the saves and the writes.
  RecordTransaction* transaction() const { return transaction_; }
  void set_transaction(RecordTransaction* transaction) { transaction_ = transaction; }

  // Returns true if no save of the caller waits, because its call has an idempotency key.
  bool HoldsSaves() const;

  // These fail as State::Save() does, and suspend.
  Status Save(bool clears, WriteMode mode);
  Status Commit(RecordPart& part, PartChange change, WriteMode mode);
  // Call it at the front of the queue.
  Status WriteImage(WriteMode mode);
  // SaveAll() cannot clear a record, so a transaction leaves an empty one. This turns that into a tombstone.
  Status FinishClear();
  // Implements StateBase::AddLayout().
  StatusOr<bool> AddLayout();
  // Returns true if the grain needs no further wake-up.
  StatusOr<bool> OnWake(const WakeState& wake);

  // Removes the content of the value and of all parts (docs/internals/stores.md). From then on only the
  // handler of `eraser` may save, unless that is null. Fails as State::Save() does. Suspends.
  Status Erase(const Envelope* eraser);
  // Returns true if the store has events of the grain, even deleted ones. It must have a history. Suspends.
  StatusOr<bool> StoreHoldsEvents();

 private:
  struct Collected {
    RecordPart* part;
    PartChange change;
  };

  bool HasChange();
  Status CollectParts(bool clears, std::vector<Collected>& changes);
  // `value` is null if it stays as it is. An error in `collected` fails the save in its turn.
  Status Apply(RecordValue::Encoded* value, std::span<const Collected> changes,
               const Status& collected, WriteMode mode);
  Status Admit(const Collected& collected);
  std::optional<WallTime> FirstDue() const;
  // Returns when replies expire, or else a workflow that has ended.
  std::optional<WallTime> ExpiryDue() const;
  // Has the grain woken at that time.
  void NoteRepliesDue();
  // Ends the activation, which also fails the ask being handled.
  Status Fail(Status why);

  const bool in_system_;
  bool has_second_value_ = false;
  bool is_blank_ = false;
  bool owes_clear_ = false;
  bool keeps_value_ = false;   // a part may commit alone, so the image needs the last value
  bool has_wake_up_ = false;   // this activation has arranged one, and has not let it end
  bool has_new_work_ = false;  // since the last wake-up
  // The record of a global grain may come from a store with rows, whose wake-up ends with the next write.
  bool may_lack_wake_up_ = false;
  UnsavedChanges unsaved_;
  uint64_t risked_write_ = 0;  // the last one that may have had changes of earlier handlers
  const Envelope* eraser_ = nullptr;
  RecordTransaction* transaction_ = nullptr;
  std::optional<WallTime> noted_replies_due_;
  std::optional<RecordValue> value_;
  RecordImage image_;
  WriteQueue queue_;
  PartSet parts_{*this};
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_RECORD_RECORD_H_
