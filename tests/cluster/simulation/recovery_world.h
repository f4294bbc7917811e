// Processes that join, recover their store and join again as ClusterNode does, in virtual time. The
// world checks that members of two incarnations of the store never serve at the same time, and that no
// incarnation serves after a higher one. A grain's epoch begins with the incarnation, so this keeps
// activations single and epochs growing across a recovery.

#ifndef QUERN_TESTS_SIMULATION_RECOVERY_WORLD_H_
#define QUERN_TESTS_SIMULATION_RECOVERY_WORLD_H_

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "quern/cluster/embedded_control_plane.h"
#include "quern/cluster/membership.h"
#include "quern/cluster/process_id.h"
#include "quern/cluster/store_recovery.h"
#include "quern/testing/virtual_time.h"

namespace quern::cluster {

class RecoveryWorld {
 public:
  // Members reach each other, but exchange only what a join needs. So each one has to learn of a loss from the store.
  class Process : public MembershipPort, public MembershipObserver {
   public:
    Process(RecoveryWorld& world, std::string name, bool recovers)
        : world_(world), name_(std::move(name)), recovers_(recovers) {
      Begin();
    }

    bool serves() const { return joined_ && world_.time.Now() < membership_->serving_until(); }
    const StoreIdentity& store() const { return store_; }
    size_t members() const { return membership_->view()->members.size(); }
    const remoting::ProcessId& id() const { return id_; }
    testing::VirtualExecutor& executor() { return *executor_; }

    LeaseTimes lease = LeaseTimes().DividedBy(10);  // from the next join on
    bool provider_alarm = false;                    // as ControlPlane::store_recreated()

    void SendToMember(const remoting::PeerAddress& to, remoting::SystemBody body) override {
      Process* const there = world_.Find(to.process_id);
      if (there == nullptr || !body.type.contains("DialBack")) return;
      remoting::NodeIdentity from;
      from.process_id = id_;
      there->executor_->Post([there, from, body] { there->membership_->OnMessage(from, body); });
    }
    void ProbeMember(const remoting::PeerAddress& member, Duration,
                     std::function<void(remoting::ProbeResult)> done) override {
      using enum remoting::ProbeResult;
      const bool lives = world_.Find(member.process_id) != nullptr;
      executor_->Post([done, lives] { done(lives ? kSameProcess : kInconclusive); });
    }
    bool ProcessIsGone(const Member&) override { return false; }
    void OnView(const ViewPtr&, bool) override {}
    void OnServingUntil(Time) override {
      if (joined_) world_.Check(name_, *this);
    }
    void OnEvicted(const Status& why) override { Left(why); }
    void OnFrozen(const Status&) override {}

   private:
    void Begin() {
      executor_->PostAfter(std::chrono::milliseconds(20), [this] {
        if (!recovers_) return Open();
        recovery_ = std::make_unique<StoreRecovery>(
            *records_, *executor_,
            StoreRecoveryOptions{.cluster = "sim",
                                 .former = former_,
                                 .on_closed = [this] { world_.closed.insert(name_); },
                                 .clock = &world_.time,
                                 .random = random_.get()});
        recovery_->Start([this](StoreIdentity store) { store.id == 0 ? Open() : Join(store); });
      });
    }

    void Open() {
      OpenStoreIncarnation(*records_, *executor_,
                           {.cluster = "sim", .clock = &world_.time, .random = random_.get()},
                           [this, &executor = *executor_](const StatusOr<StoreIdentity>& store) {
                             executor.Post([this, store] { store.ok() ? Join(*store) : Begin(); });
                           });
    }

