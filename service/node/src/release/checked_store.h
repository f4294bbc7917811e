// A CheckedStore reads the states of a store that running nodes may use. It writes nothing, and takes no lock.
//
// For a single thread, which all functions block.

#ifndef QUERN_NODE_SRC_RELEASE_CHECKED_STORE_H_
#define QUERN_NODE_SRC_RELEASE_CHECKED_STORE_H_

#include <functional>
#include <string>

#include "quern/cluster/control_plane.h"
#include "quern/runtime/state_catalog.h"

namespace quern::internal {

struct CheckedStore {
  // The catalog and the control plane must outlive the result.
  static CheckedStore Of(std::string name, StateCatalog& catalog);
  static CheckedStore Of(std::string name, cluster::ControlPlane& plane,
                         const std::string& cluster);
  static CheckedStore OfFile(const std::string& path);

  std::string name;
  // The result has no state if there is no such record.
  std::function<StatusOr<StoredState>(const GrainId& id)> find;
  std::function<Status(const std::string& kind, const StateCatalog::Visitor& visit)> for_each;
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_RELEASE_CHECKED_STORE_H_
