#include "inbound/placement_steps.h"

#include <functional>
#include <utility>

#include "quern/cluster/node_extension.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/cluster/wire_convert.h"
#include "quern/remoting/internal/worker_lanes.h"
#include "quern/runtime/internal/reused_memory.h"

namespace quern::cluster {
namespace {

struct StepMemory {
  remoting::UserMessage ask{.type_name = std::string(kPlacementStepType)};
};

void AskForStep(remoting::Network* network, const remoting::PeerAddress& member, const GrainId& id,
                const internal::PlacementStep& step, Time deadline, internal::StepDone done) {
  const quern::internal::Scratch<StepMemory> memory;
  remoting::UserMessage& ask = memory->ask;
  ask.grain = id;
  ask.target_epoch = step.epoch;
  ask.body = ToBytes(step.host);
  ask.deadline = deadline;
  remoting::AskDirectly(
      *network, member, ask, [done = std::move(done)](remoting::UserReply& reply) {
        v1::Activation result;
        if (!reply.status.ok() || !result.ParseFromString(reply.body)) return done({});
        done({FromProto(result.epoch()), result.state() == v1::ACTIVATION_STATE_ACTIVE});
      });
}

}  // namespace

std::shared_ptr<internal::WorkerPlacer> NewWorkerPlacer(const NodeContext& context,
                                                        const HomeFence& fence) {
  Clock& clock = *context.options.clock;
  return std::make_shared<internal::WorkerPlacer>(internal::WorkerPlacer::Parts{
      .local = std::make_shared<internal::LocalActivations>(
          std::bind_front(&NetworkPort::Activate, &context.port), context.scoped_io, clock),
      .clock = clock,
      .term =
          [&extension = context.options.extension](const GrainId& id) {
            return extension == nullptr ? std::optional<uint64_t>(0) : extension->KnownTerm(id);
          },
      .ask = std::bind_front(&AskForStep, context.network.get()),
      .is_settled = std::bind_front(&HomeFence::IsSettled, &fence)});
}

void AnswerPlacementStep(internal::WorkerPlacer& placer, const remoting::UserMessage& ask,
                         remoting::Replier replier) {
  // Shared, because a closure has to be copyable.
  auto held = quern::internal::SharedInBlock<remoting::Replier>(std::move(replier));
  placer.OnStep(ask.grain, {.host = ProcessIdFromBytes(ask.body), .epoch = ask.target_epoch},
                [held = std::move(held)](const internal::StepResult& result) {
                  v1::Activation answer;
                  if (!result.epoch.IsZero()) ToProto(result.epoch, answer.mutable_epoch());
                  if (result.is_active) answer.set_state(v1::ACTIVATION_STATE_ACTIVE);
                  remoting::UserReply reply{.body = answer.SerializeAsString()};
                  std::move(*held).Send(reply);
                });
}

}  // namespace quern::cluster
