// ErasedStates are the grains that a store knows to be erased. They keep an import or a restore from bringing
// the older content of those grains back (docs/internals/stores.md). Users never include this header.
// For a single thread.

#ifndef QUERN_RUNTIME_INTERNAL_ERASED_STATES_H_
#define QUERN_RUNTIME_INTERNAL_ERASED_STATES_H_

#include <cstdint>
#include <functional>
#include <map>

#include "quern/runtime/state_catalog.h"

namespace quern::internal {

class ErasedStates {
 public:
  // Calls its argument for records, and returns their first error.
  using Source = std::function<Status(const StateCatalog::Visitor&)>;

  // Reads the states of the target, before any is replaced. A target that is damaged or cannot be listed knows
  // those that it has shown. Fails as `target` does otherwise.
  static StatusOr<ErasedStates> In(const Source& target);

  // Visits the records of an export, before JoinRows(). A grain whose state there is older than its erasure gets
  // an erased record, and its rows, events and schedules are left out. With `adds_missing`, so does an erased
  // grain that the export lacks. The pages of schedules wait in memory until the states have passed.
  Status Filter(const Source& source, bool adds_missing, const StateCatalog::Visitor& visit) const;

 private:
  std::map<GrainId, uint64_t> erasures_;  // as LastErasureOf()
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_ERASED_STATES_H_
