// Implements the functions of quern/runtime/internal/reminders.h.

#include <utility>

#include "grain/activation.h"
#include "quern/runtime/internal/reminders.h"
#include "record/record.h"

namespace quern::internal {
namespace {

PartSet& PartsOfCaller() {
  return static_cast<Activation*>(CurrentTurn()->cell)->object().record()->parts();
}

}  // namespace

bool HasOwnRecord(const GrainId& grain) {
  const Turn* const turn = CurrentTurn();
  if (turn == nullptr || turn->piped || turn->constructing != nullptr) return false;
  auto* const activation = dynamic_cast<Activation*>(turn->cell);
  if (activation == nullptr || activation->grain_id() != grain) return false;
  const Record* const record = activation->object().record();
  return record != nullptr && record->host() != nullptr && record->transaction() == nullptr;
}

StatusOr<bool> StageReminder(ReminderChange change, ReminderRoute route) {
  return PartsOfCaller().reminders().Stage(std::move(change), std::move(route));
}

Status FlushReminders(std::string_view name) {
  PartSet& parts = PartsOfCaller();
  return parts.has_reminders() ? parts.reminders().FlushName(name) : absl::OkStatus();
}

StatusOr<std::vector<ReminderChange>> UnsavedReminders() {
  PartSet& parts = PartsOfCaller();
  if (!parts.has_reminders()) return std::vector<ReminderChange>();
  return parts.reminders().Unsaved();
}

}  // namespace quern::internal
