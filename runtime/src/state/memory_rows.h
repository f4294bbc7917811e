// The rows and wake-ups of a state store in memory. Not thread-safe.

#ifndef QUERN_RUNTIME_SRC_STATE_MEMORY_ROWS_H_
#define QUERN_RUNTIME_SRC_STATE_MEMORY_ROWS_H_

#include <map>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "quern/runtime/internal/row_archive.h"
#include "quern/runtime/internal/row_store.h"

namespace quern::internal {

class MemoryRows {
 public:
  // Moves `rows` and `wake_at` out of a save that has passed the fence.
  void Write(const GrainId& id, StateSnapshot& saved) {
    if (!saved.rows && !saved.wake_at && (by_id_.empty() || !by_id_.contains(id))) return;
    Apply(id, std::exchange(saved.rows, {}), std::exchange(saved.wake_at, {}));
  }

  // As in RowStore.
  RowPage Read(const GrainId& id, const RowRange& range) const;
  std::vector<WakeUp> ReadWakeUps(const WakeUpRange& range) const;

  // The result is valid until the next Write().
  RowSource SourceOf(const GrainId& id) const;

 private:
  struct Row {
    std::string data;
    std::optional<WallTime> due;
  };
  struct Part {
    void Change(StoredRow row);
    void Sweep(std::optional<WallTime> due_before);

    std::map<std::string, Row> rows;
    std::set<std::pair<WallTime, std::string>> keys_by_due;
  };
  struct Entry {
    std::map<std::string, Part> parts;
    std::optional<WallTime> wake_at;
  };

  void Apply(const GrainId& id, std::optional<RowWrite> rows, std::optional<WallTime> wake_at);

  std::unordered_map<GrainId, Entry, GrainIdHash> by_id_;  // only grains with rows or a wake-up
  std::set<WakeUp> wake_ups_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_STATE_MEMORY_ROWS_H_
