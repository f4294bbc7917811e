#include "router/gateway_locator.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "quern/cluster/locate_request.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/runtime/internal/cause.h"
#include "registry/gateway_ping.h"

namespace quern::datacenter {
namespace {

// A gateway that has failed comes last for as long as so many tries. That outlasts its lease, if it hangs.
constexpr int kAvoidForTries = 30;
// A try gets time for so many round trips beyond its timeout, because it may have to connect first.
constexpr int kRoundTripsPerTry = 4;
// An error quotes at most so much of a gateway's refusal.
constexpr size_t kRefusalBytesMax = 400;

}  // namespace

struct Gateways::Attempt {
  std::string datacenter;
  remoting::SystemBody body;
  Time deadline;
  Done done;  // empty once it has finished
  Registry::Purpose purpose = Registry::Purpose::kAny;
  bool once = false;
  uint64_t number = 0;
  std::vector<remoting::PeerAddress> round{};  // the gateways of this round, in their order
  size_t tries = 0;                            // in this round
  size_t refusals = 0;                         // in this round
  bool pings = false;                          // the request under way is a ping
  std::map<std::string, bool> tried{};         // by address: true if it was silent the last time
  std::string last_refusal{};

  const remoting::PeerAddress& gateway() const { return round[tries - 1]; }
  bool locates() const {
    return body.type == cluster::v1::LocateRequest::descriptor()->full_name();
  }

