#include "relay/registry_member.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/global_plane_error.h"
#include "quern/datacenter/registry_limits.h"
#include "quern/datacenter/v1/relay.pb.h"
#include "quern/runtime/check.h"
#include "registry/authorship.h"

namespace quern::datacenter {
namespace {

// Each change of a load is passed on to all nodes, so the steps are coarse.
constexpr uint32_t kLoadStep = 5;

// The oldest members come first, and so the coordinator. Members
// that are not active count only if there are too few others.
std::vector<remoting::PeerAddress> RelaysOf(const cluster::ViewInfo& view) {
  std::vector<remoting::PeerAddress> relays;
  for (const bool active : {true, false}) {
    for (const cluster::MemberInfo& member : view.members) {
      if (member.active == active && relays.size() < kRelaysMax) relays.push_back(member.address);
    }
  }
  return relays;
}

Status NameIsTaken(const DatacenterInfo& other) {
  std::string where;
  for (const remoting::PeerAddress& gateway : other.gateways) {
    where += (where.empty() ? " at " : ", ") + gateway.address;
  }
  return absl::AlreadyExistsError(
      "join " + other.id + ": another cluster" + where +
      " is running as this datacenter; give this one another datacenter name, or the same control "
      "plane as that one");
}

}  // namespace

RegistryMember::RegistryMember(const NodeOptions& options, Registry& registry,
                               remoting::Network& network, MessageTable& messages,
                               std::function<uint32_t()> measure_load)
    : options_(options),
      parts_(registry.parts()),
      self_(network.identity().process_id),
      measure_load_(std::move(measure_load)),
      relay_(parts_.context, network, messages),
      follower_(parts_.context, network, messages, [this] { ChooseSources(); }),
      prober_(parts_.context, network, options.cluster.datacenter) {
  parts_.context.table.SetOwn(options.cluster.datacenter);
  messages.Handle<v1::GatewayPing>(
      Senders::kAll,
      [](const auto&, const auto& ping, const auto& reply) { reply(cluster::Pack(ping)); });
  parts_.context.table.Observe([this] { CheckRecord(); });
  parts_.WatchClock();
}

void RegistryMember::OnView(const cluster::ViewInfo& view) {
  QUERN_DCHECK(parts_.context.executor->IsCallerSerialized());
  std::vector<remoting::PeerAddress> relays = RelaysOf(view);
  is_relay_ = std::erase_if(relays, [this](auto& relay) { return relay.process_id == self_; }) > 0;
  follower_.SetRelays(relays);
  ChooseSources();
  has_other_members_ = std::ranges::any_of(
      view.members, [this](const auto& member) { return member.address.process_id != self_; });
  if (view.members.empty()) {  // the last record keeps the kinds and their scopes
    authorship_.incarnation = view.control_plane_incarnation;
    authorship_.view_version = view.version;
  } else {
    authorship_ = AuthorshipOf(options_, view);
  }
  authorship_.info.load = mean_load_;
  if (view.is_coordinator) {
    parts_.author.Author(authorship_, RecordAuthor::Role::kCoordinator);
  } else if (is_relay_) {
    parts_.author.Author(authorship_, RecordAuthor::Role::kDeputy);
  } else {
    parts_.author.Yield();
  }
  if (!std::exchange(has_view_, true)) Tick();
}

// Members that stop together each see others when they begin to leave. Only the view that removes a node
// shows whether it was the last, and it need not have been a relay. The record of a node that has joined
// since has a higher view version, so it is not overwritten.
void RegistryMember::OnLeft(const std::function<void()>& done) {
  if (has_other_members_) return done();
  authorship_.info.state = DatacenterState::kInactive;
  parts_.store.Open();
  parts_.author.Author(authorship_, RecordAuthor::Role::kCoordinator);
  parts_.author.Retire(DatacenterState::kInactive, [done](const Status&) { done(); });
}

// The first tick comes too early to measure a load.
void RegistryMember::Tick() {
  const Registry::Options& times = parts_.context.options;
  parts_.context.executor->PostAfter(std::min(times.renew_every, times.lease / 10), [this] {
    const uint32_t load = measure_load_();
    follower_.Poll(load);
    mean_load_ = (relay_.MeanLoad(load) + kLoadStep / 2) / kLoadStep * kLoadStep;
    parts_.author.SetLoad(mean_load_);
    ChooseSources();
    Tick();
  });
}

// A node that has lost its relays stays on its own for a while, so that slow relays do not make it
// begin one watch after the other.
void RegistryMember::ChooseSources() {
  const Time now = parts_.context.clock.Now();
  if (!is_relay_ && follower_.lost()) {
    alone_until_ = TimeAfter(now, parts_.context.options.lease / 2);
  }
  const bool is_alone = now < alone_until_;
  parts_.store.SetWatching(is_relay_ || is_alone);
  prober_.SetScope(is_relay_  ? Prober::Scope::kAll
                   : is_alone ? Prober::Scope::kUsed
                              : Prober::Scope::kNone);
  follower_.SetTakesReach(prober_.scope() == Prober::Scope::kNone);
}

void RegistryMember::AwaitRecord(Duration timeout, std::function<void(Status)> done) {
  awaits_until_ = TimeAfter(parts_.context.clock.Now(), timeout);
  awaits_record_ = std::move(done);
  PollRecord();
}

// Observers are not notified of the renewal that gives another cluster away.
void RegistryMember::PollRecord() {
  CheckRecord();
  if (!awaits_record_) return;
  if (parts_.context.clock.Now() >= awaits_until_) {
    return std::exchange(awaits_record_, nullptr)(BlameGlobalPlane(absl::DeadlineExceededError(
        "join " + options_.cluster.datacenter +
        ": its record has not appeared in the global control plane; check that this is running")));
  }
  parts_.context.executor->PostAfter(parts_.context.options.renew_every / 8,
                                     [this] { PollRecord(); });
}

void RegistryMember::CheckRecord() {
  const RecordTable& table = parts_.context.table;
  const RecordTable::Entry* entry = table.EntryOf(options_.cluster.datacenter);
  if (!awaits_record_ || entry == nullptr) return;
  if (entry->info.state == DatacenterState::kInactive || table.IsStale(*entry)) return;
  if (!IsOfAnotherCluster(*entry, authorship_)) {
    std::exchange(awaits_record_, nullptr)(absl::OkStatus());
  } else if (entry->renewal.seen) {
    std::exchange(awaits_record_, nullptr)(NameIsTaken(entry->info));
  } else if (!std::exchange(saw_other_cluster_, true)) {
    const Registry::Options& times = parts_.context.options;
    awaits_until_ =
        TimeAfter(TimeAfter(awaits_until_, SilenceBeforeTakeOver(times)), times.renew_every);
  }
}

}  // namespace quern::datacenter
