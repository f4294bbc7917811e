#include "port/route_actor.h"

#include <atomic>
#include <chrono>
#include <utility>

#include "quern/runtime/actor.h"
#include "quern/runtime/context.h"
#include "quern/runtime/internal/helper_actor.h"
#include "quern/runtime/internal/numbered_keys.h"
#include "quern/runtime/system.h"
#include "quern/runtime/system_service.h"

namespace quern::http {
namespace {

struct RunRoute {
  static constexpr std::string_view kQuernName = "quern.RunRoute";
};
struct RouteApi : Protocol<void(RunRoute)> {
  static constexpr std::string_view kKind = "quern.route";
};

class RouteActor : public Actor<RouteApi> {
 public:
  explicit RouteActor(std::shared_ptr<RouteJob> job) : job_(std::move(job)) {}

  Status On(const RunRoute& /*run*/, Context& context) {
    const HttpCall call = std::move(job_->call);
    StatusOr<HttpReply> reply;
    const auto run = [&] { reply = job_->route->function(call, context); };
    if (job_->key.empty()) {
      run();
    } else {
      internal::RunWithNumberedKeys(context, *job_->route->route + "\n" + job_->key, run);
    }
    context.Stop();
    if (!reply.ok()) return reply.status();
    job_->reply = *std::move(reply);
    return absl::OkStatus();
  }

 private:
  const std::shared_ptr<RouteJob> job_;
};

// Numbers the actors of all ports of a System.
struct RouteActorNames final : SystemService {
  explicit RouteActorNames(System& /*system*/) {}
  void Stop() override {}

  std::atomic<uint64_t> last = 0;
};

}  // namespace

StatusOr<internal::EncodedTarget> SpawnRouteActor(System& system, std::shared_ptr<RouteJob> job) {
  const std::string name =
      "quern.route." + std::to_string(++system.Service<RouteActorNames>().last);
  SpawnOptions options = internal::HelperOptions();
  options.supervisor = Directive::kStop;
  options.passivate_after = std::chrono::seconds(1);  // if the ask was given up before it ran
  const auto actor = system.Spawn<RouteActor>(options, name, std::move(job));
  if (!actor.ok()) return actor.status();
  return internal::EncodedTarget::Find(system, "/" + name);
}

}  // namespace quern::http