  // Returns the end of an error message. A refusal may come from a gateway that knows the cause.
  std::string Tried() const {
    std::string text = "; tried";
    for (const auto& [address, silent] : tried) {
      text += " " + address + (silent ? " (no answer)" : " (refused)");
    }
    return last_refusal.empty() ? text : text + "; last refusal: " + last_refusal;
  }
};

Gateways::Gateways(Registry& registry, remoting::Network& network, Clock& clock,
                   Duration try_timeout)
    : registry_(registry), network_(network), clock_(clock), try_timeout_(try_timeout) {
  registry_.Observe(lifetime_.Guard([this] { EndUnreachable(); }));
}

void Gateways::Call(const std::string& datacenter, const remoting::SystemBody& body, Time deadline,
                    Done done, Registry::Purpose purpose) {
  Begin({datacenter, body, deadline, std::move(done), purpose});
}

void Gateways::CallOnce(const std::string& datacenter, const remoting::SystemBody& body,
                        Time deadline, Done done) {
  Begin({datacenter, body, deadline, std::move(done), Registry::Purpose::kAny, /*once=*/true});
}

void Gateways::Begin(Attempt attempt) {
  if (stopped_) {
    return attempt.done(
        quern::internal::StopError("datacenter " + attempt.datacenter + ": this node has stopped"));
  }
  attempt.number = ++last_number_;
  const auto shared = std::make_shared<Attempt>(std::move(attempt));
  waiting_[shared->number] = shared;
  Try(shared);
}

void Gateways::Try(const AttemptPtr& attempt) {
  const StatusOr<DatacenterInfo> info = registry_.Find(attempt->datacenter, attempt->purpose);
  if (!info.ok()) return Finish(attempt, info.status());
  const auto fail = [&](Reason reason, const std::string& text) {
    const Status status = absl::UnavailableError("datacenter " + attempt->datacenter + ": " + text);
    Finish(attempt, reason == Reason::kNone ? status : WithReason(status, reason));
  };
  const Time now = clock_.Now();
  const Duration left = attempt->deadline - now;
  if (info->gateways.empty())
    return fail(Reason::kDcUnreachable, "its record names no valid gateway");
  if (left <= Duration::zero()) {
    // A gateway answers only when the grain is active. A lost link would have ended the call by now,
    // unless it has just broken.
    const bool is_link_up = info->round_trip.has_value() && !attempt->tried.empty();
    const char* const what =
        attempt->locates() && is_link_up
            ? "it has answered recent pings, but has not located the grain in time; the activation "
              "may be waiting for its state store or a control plane (see \"quern check\")"
            : "no gateway has answered in time";
    return fail(Reason::kNone, what + attempt->Tried());
  }
  GatewayOrder& order = orders_[attempt->datacenter];
  if (attempt->tries == attempt->round.size()) {
    if (attempt->refusals == attempt->tries &&
        std::ranges::is_permutation(attempt->round, info->gateways)) {
      return fail(Reason::kDcUnreachable, "none of its " + std::to_string(attempt->tries) +
                                              " gateways takes the request" + attempt->Tried());
    }
    attempt->round = order.Next(*info, now);
    attempt->tries = attempt->refusals = 0;
  }
  ++attempt->tries;
  const Duration one_try =
      TimeAfter(TimeAfter(now, try_timeout_),
                kRoundTripsPerTry * info->round_trip.value_or(Duration::zero())) -
      now;
  const bool pings =
      attempt->once && !order.HasAnsweredSince(attempt->gateway(), now - try_timeout_);
  Send(attempt, pings, attempt->once && !pings ? left : std::min(left, one_try));
}

void Gateways::Send(const AttemptPtr& attempt, bool pings, Duration timeout) {
  attempt->pings = pings;
  network_.CallSystem(attempt->gateway(), pings ? GatewayPing() : attempt->body, timeout,
                      [this, attempt](StatusOr<remoting::SystemBody> answer) {
                        if (attempt->done) OnAnswer(attempt, std::move(answer));
                      });
}

void Gateways::OnAnswer(const AttemptPtr& attempt, StatusOr<remoting::SystemBody> answer) {
  // The network ends its calls when it is stopped, and may be destroyed next. So do not try again.
  if (stopped_) {
    if (!attempt->pings) return Finish(attempt, std::move(answer));
    return Finish(attempt, quern::internal::StopError("datacenter " + attempt->datacenter +
                                                      ": this node has stopped"));
  }
  const bool silent = absl::IsDeadlineExceeded(answer.status());
  // A gateway that is stopping may drop a request, which is reported as ABORTED. It is safe to ask
  // another gateway where a grain is.
  const bool dropped = absl::IsAborted(answer.status()) && attempt->locates();
  const bool refused =
      attempt->pings ? !silent && !answer.ok() : absl::IsUnavailable(answer.status()) || dropped;
  const Time now = clock_.Now();
  GatewayOrder& order = orders_[attempt->datacenter];
  if (!silent && !refused) {
    order.OnAnswer(attempt->gateway(), now);
    if (!attempt->pings) return Finish(attempt, std::move(answer));
    if (now >= attempt->deadline) return Try(attempt);
    return Send(attempt, /*pings=*/false, attempt->deadline - now);
  }
  order.OnFailure(attempt->gateway(),
                  TimeAfter(now, SaturatingMultiply(try_timeout_, kAvoidForTries)));
  if (silent && attempt->once && !attempt->pings) return Finish(attempt, std::move(answer));
  attempt->tried[attempt->gateway().address] = silent;
  if (refused)
    attempt->last_refusal = std::string(answer.status().message().substr(0, kRefusalBytesMax));
  attempt->refusals += refused ? 1 : 0;
  Try(attempt);
}

void Gateways::EndUnreachable() {
  for (const auto& [number, attempt] : std::map(waiting_)) {
    const Status status = registry_.Check(attempt->datacenter, Registry::Purpose::kHeldHome);
    if (ReasonOf(status) != Reason::kDcUnreachable || !attempt->done) continue;
    const bool may_have_run = attempt->once && !attempt->pings;
    Finish(attempt, !may_have_run
                        ? status
                        : WithReason(absl::DeadlineExceededError(std::string(status.message()) +
                                                                 "; the request may have run"),
                                     Reason::kDcUnreachable));
  }
}

void Gateways::Finish(const AttemptPtr& attempt, StatusOr<remoting::SystemBody> result) {
  waiting_.erase(attempt->number);
  std::exchange(attempt->done, nullptr)(std::move(result));
}

void GatewayLocator::Locate(const GrainId& id, const Epoch& stale, Time deadline,
                            std::function<void(StatusOr<cluster::Location>)> done) {
  gateways_.Call(home_(id), cluster::LocateRequestFor(id, stale), deadline,
                 [id, done = std::move(done)](const StatusOr<remoting::SystemBody>& answer) {
                   done(cluster::LocatedAt(id, answer));
                 });
}

}  // namespace quern::datacenter
