#include "sim_caller.h"

#include <algorithm>
#include <utility>

#include "quern/cluster/v1/cluster.pb.h"
#include "quern/cluster/wire_convert.h"

namespace quern::testing {
namespace {

constexpr int kRedirectsMax = 3;
constexpr Duration kCallRetryEvery = std::chrono::milliseconds(20);

std::string EncodeAsk(const GrainId& id, const Epoch& epoch) {
  cluster::v1::ActivateRequest ask;
  cluster::ToProto(id, ask.mutable_grain());
  cluster::ToProto(epoch, ask.mutable_epoch());
  return ask.SerializeAsString();
}

}  // namespace

void SimCaller::Ask(const GrainId& id, Duration timeout, std::function<void(Status)> done) {
  auto asking = std::make_shared<Asking>();
  asking->id = id;
  asking->deadline = TimeAfter(world_.time.Now(), timeout);
  asking->done = std::move(done);
  node_.executor().Post([this, asking] { Try(asking); });
}

void SimCaller::Try(const AskingPtr& asking) {
  if (const auto location = locations_.Find(asking->id)) return SendTo(asking, *location);
  node_.directory().Locate(asking->id, asking->stale, asking->deadline,
                           [this, asking](const StatusOr<cluster::Location>& location) {
                             if (!location.ok()) return asking->done(location.status());
                             locations_.Put(asking->id, *location);
                             SendTo(asking, *location);
                           });
}

void SimCaller::SendTo(const AskingPtr& asking, const cluster::Location& location) {
  if (location.is_local) {
    return node_.host().Serve(
        asking->id, location.epoch,
        [this, asking, location](const Status& status) { OnAnswer(asking, location, status); });
  }
  const Duration left = std::max(asking->deadline - world_.time.Now(), Duration(1));
  world_.net.Call(node_.process(), location.peer, {kAskType, EncodeAsk(asking->id, location.epoch)},
                  left, [this, asking, location](const StatusOr<remoting::SystemBody>& reply) {
                    OnAnswer(asking, location, reply.status());
                  });
}

void SimCaller::OnAnswer(const AskingPtr& asking, const cluster::Location& location,
                         const Status& status) {
  if (status.ok()) return asking->done(status);
  locations_.Erase(asking->id, location.epoch);
  if (ReasonOf(status) == Reason::kMoved) {
    asking->stale = location.epoch;
    if (++asking->redirects > kRedirectsMax) return asking->done(status);
    return Try(asking);
  }
  if (absl::IsUnavailable(status)) return Retry(asking);
  asking->done(status);
}

void SimCaller::Retry(const AskingPtr& asking) {
  if (world_.time.Now() + kCallRetryEvery >= asking->deadline) {
    return asking->done(absl::UnavailableError(asking->id.ToString() + ": not reached in time"));
  }
  node_.executor().PostAfter(kCallRetryEvery, [this, asking] { Try(asking); });
}

}  // namespace quern::testing
