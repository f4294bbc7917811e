// The surroundings that the parts of a Registry share. Executor only, except for `executor`.

#ifndef QUERN_DATACENTER_SRC_REGISTRY_REGISTRY_CONTEXT_H_
#define QUERN_DATACENTER_SRC_REGISTRY_REGISTRY_CONTEXT_H_

#include <memory>

#include "quern/datacenter/registry.h"
#include "quern/support/scoped_executor.h"
#include "registry/record_table.h"

namespace quern::datacenter {

struct RegistryContext {
  const Registry::Options options;
  const std::shared_ptr<support::ScopedExecutor>
      executor;  // shared with callbacks of other threads
  Clock& clock;
  Random& random;
  Logger& logger;
  RecordTable table{options.lease, clock};
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_REGISTRY_REGISTRY_CONTEXT_H_
