// Connects a cluster::Node to the datacenter layer. The cluster's node has to start first, so this
// object exists before the parts that it leads to. Until they do, it places and locates no grain.
// Executor only, except KnownTerm().

#ifndef QUERN_DATACENTER_SRC_NODE_EXTENSION_H_
#define QUERN_DATACENTER_SRC_NODE_EXTENSION_H_

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/message_table.h"
#include "home/home_table.h"
#include "quern/cluster/node_extension.h"
#include "quern/datacenter/global_plane_health.h"
#include "router/datacenter_ranking.h"
#include "router/grain_inspector.h"
#include "router/home_locator.h"

namespace quern::datacenter {

class Extension final : public cluster::NodeExtension {
 public:
  Extension(std::string datacenter, cluster::ControlPlane& global)
      : datacenter_(std::move(datacenter)), global_(global), messages_(datacenter_) {}

  cluster::NodeInterior& node() { return *node_; }
  MessageTable& messages() { return messages_; }

  // Supplies the parts that look into other datacenters. Call it before Open().
  void Connect(GrainInspector& inspector, Gateways& gateways, const Registry& registry,
               const GlobalPlaneHealth& health) {
    health_ = &health;
    inspector_ = &inspector;
    gateways_ = &gateways;
    registry_ = &registry;
  }

  // Begins the work, with the requests that have waited.
  void Open(const HomeFinder& finder, HomeLocator& locator, const HomeTable& homes) {
    homes_ = &homes;
    finder_ = &finder;
    locator_ = &locator;
    is_open_ = true;
    for (const auto& request : std::exchange(waiting_, {})) request();
  }

  // Ends the work, before the parts are destroyed.
  void Close() {
    closed_ = true;
    is_open_ = false;
  }

