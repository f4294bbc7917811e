// The things that all processes of a TestCluster share: time, the network, the control planes, and the
// driver that chooses between their events and the steps of the workers.

#ifndef QUERN_NODE_TESTING_SRC_TEST_WORLD_H_
#define QUERN_NODE_TESTING_SRC_TEST_WORLD_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "quern/channel/memory_durable_store.h"
#include "quern/cluster/embedded_store.h"
#include "quern/cluster/view.h"
#include "quern/runtime/memory_state_catalog.h"
#include "quern/testing/fake_clock.h"
#include "quern/testing/sim_transport.h"
#include "quern/testing/virtual_time.h"
#include "scheduler/step_driver.h"

namespace quern::testing::internal {

class TestWorld final : private quern::internal::StepWorld {
 public:
  static constexpr SimLink kLocalLink = {.delay = std::chrono::microseconds(50),
                                         .jitter = std::chrono::microseconds(500)};
  static constexpr cluster::EmbeddedStoreOptions kLocalStore = {
      .latency_min = std::chrono::microseconds(200), .latency_max = std::chrono::milliseconds(2)};

  explicit TestWorld(uint64_t seed)
      : random_(SeededRandom(seed)),
        network_(time_, random_->Next()),
        store_(*store_executor_, random_->Fork("store"), kLocalStore),
        driver_(seed, [this](Duration by) { Advance(by); }, this) {
    network_.SetDefaultLink(kLocalLink);
  }

  // Returns false if `done()` is still false after `limit`.
  bool RunUntil(const std::function<bool()>& done, Duration limit) {
    return driver_.RunUntil(done, TimeAfter(time_.Now(), limit));
  }

  std::unique_ptr<Random> NewRandom() { return SeededRandom(random_->Next()); }

  // Returns a further store, which lives as long as the world.
  cluster::EmbeddedStore& NewStore(const cluster::EmbeddedStoreOptions& options = kLocalStore) {
    return *further_stores_.emplace_back(
        std::make_unique<cluster::EmbeddedStore>(*store_executor_, NewRandom(), options));
  }

  // Returns the durable channels and topics of a control plane.
  DurableStore& QueuesOf(const cluster::EmbeddedStore& store) {
    std::shared_ptr<DurableStore>& queues = queues_[&store];
    if (!queues) queues = MemoryDurableStore({.clock = &clock_, .executor = store_executor_.get()});
    return *queues;
  }

  // Returns the database beside a control plane.
  StateCatalog& DatabaseOf(const cluster::EmbeddedStore& store) { return databases_[&store]; }

  StateCatalog& DatabaseOfRegion(const std::string& region) { return region_databases_[region]; }

  // Records that a process has ended. All nodes can prove that, as on one machine, unless it was isolated;
  // then only its successor can.
  void AddExit(const remoting::ProcessId& process, bool was_isolated) {
    exits_.try_emplace(process, was_isolated);
  }
  bool CanProveExit(const std::string& witness, const cluster::Member& member) const {
    const auto found = exits_.find(member.process_id);
    return found != exits_.end() && (!found->second || witness == member.node_id);
  }

  VirtualTime& time() { return time_; }
  FakeClock& clock() { return clock_; }
  SimNetwork& network() { return network_; }
  cluster::EmbeddedStore& store() { return store_; }
  quern::internal::StepDriver& driver() { return driver_; }

 private:
  Time NextDue() override { return time_.NextDue(); }
  void RunNext() override { time_.Step(); }

  void Advance(Duration by) {
    time_.Skip(by);
    clock_.AdvanceBy(by);
  }

  VirtualTime time_;
  FakeClock clock_;  // shows the same time, and notifies the workers when it moves
  const std::unique_ptr<Random> random_;
  const std::unique_ptr<VirtualExecutor> store_executor_ = time_.NewExecutor();
  SimNetwork network_;
  cluster::EmbeddedStore store_;
  std::vector<std::unique_ptr<cluster::EmbeddedStore>> further_stores_;
  std::map<const cluster::EmbeddedStore*, std::shared_ptr<DurableStore>> queues_;
  std::map<const cluster::EmbeddedStore*, MemoryStateCatalog> databases_;
  std::map<std::string, MemoryStateCatalog> region_databases_;
  std::map<remoting::ProcessId, bool> exits_;  // true: it was isolated
  quern::internal::StepDriver driver_;
};

}  // namespace quern::testing::internal

#endif  // QUERN_NODE_TESTING_SRC_TEST_WORLD_H_
