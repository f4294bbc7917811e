// A cluster of gossip members in virtual time, for tests and measurements of membership and
// broadcast. Member i has the name "m<i>" and, unless it is given another one, the address "h<i>".
//
// Single-threaded, like VirtualTime.

#ifndef QUERN_TESTING_SIM_MEMBERS_H_
#define QUERN_TESTING_SIM_MEMBERS_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broadcast/broadcaster.h"
#include "quern/testing/sim_carrier.h"
#include "swim/membership.h"

namespace quern::testing {

// One process. Its parts are null once it has been killed.
struct SimMember final : gossip::Membership::Observer {
  void OnMemberChange(gossip::MemberChange change, const gossip::Member& member) override {
    if (on_change) on_change(change, member);
  }
  void OnExpelled(const Status& why) override { expelled = why; }

  bool running() const { return membership != nullptr; }
  gossip::Membership* operator->() const { return membership.get(); }

  size_t index = 0;
  gossip::MemberId id;
  std::string address;
  std::function<void(gossip::MemberChange, const gossip::Member&)> on_change;
  gossip::Broadcaster::Deliver on_broadcast;
  Status expelled;

  std::unique_ptr<VirtualExecutor> executor;
  std::unique_ptr<Random> random;
  std::unique_ptr<gossip::HybridClock> stamps;
  std::unique_ptr<SimCarrier> carrier;
  std::unique_ptr<gossip::Membership> membership;
  std::unique_ptr<gossip::Broadcaster> broadcaster;
};

struct SimMemberOptions {
  gossip::MembershipOptions membership{};  // its timing is replaced by that of the cluster
  gossip::MemberId id{};                   // empty: a random one
  std::string address{};
  std::string advertised{};
  Logger* logger = &NullLogger();
};

class SimMembers {
 public:
  explicit SimMembers(uint64_t seed, const gossip::Timing& timing = {})
      : fabric_(time_, seed), random_(SeededRandom(seed)->Fork("members")), timing_(timing) {}

  VirtualTime& time() { return time_; }
  SimFabric& fabric() { return fabric_; }
  Random& random() { return *random_; }
  SimMember& operator[](size_t index) { return *members_[index]; }
  const std::vector<SimMember*>& running() const { return running_; }

  // Is called for each member that starts from now on.
  void OnStart(std::function<void(SimMember&)> hook) { on_start_ = std::move(hook); }

  // Starts a member, which is alone. The options must be valid.
  SimMember& Start(SimMemberOptions options = {});

  // Makes a member join, and runs until it has the result.
  Status Join(SimMember& member, const std::string& address, bool reconnect = false);

  // Makes a member join in the background, and retry with backoff as discovery does.
  void KeepJoining(SimMember& member, const std::string& address, Duration pause = {});

  // Starts `count` members that join the first running one, and runs until all views agree. Returns
  // false if that takes more than a minute.
  bool Grow(size_t count);

  void KillProcess(SimMember& member);
  void KillHost(SimMember& member);

  // Returns true if all running members have one view, in which exactly they are live.
  bool Converged() const;

  // Runs until `done`, which is checked every 10 ms. Returns how long that took, or nothing if it
  // takes longer than `limit`.
  std::optional<Duration> Await(const std::function<bool()>& done, Duration limit);
  std::optional<Duration> AwaitConvergence(Duration limit) {
    return Await([this] { return Converged(); }, limit);
  }

  // Changes the timing of all members, and of later ones.
  void SetTiming(const gossip::Timing& timing);

 private:
  VirtualTime time_;
  SimFabric fabric_;
  const std::unique_ptr<Random> random_;
  gossip::Timing timing_;
  std::function<void(SimMember&)> on_start_;
  std::vector<std::unique_ptr<SimMember>> members_;
  std::vector<SimMember*> running_;
};

}  // namespace quern::testing

#endif  // QUERN_TESTING_SIM_MEMBERS_H_
