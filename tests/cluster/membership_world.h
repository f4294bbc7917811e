// Processes that run only a Membership, on one embedded store, in virtual time.

#ifndef QUERN_TESTS_CLUSTER_MEMBERSHIP_WORLD_H_
#define QUERN_TESTS_CLUSTER_MEMBERSHIP_WORLD_H_

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <absl/synchronization/mutex.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/cluster/embedded_control_plane.h"
#include "quern/cluster/keys.h"
#include "quern/cluster/membership.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/testing/virtual_time.h"

namespace quern::cluster {

using ::quern::testing::VirtualExecutor;
using ::quern::testing::VirtualTime;
using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::HasSubstr;

class World;

// A control plane that counts the requests that it forwards.
class CountingPlane : public ControlPlane {
 public:
  CountingPlane(std::unique_ptr<ControlPlane> plane, uint64_t* requests)
      : plane_(std::move(plane)), requests_(*requests) {}

  void Get(Table table, std::string_view key, Duration timeout, GetCallback done) override {
    ++requests_;
    plane_->Get(table, key, timeout, std::move(done));
  }
  void Create(Table table, std::string_view key, std::string value, Duration timeout,
              CasCallback done) override {
    ++requests_;
    plane_->Create(table, key, std::move(value), timeout, std::move(done));
  }
  void Update(Table table, std::string_view key, std::string value, uint64_t expected,
              Duration timeout, CasCallback done) override {
    ++requests_;
    plane_->Update(table, key, std::move(value), expected, timeout, std::move(done));
  }
  void Delete(Table table, std::string_view key, uint64_t expected, Duration timeout,
              CasCallback done) override {
    ++requests_;
    plane_->Delete(table, key, expected, timeout, std::move(done));
  }
  void List(Table table, std::string_view prefix, Duration timeout, ListCallback done) override {
    ++requests_;
    plane_->List(table, prefix, timeout, std::move(done));
  }
  std::unique_ptr<WatchHandle> Watch(Table table, std::string_view prefix,
                                     WatchCallback on_event) override {
    watched.push_back(std::string(prefix));
    return plane_->Watch(table, prefix, std::move(on_event));
  }

  std::vector<std::string> watched;

 private:
  const std::unique_ptr<ControlPlane> plane_;
  uint64_t& requests_;
};

// A process that runs only a Membership.
class Process : public MembershipPort, public MembershipObserver {
 public:
  Process(World& world, const std::string& name, uint8_t number);

  void SendToMember(const remoting::PeerAddress& to, remoting::SystemBody body) override;
  void ProbeMember(const remoting::PeerAddress& member, Duration timeout,
                   std::function<void(remoting::ProbeResult)> done) override;
  bool ProcessIsGone(const Member& member) override { return gone.contains(member.node_id); }
  void SetSession(const remoting::PeerAddress& member, bool keep) override {
    sessions[member.process_id[0]] = keep;
  }

  void OnView(const ViewPtr& view, bool continuous) override {
    views.push_back(std::to_string(view->version) + (continuous ? "+" : ""));
  }
  void OnServingUntil(Time until) override { serving_until = until; }
  void OnEvicted(const Status& why) override { evicted = why; }
  void OnFrozen(const Status& why) override { frozen = why; }

  remoting::NodeIdentity Identity() const {
    remoting::NodeIdentity identity;
    identity.node_id = self.node_id;
    identity.process_id = self.process_id;
    return identity;
  }

  World& world;
  Member self;
  std::unique_ptr<VirtualExecutor> executor;
  std::unique_ptr<CountingPlane> records;
  std::unique_ptr<CountingPlane> leases;
  std::unique_ptr<Random> random;
  std::unique_ptr<Membership> membership;
  std::optional<Status> joined;
  std::vector<std::string> views;
  Time serving_until = Time::min();
  Status evicted;
  Status frozen;
  std::optional<remoting::ProbeResult> probe;  // without it, each living process answers
  Duration probe_takes = Duration::zero();
  std::set<std::string> gone;
  std::map<int, bool> sessions;  // by the number of the process: it is kept
};

class World {
 public:
  World() : store(*store_executor, SeededRandom(3)) {
    // Debian's Abseil checks the order of locks, which one thread does not need.
    absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  }

