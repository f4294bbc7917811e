// Implements AddLayouts(). Each grain writes its own record, so no activation is fenced.

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/grain_access.h"
#include "quern/runtime/state_transfer.h"
#include "quern/runtime/system.h"

namespace quern {

StatusOr<size_t> AddLayouts(System& system, StateCatalog& catalog,
                            const StateTransferOptions& options) {
  if (options.kind.empty()) {
    return absl::InvalidArgumentError("add layouts: name the kind of the grains in the options");
  }
  StatusOr<std::vector<StateSummary>> states = ListStates(catalog, options);
  if (!states.ok()) return states.status();
  std::vector<GrainId> grains;
  for (StateSummary& state : *states) grains.push_back(std::move(state.id));
  return AddLayouts(system, grains, options.timeout);
}

StatusOr<size_t> AddLayouts(System& system, const std::vector<GrainId>& grains, Duration timeout) {
  constexpr size_t kAsksAtOnce = 64;
  size_t added = 0;
  for (size_t first = 0; first < grains.size(); first += kAsksAtOnce) {
    std::vector<Pending<bool>> asks;
    for (size_t i = first; i < std::min(first + kAsksAtOnce, grains.size()); ++i) {
      asks.push_back(system.Grain<internal::WakeStateApi>(grains[i].key, grains[i].kind)
                         .AskAsync(internal::AddLayout{}, timeout));
    }
    for (size_t i = 0; i < asks.size(); ++i) {
      const StatusOr<bool> written = asks[i].Await();
      if (!written.ok()) {
        return internal::Reworded(written.status(), "add the layout of " +
                                                        grains[first + i].ToString() + ": " +
                                                        std::string(written.status().message()));
      }
      if (*written) ++added;
    }
  }
  return added;
}

}  // namespace quern
