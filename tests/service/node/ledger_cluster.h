// ClusterNodes of one process that host a grain with a saved sum. Their state is in the records of
// the embedded control plane, which outlives them, and which a test can change.

#ifndef QUERN_TESTS_NODE_LEDGER_CLUSTER_H_
#define QUERN_TESTS_NODE_LEDGER_CLUSTER_H_

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "control_plane/embedded_cluster.h"
#include "quern/cluster/control_plane_state_store.h"
#include "quern/cluster/embedded_control_plane.h"
#include "quern/cluster_node.h"
#include "quern/quern.h"
#include "quern/testing/status_matchers.h"

namespace quern::ledger {

inline constexpr Duration kPatience = std::chrono::seconds(30);

// A number is added to the sum. A text asks for the name of the node.
struct LedgerApi : Protocol<int64_t(int64_t), std::string(std::string)> {
  static constexpr std::string_view kKind = "ledger";
};

using OnEnd = std::function<void(const std::string& key)>;

struct Ledger : Grain<LedgerApi> {
  Ledger(std::string its_node, OnEnd its_end)
      : node(std::move(its_node)), on_end(std::move(its_end)) {}

  StatusOr<int64_t> On(const int64_t& n) { return sum.SaveThen(*sum += n); }
  std::string On(const std::string& /*where*/) const { return node; }
  void OnDeactivate(const Status& /*why*/) override {
    if (on_end) on_end(key());
  }

  const std::string node;
  const OnEnd on_end;
  State<int64_t> sum{this};
};

inline StatusOr<int64_t> Add(ClusterNode& from, const std::string& key, int64_t n,
                             Duration timeout = kPatience) {
  return from.Grain<LedgerApi>(key).Ask(n, timeout);
}
inline StatusOr<std::string> Where(ClusterNode& from, const std::string& key) {
  return from.Grain<LedgerApi>(key).Ask(std::string(), kPatience);
}

// Must outlive its nodes.
class LedgerCluster {
 public:
  explicit LedgerCluster(const std::string& suffix = "") {
    options.cluster = ::testing::UnitTest::GetInstance()->current_test_info()->name() + suffix;
    options.system.logger = &NullLogger();
    options.system.workers = 1;
    embedded_ = internal::EmbeddedCluster::Find(options.cluster).value();
    plane_ = embedded_->store().Connect("test", *io_);
    states_ = std::make_unique<cluster::ControlPlaneStateStore>(
        *plane_, *io_, cluster::ControlPlaneStateStoreOptions{.cluster = options.cluster});
    options.system.state_store = states_.get();
  }
  ~LedgerCluster() { io_->Stop(); }

  // Starts a node, and waits until it sees so many members.
  std::unique_ptr<ClusterNode> Start(const std::string& name, size_t members = 1) const {
    ClusterNodeOptions own = options;
    own.node = name;
    own.kinds = {KindOf<Ledger>({.placement = placement}, name, on_end)};
    auto node = ClusterNode::Start(std::move(own)).value();
    EXPECT_THAT(node->WaitForMembers(members, kPatience), testing::IsOk());
    return node;
  }

  cluster::ControlPlane& plane() { return *plane_; }
  cluster::EmbeddedStore& store() { return embedded_->store(); }

  // For the nodes that start from now on.
  ClusterNodeOptions options;
  GrainPlacement placement;
  OnEnd on_end;  // runs in OnDeactivate

 private:
  const std::unique_ptr<remoting::AsioIo> io_ = remoting::AsioIo::Start({.name = "state"}).value();
  std::shared_ptr<internal::EmbeddedCluster> embedded_;
  std::unique_ptr<cluster::ControlPlane> plane_;
  std::unique_ptr<cluster::ControlPlaneStateStore> states_;
};

}  // namespace quern::ledger

#endif  // QUERN_TESTS_NODE_LEDGER_CLUSTER_H_
