// The parts of one record: the members of its grain, and those that the record creates at their first use.
// It also runs Update() over them. Owner only.

#ifndef QUERN_RUNTIME_SRC_RECORD_PART_SET_H_
#define QUERN_RUNTIME_SRC_RECORD_PART_SET_H_

#include <memory>
#include <optional>
#include <vector>

#include "cell/exclusive_section.h"
#include "cell/turn.h"
#include "quern/runtime/fiber_sync.h"
#include "record/new_events.h"
#include "record/reminder_part.h"
#include "record/sender_rows.h"
#include "record/source_marks.h"
#include "record/stored_replies.h"

namespace quern::internal {

class PartSet {
 public:
  explicit PartSet(Record& record) : record_(record) {}

  void AddMember(RecordPart& part);
  void RemoveMember(RecordPart& part);
  bool has_members() const { return has_members_; }
  // Returns what is wrong with the members.
  const Status& mistake() const { return mistake_; }

  // The list may grow while the caller is suspended, or while code of the grain runs.
  const std::vector<RecordPart*>& all() const { return all_; }

  SourceMarks& marks() { return Own(marks_); }
  SenderRows& senders() { return Own(senders_); }
  StoredReplies& replies() { return Own(replies_); }
  NewEvents& events();
  ReminderPart& reminders() { return Own(reminders_); }
  bool has_reminders() const { return reminders_ != nullptr; }
  bool StoresReplyOf(const Envelope* envelope) const {
    return replies_ != nullptr && replies_->Runs(envelope);
  }
  bool IsInKeyedCall(const Envelope* envelope) const {
    return replies_ != nullptr && replies_->HoldsSavesOf(envelope);
  }

  // As StoredReplies::due().
  std::optional<WallTime> replies_due() const {
    return replies_ == nullptr ? std::nullopt : replies_->due();
  }

  // Loads all parts from the image of the record. Suspends.
  //   FAILED_PRECONDITION  The record has a part that the grain lacks, or rows that the store lacks.
  Status Load();

  // Notes that the handler of this message has returned. The message may have been freed.
  void OnHandlerEnd(const Envelope* message);
  // As that of MapPart, for all maps.
  bool FindChangedLoans();
  bool Has(std::string_view name) const;

  // As those of StateBase.
  Status BeginUpdate();
  void EndUpdate(bool undo);
  // Do the same for a transaction, outside any update.
  void BeginTransaction();
  void EndTransaction(bool undo);
  // Returns FAILED_PRECONDITION while the function of an Update() runs, whose changes a save would store.
  Status CheckNoUpdate() const;

 private:
  template <typename Part, typename... Arguments>
  Part& Own(std::unique_ptr<Part>& part, Arguments&... arguments) {
    if (part == nullptr) {
      part = std::make_unique<Part>(record_, arguments...);
      all_.push_back(part.get());
      if (transacts_) part->BeginUpdate();
      if (updates_) part->BeginUpdate();
    }
    return *part;
  }

  Record& record_;
  std::vector<RecordPart*> all_;
  std::unique_ptr<SourceMarks> marks_;
  std::unique_ptr<SenderRows> senders_;
  std::unique_ptr<StoredReplies> replies_;
  std::unique_ptr<NewEvents> events_;
  std::unique_ptr<ReminderPart> reminders_;
  Status mistake_;
  bool has_members_ = false;
  bool updates_ = false;
  bool transacts_ = false;
  // UnsavedChanges::has_changed_part() when each of the two began.
  bool changed_before_update_ = false;
  bool changed_before_transaction_ = false;
  const Turn* update_turn_ = nullptr;
  FiberMutex one_update_;
  std::unique_ptr<ExclusiveSection> section_;  // of the update, in a reentrant grain
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_RECORD_PART_SET_H_
