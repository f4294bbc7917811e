#include "grain/held_saves.h"

#include <memory>
#include <utility>

#include "grain/activation.h"
#include "grain/record_write.h"
#include "quern/runtime/logger.h"
#include "scheduler/worker.h"

namespace quern::internal {

void HeldSaves::Add(Turn& turn, StateSnapshot snapshot, StateClaim* claim) {
  turn.worker->tells().End();  // earlier tells must not stay behind those that the gate holds
  const uint64_t number = gate_.Close();
  if (!turn.effects.any()) turn.first_held_save = number;
  turn.effects.NoteAction();
  {
    const absl::MutexLock lock(&mutex_);
    next_ = Save{number, std::move(snapshot), claim};
    if (std::exchange(writes_, true)) return;
  }
  if (!StartFiber(*turn.worker)) WriteAll();
}

// The fiber runs when the present turn has ended, so the messages that wait now share its first write.
// It has a turn of the activation, which puts the epoch on what it sends.
bool HeldSaves::StartFiber(Worker& worker) {
  const auto turn = std::make_shared<Turn>(activation_, worker);
  turn->in_group = turn->piped = true;
  const auto write = [this, turn, alive = CellPtr<Activation>::Share(&activation_)] {
    WriteAll();
    turn->worker->tells().End();
    turn->worker->SetTurn(nullptr);
  };
  return worker.runners().StartSideFiber(turn.get(), write, /*frequent=*/true);
}

std::optional<HeldSaves::Save> HeldSaves::TakeNext() {
  const absl::MutexLock lock(&mutex_);
  writes_ = next_.has_value();
  return std::exchange(next_, std::nullopt);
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