    void Join(const StoreIdentity& store) {
      world_.Note(name_ + " joins " + ::testing::PrintToString(store));
      store_ = store;
      provider_alarm = false;
      MembershipOptions options;
      options.cluster_id = "sim";
      options.store = store;
      options.self.node_id = name_;
      options.self.process_id = id_ = NewProcessId(*random_);
      options.self.address = "127.0.0.1:1";
      options.lease = lease;
      options.lease.outage_max = {};  // peer_lease_test.cc covers a recovery with the peer lease
      options.record_timeout = std::chrono::milliseconds(200);
      options.ends_with_store = recovers_;
      options.store_lost_writes = [this] { return provider_alarm; };
      membership_ = std::make_unique<Membership>(options, *records_, *leases_, *executor_,
                                                 world_.time, *random_, NullLogger(), this, this);
      membership_->Join(std::chrono::seconds(10), [this](const Status& status) {
        if (!status.ok()) return Left(status);
        joined_ = true;
        world_.Check(name_, *this);
      });
    }

    void Left(const Status& why) {
      world_.Note(name_ + " is out: " + why.ToString());
      joined_ = false;
      former_ = membership_->former_store();
      Begin();
    }

    RecoveryWorld& world_;
    const std::string name_;
    const bool recovers_;
    const std::unique_ptr<Random> random_ = SeededRandom(world_.random->Next());
    const std::unique_ptr<testing::VirtualExecutor> executor_ = world_.time.NewExecutor();
    const std::unique_ptr<ControlPlane> records_ = world_.store.Connect(name_, *executor_);
    const std::unique_ptr<ControlPlane> leases_ =
        world_.store.Connect(name_ + ".lease", *executor_);
    std::unique_ptr<StoreRecovery> recovery_;
    std::unique_ptr<Membership> membership_;
    remoting::ProcessId id_ = {};
    StoreIdentity store_;
    FormerStore former_;
    bool joined_ = false;
  };

  explicit RecoveryWorld(uint64_t seed) : random(SeededRandom(seed)) {}

  // Starts a process, in place of the one of that name. One that does not recover acts like a node of
  // an older version.
  Process& Boot(const std::string& name, bool recovers = true) {
    Note(name + " boots");
    processes.erase(name);
    return *(processes[name] = std::make_unique<Process>(*this, name, recovers));
  }

  Process* Find(const remoting::ProcessId& id) {
    for (const auto& [name, process] : processes) {
      if (process != nullptr && process->id() == id) return process.get();
    }
    return nullptr;
  }

  // Runs until all processes serve in one view of an incarnation from `number` on. Returns that
  // incarnation, or 0 after a minute.
  uint64_t Settle(uint64_t number = 1) {
    const auto settled = [&] {
      return std::ranges::all_of(processes, [&](const auto& entry) {
        const Process& process = *entry.second;
        return process.serves() && process.store() == newest_ && newest_.number >= number &&
               process.members() == processes.size();
      });
    };
    return time.RunUntil(settled, std::chrono::minutes(1)) ? newest_.number : 0;
  }

  void Note(const std::string& event) {
    if (!violation.empty()) return;
    const auto now = time.Now().time_since_epoch() / std::chrono::milliseconds(1);
    events += std::to_string(now) + " ms: " + event + "\n";
  }

  testing::VirtualTime time;
  const std::unique_ptr<Random> random;
  const std::unique_ptr<testing::VirtualExecutor> store_executor = time.NewExecutor();
  EmbeddedStore store{*store_executor,
                      random->Fork("store"),
                      {.latency_min = std::chrono::microseconds(200),
                       .latency_max = std::chrono::milliseconds(3),
                       .late_by = std::chrono::seconds(1)}};
  std::set<std::string> closed;  // the processes that have seen the record of a recovery
  std::string events;            // until the first violation
  std::string violation;         // the first one
  std::map<std::string, std::unique_ptr<Process>> processes;

 private:
  void Check(const std::string& name, const Process& process) {
    if (!process.serves() || !violation.empty()) return;
    for (const auto& [other_name, other] : processes) {
      if (other->serves() && other->store() != process.store()) {
        violation = name + " serves while " + other_name + " serves in another incarnation";
      }
    }
    if (process.store().number > newest_.number) newest_ = process.store();
    if (process.store() != newest_) violation = name + " serves in an incarnation that is over";
  }

  StoreIdentity newest_;
};

}  // namespace quern::cluster

#endif  // QUERN_TESTS_SIMULATION_RECOVERY_WORLD_H_