  // Creates a process and starts its join.
  Process& Join(const std::string& name, Duration timeout = seconds(10)) {
    Process& process = New(name);
    process.membership->Join(timeout, [&process](Status status) { process.joined = status; });
    return process;
  }

  Process& New(const std::string& name) {
    processes.push_back(std::make_unique<Process>(*this, name, ++last_number));
    return *processes.back();
  }

  Process& Joined(const std::string& name) {
    Process& process = Join(name);
    EXPECT_TRUE(time.RunUntil([&] { return process.joined.has_value(); }, seconds(5)));
    EXPECT_EQ(*process.joined, absl::OkStatus());
    return process;
  }

  // Destroys a process without leaving the cluster, as a crash does.
  void Kill(Process& process) {
    std::erase_if(processes, [&](const auto& p) { return p.get() == &process; });
  }

  // Destroys a process like Kill(). The others notice that their sessions time out.
  void KillNoticed(const std::string& name) {
    Process* const dead = FindNode(name);
    const remoting::NodeIdentity identity = dead->Identity();
    Kill(*dead);
    for (const auto& process : processes) {
      process->membership->OnSessionDown({identity, remoting::StreamEnd::kTimeout, {}});
    }
  }

  Process* FindNode(const std::string& name) {
    for (const auto& p : processes) {
      if (p->self.node_id == name) return p.get();
    }
    return nullptr;
  }

  // Starts `count` members and waits until all have the same view. Returns false on a timeout.
  bool Start(int count) {
    const auto started = [&] {
      return std::ranges::all_of(processes, [&](const auto& p) {
        return p->joined == absl::OkStatus() &&
               p->membership->view()->version == 2 * processes.size();
      });
    };
    for (int i = 0; i < count; ++i) {
      Join("n" + std::to_string(i), seconds(60));
      const bool several = i % 4 == 3 || i + 1 == count;  // more would mostly wait for each other
      if (several && !time.RunUntil(started, seconds(60))) return false;
    }
    return true;
  }

  // Deletes the lease record of a process, as a store does after a long time without renewals.
  void Forget(const remoting::ProcessId& process) {
    const std::string key = LeaseKeyOf(process);
    const uint64_t revision = Read<v1::Lease>(Table::kLease, key).second;
    const auto plane = store.Connect("test", *store_executor);
    std::optional<CasOutcome> outcome;
    plane->Delete(Table::kLease, key, revision, seconds(1),
                  [&](const CasResult& result) { outcome = result.outcome; });
    time.RunUntil([&] { return outcome.has_value(); }, seconds(2));
    EXPECT_EQ(outcome, CasOutcome::kApplied);
  }

  // Disconnects all processes from the store, or reconnects them.
  void CutAllOff(bool on) {
    for (const auto& process : processes) {
      store.CutOff(process->self.node_id, on);
      store.CutOff(process->self.node_id + ".lease", on);
    }
  }

  Process* Find(const remoting::ProcessId& process) {
    for (const auto& p : processes) {
      if (p->self.process_id == process) return p.get();
    }
    return nullptr;
  }

  template <typename M>
  std::pair<M, uint64_t> Read(Table table, const std::string& key) {
    const auto plane = store.Connect("test", *store_executor);
    std::optional<StatusOr<Record>> read;
    plane->Get(table, key, seconds(1), [&](StatusOr<Record> r) { read = std::move(r); });
    time.RunUntil([&] { return read.has_value(); }, seconds(2));
    M message;
    EXPECT_TRUE(read.has_value() && read->ok() && message.ParseFromString((*read)->value)) << key;
    return {message, read->ok() ? (*read)->revision : 0};
  }

  void Overwrite(Table table, const std::string& key, const std::string& value, uint64_t revision) {
    const auto plane = store.Connect("test", *store_executor);
    std::optional<CasOutcome> outcome;
    const auto done = [&](const CasResult& result) { outcome = result.outcome; };
    if (revision == 0) {
      plane->Create(table, key, value, seconds(1), done);
    } else {
      plane->Update(table, key, value, revision, seconds(1), done);
    }
    time.RunUntil([&] { return outcome.has_value(); }, seconds(2));
    EXPECT_EQ(outcome, CasOutcome::kApplied);
  }

  std::string LeaseKeyOf(const remoting::ProcessId& process) const {
    std::string hex;
    for (const uint8_t byte : process) {
      hex += "0123456789abcdef"[byte >> 4];
      hex += "0123456789abcdef"[byte & 15];
    }
    return keys.Key("lease", hex);
  }

