// A CatalogRestorer activates the named actors and eager grains that the state stores know. The lists in
// the control plane lack them after a restore, and after each start of an embedded cluster.
//
// A node does this once for each kind of which it becomes the oldest active host. So it needs no record
// of its own, which a restore could outdate, and the next host completes the work of one that has crashed.
//
// The notes in the stores do not replace the lists, because each crash would then locate the grains
// of all nodes.
//
// Executor only.

#ifndef QUERN_CLUSTER_SRC_RELOCATION_CATALOG_RESTORER_H_
#define QUERN_CLUSTER_SRC_RELOCATION_CATALOG_RESTORER_H_

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "quern/cluster/view.h"
#include "quern/runtime/logger.h"
#include "quern/support/scoped_executor.h"
#include "relocation/stored_keys.h"

namespace quern::cluster {

class CatalogRestorer {
 public:
  struct Parts {
    remoting::ProcessId self;
    std::vector<StoredKeys::Lister> stores;
    // As EagerRestorer::Port::activate.
    std::function<void(const GrainId& id, std::function<void(const Status&)> done)> activate;
    std::shared_ptr<support::ScopedExecutor> executor;  // stops before this object ends
    Logger& logger;
  };

  explicit CatalogRestorer(Parts parts) : parts_(std::move(parts)) {}

  void OnView(const View& view);
  // Lets the next OnView() repeat the work for all kinds.
  void BeginAgain() { begun_.clear(); }
  bool has_stores() const { return !parts_.stores.empty(); }

 private:
  struct Pass;
  using PassPtr = std::shared_ptr<Pass>;  // shared by its callbacks

  void List(const PassPtr& pass);
  void Continue(const PassPtr& pass);
  void Retry(const PassPtr& pass);

  const Parts parts_;
  std::set<std::string> begun_;  // kinds
  bool departs_ = false;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_RELOCATION_CATALOG_RESTORER_H_
