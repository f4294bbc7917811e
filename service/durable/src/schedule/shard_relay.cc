#include "schedule/shard_relay.h"

#include <string>
#include <utility>

#include "quern/runtime/future.h"
#include "quern/runtime/grain.h"
#include "quern/runtime/internal/grain_access.h"
#include "quern/support/fixed_homes.h"

namespace quern::schedule {
namespace {

static_assert(ForwardedApi::kKind == support::kShardRelayKind);

class ShardRelay : public Grain<ForwardedApi> {
 public:
  void On(const SetRequest& request, Deferred<void> reply) { Pass(request, std::move(reply)); }
  void On(const CancelRequest& request, Deferred<void> reply) { Pass(request, std::move(reply)); }
  void On(const PauseRequest& request, Deferred<void> reply) { Pass(request, std::move(reply)); }
  void On(const ListRequest& request, Deferred<Listing> reply) { Pass(request, std::move(reply)); }
  void On(const AdoptRequest& request, Deferred<void> reply) { Pass(request, std::move(reply)); }
  void On(const LookRequest& request, Deferred<Looked> reply) { Pass(request, std::move(reply)); }

 private:
  template <typename Request, typename Reply>
  void Pass(const Request& request, Deferred<Reply> reply) {
    const internal::HarmlessCalls harmless;
    const std::string number = key().substr(key().rfind('/') + 1);
    AskThen(self_.system().Grain<ShardApi>(number), Request(request), kForwardTimeout,
            [reply = std::move(reply)](auto answer) mutable { reply.Answer(std::move(answer)); });
  }

  const internal::OwnActivation self_ = internal::OwnActivation::Get().value();
};

}  // namespace

Status HostShardRelays(System& system) { return system.Host<ShardRelay>(); }

}  // namespace quern::schedule
