// The constants that both ends of an AskBatch (ask_batch.proto) use.

#ifndef QUERN_CLUSTER_SRC_BATCH_BATCH_PROTOCOL_H_
#define QUERN_CLUSTER_SRC_BATCH_BATCH_PROTOCOL_H_

#include <cstddef>
#include <string_view>

namespace quern::cluster {

inline constexpr std::string_view kAskBatchType = "quern.cluster.v1.AskBatch";

// More grains on one node take several batches.
inline constexpr size_t kBatchTargetsMax = 4096;

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_BATCH_BATCH_PROTOCOL_H_