  v1::Lease LeaseOf(const Process& process) {
    return Read<v1::Lease>(Table::kLease, LeaseKeyOf(process.self.process_id)).first;
  }

  VirtualTime time;
  std::unique_ptr<VirtualExecutor> store_executor = time.NewExecutor();
  EmbeddedStore store;
  KeySpace keys{"test", 7};
  LeaseTimes lease;  // for processes created from now on
  Logger* logger = &NullLogger();
  uint64_t requests = 0;
  bool exit_provable = true;
  bool proof_of_exit = true;
  bool trust_connection_resets = false;
  bool gossips = true;
  uint32_t protocol_min = 0;
  uint32_t protocol_max = 0;
  uint32_t partition_count = kPartitionCount;
  // For processes created from now on. If there is a machine, its host is part of their addresses.
  std::string machine;
  std::string host = "127.0.0.1";
  std::string network;
  bool beyond_loopback = true;
  std::vector<std::unique_ptr<Process>> processes;
  uint8_t last_number = 0;
  bool deaf = false;  // messages between members are lost, except those that a join needs
};

inline Process::Process(World& world_in, const std::string& name, uint8_t number)
    : world(world_in) {
  self.node_id = name;
  self.process_id[0] = number;
  self.address = self.bound_address = name + ":1";
  if (!world.machine.empty()) self.address = world.host + ":" + std::to_string(number);
  self.boot_id = world.machine;
  self.network_id = world.network;
  self.exit_provable = world.exit_provable;
  self.gossips = world.gossips;
  self.protocol_min = world.protocol_min;
  self.protocol_max = world.protocol_max;
  executor = world.time.NewExecutor();
  records = std::make_unique<CountingPlane>(world.store.Connect(name, *executor), &world.requests);
  leases = std::make_unique<CountingPlane>(world.store.Connect(name + ".lease", *executor),
                                           &world.requests);
  random = SeededRandom(number);
  MembershipOptions options;
  options.cluster_id = "test";
  options.store = {7, 1};
  options.self = self;
  options.lease = world.lease;
  options.lease.outage_max = {};  // tests/cluster/simulation covers the peer lease
  options.proof_of_exit = world.proof_of_exit;
  options.trust_connection_resets = world.trust_connection_resets;
  options.beyond_loopback = world.beyond_loopback;
  options.partition_count = world.partition_count;
  membership = std::make_unique<Membership>(options, *records, *leases, *executor, world.time,
                                            *random, *world.logger, this, this);
}

inline void Process::SendToMember(const remoting::PeerAddress& to, remoting::SystemBody body) {
  if (world.deaf && !body.type.contains("DialBack")) return;
  world.store_executor->Post([from = Identity(), to, body, &world_now = world] {
    Process* there = world_now.Find(to.process_id);
    if (there == nullptr) return;
    there->executor->Post([there, from, body] { there->membership->OnMessage(from, body); });
  });
}

inline void Process::ProbeMember(const remoting::PeerAddress& member, Duration timeout,
                                 std::function<void(remoting::ProbeResult)> done) {
  executor->PostAfter(std::min(probe_takes, timeout), [=, this] {
    using enum remoting::ProbeResult;
    const bool lives = world.Find(member.process_id) != nullptr;
    done(probe_takes > timeout ? kInconclusive
                               : probe.value_or(lives ? kSameProcess : kInconclusive));
  });
}

inline std::string Names(const ViewPtr& view) {
  std::string names;
  for (const Member& member : view->members) {
    names += member.node_id + "(" + std::string(MemberStateName(member.state)) + ") ";
  }
  return names;
}

class MembershipTest : public ::testing::Test {
 protected:
  VirtualTime& time() { return world_.time; }
  bool Until(const std::function<bool()>& done, Duration limit) {
    return world_.time.RunUntil(done, limit);
  }
  void EndSession(Process& observer, const remoting::NodeIdentity& peer, remoting::StreamEnd how) {
    observer.membership->OnSessionDown({peer, how, remoting::CloseReason::kNone});
  }

  World world_;
};

}  // namespace quern::cluster

#endif  // QUERN_TESTS_CLUSTER_MEMBERSHIP_WORLD_H_