  // NodeExtension
  void Attach(cluster::NodeInterior& node) override { node_ = &node; }
  cluster::ControlPlane& global_plane() override { return global_; }
  bool LacksGlobalPlane() override {
    return closed_ || health_ == nullptr || health_->state() == GlobalPlaneHealth::State::kAway ||
           health_->homes() == GlobalPlaneHealth::Homes::kUnknown;
  }
  void Locate(const GrainId& id, const Epoch& stale, Time deadline,
              std::function<void(StatusOr<cluster::Location>)> done) override {
    if (closed_)
      return done(absl::UnavailableError("locate " + id.ToString() + ": this node stops"));
    if (locator_ != nullptr) return locator_->Locate(id, stale, deadline, std::move(done));
    waiting_.emplace_back([=, this] { Locate(id, stale, deadline, done); });
  }
  void LocateForLastHandler(const GrainId& id, const Epoch& stale, Time deadline,
                            std::function<void(StatusOr<cluster::Location>)> done) override {
    if (closed_ || locator_ == nullptr) return Locate(id, stale, deadline, std::move(done));
    locator_->LocateForLastHandler(id, stale, deadline, std::move(done));
  }
  bool NeedsTerm(const GrainId& id) override {
    return closed_ || finder_ == nullptr || finder_->IsGlobal(id);
  }
  void FindTerm(const GrainId& id, std::function<void(StatusOr<uint64_t>)> done) override {
    if (closed_) return;  // the directory is destroyed next, and answers its callers
    if (locator_ != nullptr) return locator_->FindTerm(id, std::move(done));
    waiting_.emplace_back([=, this] { NeedsTerm(id) ? FindTerm(id, done) : done(uint64_t{0}); });
  }
  std::optional<uint64_t> KnownTerm(const GrainId& id) override {
    return is_open_ ? finder_->KnownTerm(id) : std::nullopt;
  }
  bool IsSuperseded(uint64_t term) override {
    return !closed_ && homes_ != nullptr && homes_->IsSuperseded(term);
  }
  bool HasMoved(uint64_t term) override { return GenerationOf(term) > 1; }
  uint64_t BaseTermOf(uint64_t term) override { return datacenter::BaseTermOf(term); }
  std::optional<std::vector<FormerHolder>> FormerHoldersOf(uint64_t term) override {
    return is_open_ ? std::optional(locator_->FormerHoldersOf(term)) : std::nullopt;
  }
  std::optional<std::vector<uint64_t>> FirstSeenTerms() override {
    return is_open_ ? locator_->FirstSeenTerms() : std::nullopt;
  }
  bool IsFormerHolderUnreachable(uint64_t term) override {
    return is_open_ && locator_->IsFormerHolderUnreachable(term);
  }
  void Inspect(const GrainId& id, Time deadline,
               std::function<void(StatusOr<cluster::Location>)> done) override {
    WhenOpen(done, [=, this] { inspector_->Inspect(id, deadline, done); });
  }
  void Explain(const GrainId& id, Time deadline,
               std::function<void(StatusOr<Explanation>)> done) override {
    WhenOpen(done, [=, this] { inspector_->Explain(id, deadline, done); });
  }
  void CheckName(const GrainId& id, Time deadline, std::function<void(Status)> done) override {
    WhenOpen(done, [=, this] { inspector_->CheckName(id, deadline, done); });
  }
  std::vector<std::string> LivingDatacenters() override {
    std::vector<std::string> living;
    if (closed_ || registry_ == nullptr) return living;
    for (const DatacenterInfo& info : registry_->All()) {
      if (info.id == datacenter_ || info.stale || info.state == DatacenterState::kInactive)
        continue;
      living.push_back(info.id);
    }
    return living;
  }
  bool IsInactive(const std::string& datacenter) override {
    if (closed_ || registry_ == nullptr) return false;
    return std::ranges::any_of(registry_->All(), [&](const DatacenterInfo& info) {
      return info.id == datacenter && info.state == DatacenterState::kInactive;
    });
  }
  StatusOr<SpawnPlace> PlaceSpawn(const ActorSpawn& spawn, bool hosted_here) override {
    if (closed_ || locator_ == nullptr) {
      return absl::UnavailableError("this node is starting or stopping");
    }
    if (!spawn.choice.has_value()) {
      const bool is_own = spawn.datacenter == datacenter_;
      if (Status usable = registry_->Check(spawn.datacenter); !is_own && !usable.ok())
        return usable;
      return SpawnPlace{spawn.datacenter, "its spawn named this datacenter"};
    }
    const StatusOr<std::vector<RankedDatacenter>> ranked = RankDatacenters(
        {.choice = *spawn.choice,
         .kind = spawn.kind,
         .own = datacenter_,
         .hosted_here = hosted_here,
         .score = [](const DatacenterInfo& info) { return static_cast<double>(info.load); }},
        registry_->All());
    if (!ranked.ok()) return ranked.status();
    return SpawnPlace{ranked->front().id, ranked->front().why};
  }
  void CallDatacenter(const std::string& datacenter, const remoting::SystemBody& body,
                      Time deadline, Gateways::Done done) override {
    WhenOpen(done, [=, this] {
      gateways_->Call(datacenter, body, deadline, done, Registry::Purpose::kHeldHome);
    });
  }
  bool OnMessage(const remoting::NodeIdentity& from, const remoting::SystemBody& body,
                 const MessageTable::Reply& reply) override {
    if (!closed_ && locator_ != nullptr) return messages_.Dispatch(from, body, reply);
    if (reply) reply(absl::UnavailableError("this node is starting or stopping"));
    return true;
  }

 private:
  // Runs `work` now or in Open(). Fails `done` instead if the node stops.
  template <typename Done>
  void WhenOpen(const Done& done, std::function<void()> work) {
    if (closed_) return done(absl::UnavailableError("this node stops"));
    locator_ != nullptr ? work() : waiting_.push_back(std::move(work));
  }

  const std::string datacenter_;
  cluster::ControlPlane& global_;
  MessageTable messages_;
  cluster::NodeInterior* node_ = nullptr;
  const HomeFinder* finder_ = nullptr;
  HomeLocator* locator_ = nullptr;
  const HomeTable* homes_ = nullptr;
  GrainInspector* inspector_ = nullptr;
  Gateways* gateways_ = nullptr;
  const Registry* registry_ = nullptr;
  const GlobalPlaneHealth* health_ = nullptr;
  std::vector<std::function<void()>> waiting_;
  bool closed_ = false;
  std::atomic<bool> is_open_ = false;  // publishes `finder_` and `locator_`
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_NODE_EXTENSION_H_
