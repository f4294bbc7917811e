#include "router/gateway_locator.h"

#include <algorithm>
#include <utility>

#include "quern/cluster/locate_request.h"
#include "quern/cluster/v1/cluster.pb.h"

namespace quern::datacenter {

struct Gateways::Attempt {
  std::string datacenter;
  remoting::SystemBody body;
  Time deadline;
  Done done;
  Registry::Purpose purpose = Registry::Purpose::kAny;
  size_t tries = 0;     // in this round
  size_t refusals = 0;  // in this round
  std::string tried;    // for the error message
  remoting::PeerAddress gateway;
};

void Gateways::Call(const std::string& datacenter, const remoting::SystemBody& body, Time deadline,
                    Done done, Registry::Purpose purpose) {
  if (stopped_) {
    return done(absl::UnavailableError("datacenter " + datacenter + ": this node has stopped"));
  }
  auto attempt = std::make_shared<Attempt>();
  attempt->datacenter = datacenter;
  attempt->body = body;
  attempt->deadline = deadline;
  attempt->done = std::move(done);
  attempt->purpose = purpose;
  Try(attempt);
}

void Gateways::Try(const std::shared_ptr<Attempt>& attempt) {
  const StatusOr<DatacenterInfo> info = registry_.Find(attempt->datacenter, attempt->purpose);
  if (!info.ok()) return attempt->done(info.status());
  const Duration left = attempt->deadline - clock_.Now();
  if (left <= Duration::zero()) {
    return attempt->done(absl::UnavailableError("datacenter " + attempt->datacenter +
                                                ": no gateway has answered in time; tried" +
                                                attempt->tried));
  }
  std::vector<remoting::PeerAddress> order = info->gateways;
  const std::string& preferred = preferred_[attempt->datacenter];
  std::ranges::stable_partition(order,
                                [&](const auto& gateway) { return gateway.address == preferred; });
  if (attempt->refusals >= order.size()) {
    return attempt->done(
        WithReason(absl::UnavailableError("datacenter " + attempt->datacenter + ": none of its " +
                                          std::to_string(order.size()) +
                                          " gateways can be reached; tried" + attempt->tried),
                   Reason::kDcUnreachable));
  }
  if (attempt->tries >= order.size())
    attempt->tries = attempt->refusals = 0;  // some did not answer: start another round
  attempt->gateway = order[attempt->tries++];
  network_.CallSystem(attempt->gateway, attempt->body, std::min(left, try_timeout_),
                      [this, attempt](StatusOr<remoting::SystemBody> answer) {
                        OnAnswer(attempt, std::move(answer));
                      });
}

void Gateways::OnAnswer(const std::shared_ptr<Attempt>& attempt,
                        StatusOr<remoting::SystemBody> answer) {
  // The network ends its calls when it is stopped, and may be destroyed next. So do not try again.
  if (stopped_) return attempt->done(std::move(answer));
  const bool silent = absl::IsDeadlineExceeded(answer.status());
  // A gateway that is stopping may drop a request, which is reported as ABORTED. It is safe to ask
  // another gateway where a grain is.
  const bool dropped = absl::IsAborted(answer.status()) &&
                       attempt->body.type == cluster::v1::LocateRequest::descriptor()->full_name();
  const bool refused = absl::IsUnavailable(answer.status()) || dropped;
  if (!silent && !refused) {
    preferred_[attempt->datacenter] = attempt->gateway.address;
    return attempt->done(std::move(answer));
  }
  if (attempt->tried.size() < 400) {
    attempt->tried += " " + attempt->gateway.address + (silent ? " (no answer)" : " (refused)");
  }
  attempt->refusals += refused ? 1 : 0;
  Try(attempt);
}

void GatewayLocator::Locate(const GrainId& id, const Epoch& stale, Time deadline,
                            std::function<void(StatusOr<cluster::Location>)> done) {
  gateways_.Call(home_(id), cluster::LocateRequestFor(id, stale), deadline,
                 [id, done = std::move(done)](const StatusOr<remoting::SystemBody>& answer) {
                   done(cluster::LocatedAt(id, answer));
                 });
}

}  // namespace quern::datacenter
