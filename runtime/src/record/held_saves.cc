#include "record/held_saves.h"

#include <memory>
#include <utility>

#include "record/merged_saves.h"
#include "scheduler/worker.h"

namespace quern::internal {

void HeldSaves::Add(Turn& turn, WriteQueue& queue, uint64_t write, StateSnapshot&& snapshot,
                    bool reply_follows) {
  turn.worker->tells().End();  // earlier tells must not stay behind those that the gate holds
  const uint64_t number = gate_.Close();
  if (!turn.effects.any()) turn.first_held_save = number;
  turn.effects.NoteAction();
  {
    const absl::MutexLock lock(&mutex_);
    if (next_.has_value()) MergeSaves(next_->snapshot, snapshot);
    next_ = Save{number, std::move(snapshot), &queue, write, !reply_follows};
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
  const auto turn = std::make_shared<Turn>(host_.cell(), worker);
  turn->in_group = turn->piped = true;
  const auto write = [this, turn, released, alive = CellPtr<Cell>::Share(&host_.cell())] {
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
    if (save->snapshot.rows.has_value()) KeepLastChanges(*save->snapshot.rows);
    if (const Status stored = save->queue->Store(save->write, &save->snapshot); !stored.ok()) {
      // The signal comes first: a caller that repeats its ask must reach the next activation.
      host_.OnHeldSaveFailed(stored);
      return gate_.Fail(stored);
    }
    gate_.Confirm(save->number);
  }
}

}  // namespace quern::internal
