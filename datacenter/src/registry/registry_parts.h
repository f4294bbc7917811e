// The parts of a Registry, for the classes of this module that feed it. Executor only.

#ifndef QUERN_DATACENTER_SRC_REGISTRY_REGISTRY_PARTS_H_
#define QUERN_DATACENTER_SRC_REGISTRY_REGISTRY_PARTS_H_

#include "registry/record_author.h"
#include "registry/record_editor.h"
#include "registry/record_store.h"
#include "registry/registry_context.h"

namespace quern::datacenter {

struct RegistryParts {
  // Notifies observers from now on when a record turns stale. Called once.
  void WatchClock();

  // Ends all work, also that of the classes that share the context. Called before the network stops.
  void Stop() { context.executor->Stop(); }

  RegistryContext context;
  cluster::ControlPlane& global;
  RecordStore store{context, global};
  RecordAuthor author{context, store};
  RecordEditor editor{context, store};
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_REGISTRY_REGISTRY_PARTS_H_
