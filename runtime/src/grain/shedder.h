// A Shedder ends idle grains before their idle_timeout while memory is low, those idle longest first.
// They end as for idleness: in their turn at the store, and with a save of unsaved changes.
//
// Resident memory falls late or not at all, so each round asks a fixed share of the grains. The next round
// follows when the memory has grown. If it stays as it is, only grains that are long idle end.
//
// Owner only.

#ifndef QUERN_RUNTIME_SRC_GRAIN_SHEDDER_H_
#define QUERN_RUNTIME_SRC_GRAIN_SHEDDER_H_

#include <cstddef>

#include "grain/activation_table.h"
#include "grain/worker_pools.h"
#include "quern/runtime/internal/process_memory.h"

namespace quern::internal {

class Shedder {
 public:
  Shedder(ActivationTable& table, const WorkerPools& pools) : table_(table), pools_(pools) {}

  // Begins or continues a round, if one is due.
  void OnReading(const MemoryReading& reading, Time now);
  bool is_in_round() const { return next_shard_ != 0; }

  // Returns true if the activation was asked to end and nothing speaks against it. For its turn.
  static bool Ends(Activation& activation, Turn& turn, Time now);

 private:
  bool BeginRound(const MemoryReading& reading, Time now);
  void Step(bool sheds_all, Time now);

  ActivationTable& table_;
  const WorkerPools& pools_;
  size_t level_ = 0;  // the memory at the last round, lowered by large falls since then
  Time began_ = Time::min();
  Time rests_until_ = Time::min();  // after a round that has found little
  Duration idle_min_{};
  size_t next_shard_ = 0;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_SHEDDER_H_
