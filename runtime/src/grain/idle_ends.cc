#include "grain/idle_ends.h"

#include <array>
#include <utility>

namespace quern::internal {

// Ends that wait for something other than the store hold up no others.
bool IdleEnds::Begin(Runnable& cell, uint32_t signal, const StoreCounts& store) {
  const absl::MutexLock lock(&mutex_);
  if (ending_ >= kEndsAtOnce && store.in_flight() >= kEndsAtOnce) {
    waiting_[cell.id()] = {&cell, signal};
    return false;
  }
  ++ending_;
  return true;
}

// Each end signals two cells, because one may have become busy again. If all have, the idle timers of the
// others signal them.
void IdleEnds::End(const Runnable& cell, bool begun) {
  std::array<std::pair<CellPtr<Runnable>, uint32_t>, 2> next;
  {
    const absl::MutexLock lock(&mutex_);
    if (begun) --ending_;
    waiting_.erase(cell.id());
    for (auto& [other, signal] : next) {
      if (waiting_.empty()) break;
      const Waiting first = waiting_.extract(waiting_.begin()).mapped();
      other = CellPtr<Runnable>::Share(first.cell);
      signal = first.signal;
    }
  }
  for (const auto& [other, signal] : next) {
    if (other) other->Signal(signal);
  }
}

}  // namespace quern::internal
