// A cluster in virtual time that runs one release of a program after the other, each on a node of its own.

#ifndef QUERN_TESTS_RELEASES_DEPLOYMENTS_H_
#define QUERN_TESTS_RELEASES_DEPLOYMENTS_H_

#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include <gmock/gmock.h>

#include "../../../runtime/collecting_logger.h"
#include "quern/runtime/memory_state_store.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/test_cluster.h"

namespace quern::changes_test {

// The row of a table, and the order of the releases.
using Cell = std::tuple<size_t, std::string>;

template <typename Table>
auto CellsOf(const Table& table) {
  return ::testing::Combine(
      ::testing::Range(size_t{0}, table.size()),
      ::testing::Values("Upgrade", "MixedUpgrade", "Rollback", "MixedRollback", "Skipped"));
}

template <typename Table>
auto NamesOf(const Table& table) {
  return [&table](const ::testing::TestParamInfo<Cell>& cell) {
    return table[std::get<0>(cell.param)].name + "_" + std::get<1>(cell.param);
  };
}

class Deployments {
 public:
  explicit Deployments(std::vector<HostedKind> first) : programs_{std::move(first)} {}

  // Moves all grains to the next release.
  void Deploy(std::vector<HostedKind> program, bool keeps_last_node) {
    programs_.push_back(std::move(program));
    const int next = cluster_.Add();
    ASSERT_THAT(cluster_.Settle(), testing::IsOk());
    ASSERT_THAT(keeps_last_node ? cluster_.Drain(next - 1) : cluster_.Stop(next - 1),
                testing::IsOk());
    ASSERT_THAT(cluster_.Settle(), testing::IsOk());
  }

  void RunFor(Duration time) { cluster_.RunFor(time); }
  System& system() { return cluster_.system(cluster_.size() - 1); }
  std::vector<std::string> log() { return log_.lines(); }

 private:
  struct SharedStore : MemoryStateStore {
    bool seen_by_other_processes() const override { return true; }
  };

  CollectingLogger log_;
  SharedStore store_;
  std::vector<std::vector<HostedKind>> programs_;
  testing::TestCluster cluster_{
      {.nodes = 1, .configure = [this](int node, ClusterNodeOptions& options) {
         options.kinds = programs_.at(static_cast<size_t>(node));
         options.system.state_store = &store_;
         options.system.logger = &log_;
       }}};
};

}  // namespace quern::changes_test

#endif  // QUERN_TESTS_RELEASES_DEPLOYMENTS_H_
