// Connects the home protocol to the network and the System of its node. Executor only.

#ifndef QUERN_DATACENTER_SRC_NODE_NODE_PORT_H_
#define QUERN_DATACENTER_SRC_NODE_NODE_PORT_H_

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "home/home_context.h"
#include "quern/cluster/internal/fitness_report.h"
#include "quern/cluster/node_extension.h"
#include "quern/runtime/internal/schedule_homes.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/system.h"
#include "quern/support/scoped_executor.h"

namespace quern::datacenter {

class NodePort final : public HomePort {
 public:
  // The references must outlive this object.
  NodePort(System& system, remoting::Network& network, const Registry& registry,
           const MessageTable& messages, support::ScopedExecutor& executor)
      : system_(system),
        network_(network),
        registry_(registry),
        messages_(messages),
        executor_(executor) {}

  // Lets the cluster's node follow the homes of this datacenter. Call it before any is known.
  void ReportHomes(HomeContext& context, cluster::NodeInterior& node) {
    node_ = &node;
    cluster::HomeObserver& observer = node.home_observer();
    context.table.Observe(
        [&context, &node, &observer](const HomeInfo* before, const HomeInfo& now) {
          const bool is_new = before == nullptr || before->term != now.term;
          if (is_new && before != nullptr) {
            observer.OnHomeGone(before->term);
            node.ForgetTerm(before->term, before->holder == context.datacenter);
          }
          if (now.holder != context.datacenter) return;
          if (is_new) {
            context.options.store_region.empty()
                ? observer.OnHomeArrived(now.name, now.term, context.global)
                : observer.OnRegionalHomeArrived(now.name, now.term);
          }
          if (now.moving) observer.OnHomeMoving(now.term);
        });
  }

  void Send(const remoting::PeerAddress& member, remoting::SystemBody body) override {
    IsSelf(member) ? DeliverHere(std::move(body), nullptr)
                   : network_.SendSystem(member, std::move(body));
  }

  void Call(const remoting::PeerAddress& member, remoting::SystemBody body, Duration timeout,
            CallDone done) override {
    auto posted = executor_.Wrap<StatusOr<remoting::SystemBody>>(std::move(done));
    if (IsSelf(member)) return DeliverHere(std::move(body), std::move(posted));
    network_.CallSystem(member, std::move(body), timeout, std::move(posted));
  }

  void SetServingUntil(uint64_t term, Time until) override {
    quern::internal::SetHomeServingUntil(system_, term, until);
    if (node_ != nullptr) node_->home_observer().OnHomeServingUntil(term, until);
  }

  size_t EndGrains(uint64_t term, const Status& why) override {
    size_t count = 0;
    for (const ActivationInfo& activation : system_.network_port().Activations()) {
      if (activation.epoch.home_term != term) continue;
      system_.network_port().Deactivate(activation.id, why);
      ++count;
    }
    return count;
  }

  size_t EndGrainsBeforeShards(uint64_t term, const Status& why, bool is_first) override {
    const auto counts = [term](const ActivationInfo& activation) {
      return activation.epoch.home_term == term &&
             activation.id.kind != quern::internal::kHomeShardKind;
    };
    size_t count = node_ == nullptr ? 0 : std::ranges::count_if(node_->Unreported(), counts);
    const Activations active_before = std::exchange(active_at_last_look_[term], {});
    active_at_last_look_.erase(term);
    for (const ActivationInfo& activation : system_.network_port().Activations()) {
      if (!counts(activation)) continue;
      ++count;
      if (activation.state != ActivationState::kActive) continue;
      if (is_first || active_before.contains({activation.id, activation.epoch})) {
        system_.network_port().Deactivate(activation.id, why);
      } else {
        active_at_last_look_[term].emplace(activation.id, activation.epoch);
      }
    }
    return count;
  }

  bool AwaitsTells(uint64_t term) const override {
    return node_ != nullptr &&
           std::ranges::any_of(node_->Unreported(), [term](const ActivationInfo& activation) {
             return activation.epoch.home_term == term;
           });
  }

  void CancelGrains(uint64_t term) override {
    bool warned = false;
    for (const ActivationInfo& activation : system_.network_port().Activations()) {
      if (activation.epoch.home_term != term) continue;
      if (activation.id.kind == quern::internal::kHomeShardKind) continue;
      quern::internal::CancelGrain(system_, activation.id);
      if (std::exchange(warned, true)) continue;
      system_.logger().Log(
          LogLevel::kWarn,
          "grains do not end: the move of their home cancels the asks and sleeps of their handlers",
          {{"first", activation.id.ToString()}});
    }
  }

  bool HasNodeLease() const override { return node_->HasLease(); }

  cluster::internal::Fitness NodeFitness() const override { return fitness_.Get(); }

  std::vector<DatacenterInfo> Datacenters() const override { return registry_.All(); }

 private:
  using Activations = std::set<std::pair<GrainId, Epoch>>;

  bool IsSelf(const remoting::PeerAddress& member) const {
    return member.process_id == network_.identity().process_id;
  }

  void DeliverHere(remoting::SystemBody body, MessageTable::Reply reply) {
    executor_.Post([this, body = std::move(body), reply = std::move(reply)] {
      if (messages_.Dispatch(network_.identity(), body, reply) || !reply) return;
      reply(absl::UnavailableError("this node does not handle " + body.type + " yet"));
    });
  }

  System& system_;
  const cluster::internal::FitnessReport& fitness_ =
      system_.Service<cluster::internal::FitnessReport>();
  remoting::Network& network_;
  const Registry& registry_;
  const MessageTable& messages_;
  support::ScopedExecutor& executor_;
  cluster::NodeInterior* node_ = nullptr;
  std::map<uint64_t, Activations> active_at_last_look_;  // by term
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_NODE_NODE_PORT_H_
