// Finds the tables of a kind, and its description. Thread-safe.

#ifndef QUERN_DURABLE_SRC_PROJECTION_HISTORY_CALLS_H_
#define QUERN_DURABLE_SRC_PROJECTION_HISTORY_CALLS_H_

#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/internal/kind_tables.h"
#include "quern/runtime/system.h"

namespace quern::projection {

using Sources = std::vector<internal::HistoryTables*>;

// Returns the tables of `store`. If that is null, it takes the store with which the kind is hosted, or
// else that of the System.
//   FAILED_PRECONDITION  It has none. The message names the setting to change.
StatusOr<Sources> UncheckedSourcesOf(System& system, std::string_view kind, StateStore* store);

// Returns DATA_LOSS while the store of the tables has a loss that is not accepted, and UNAVAILABLE before its
// first audit.
Status CheckNoLoss(System& system, internal::HistoryTables* tables);

// Does both.
StatusOr<Sources> SourcesOf(System& system, std::string_view kind, StateStore* store);

// Returns null if this System does not host the kind.
const GrainOptions* HostedOptions(System& system, std::string_view kind);

// Says which stores may have the grains of a kind, as far as this node knows.
struct Spread {
  bool in_own_store = false;
  bool in_global_store = false;
  std::string unseen = {};  // another datacenter whose store may have some; empty if there is none
  bool shares_global_store = false;
};
Spread SpreadOf(System& system, const std::string& kind);

// Returns the description in a source, after `edit` if that is not null. Suspends a handler, or blocks a plain thread.
StatusOr<internal::KindDescription> Describe(System& system, internal::HistoryTables* tables,
                                             std::string_view kind, Duration timeout,
                                             internal::DescriptionPlace::Edit edit = nullptr);

}  // namespace quern::projection

#endif  // QUERN_DURABLE_SRC_PROJECTION_HISTORY_CALLS_H_
