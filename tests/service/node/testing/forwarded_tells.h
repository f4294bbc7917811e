// Pens that tell digits to tapes, and the steps that leave those tells at a forwarder.

#ifndef QUERN_TESTS_NODE_TESTING_FORWARDED_TELLS_H_
#define QUERN_TESTS_NODE_TESTING_FORWARDED_TELLS_H_

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/quern.h"
#include "quern/runtime/internal/cause.h"
#include "quern/testing/test_cluster.h"

namespace quern::testing::late_tell_test {

struct Digit {
  int32_t value = 0;
};
struct Visit {
  bool ends = false;
};
struct TapeApi : Protocol<void(Digit), void(Visit)> {
  static constexpr std::string_view kKind = "tape";
};

struct World {
  std::map<std::string, std::string> tapes;  // the digits that each has got
  bool has_store = true;
  bool is_store_busy = false;  // tells wait for that without a limit
  bool is_slow = false;        // a visit takes two seconds
  std::string with_store;      // the tapes of this datacenter have one in any case
  std::function<void(const std::string& key)> on_start_with_store;
};

struct Tape : Grain<TapeApi> {
  explicit Tape(World* its_world, std::string its_datacenter = {})
      : world(its_world), datacenter(std::move(its_datacenter)) {}

  Status OnActivate() override {
    if (!datacenter.empty() && datacenter == world->with_store) {
      world->on_start_with_store(id().key);
      return absl::OkStatus();
    }
    if (world->is_store_busy) {
      return quern::internal::WithCause(
          WithReason(absl::UnavailableError("busy store"), Reason::kStorageUnavailable),
          quern::internal::ErrorCause::kStoreBusy, "100");
    }
    if (world->has_store) return absl::OkStatus();
    return WithReason(absl::UnavailableError("no store"), Reason::kStorageUnavailable);
  }
  void On(const Digit& digit) { world->tapes[id().key] += std::to_string(digit.value); }
  void On(const Visit& visit, Context& context) {
    if (world->is_slow) context.Sleep(std::chrono::seconds(2)).IgnoreError();
    if (visit.ends) DeactivateSoon();
  }

  World* const world;
  const std::string datacenter;
};

struct PenApi : Protocol<void(Digit), void(Visit)> {
  static constexpr std::string_view kKind = "pen";
};
struct Pen : Grain<PenApi> {
  void On(const Digit& digit, Context& context) { context.Grain<TapeApi>(id().key).Tell(digit); }
  void On(const Visit&) { DeactivateSoon(); }
};

// Each grain is placed where it is called. Node 0 of the senders hosts no tapes.
class ForwardedTellTest : public ::testing::Test {
 protected:
  static constexpr int kTapes = 12;

  void Start(uint64_t seed, const std::vector<std::string>& datacenters = {}) {
    cluster_.reset();
    world_ = {};
    const auto configure = [this](int node, ClusterNodeOptions& options) {
      const GrainOptions local{.placement = {.strategy = PlacementStrategy::kLocal}};
      options.kinds = {KindOf<Pen>(local)};
      if (node != 0 && options.datacenter != "callers")
        options.kinds.push_back(KindOf<Tape>(local, &world_, options.datacenter));
    };
    cluster_.emplace(TestClusterOptions{
        .seed = seed, .nodes = 4, .configure = configure, .datacenters = datacenters});
  }

  template <typename Api, typename Message>
  void TellAll(int node, const Message& message) {
    for (int key = 0; key < kTapes; ++key)
      cluster_->system(node).Grain<Api>(std::to_string(key)).Tell(message);
    cluster_->RunFor(std::chrono::milliseconds(500));
  }

  // Leaves node 0 with routes to `first`, and that with routes to `second`, where the tapes are now.
  void MoveTapes(int first, int second) {
    TellAll<TapeApi>(first, Visit{});
    TellAll<TapeApi>(0, Digit{0});
    TellAll<TapeApi>(first, Visit{.ends = true});
    TellAll<TapeApi>(second, Visit{});
    TellAll<TapeApi>(first, Visit{});
  }

  // Ends the pens on node 0, whose flush ends at `host` while that still holds their last digit.
  void LeaveADigitAt(int host) {
    TellAll<PenApi>(0, Digit{0});
    EXPECT_TRUE(cluster_->RunUntil([this] { return world_.tapes.size() == size_t{kTapes}; }));
    world_.is_slow = true;
    TellAll<TapeApi>(host, Visit{.ends = true});
    world_.is_slow = false;
    world_.has_store = false;
    TellAll<PenApi>(0, Digit{1});
    TellAll<PenApi>(0, Visit{.ends = true});
    cluster_->RunFor(std::chrono::seconds(2));
  }

  // Lets the store return and tells the last digit, while a forwarder is paused.
  template <typename Api>
  void TellWhilePaused(int node, int paused) {
    cluster_->Pause(paused);
    cluster_->RunFor(std::chrono::milliseconds(500));
    world_.has_store = true;
    world_.is_store_busy = false;
    TellAll<Api>(node, Digit{2});
    cluster_->RunFor(std::chrono::seconds(1));
    cluster_->Resume(paused);
  }

  void ExpectTapes(const ::testing::Matcher<const std::string&>& digits) {
    cluster_->RunFor(std::chrono::seconds(15));
    EXPECT_EQ(world_.tapes.size(), size_t{kTapes});
    EXPECT_THAT(world_.tapes, ::testing::Each(::testing::Pair(::testing::_, digits)));
  }

  World world_;
  std::optional<TestCluster> cluster_;
};

}  // namespace quern::testing::late_tell_test

#endif  // QUERN_TESTS_NODE_TESTING_FORWARDED_TELLS_H_
