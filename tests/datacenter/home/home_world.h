// Datacenters that run only the home protocol, in virtual time. The test sets their views and the
// registry. A node's grains are a number per term.

#ifndef QUERN_TESTS_DATACENTER_HOME_HOME_WORLD_H_
#define QUERN_TESTS_DATACENTER_HOME_HOME_WORLD_H_

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <absl/synchronization/mutex.h>
#include <gtest/gtest.h>

#include "home/home_protocol.h"
#include "quern/cluster/embedded_control_plane.h"
#include "quern/cluster/embedded_store.h"
#include "quern/cluster/scoped_control_plane.h"
#include "quern/support/scoped_executor.h"
#include "quern/testing/virtual_time.h"

namespace quern::datacenter {

class HomeWorld;

// A connection to the global control plane that can report a loss, or a check for one.
struct TroubledPlane final : cluster::ScopedControlPlane,
                             cluster::internal::Interruptions::Observer {
  using ScopedControlPlane::ScopedControlPlane;
  bool store_recreated() const override { return has_lost_writes; }
  void OnInterruption() override {}
  bool IsChecking() const override { return is_being_checked; }

  bool has_lost_writes = false;
  bool is_being_checked = false;
};

class HomeNode final : public HomePort {
 public:
  HomeNode(HomeWorld& world, const std::string& datacenter, uint8_t number, HomeOptions options,
           const cluster::LeaseTimes& lease);
  ~HomeNode() { stoppable_->Stop(); }

  void Send(const remoting::PeerAddress& member, remoting::SystemBody body) override {
    Call(member, std::move(body), Duration::max(), [](const auto&) {});
  }
  void Call(const remoting::PeerAddress& member, remoting::SystemBody body, Duration,
            CallDone done) override;
  void SetServingUntil(uint64_t term, Time until) override;
  size_t EndGrains(uint64_t term, const Status&) override {
    return grains_hang ? grains[term] : std::exchange(grains[term], 0);
  }
  std::vector<DatacenterInfo> Datacenters() const override;
  cluster::internal::Fitness NodeFitness() const override { return fitness; }

  void SetPaused(bool paused) { paused ? executor_->Freeze() : executor_->Thaw(); }
  HomeProtocol& protocol() { return *protocol_; }
  TroubledPlane& plane() { return *plane_; }
  const std::string& name() const { return identity_.node_id; }
  remoting::PeerAddress address() const { return {name(), identity_.process_id}; }

  std::map<uint64_t, Time> serving_until;
  std::map<uint64_t, size_t> grains;
  cluster::internal::Fitness fitness;
  bool grains_hang = false;
  bool cut_from_members = false;
  Duration reply_delay = Duration::zero();

 private:
  HomeWorld& world_;
  remoting::NodeIdentity identity_;
  std::unique_ptr<testing::VirtualExecutor> executor_;
  std::shared_ptr<support::ScopedExecutor> stoppable_;
  std::unique_ptr<cluster::EmbeddedControlPlane> connection_;
  std::shared_ptr<TroubledPlane> plane_;
  cluster::internal::Interruptions interruptions_;
  MessageTable messages_;
  std::optional<HomeProtocol> protocol_;
};

class HomeWorld {
 public:
  // One cluster. Two of them may claim the same name.
  struct Site {
    std::string name;
    cluster::ViewInfo view{};
    std::vector<HomeNode*> members{};
  };

  HomeWorld() {
    // Debian's Abseil checks the order of locks, which one thread does not need.
    absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  }

  Site& Add(const std::string& name, int nodes = 1, const HomeOptions& options = {},
            const cluster::LeaseTimes& lease = {}) {
    Site& site = *sites_.emplace_back(std::make_unique<Site>(Site{name}));
    site.view.store_id = sites_.size();
    registry[name] = {.id = name,
                      .region = {},
                      .zone = {},
                      .state = DatacenterState::kActive,
                      .gateways = {},
                      .kinds = {}};
    for (int i = 0; i < nodes; ++i) Join(site, options, lease);
    return site;
  }

  HomeNode& Join(Site& site, const HomeOptions& options = {},
                 const cluster::LeaseTimes& lease = {}) {
    const auto number = static_cast<uint8_t>(nodes_.size() + 1);
    HomeNode& node =
        *nodes_.emplace_back(std::make_unique<HomeNode>(*this, site.name, number, options, lease));
    site.members.push_back(&node);
    Publish(site);
    return node;
  }

  void Evict(Site& site, HomeNode& node) {
    std::erase(site.members, &node);
    Publish(site);
  }

  // Lets a node leave in order: it has ended its grains, and sees the view that removes it.
  void Leave(Site& site, HomeNode& node) {
    node.protocol().member().EndLeases();
    Evict(site, node);
    node.protocol().OnView(site.view);
  }

  void CutOff(const Site& site, bool on) {
    for (const HomeNode* node : site.members) store.CutOff(node->name(), on);
  }

