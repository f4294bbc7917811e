// A control plane has this record while its cluster keeps the state of grains in a database. It keeps
// nodes with another setting from starting those grains empty (docs/internals/stores.md).
//
// Users never include this header. A pure function.

#ifndef QUERN_CLUSTER_INTERNAL_STATE_STORE_NOTE_H_
#define QUERN_CLUSTER_INTERNAL_STATE_STORE_NOTE_H_

#include <string>
#include <string_view>

#include "quern/cluster/control_plane.h"

namespace quern::cluster::internal {

// Returns its key in Table::kControl. The global control plane has one for each region with a store, too.
inline std::string StateStoreNoteKey(std::string_view cluster, std::string_view region = {}) {
  return EscapeKeyToken(cluster) + ".state_store" +
         (region.empty() ? "" : "." + EscapeKeyToken(region));
}

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_INTERNAL_STATE_STORE_NOTE_H_
