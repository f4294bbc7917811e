// The part of a record with the changes of the grain's schedules (quern/runtime/internal/reminders.h). A save
// moves them into its head, the end of the handler sends them, and a further write empties the head. After a
// failure or a crash, the next wake-up or activation sends them. Owner only.
//
// The last release refuses a record with this part. So until an upgrade is final, a reminder is set at once, and
// cancelled at the end of the handler. A crash can then leave a needless tick, but no saved state without its reminder.

#ifndef QUERN_RUNTIME_SRC_RECORD_REMINDER_PART_H_
#define QUERN_RUNTIME_SRC_RECORD_REMINDER_PART_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "cell/turn.h"
#include "quern/runtime/internal/erasure.h"
#include "quern/runtime/internal/handler_end.h"
#include "quern/runtime/internal/record_part.h"
#include "quern/runtime/internal/reminders.h"

namespace quern::internal {

struct ScheduledTurn;

class ReminderPart final : public RecordPart, public ErasablePart {
 public:
  explicit ReminderPart(Record& record) : RecordPart(record, kRemindersPart) {}

  // Implement StageReminder(), FlushReminders() and UnsavedReminders().
  StatusOr<bool> Stage(ReminderChange change, ReminderRoute route);
  Status FlushName(std::string_view name);
  StatusOr<std::vector<ReminderChange>> Unsaved();

  Status Load() override;
  StatusOr<PartChange> Collect(bool clears) override;
  void BeginUpdate() override { updates_from_.push_back(staged_count_); }
  void EndUpdate(bool undo) override;
  std::optional<WallTime> HasWork() const override;
  StatusOr<bool> ArrangeWakeUp(bool in_commit) override;
  // Sends the saved changes. Fails only if the record cannot be written.
  Status OnWake(bool is_busy) override;
  std::function<void()> Erase() override;

 private:
  struct Staged {
    ReminderChange change;
    const ScheduledTurn* turn;  // of its handler
    uint64_t number;
  };

  Status OnHandlerEnd(const HandlerEnd& end);
  // Sends the saved changes, and those of the calling handler: all, or those of one name.
  Status Flush(std::optional<std::string_view> name);
  Status SendSaved();
  Status Send(const ReminderChange& change) const;
  void WriteHead();
  bool MayStoreChanges() const;
  bool HasStaged(const ScheduledTurn* turn) const;
  size_t bytes() const;

  ReminderRoute route_;  // only its shard, until a handler has staged a change
  std::vector<Staged> staged_;
  uint64_t staged_count_ = 0;
  std::vector<uint64_t> updates_from_;  // `staged_count_` when each running update began
  std::vector<ReminderChange> saved_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_RECORD_REMINDER_PART_H_