  void SetDrained(const std::string& name, bool drained, std::string to = "") {
    registry[name].drained = drained;
    registry[name].drain_to = std::move(to);
  }

  // Returns the datacenters in which a node may serve a home now, as "west" or "east west".
  std::string Servers(const std::string& home) const {
    std::string names;
    for (const auto& [name, term] : Tenures(home)) names += (names.empty() ? "" : " ") + name;
    return names;
  }

  // Runs until exactly `servers` serve the home. The test fails if two tenures ever overlap.
  bool RunUntilServed(const std::string& home, const std::string& servers, Duration limit) {
    return time.RunUntil([&] { return CheckExclusive() && Servers(home) == servers; }, limit);
  }
  void RunFor(Duration duration) {
    time.RunUntil([&] { return !CheckExclusive(); }, duration);
  }

  HomeNode& NodeAt(const remoting::PeerAddress& address) {
    return *nodes_[address.process_id[0] - 1];
  }

  testing::VirtualTime time;
  std::unique_ptr<testing::VirtualExecutor> server = time.NewExecutor();
  cluster::EmbeddedStore store{
      *server,
      SeededRandom(1),
      {.latency_min = std::chrono::milliseconds(30), .latency_max = std::chrono::milliseconds(50)}};
  std::map<std::string, DatacenterInfo> registry;
  bool is_checked = false;  // no lease has been set since the tenures were found exclusive

 private:
  static void Publish(Site& site) {
    ++site.view.version;
    site.view.members.clear();
    for (const HomeNode* node : site.members) {
      site.view.members.push_back({.node_id = node->name(),
                                   .address = node->address(),
                                   .active = true,
                                   .kinds = {},
                                   .knows_homes = true});
    }
    for (HomeNode* node : site.members) node->protocol().OnView(site.view);
  }

  std::set<std::pair<std::string, uint64_t>> Tenures(const std::string& home) const {
    std::set<std::pair<std::string, uint64_t>> tenures;
    for (const auto& site : sites_) {
      for (const HomeNode* node : site->members) {
        for (const auto& [term, until] : node->serving_until) {
          const bool is_of_home = term == TermOf(home, term / 1'000'000'000);
          if (time.Now() < until && is_of_home) tenures.emplace(site->name, term);
        }
      }
    }
    return tenures;
  }

  // Time only ends tenures, so only a new lease can make two overlap.
  bool CheckExclusive() {
    if (is_checked) return true;
    return is_checked = std::ranges::all_of(registry, [this](const auto& entry) {
             const bool exclusive = Tenures(entry.first).size() <= 1;
             EXPECT_TRUE(exclusive) << entry.first << " is served by " << Servers(entry.first);
             return exclusive;
           });
  }

  std::vector<std::unique_ptr<Site>> sites_;
  std::vector<std::unique_ptr<HomeNode>> nodes_;
};

inline HomeNode::HomeNode(HomeWorld& world, const std::string& datacenter, uint8_t number,
                          HomeOptions options, const cluster::LeaseTimes& lease)
    : world_(world),
      executor_(world.time.NewExecutor()),
      stoppable_(std::make_shared<support::ScopedExecutor>(*executor_)),
      messages_(datacenter) {
  identity_.datacenter = datacenter;
  identity_.node_id = datacenter + "-" + std::to_string(number);
  identity_.process_id = {number};
  connection_ = world.store.Connect(name(), *executor_);
  plane_ = std::make_shared<TroubledPlane>(*connection_);
  interruptions_.Observe(plane_);
  protocol_.emplace(HomeContext{.cluster = "bank",
                                .datacenter = datacenter,
                                .self = identity_.process_id,
                                .options = std::move(options),
                                .lease = lease,
                                .global = *plane_,
                                .executor = stoppable_,
                                .messages = messages_,
                                .port = *this,
                                .clock = world.time,
                                .logger = NullLogger(),
                                .interruptions = &interruptions_});
}

inline void HomeNode::Call(const remoting::PeerAddress& member, remoting::SystemBody body, Duration,
                           CallDone done) {
  HomeNode& peer = world_.NodeAt(member);
  if (&peer != this && (cut_from_members || peer.cut_from_members)) return;
  const MessageTable::Reply reply = [this, done = std::move(done)](const auto& answer) {
    stoppable_->PostAfter(reply_delay, [done, answer] { done(answer); });
  };
  peer.stoppable_->PostAfter(std::chrono::milliseconds(1),
                             [this, &peer, body = std::move(body), reply] {
                               peer.messages_.Dispatch(identity_, body, reply);
                             });
}

inline void HomeNode::SetServingUntil(uint64_t term, Time until) {
  serving_until[term] = until;
  world_.is_checked = false;
}

inline std::vector<DatacenterInfo> HomeNode::Datacenters() const {
  std::vector<DatacenterInfo> all;
  for (const auto& [name, info] : world_.registry) all.push_back(info);
  return all;
}

}  // namespace quern::datacenter

#endif  // QUERN_TESTS_DATACENTER_HOME_HOME_WORLD_H_
