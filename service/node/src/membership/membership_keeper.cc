#include "membership/membership_keeper.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "quern/admin/internal/timeline_sources.h"
#include "quern/cluster/run_and_wait.h"
#include "quern/runtime/check.h"
#include "quern/runtime/event_stream.h"
#include "quern/support/backoff.h"
#include "quern/support/cause.h"

namespace quern::internal {
namespace {

using std::chrono::seconds;

constexpr support::Backoff kRejoinBackoff(seconds(1), seconds(30));
// After this time as a member, the next eviction counts as the first.
constexpr Duration kSettled = std::chrono::minutes(1);
// Time limit for joining again, or a third of the lease if that is more: a join watches a member that does
// not answer for a fifth. A stop has to wait for it.
constexpr Duration kRejoinTimeout = seconds(5);
// A start may meet a sealed view, then a closed store, and then succeed.
constexpr int kJoinAttemptsMax = 3;
constexpr Duration kDrainSlice = seconds(1);
// A node that stops at the same time may not have won its write of the view yet.
constexpr Duration kTimeToAnnounce = std::chrono::seconds(2);
// The clock includes the time for which the machine is suspended, but the timeout of a sleeping
// thread does not. Limiting each sleep bounds the difference.
constexpr Duration kSleepMax = std::chrono::minutes(1);

void KeepMembers(const cluster::ViewInfo& view, NoteWriter& file) {
  std::vector<std::string> addresses;
  addresses.reserve(view.members.size());
  for (const cluster::MemberInfo& member : view.members)
    addresses.push_back(member.address.address);
  if (!addresses.empty()) KeepAddresses(addresses, file);
}

// A registry that knows no other datacenter may not have read them yet, so the file stays.
void KeepGateways(const datacenter::Registry& registry, const std::string& own, NoteWriter& file) {
  const auto all = registry.All();
  std::vector<std::string> addresses;
  for (const auto& other : all) {
    if (other.id == own) continue;
    for (const remoting::PeerAddress& gateway : other.gateways)
      addresses.push_back(gateway.address);
  }
  if (all.size() > 1) KeepAddresses(addresses, file);
}

}  // namespace

MembershipKeeper::MembershipKeeper(System& system, NodeWire& wire, Options options,
                                   std::unique_ptr<remoting::AsioIo> thread)
    : system_(system),
      wire_(wire),
      options_(std::move(options)),
      logger_(*options_.node.cluster.logger),
      thread_(std::move(thread)) {}

MembershipKeeper::~MembershipKeeper() {
  leaving_ = true;
  thread_->Run([this] {
    recovery_.reset();
    DestroyNode();
  });
  thread_->Stop();
}

Status MembershipKeeper::Join() {
  const cluster::NodeOptions& node = options_.node.cluster;
  // A recovery may have to outwait the peer leases of members that have vanished.
  const Duration patience =
      SaturatingMultiply(std::max({node.join_timeout, node.lease.length,
                                   std::min(node.lease.outage_max, cluster::kOutageMaxDefault)}),
                         2);
  for (int attempt = 1;; ++attempt) {
    Status status;
    thread_->Run([&] { status = Start(node.join_timeout); });
    if (!options_.recovers || !absl::IsAborted(status) || attempt == kJoinAttemptsMax)
      return status;
    const auto recover = [this](const std::function<void()>& done) { Recover(done); };
    if (!cluster::RunAndWait(*thread_, patience, recover)) return status;
  }
}

void MembershipKeeper::Recover(std::function<void()> done, std::function<void()> on_closed) {
  QUERN_DCHECK(thread_->IsCallerSerialized());
  const cluster::NodeOptions& node = options_.node.cluster;
  recovery_ = std::make_unique<cluster::StoreRecovery>(
      *node.records, *thread_,
      cluster::StoreRecoveryOptions{.cluster = node.cluster_id,
                                    .former = former_store_,
                                    .on_closed = std::move(on_closed),
                                    .clock = node.clock,
                                    .random = node.random,
                                    .logger = &logger_,
                                    .gone_members = node.gone_members});
  recovery_->Start([this, done = std::move(done)](cluster::StoreIdentity store) {
    recovered_store_ = store;
    thread_->Post(done);
  });
}

Status MembershipKeeper::Start(Duration timeout) {
  QUERN_DCHECK(thread_->IsCallerSerialized());
  datacenter::NodeOptions options = options_.node;
  options.cluster.join_timeout = timeout;
  options.cluster.store = recovered_store_;
  options.cluster.streams = wire_.shared_streams();
  options.cluster.on_evicted = [this](const Status& why) {
    thread_->Post([this, why] { OnEvicted(why); });
  };
  if (options_.recovers) {
    options.cluster.on_store_left = [this](const cluster::FormerStore& store) {
      thread_->Post([this, store] { former_store_ = store; });
    };
  }
  if (options.global == nullptr) {
    auto started = cluster::Node::Start(system_, std::move(options.cluster));
    if (!started.ok()) return started.status();
    joined_.cluster = *std::move(started);
  } else {
    auto started = datacenter::Node::Start(system_, std::move(options));
    if (!started.ok()) return started.status();
    joined_.datacenter = *std::move(started);
    datacenter::Registry* const registry = joined_.datacenter->registry();
    registry->Observe([this, registry] {
      if (options_.gateways_file != nullptr)
        KeepGateways(*registry, options_.node.cluster.datacenter, *options_.gateways_file);
      system_.events().Publish(admin::DatacentersChanged{registry->All()});
    });
  }
  cluster::Node& node =
      joined_.datacenter != nullptr ? joined_.datacenter->cluster() : *joined_.cluster;
  wire_.Attach(node);
  {
    absl::MutexLock lock(&mutex_);
    gossip_ = node.gossip();
    datacenter_ = joined_.datacenter.get();
    cluster_ = &node;
  }
  OnView(node.view());
  node.ObserveViews([this](const cluster::ViewInfo& view) { OnView(view); });
  joined_at_ = options_.node.cluster.clock->Now();
  return absl::OkStatus();
}

void MembershipKeeper::OnView(const cluster::ViewInfo& view) {
  if (options_.members_file != nullptr) KeepMembers(view, *options_.members_file);
  std::vector<cluster::MemberInfo> members;
  bool departs = false;
  bool others_leave = false;
  for (const cluster::MemberInfo& member : view.members) {
    if (member.active) members.push_back(member);
    const bool is_self = member.node_id == options_.node.cluster.node_id;
    (is_self ? departs : others_leave) |= member.departs;
  }
  absl::MutexLock lock(&mutex_);
  departs_ = departs;
  if (std::exchange(others_leave_, others_leave)) other_left_at_ = SystemClock().Now();
  members_ = std::move(members);
  for (const cluster::MemberInfo& was : view_.members)
    departures_ +=
        std::ranges::count(view.members, was.incarnation, &cluster::MemberInfo::incarnation) == 0;
  view_ = view;
  first_joined_at_ = std::min(first_joined_at_, SystemClock().Now());
  most_members_ = std::max(most_members_, members_.size());
  for (cluster::WakeEvent* waiting : waiting_) waiting->Signal();
}

void MembershipKeeper::OnEvicted(const Status& why) {
  ++drains_ended_;
  DestroyNode();
  {
    absl::MutexLock lock(&mutex_);
    members_.clear();
    view_ = {};
    others_leave_ = false;
    for (cluster::WakeEvent* waiting : waiting_) waiting->Signal();
  }
  if (leaving_) return;
  if (options_.after_eviction == AfterEviction::kExit) {
    if (!former_store_.lost_writes) return Exit(why);
    // The next process could not know of the loss, so the store has to say it first.
    const auto exit = [this, why] {
      if (eviction().ok() && !leaving_) Exit(why);
    };
    Recover(exit, exit);
    thread_->PostAfter(options_.node.cluster.lease.length, exit);
    return;
  }
  if (former_store_.lost_writes) rejoins_ = 0;
  if (options_.node.cluster.clock->Now() - joined_at_ > kSettled) rejoins_ = 0;
  const Duration pause = rejoins_ == 0 ? Duration::zero() : kRejoinBackoff.At(rejoins_ - 1);
  logger_.Log(LogLevel::kWarn, "evicted from the cluster: joining again as a new member",
              {{"in_s", pause / seconds(1)}, {"why", support::WithoutCauses(why).ToString()}});
  thread_->PostAfter(pause, [this] { Rejoin(); });
}

void MembershipKeeper::DestroyNode() {
  QUERN_DCHECK(thread_->IsCallerSerialized());
  {
    absl::MutexLock lock(&mutex_);
    datacenter_ = nullptr;
    cluster_ = nullptr;
  }
  wire_.Detach();
  joined_ = {};
}

void MembershipKeeper::Rejoin() {
  if (!options_.recovers || leaving_) return JoinAgain();
  Recover([this] { JoinAgain(); });
}

void MembershipKeeper::JoinAgain() {
  if (leaving_) return;
  const Status joined = Start(std::max(kRejoinTimeout, options_.node.cluster.lease.length / 3));
  const Duration pause = kRejoinBackoff.At(rejoins_++);
  if (joined.ok()) {
    logger_.Log(LogLevel::kInfo, "joined the cluster again",
                {{"node", options_.node.cluster.node_id}, {"members", Members().size()}});
    return;
  }
  logger_.Log(LogLevel::kError, "could not join the cluster again; the next attempt follows",
              {{"in_s", pause / seconds(1)}, {"why", support::WithoutCauses(joined).ToString()}});
  thread_->PostAfter(pause, [this] { Rejoin(); });
}

void MembershipKeeper::Exit(const Status& why) {
  logger_.Log(LogLevel::kError,
              "evicted from the cluster: the process ends, as AfterEviction::kExit demands",
              {{"why", support::WithoutCauses(why).ToString()}});
  {
    absl::MutexLock lock(&mutex_);
    eviction_ = why;
  }
  system_.RequestStop();
  thread_->PostAfter(options_.exit_after, [this] {
    if (leaving_) return;
    logger_.Log(LogLevel::kError,
                "the program has not stopped the system after the eviction: the process ends now",
                {{"advice", "wait in ClusterNode::RunUntilSignal()"}});
    std::_Exit(EXIT_FAILURE);
  });
}

void MembershipKeeper::BeginLeave(Time deadline) {
  if (leaving_.exchange(true)) return;
  wire_.Close();  // a grain that waits for a stream could not move
  {
    absl::MutexLock lock(&mutex_);
    for (cluster::WakeEvent* waiting : waiting_) waiting->Signal();
  }
  thread_->Post([this, deadline] {
    const Duration patience = std::max(deadline - SystemClock().Now(), Duration::zero());
    Status left;
    if (joined_.datacenter != nullptr) {
      left = joined_.datacenter->LeaveWithin(patience);
    } else if (joined_.cluster != nullptr) {
      left = joined_.cluster->LeaveWithin(patience);
    }
    absl::MutexLock lock(&mutex_);
    left_ = left;
    for (cluster::WakeEvent* waiting : waiting_) waiting->Signal();
  });
}

std::optional<Status> MembershipKeeper::AwaitLeave(Duration timeout) const {
  absl::MutexLock lock(&mutex_);
  AwaitView([this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return left_.has_value(); }, timeout);
  return left_;
}

bool MembershipKeeper::Departs() const {
  absl::MutexLock lock(&mutex_);
  return departs_;
}

bool MembershipKeeper::OthersLeave() const {
  absl::MutexLock lock(&mutex_);
  return others_leave_ || SystemClock().Now() - kTimeToAnnounce < other_left_at_;
}

Status MembershipKeeper::WithNode(const std::string& what,
                                  const std::function<Status(cluster::Node&)>& call) {
  Status status = absl::FailedPreconditionError(what + " " + options_.node.cluster.node_id +
                                                ": it is no member of its cluster at present");
  thread_->Run([&] {
    if (joined_.datacenter != nullptr) status = call(joined_.datacenter->cluster());
    if (joined_.cluster != nullptr) status = call(*joined_.cluster);
  });
  return status;
}

// It waits in slices, so that the thread is free for a leave or an eviction.
Status MembershipKeeper::Drain(Duration timeout) {
  const Time deadline = TimeAfter(SystemClock().Now(), timeout);
  const uint64_t ended = drains_ended_;
  for (;;) {
    if (leaving_) {
      return absl::FailedPreconditionError("drain " + options_.node.cluster.node_id +
                                           ": it leaves its cluster, or has left");
    }
    const Duration slice = std::min(deadline - SystemClock().Now(), kDrainSlice);
    Status status = WithNode("drain", [&](cluster::Node& node) {
      if (drains_ended_ == ended) return node.Drain(slice);
      return absl::FailedPreconditionError("drain " + options_.node.cluster.node_id +
                                           ": Undrain() or an eviction has ended it");
    });
    if (!absl::IsDeadlineExceeded(status) || slice < kDrainSlice) return status;
  }
}

Status MembershipKeeper::Undrain() {
  ++drains_ended_;
  return WithNode("drain", [](cluster::Node& node) { return node.Undrain(); });
}

Status MembershipKeeper::Down(const std::string& node_id, bool exited) {
  return WithNode("down " + node_id + " through",
                  [&](cluster::Node& node) { return node.Down(node_id, exited); });
}

void MembershipKeeper::WaitForView(const std::function<bool(const cluster::ViewInfo&)>& is_awaited,
                                   Duration timeout) const {
  absl::MutexLock lock(&mutex_);
  AwaitView([&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return is_awaited(view_) || leaving_; },
            timeout);
}

Status MembershipKeeper::eviction() const {
  absl::MutexLock lock(&mutex_);
  return eviction_;
}

std::shared_ptr<gossip::Gossip> MembershipKeeper::gossip() const {
  absl::MutexLock lock(&mutex_);
  return gossip_;
}

std::vector<ClusterMember> MembershipKeeper::Members() const {
  std::vector<ClusterMember> members;
  for (const cluster::MemberInfo& member : ActiveMembers()) {
    members.push_back({member.node_id, member.address.address, member.kinds});
  }
  return members;
}

std::vector<cluster::MemberInfo> MembershipKeeper::ActiveMembers() const {
  absl::MutexLock lock(&mutex_);
  return members_;
}

uint64_t MembershipKeeper::departures() const {
  absl::MutexLock lock(&mutex_);
  return departures_;
}

admin::Membership MembershipKeeper::Describe() const {
  const cluster::NodeOptions& node = options_.node.cluster;
  absl::MutexLock lock(&mutex_);
  admin::Membership membership{.has_joined = first_joined_at_ != kNever, .view = view_};
  membership.has_enough_members =
      std::cmp_greater_equal(most_members_, node.min_members) ||
      SystemClock().Now() >= TimeAfter(first_joined_at_, node.min_members_timeout);
  if (cluster_ != nullptr) membership.health = cluster_->health();
  if (datacenter_ == nullptr) return membership;
  membership.datacenters = datacenter_->Datacenters();
  membership.homes = datacenter_->Homes();
  return membership;
}

void MembershipKeeper::WithDatacenter(const std::function<void(datacenter::Node&)>& use) const {
  absl::MutexLock lock(&mutex_);
  if (datacenter_ != nullptr) use(*datacenter_);
}

void MembershipKeeper::AwaitView(const std::function<bool()>& done, Duration timeout) const {
  const Time deadline = TimeAfter(SystemClock().Now(), timeout);
  cluster::WakeEvent changed;
  waiting_.push_back(&changed);
  while (!done() && SystemClock().Now() < deadline) {
    mutex_.Unlock();
    changed.Wait(std::min(deadline - SystemClock().Now(), kSleepMax));
    mutex_.Lock();
  }
  std::erase(waiting_, &changed);
}

void MembershipKeeper::AwaitOtherLeaves(Time deadline) const {
  absl::MutexLock lock(&mutex_);
  AwaitView([this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return members_.empty(); },
            std::min(kTimeToAnnounce, deadline - SystemClock().Now()));
  AwaitView([this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return !others_leave_; },
            deadline - SystemClock().Now());
}

Status MembershipKeeper::WaitForMembers(size_t count, Duration timeout) const {
  absl::MutexLock lock(&mutex_);
  AwaitView(
      [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return members_.size() >= count || leaving_; },
      timeout);
  if (members_.size() >= count) return absl::OkStatus();
  if (leaving_) {
    return absl::UnavailableError("wait for " + std::to_string(count) +
                                  " members: this node leaves its cluster, or has left");
  }
  std::string there;
  for (const cluster::MemberInfo& member : members_) there += " " + member.node_id;
  return absl::DeadlineExceededError("wait for " + std::to_string(count) +
                                     " members: timed out; active members:" + there);
}

}  // namespace quern::internal
