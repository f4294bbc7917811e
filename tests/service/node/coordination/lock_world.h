// The fixture of the tests of locks and elections: a TestCluster whose nodes run functions as actors.

#ifndef QUERN_TESTS_NODE_COORDINATION_LOCK_WORLD_H_
#define QUERN_TESTS_NODE_COORDINATION_LOCK_WORLD_H_

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "quern/election.h"
#include "quern/locks.h"
#include "quern/quern.h"
#include "quern/quorum.h"
#include "quern/runtime/fiber_group.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/test_cluster.h"

namespace quern::testing::locks {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using Code = absl::StatusCode;

inline constexpr Duration kForEver = Duration::max();

struct Job {
  std::function<void()> run;
};

struct JobRunner : Actor<Protocol<void(Job)>> {
  void On(const Job& job) { job.run(); }
};

// The result of a call that runs in the background. It is shared, because the call may end after the test.
using Attempt = std::shared_ptr<std::optional<StatusOr<LockGuard>>>;

class LockWorld : public ::testing::Test {
 protected:
  void Start(int nodes = 3, uint64_t seed = 1) {
    cluster_.reset();
    const auto configure = [this](int, ClusterNodeOptions& node) {
      node.log = LogLevel::kOff;
      node.expected_members = expected_members_;
      node.lease = lease_;
      node.outage_max = outage_max_;
    };
    cluster_.emplace(
        TestClusterOptions{.seed = seed, .nodes = nodes, .kinds = kinds_, .configure = configure},
        std::source_location::current());
  }

  TestCluster& cluster() { return *cluster_; }
  System& system(int node) { return cluster_->system(node); }
  Time Now() { return cluster_->clock().Now(); }
  ClusterLock Lock(int node, std::string_view name = "x") { return {system(node), name}; }

  // Runs a function in an actor of its own.
  Ref<JobRunner::Api> Go(int node, std::function<void()> run) {
    auto runner = system(node).Spawn<JobRunner>("job-" + std::to_string(++jobs_)).value();
    runner.Tell(Job{std::move(run)});
    return runner;
  }

  // Begins a call, and gives it the time to enter the queue.
  Attempt Begin(int node, const std::function<StatusOr<LockGuard>()>& call) {
    auto attempt = std::make_shared<Attempt::element_type>();
    Go(node, [attempt, call] { attempt->emplace(call()); });
    cluster_->RunFor(std::chrono::milliseconds(50));
    return attempt;
  }
  Attempt Queue(int node, Duration timeout = kForEver) {
    return Begin(node, [lock = Lock(node), timeout] { return lock.Acquire({.timeout = timeout}); });
  }

  // Returns the guard of an attempt, or its error.
  StatusOr<LockGuard> Finish(const Attempt& attempt,
                             Duration limit = std::chrono::milliseconds(100)) {
    if (!cluster_->RunUntil([&] { return attempt->has_value(); }, limit)) {
      return absl::UnknownError("the call still waits");
    }
    return std::move(**attempt);
  }

  // Disconnects all nodes from the control plane, or connects them again.
  void SetOutage(bool on) {
    for (int node = 0; node < cluster_->size(); ++node) {
      cluster_->store().CutOff(TestCluster::NameOf(node), on);
    }
  }

  std::vector<HostedKind> kinds_;
  int expected_members_ = 0;
  Duration lease_ = ClusterNodeOptions().lease;
  Duration outage_max_ = ClusterNodeOptions().outage_max;
  std::optional<TestCluster> cluster_;

 private:
  int jobs_ = 0;
};

}  // namespace quern::testing::locks

#endif  // QUERN_TESTS_NODE_COORDINATION_LOCK_WORLD_H_
