#include "quern/runtime/internal/memory_pressure.h"

#include <cstdint>

#include "grain/grain_host.h"
#include "quern/runtime/system.h"
#include "system/system_core.h"
#include "system/system_network_port.h"

namespace quern::internal {

size_t MemoryLimitOf(const System& system) {
  const SystemOptions& options = system.core()->options();
  if (!MemoryBound::AppliesTo(options)) return SIZE_MAX;
  return ProcessMemory(options.eviction.memory_max).Read().limit;
}

void NoteTellsWaitForMemory(NetworkPort& port) {
  if (const auto* const of_system = dynamic_cast<SystemNetworkPort*>(&port))
    of_system->core().grain_host().memory().gate().NoteWaitingTells();
}

}  // namespace quern::internal
