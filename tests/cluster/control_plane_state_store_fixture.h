// Two processes whose state stores share one embedded control plane, in virtual time.

#ifndef QUERN_TESTS_CLUSTER_CONTROL_PLANE_STATE_STORE_FIXTURE_H_
#define QUERN_TESTS_CLUSTER_CONTROL_PLANE_STATE_STORE_FIXTURE_H_

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "quern/cluster/control_plane_state_store.h"
#include "quern/cluster/embedded_control_plane.h"
#include "quern/cluster/keys.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/testing/virtual_time.h"

namespace quern::cluster {

class ControlPlaneStateStoreTest : public ::testing::Test {
 protected:
  // A process that owns, or owned, the grain.
  struct Process {
    Process(ControlPlaneStateStoreTest& test, const std::string& node)
        : executor(test.time_.NewExecutor()),
          plane(test.store_.Connect(node, *executor)),
          store(*plane, *executor,
                {.cluster = "c",
                 .writer = node,
                 .clock = &test.time_,
                 .random = test.random_.get()}) {}
    std::unique_ptr<testing::VirtualExecutor> executor;
    std::unique_ptr<EmbeddedControlPlane> plane;
    ControlPlaneStateStore store;
  };
  using Saved = std::optional<StatusOr<StateClaim>>;

  StateClaim Claim(Process& process, uint64_t counter) {
    std::optional<StatusOr<ClaimedState>> claimed;
    process.store.Claim(id_, Epoch{0, 1, 1, counter}, kTimeout,
                        [&](StatusOr<ClaimedState> c) { claimed = std::move(c); });
    EXPECT_TRUE(time_.RunUntil([&] { return claimed.has_value(); }, std::chrono::seconds(30)));
    EXPECT_TRUE(claimed->ok()) << claimed->status();
    return (*claimed)->claim;
  }
  void StartSave(Process& process, const StateClaim& claim, std::string data, Saved* saved) {
    StateSnapshot snapshot;
    snapshot.data = std::move(data);
    process.store.Save(claim, std::move(snapshot), kTimeout,
                       [saved](StatusOr<StateClaim> s) { *saved = std::move(s); });
  }
  StatusOr<StateClaim> Save(Process& process, const StateClaim& claim, std::string data) {
    Saved saved;
    StartSave(process, claim, std::move(data), &saved);
    EXPECT_TRUE(time_.RunUntil([&] { return saved.has_value(); }, std::chrono::seconds(30)));
    return *saved;
  }
  v1::GrainState Stored() {
    v1::GrainState state;
    reader_->Get(Table::kState, StateKey("c", id_), std::chrono::seconds(1),
                 [&](StatusOr<Record> record) {
                   ASSERT_TRUE(record.ok()) << record.status();
                   ASSERT_TRUE(state.ParseFromString(record->value));
                 });
    time_.RunFor(std::chrono::seconds(1));
    return state;
  }

  static constexpr Duration kTimeout = std::chrono::seconds(5);
  const GrainId id_{"airport", "ORD"};
  testing::VirtualTime time_;
  std::unique_ptr<testing::VirtualExecutor> server_ = time_.NewExecutor();
  std::unique_ptr<Random> random_ = SeededRandom(11);
  EmbeddedStore store_{
      *server_,
      SeededRandom(5),
      {.latency_min = std::chrono::milliseconds(1), .latency_max = std::chrono::milliseconds(2)}};
  std::unique_ptr<EmbeddedControlPlane> reader_ = store_.Connect("reader", *server_);
  Process a_{*this, "a"};
  Process b_{*this, "b"};
};

}  // namespace quern::cluster

#endif  // QUERN_TESTS_CLUSTER_CONTROL_PLANE_STATE_STORE_FIXTURE_H_
