#include "grain/held_saves.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>

#include "grain/activation.h"
#include "grain/record_write.h"
#include "quern/runtime/logger.h"
#include "scheduler/worker.h"

namespace quern::internal {

namespace {

// A later value replaces an earlier one, but the events of both are written.
void InheritEvents(StateSnapshot& earlier, StateSnapshot& later) {
  if (earlier.events.empty()) return;
  std::ranges::move(later.events, std::back_inserter(earlier.events));
  later.events = std::move(earlier.events);
}

}  // namespace

void HeldSaves::Add(Turn& turn, StateSnapshot snapshot, StateClaim* claim, bool reply_follows) {
  turn.worker->tells().End();  // earlier tells must not stay behind those that the gate holds
  const uint64_t number = gate_.Close();
  if (!turn.effects.any()) turn.first_held_save = number;
  turn.effects.NoteAction();
  {
    const absl::MutexLock lock(&mutex_);
    if (next_.has_value()) {
      InheritEvents(next_->snapshot, snapshot);
      snapshot.delete_events_to =
          std::max(snapshot.delete_events_to, next_->snapshot.delete_events_to);
    }
    next_ = Save{number, std::move(snapshot), claim, !reply_follows};
    if (!reply_follows && std::exchange(writes_, true)) return;
  }
  if (StartFiber(*turn.worker, reply_follows ? number : 0)) return;
  if (!reply_follows || Release(number)) WriteAll();
}

bool HeldSaves::Release(uint64_t number) {
  const absl::MutexLock lock(&mutex_);
  if (!next_.has_value() || next_->number != number) return false;
  next_->is_released = true;
  return !std::exchange(writes_, true);
}

// The fiber runs when the present turn has ended, so the messages that wait now share its first write.
// It has a turn of the activation, which puts the epoch on what it sends.
bool HeldSaves::StartFiber(Worker& worker, uint64_t released) {
  const auto turn = std::make_shared<Turn>(activation_, worker);
  turn->in_group = turn->piped = true;
  const auto write = [this, turn, released, alive = CellPtr<Activation>::Share(&activation_)] {
    if (released == 0 || Release(released)) WriteAll();
    turn->worker->tells().End();
    turn->worker->SetTurn(nullptr);
  };
  return worker.runners().StartSideFiber(turn.get(), write, /*frequent=*/true);
}

std::optional<HeldSaves::Save> HeldSaves::TakeNext() {
  const absl::MutexLock lock(&mutex_);
  writes_ = next_.has_value() && next_->is_released;
  return writes_ ? std::exchange(next_, std::nullopt) : std::nullopt;
}

void HeldSaves::WriteAll() {
  while (std::optional<Save> save = TakeNext()) {
    StatusOr<StateClaim> written =
        WriteRecord(activation_, *save->claim, std::move(save->snapshot));
    if (!written.ok()) {
      activation_.services().logger().Log(
          LogLevel::kWarn, "a save failed; the grain is deactivated",
          {{"grain", activation_.grain_id()}, {"why", written.status().ToString()}});
      // The signal comes first: a caller that repeats its ask must reach the next activation.
      activation_.NoteSaveFailed();
      return gate_.Fail(written.status());
    }
    *save->claim = *std::move(written);
    gate_.Confirm(save->number);
  }
}

}  // namespace quern::internal
