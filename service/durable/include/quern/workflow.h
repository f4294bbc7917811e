// A workflow is straight-line code that survives crashes, new releases and waits of days
// (docs/use/workflows.md). Its grain records the result of each step.
//
//   struct WelcomeApi : quern::WorkflowApi<void(SignUp), Confirmed> {
//     static constexpr std::string_view kKind = "welcome";
//   };
//   struct Welcome : quern::Workflow<WelcomeApi> {
//     quern::Status Run(const SignUp& user, quern::Flow& flow) {
//       if (flow.Await<Confirmed>("confirmation", 72h).ok()) return {};
//       return flow.Step("remind", [&](const quern::Attempt& a) { return Mail(user.address, a.key); });
//     }
//   };
//
// A node lists WorkflowKind<Welcome>() and SchedulesKind() among its kinds. Once a start is acknowledged, the
// workflow finishes without a further call. Each run of Run() gets a new object, on an actor of its own.

#ifndef QUERN_WORKFLOW_H_
#define QUERN_WORKFLOW_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "quern/schedules.h"
#include "quern/workflow/api.h"
#include "quern/workflow/flow.h"
#include "quern/workflow/internal/host.h"

namespace quern {

// The base of a class with `StatusOr<Result> Run(const Input&, Flow&)`, or with Status for void.
template <typename ItsApi>
struct Workflow {
  using Api = ItsApi;
};

struct WorkflowOptions {
  // Raise it when the steps change, and branch on Flow::version(). A program stalls workflows of a higher one.
  uint32_t version = 1;
  // A workflow is deleted this long after its end. Until then its key starts no other.
  Duration keep_result = std::chrono::hours(24);
  // The options of its grains, which cannot be mirrored, reentrant or stateless. By default they end after 5 s
  // without work, and keep the idempotency keys of signals for `keep_result`.
  GrainOptions grain = {};
};

// Hosts the workflows of a class, whose objects are constructed from `args`. The System or its cluster must also
// run schedules. Fails as System::Host() does.
template <typename W, typename... Args>
Status HostWorkflow(System& system, const WorkflowOptions& options = {}, Args... args) {
  using Api = typename W::Api;
  const auto run = [args...](const workflow::Value& stored, Flow& flow) -> workflow::Bytes {
    const auto input = workflow::FromBytes<StatusOr<typename Api::Input>>(stored);
    if (!input.ok()) return workflow::Unstorable(input.status());
    return workflow::ToBytes(
        internal::ReplySlot<typename Api::Result>(W(args...).Run(*input, flow)));
  };
  const auto program = std::make_shared<const workflow::Program>(workflow::Program{
      options.version, options.keep_result, Codec<typename Api::Input>::kName,
      workflow::HostApi<Api>::SignalNames(), run, &workflow::HostApi<Api>::TryDecode});
  workflow::OfferRehearsal(
      system, options.grain.kind.empty() ? std::string_view(Api::kKind) : options.grain.kind,
      program);
  const StatusOr<GrainOptions> hosted = workflow::HostOptions(options.grain, *program);
  return hosted.ok() ? system.Host<workflow::HostGrain<Api>>(*hosted, program) : hosted.status();
}

// Returns the entry of ClusterNodeOptions::kinds that does so.
template <typename W, typename... Args>
std::function<Status(System&)> WorkflowKind(const WorkflowOptions& options = {}, Args... args) {
  return [options, args...](System& system) { return HostWorkflow<W>(system, options, args...); };
}

}  // namespace quern

#endif  // QUERN_WORKFLOW_H_
