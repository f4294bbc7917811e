// A data folder has traces of the stores that its nodes have used. If a node is about to begin on an empty store
// although the folder shows state elsewhere, a setting is probably wrong or missing, such as QUERN_CLUSTER or
// QUERN_CONTROL_PLANE. Thread-safe.

#ifndef QUERN_NODE_SRC_STATE_STORE_USED_FOLDER_H_
#define QUERN_NODE_SRC_STATE_STORE_USED_FOLDER_H_

#include <cstdint>

#include <absl/functional/function_ref.h>

#include "quern/cluster_node.h"

namespace quern::internal {

enum class ChosenStore : uint8_t { kStateFile, kControlPlane, kDatabase };

// Call it before the node leaves a trace of the chosen store. It calls `has_states` only if that store is new to
// the folder, and fails as that does. Blocks the thread.
//   FAILED_PRECONDITION  The folder shows state elsewhere; the message says how to continue.
Status CheckFolderShowsNoOtherState(const ClusterNodeOptions& options, ChosenStore chosen,
                                    absl::FunctionRef<StatusOr<bool>()> has_states);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_STATE_STORE_USED_FOLDER_H_
