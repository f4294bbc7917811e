#include "member/address_watch.h"

#include <chrono>
#include <functional>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/system_service.h"

namespace quern::cluster {
namespace {

constexpr std::string_view kNoNetwork = "127.0.0.1";

std::string HostOf(const std::string& address) { return address.substr(0, address.rfind(':')); }

// The hosts that were chosen for the nodes of one system. Thread-safe.
class ChosenHosts : public SystemService {
 public:
  explicit ChosenHosts(System&) {}
  void Stop() override {}

  // Adds a host, and returns the others.
  std::set<std::string> Add(const std::string& host) {
    const absl::MutexLock lock(&mutex_);
    hosts_.erase(host);
    std::set<std::string> others = hosts_;
    if (host != kNoNetwork) hosts_.insert(host);
    return others;
  }

 private:
  absl::Mutex mutex_;
  std::set<std::string> hosts_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace

AddressWatch::AddressWatch(const NodeContext& context, System& system, Membership& membership,
                           MembershipObserver& observer)
    : context_(context),
      membership_(membership),
      observer_(observer),
      advertised_(context.network->identity().advertised_address),
      is_chosen_(context.options.advertised_address.empty() &&
                 !remoting::AddressChosenFor(context.network->bound_address()).empty()),
      loss_(*context.io, advertised_, std::bind_front(&AddressWatch::End, this)) {
  Probe();
  if (!is_chosen_) return;
  former_hosts_ = system.Service<ChosenHosts>().Add(HostOf(advertised_));
  if (!former_hosts_.empty() || HostOf(advertised_) == kNoNetwork) {
    next_look_.Set(remoting::AddressLoss::kBesideNew);
  }
}

// Otherwise a wrong address would only show when other nodes fail to call this one. It is no error,
// because a node may be unable to dial itself through a NAT.
void AddressWatch::Probe() const {
  constexpr Duration kTimeout = std::chrono::seconds(5);
  const auto warn = [logger = context_.options.logger,
                     address = advertised_](remoting::ProbeResult result) {
    if (result != remoting::ProbeResult::kRefused) return;
    logger->Log(LogLevel::kWarn,
                "nothing listens at the address that this node advertises; others may be unable to "
                "reach it",
                {{"address", address}});
  };
  context_.network->Probe({advertised_, context_.process_id}, kTimeout, warn);
}

// An address that the node has never had does not replace one that works, for it may be that of a VPN.
void AddressWatch::LookForBetterAddress() {
  const std::string best = remoting::AddressChosenFor(context_.network->bound_address());
  const bool is_better = best != advertised_ && (former_hosts_.contains(HostOf(best)) ||
                                                 HostOf(advertised_) == kNoNetwork);
  if (is_better && End(absl::AbortedError("this machine has a better address now, " + best)))
    return;
  next_look_.Set(remoting::AddressLoss::kBesideNew);
}

bool AddressWatch::End(const Status& why) {
  const Member* const self = context_.view->Find(context_.process_id);
  if (has_ended_ || context_.fence.evicted() || self == nullptr || self->departs()) return true;
  // A node that is alone still serves its own process, and could not listen on a lost address again.
  if (context_.view->members.size() < 2 && !is_chosen_) return false;
  has_ended_ = true;
  membership_.Close([&fence = context_.fence, &observer = observer_, why](const Status&) {
    if (!fence.evicted()) observer.OnEvicted(why);
  });
  return true;
}

}  // namespace quern::cluster
