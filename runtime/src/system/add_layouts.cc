// Implements AddLayouts(). Each grain writes its own record, so no activation is fenced.

#include <algorithm>
#include <string>
#include <vector>

#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/grain_access.h"
#include "quern/runtime/state_transfer.h"
#include "quern/runtime/system.h"

namespace quern {

StatusOr<size_t> AddLayouts(System& system, StateCatalog& catalog,
                            const StateTransferOptions& options) {
  constexpr size_t kAsksAtOnce = 64;
  if (options.kind.empty()) {
    return absl::InvalidArgumentError("add layouts: name the kind of the grains in the options");
  }
  const StatusOr<std::vector<StateSummary>> states = ListStates(catalog, options);
  if (!states.ok()) return states.status();
  size_t added = 0;
  for (size_t first = 0; first < states->size(); first += kAsksAtOnce) {
    std::vector<Pending<bool>> asks;
    for (size_t i = first; i < std::min(first + kAsksAtOnce, states->size()); ++i) {
      const GrainId& id = (*states)[i].id;
      asks.push_back(system.Grain<internal::WakeStateApi>(id.key, id.kind)
                         .AskAsync(internal::AddLayout{}, options.timeout));
    }
    for (size_t i = 0; i < asks.size(); ++i) {
      const StatusOr<bool> written = asks[i].Await();
      if (!written.ok()) {
        return internal::Reworded(written.status(), "add the layout of " +
                                                        (*states)[first + i].id.ToString() + ": " +
                                                        std::string(written.status().message()));
      }
      if (*written) ++added;
    }
  }
  return added;
}

}  // namespace quern
