// Connects a WorkerPlacer to its node. Its steps travel as asks on the user lanes, which the workers read. The
// ask names the grain and the epoch, and its body is the process id of the host. The reply is an Activation.

#ifndef QUERN_CLUSTER_SRC_NODE_PLACEMENT_STEPS_H_
#define QUERN_CLUSTER_SRC_NODE_PLACEMENT_STEPS_H_

#include <memory>
#include <string_view>

#include "calls/first_asks.h"
#include "directory/worker_placer.h"
#include "inbound/home_fence.h"
#include "member/node_context.h"

namespace quern::cluster {

inline constexpr std::string_view kPlacementStepType = "quern.cluster.Place";

// Close the result before the network of the node is destroyed.
std::shared_ptr<internal::WorkerPlacer> NewWorkerPlacer(const NodeContext& context,
                                                        const HomeFence& fence);

inline bool CarriesStep(const remoting::UserMessage& ask) {
  return !ask.call_chain.empty() && ask.call_chain.back() == kCarriesStep &&
         !ask.grain.kind.empty();
}

// Takes the step that a member asks for, and answers it. Thread-safe.
void AnswerPlacementStep(internal::WorkerPlacer& placer, const remoting::UserMessage& ask,
                         remoting::Replier replier);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_PLACEMENT_STEPS_H_
