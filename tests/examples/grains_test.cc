// The examples in the headers about grains and their state.

#include <absl/synchronization/notification.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <iostream>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "quern/quern.h"
#include "quern/runtime/end_by_force.h"
#include "quern/runtime/memory_state_store.h"
#include "quern/runtime/state_store.h"
#include "quern/testing/step_system.h"
#include "quern/testing/virtual_time.h"

namespace grain_examples {

using namespace std::chrono_literals;
using quern::testing::StepSystem;
using quern::testing::VirtualTime;
using ::testing::internal::CaptureStdout;
using ::testing::internal::GetCapturedStdout;

// ---- grain.h

struct Get {};
struct Add {
  int64_t amount = 0;
};

struct CounterApi : quern::Protocol<int64_t(Get), int64_t(Add)> {
  static constexpr std::string_view kKind = "counter";
};
struct Count {
  int64_t count = 0;
};
struct Counter : quern::Grain<CounterApi> {
  int64_t On(const Get&) { return tally->count; }
  quern::StatusOr<int64_t> On(const Add& m) { return tally.SaveThen(tally->count += m.amount); }
  quern::State<Count> tally{this};
};

TEST(GrainExample, CountsInItsState) {
  quern::MemoryStateStore store;
  StepSystem system({.system = {.state_store = &store}});
  quern::Status hosted = system.Host<Counter>({.idle_timeout = 5min});  // where it may live
  auto total = system.Grain<CounterApi>("page/home").Ask(Add{1});       // anywhere
  EXPECT_TRUE(hosted.ok());
  EXPECT_EQ(total.value(), 1);
}

// ---- grain_id.h and grain_info.h

TEST(GrainIdExample, PrintsKindAndKey) {
  CaptureStdout();
  quern::GrainId id("counter", "page/home");
  std::cout << id << "\n";  // counter/page/home
  EXPECT_EQ(GetCapturedStdout(), "counter/page/home\n");
}

struct CartApi : quern::Protocol<int64_t(Get)> {
  static constexpr std::string_view kKind = "cart";
};
struct Cart : quern::Grain<CartApi> {
  int64_t On(const Get&) { return 3; }
};

TEST(GrainInfoExample, ListsActiveGrains) {
  StepSystem system;
  ASSERT_TRUE(system.Host<Cart>().ok());
  ASSERT_TRUE(system.Grain<CartApi>("42").Ask(Get{}).ok());
  system.RunUntilIdle();
  CaptureStdout();
  if (auto cart = system.Peek<CartApi>("42")) std::cout << cart->messages << " wait\n";
  quern::GrainListOptions next{.kind = "cart", .limit = 100};
  for (;;) {
    const quern::GrainPage page = system.ListGrains(next);
    for (const quern::GrainInfo& grain : page.grains) std::cout << grain.id << "\n";
    if (!page.next.has_value()) break;
    next.after = page.next;
  }
  EXPECT_EQ(GetCapturedStdout(), "0 wait\ncart/42\n");
}

// ---- placement.h

TEST(PlacementExample, OutsideAClusterAllGrainsRunHere) {
  StepSystem system;
  CaptureStdout();
  // clang-format off
  quern::GrainPlacement placement{.strategy = quern::PlacementStrategy::kLeastLoaded,
                                  .role = "render",
                                  .labels = {"gpu=yes"}};
  quern::Status hosted = system.Host<Cart>({.placement = placement});
  std::cout << system.Explain(system.Grain<CartApi>("alice")).value() << "\n";
  // clang-format on
  EXPECT_TRUE(hosted.ok());
  EXPECT_EQ(GetCapturedStdout(),
            "cart/alice is not active: outside a cluster, all grains run in this process.\n");

  const auto cart = system.Grain<CartApi>("alice");
  EXPECT_TRUE(absl::IsNotFound(system.AskIfActive(cart, Get{}).status()));
  EXPECT_TRUE(cart.Ask(Get{}).ok());
  EXPECT_EQ(system.AskIfActive(cart, Get{}).value_or(0), 3);
  EXPECT_TRUE(system.Explain(cart).value().active);
  EXPECT_TRUE(absl::IsNotFound(system.Explain(quern::Ref<CartApi>()).status()));
}

// ---- grain_filter.h

TEST(GrainFilterExample, LetsOtherGrainsAndActorsPass) {
  struct Audit : quern::GrainFilter {
    quern::Status Around(const quern::GrainCall& call, quern::GrainNext next) override {
      if (call.sender.kind == "guest") return absl::PermissionDeniedError("guests may not");
      return next();  // the inner filters, then the handler
    }
  };
  auto audit = std::make_shared<Audit>();
  quern::System system(quern::SystemOptions{.grain_filters = {audit}});  // where calls leave
  quern::Status hosted = system.Host<Cart>({.filters = {audit}});        // where grains live
  EXPECT_TRUE(hosted.ok());
  EXPECT_EQ(system.Grain<CartApi>("42").Ask(Get{}).value(), 3);
}

// ---- state.h

namespace tallies {

struct Add {
  std::string source;
  uint64_t sequence = 0;
  int64_t amount = 0;
};
struct Tally {
  int64_t total = 0;
};
struct CounterApi : quern::Protocol<int64_t(Add)> {
  static constexpr std::string_view kKind = "tally";
};

struct Counter : quern::Grain<CounterApi> {
  quern::State<Tally> tally{this};
  quern::StatusOr<int64_t> On(const Add& m) {
    if (m.sequence <= tally.mark(m.source)) return tally->total;  // a repeated message
    return tally.Update([&](Tally& changed) {
      tally.set_mark(m.source, m.sequence);  // saved with the value or not at all
      return changed.total += m.amount;
    });
  }
};

TEST(StateExample, CountsARepeatedMessageOnce) {
  quern::MemoryStateStore store;
  StepSystem system({.system = {.state_store = &store}});
  ASSERT_TRUE(system.Host<Counter>().ok());
  auto counter = system.Grain<CounterApi>("a");

  EXPECT_EQ(counter.Ask(Add{"reader", 1, 5}).value(), 5);
  EXPECT_EQ(counter.Ask(Add{"reader", 1, 5}).value(), 5);
  EXPECT_EQ(counter.Ask(Add{"reader", 2, 5}).value(), 10);
}

}  // namespace tallies

struct Price {
  double euros = 0;
};
struct PriceApi : quern::Protocol<double(Get)> {
  static constexpr std::string_view kKind = "price";
};
struct PriceInCents : quern::Grain<PriceApi> {
  quern::StatusOr<double> On(const Get&) {
    *price = std::to_string(250);
    return price.SaveThen(2.5);
  }
  quern::State<std::string> price{this};
};
struct PriceInEuros : quern::Grain<PriceApi> {
  double On(const Get&) { return price->euros; }
  static quern::Status FromCents(uint32_t from, std::string_view bytes, Price* out);
  quern::State<Price> price{this, 2, &FromCents};  // called for records of version 1
};
quern::Status PriceInEuros::FromCents(uint32_t, std::string_view bytes, Price* out) {
  out->euros = std::stoi(std::string(bytes)) / 100.0;
  return absl::OkStatus();
}

TEST(StateExample, ReadsTheRecordOfAnOlderProgram) {
  quern::MemoryStateStore store;
  for (const bool newer : {false, true}) {
    StepSystem system({.system = {.state_store = &store}});
    ASSERT_TRUE((newer ? system.Host<PriceInEuros>() : system.Host<PriceInCents>()).ok());
    EXPECT_EQ(system.Grain<PriceApi>("tea").Ask(Get{}).value(), 2.5);
  }
}

// ---- state_store.h and memory_state_store.h

void Report(const quern::Status& saved) { EXPECT_TRUE(saved.ok()) << saved; }

TEST(StateStoreExample, SavesWhatItHasClaimed) {
  quern::MemoryStateStore store;
  const quern::GrainId id("counter", "page/home");
  const quern::Epoch epoch;
  store.Claim(id, epoch, 5s, [&store](quern::StatusOr<quern::ClaimedState> claimed) {
    if (!claimed.ok()) return;  // ABORTED: a newer activation owns the record
    quern::StateSnapshot next = claimed->snapshot;
    next.data += "more";
    store.Save(claimed->claim, next, 5s,
               [](quern::StatusOr<quern::StateClaim> saved) { Report(saved.status()); });
  });
  EXPECT_EQ(store.size(), 1u);
}

TEST(MemoryStateStoreExample, WorksAtOnceOrOnAnExecutor) {
  VirtualTime time;
  const auto executor = time.NewExecutor();
  quern::MemoryStateStore store;                      // calls back before the call returns
  quern::MemoryStateStore simulated(executor.get());  // writes and calls back on the executor
  quern::System system(quern::SystemOptions{.name = "shop", .state_store = &store});
  int called = 0;
  for (quern::MemoryStateStore* each : {&store, &simulated}) {
    each->Claim({"cart", "42"}, {}, 5s, [&](const auto&) { ++called; });
  }
  EXPECT_EQ(called, 1);
  time.RunFor(1s);
  EXPECT_EQ(called, 2);
}

// ---- end_by_force.h

struct StuckApi : quern::Protocol<bool(bool)> {
  static constexpr std::string_view kKind = "cart";
};
// With true, its handler holds its worker until it is released.
struct Stuck : quern::Grain<StuckApi> {
  Stuck(absl::Notification* has_begun, absl::Notification* is_released)
      : begun(has_begun), released(is_released) {}
  bool On(const bool& holds) const {
    if (!holds) return true;
    begun->Notify();
    released->WaitForNotification();
    return false;
  }
  absl::Notification* const begun;
  absl::Notification* const released;
};

TEST(EndByForceExample, ReplacesAGrainWhoseHandlerNeverYields) {
  absl::Notification begun;
  absl::Notification released;
  quern::System system(quern::SystemOptions{.name = "shop", .workers = 2});
  ASSERT_TRUE(system.Host<Stuck>({}, &begun, &released).ok());
  system.Grain<StuckApi>("alice").Tell(true);
  begun.WaitForNotification();

  quern::StatusOr<quern::ForcedEnd> ended = quern::EndByForce(system, {"cart", "alice"});
  if (ended.ok() && ended->abandoned) std::cerr << "a handler of cart/alice still runs\n";

  EXPECT_TRUE(ended.ok() && ended->abandoned);
  EXPECT_TRUE(system.Grain<StuckApi>("alice").Ask(false, 1min).value_or(false));
  released.Notify();
}

}  // namespace grain_examples
