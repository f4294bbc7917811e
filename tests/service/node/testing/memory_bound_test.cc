// The bound on memory, in virtual time. Each active grain counts as 10 of 1,000 bytes.

#include <array>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/quern.h"
#include "quern/runtime/internal/shrinking.h"
#include "quern/runtime/metrics.h"
#include "quern/runtime/network_port.h"
#include "quern/runtime/transaction.h"
#include "quern/testing/step_system.h"
#include "quern/testing/test_cluster.h"
#include "quern/topics.h"

namespace quern::testing::memory_bound_test {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using Code = absl::StatusCode;

constexpr size_t kLimit = 1000;
constexpr size_t kGrainBytes = 10;

struct Memory {
  size_t used() const { return other + kGrainBytes * active.size(); }
  EvictionOptions Options() {
    return {.memory_max = kLimit, .memory_used = [this] {
              peak = std::max(peak, used());
              return used();
            }};
  }

  size_t other = 0;  // of the program
  size_t peak = 0;
  std::set<std::string> active;
  int64_t added = 0;
};

enum class Plan : uint8_t { kNone, kStay, kSingleTimer, kTicks, kRareTicks, kSleep };
struct Add {
  int64_t amount = 0;
  Plan plan = Plan::kNone;
};
struct Tick {
  static constexpr std::string_view kQuernName = "test.Tick";
};
struct Bump {};
struct CounterApi : Protocol<int64_t(Add), void(Tick), void(Bump)> {
  static constexpr std::string_view kKind = "counter";
};
struct NoteApi : Protocol<int64_t(Add)> {
  static constexpr std::string_view kKind = "note";
};

template <typename Api>
struct Counted : Grain<Api> {
  explicit Counted(Memory* its_memory) : memory(its_memory) {}
  Status OnActivate() override {
    memory->active.insert(this->id().key);
    return absl::OkStatus();
  }
  void OnDeactivate(const Status&) override { memory->active.erase(this->id().key); }

  Memory* const memory;
};

// It never calls Save().
struct Counter : Counted<CounterApi> {
  using Counted::Counted;
  int64_t On(const Add& add, Context& context) {
    if (add.plan == Plan::kStay) StayActive();
    if (add.plan == Plan::kSingleTimer) (void)After(1h, Tick{});
    if (add.plan == Plan::kTicks) (void)Every(1min, Tick{});
    if (add.plan == Plan::kRareTicks) (void)Every(1h, Tick{});
    if (add.plan == Plan::kSleep) context.Sleep(1h).IgnoreError();
    memory->added += add.amount;
    return *total += add.amount;
  }
  void On(const Tick&) {}
  void On(const Bump&) { ++memory->added; }

  State<int64_t> total{this};
};

struct Note : Counted<NoteApi> {
  using Counted::Counted;
  int64_t On(const Add& add) { return total += add.amount; }

  int64_t total = 0;
};

class MemoryBoundTest : public ::testing::Test {
 protected:
  MemoryBoundTest() {
    EXPECT_TRUE(system_.Host<Counter>({}, &memory_).ok());
    EXPECT_TRUE(system_.Host<Note>({}, &memory_).ok());
  }

  Ref<CounterApi> counter(const std::string& key) { return system_.Grain<CounterApi>(key); }
  // Lets the program use that much, for longer than asks wait.
  void Fill(size_t bytes) {
    EXPECT_TRUE(counter("pinned").Ask(Add{0, Plan::kStay}).ok());
    memory_.other = bytes - kGrainBytes;
    system_.RunFor(3s);
  }
  double Metric(std::string_view name) { return system_.Metrics().Value(name); }

  Memory memory_;
  StepSystem system_{{.system = {.eviction = memory_.Options()}}};
};

TEST_F(MemoryBoundTest, AScanStaysWithinTheLimitAndLosesNoUnsavedChange) {
  for (int64_t pass = 1; pass <= 2; ++pass) {
    for (int key = 0; key < 500; ++key) {
      ASSERT_EQ(counter(std::to_string(key)).Ask(Add{1}).value_or(-1), pass) << key;
      system_.RunFor(2ms);
    }
  }

  EXPECT_LT(memory_.peak, 800u);
  EXPECT_GT(Metric("quern_memory_shed_grains_total"), 900);
  EXPECT_EQ(Metric("quern_memory_refusals_total"), 0);
}

TEST_F(MemoryBoundTest, GrainsThatAreIdleLongestEndFirst) {
  for (const char* key : {"a", "b", "c", "a"}) {
    ASSERT_TRUE(counter(key).Ask(Add{}).ok());
    system_.RunFor(1s);
  }

  memory_.other = 685;
  system_.RunFor(1min);

  EXPECT_THAT(memory_.active, ElementsAre("a"));
}

TEST_F(MemoryBoundTest, GrainsWithoutAStateEndOnlyAtAHigherMark) {
  ASSERT_TRUE(system_.Grain<NoteApi>("note").Ask(Add{1}).ok());
  ASSERT_TRUE(counter("counter").Ask(Add{1}).ok());

  memory_.other = 750;
  system_.RunFor(30s);
  EXPECT_THAT(memory_.active, ElementsAre("note"));
  memory_.other = 850;
  system_.RunFor(1s);
  EXPECT_THAT(memory_.active, ElementsAre());
}

TEST_F(MemoryBoundTest, GrainsThatAreBusyOrWaitForATimerAreSpared) {
  const std::map<std::string, Plan> plans = {
      {"idle", Plan::kNone},  {"rare", Plan::kRareTicks},     {"sleeps", Plan::kSleep},
      {"stays", Plan::kStay}, {"single", Plan::kSingleTimer}, {"ticks", Plan::kTicks}};
  for (const auto& [key, plan] : plans) counter(key).Tell(Add{1, plan});
  system_.RunFor(1s);

  memory_.other = 950;
  system_.RunFor(100s);

  EXPECT_THAT(memory_.active, ElementsAre("single", "sleeps", "stays", "ticks"));
}

TEST_F(MemoryBoundTest, AGrainThatATransactionHasLockedIsSpared) {
  ASSERT_TRUE(system_.Host<Counter>({.kind = "locked", .transactional = true}, &memory_).ok());
  const auto locked = system_.Grain<CounterApi>("a", "locked");

  const Status done = Transact({locked}, [&](Transaction& tx) {
    EXPECT_TRUE(tx.Ask(locked, Add{1}).ok());
    memory_.other = 850;
    system_.RunFor(1s);
    EXPECT_THAT(memory_.active, ElementsAre("a"));
    return tx.Ask(locked, Add{1}).status();
  });

  EXPECT_TRUE(done.ok()) << done;
  EXPECT_EQ(locked.Ask(Add{}).value_or(-1), 2);
}

TEST_F(MemoryBoundTest, AGrainInUseOutlastsTheLargeHeapOfItsProgram) {
  Fill(750);

  for (int i = 0; i < 100; ++i) {
    ASSERT_TRUE(counter("hot").Ask(Add{}).ok());
    system_.RunFor(5s);
  }

  EXPECT_LE(Metric("quern_memory_shed_grains_total"), 1);
}

TEST_F(MemoryBoundTest, NewGrainsAreRefusedAtOnceUntilTheMemoryIsBack) {
  Fill(920);
  const Time began = system_.clock().Now();

  const Status refused = counter("new").Ask(Add{1}).status();

  EXPECT_EQ(refused.code(), Code::kUnavailable);
  EXPECT_THAT(std::string(refused.message()), HasSubstr("(the limit is memory_max)"));
  EXPECT_EQ(system_.clock().Now(), began);
  EXPECT_EQ(Metric("quern_memory_pressure"), 2);
  EXPECT_TRUE(counter("pinned").Ask(Add{}).ok());
  memory_.other = 0;
  system_.RunFor(1s);
  EXPECT_EQ(counter("new").Ask(Add{1}).value_or(-1), 1);
  EXPECT_EQ(Metric("quern_memory_pressure"), 0);
}

TEST_F(MemoryBoundTest, AnAskWaitsWhileSheddingMakesRoom) {
  for (int key = 0; key < 20; ++key) ASSERT_TRUE(counter(std::to_string(key)).Ask(Add{}).ok());
  system_.RunFor(20ms);
  memory_.other = 720;
  system_.RunFor(2ms);

  EXPECT_EQ(counter("new").Ask(Add{1}).value_or(-1), 1);
}

TEST_F(MemoryBoundTest, AnAskThatHasWaitedInVainIsRefusedBeforeItsDeadline) {
  memory_.other = 920;

  EXPECT_EQ(counter("new").Ask(Add{1}, 5s).status().code(), Code::kUnavailable);
  system_.RunFor(1s);
  EXPECT_EQ(system_.CountGrains(), 0u);
  EXPECT_EQ(memory_.added, 0);
}

TEST_F(MemoryBoundTest, AcceptedTellsAreKeptAndFurtherOnesAreRefusedWhenTheMemoryIsFull) {
  Fill(910);
  for (int key = 0; key < 50; ++key)
    ASSERT_EQ(counter(std::to_string(key)).Tell(Add{1, Plan::kStay}), TellResult::kAccepted);
  system_.RunFor(1min);
  EXPECT_LT(memory_.peak, kLimit);
  EXPECT_EQ(counter("49").Ask(Add{100}).status().code(), Code::kUnavailable);

  memory_.other = 960;
  system_.RunFor(1s);
  EXPECT_EQ(counter("late").Tell(Add{100}), TellResult::kFull);
  memory_.other = 0;
  system_.RunFor(1s);

  EXPECT_EQ(memory_.added, 50);
}

// The first value waits for room before it is refused, and the later tries are refused at once.
TEST_F(MemoryBoundTest, TheValuesOfATopicWaitUntilTheMemoryIsBack) {
  ASSERT_TRUE(system_.topics().Subscribe<Bump>("bumps", counter("new")).ok());
  memory_.other = 920;
  for (int i = 0; i < 5; ++i) ASSERT_TRUE(system_.topics().Publish("bumps", Bump{}).ok());
  system_.RunFor(10s);
  EXPECT_EQ(memory_.added, 0);

  memory_.other = 0;
  system_.RunFor(1min);

  EXPECT_EQ(memory_.added, 5);
}

TEST_F(MemoryBoundTest, AStopEndsGrainsThatWaitForMemory) {
  Fill(910);
  for (int key = 0; key < 50; ++key) counter(std::to_string(key)).Tell(Add{1, Plan::kStay});
  system_.RunFor(1s);

  EXPECT_TRUE(system_.StopWithin(1s).ok());
  EXPECT_THAT(memory_.active, ElementsAre());
}

TEST(MassEndTest, StaleSendersAreStillRefusedAfterIt) {
  constexpr int kSenders = 1000;
  Memory memory;
  StepSystem system(
      {.system = {.eviction = {.memory_max = kLimit, .memory_used = [] { return size_t{0}; }}}});
  ASSERT_TRUE(system.Host<Counter>({.idle_timeout = 10s}, &memory).ok());
  const auto count_admitted = [&](uint64_t view) {
    int admitted = 0;
    for (int key = 0; key < kSenders; ++key) {
      InboundMessage tick;
      tick.kind = CounterApi::kKind;
      tick.type_name = Tick::kQuernName;
      tick.sender = {GrainId("remote", std::to_string(key)), Epoch{0, 1, view, 1}, 0};
      StatusOr<RemoteMessage> message = system.network_port().Decode(std::move(tick));
      if (!message.ok()) continue;
      ++admitted;
      (*std::move(message)).Fail(absl::CancelledError());
    }
    return admitted;
  };
  ASSERT_EQ(count_admitted(7), kSenders);

  for (size_t key = 0; key < quern::internal::kMassEndMin; ++key)
    system.Grain<CounterApi>(std::to_string(key)).Tell(Tick{});
  system.RunFor(1min);

  ASSERT_EQ(system.CountGrains(), 0u);
  EXPECT_EQ(count_admitted(6), 0);
}

TEST(MemoryOptionsTest, ASteppedSystemIgnoresTheRealProcess) {
  Memory memory;
  StepSystem system({.system = {.eviction = {.memory_max = 32 << 20}}});
  ASSERT_TRUE(system.Host<Counter>({}, &memory).ok());

  EXPECT_TRUE(system.Grain<CounterApi>("a").Ask(Add{}).ok());
  EXPECT_EQ(system.Metrics().Find("quern_memory_used_bytes"), nullptr);
}

TEST(MemoryOptionsTest, ALimitWithoutItsUnitOrAReaderWithoutALimitIsRefused) {
  const SystemOptions small{.eviction = {.memory_max = 512}};
  const SystemOptions reader{.eviction = {.memory_used = [] { return size_t{0}; }}};

  EXPECT_EQ(small.Validate().code(), Code::kInvalidArgument);
  EXPECT_EQ(reader.Validate().code(), Code::kInvalidArgument);
}

// Nodes 0 and 1 host the grains, and node 2 only calls.
class ClusterMemoryTest : public ::testing::Test {
 protected:
  Ref<CounterApi> counter(int key, int caller = 2) {
    return cluster_.system(caller).Grain<CounterApi>(std::to_string(key));
  }
  int64_t added() const { return memory_[0].added + memory_[1].added; }

  std::array<Memory, 3> memory_;
  TestCluster cluster_{{.configure = [this](int node, ClusterNodeOptions& options) {
    options.log = LogLevel::kOff;
    options.system.eviction = memory_[node].Options();
    if (node < 2) options.kinds = {KindOf<Counter>({}, &memory_[node])};
  }}};
};

TEST_F(ClusterMemoryTest, AScanStaysWithinTheLimitOfEachNodeAndLosesNothing) {
  for (int64_t pass = 1; pass <= 2; ++pass) {
    for (int key = 0; key < 400; ++key)
      ASSERT_EQ(counter(key, key % 3).Ask(Add{1}).value_or(-1), pass) << key;
  }

  EXPECT_LT(std::max(memory_[0].peak, memory_[1].peak), 900u);
}

TEST_F(ClusterMemoryTest, PlacementAvoidsANodeWithoutMemory) {
  memory_[0].other = 920;

  for (int key = 0; key < 30; ++key) ASSERT_TRUE(counter(key, key % 3).Ask(Add{1}).ok()) << key;

  EXPECT_EQ(memory_[1].active.size(), 30u);
}

TEST_F(ClusterMemoryTest, WithoutMemoryAnywhereAsksFailEarlyAndTellsWait) {
  memory_[0].other = memory_[1].other = 920;
  for (int key = 0; key < 10; ++key) counter(key).Tell(Add{1});
  cluster_.RunFor(2min);
  const Time began = cluster_.clock().Now();

  const Status refused = counter(99).Ask(Add{100}).status();

  EXPECT_EQ(refused.code(), Code::kUnavailable);
  EXPECT_THAT(std::string(refused.message()), HasSubstr("of memory"));
  EXPECT_LT(cluster_.clock().Now() - began, 1s);
  EXPECT_EQ(added(), 0);
  memory_[1].other = 0;
  cluster_.RunFor(5s);
  EXPECT_EQ(added(), 10);
}

TEST_F(ClusterMemoryTest, AChangeOfAShedGrainOutlastsACrash) {
  memory_[1].other = 920;
  ASSERT_TRUE(counter(1).Ask(Add{7}).ok());
  memory_[0].other = 750;
  ASSERT_TRUE(cluster_.RunUntil([&] { return memory_[0].active.empty(); }, 20s));
  cluster_.RunFor(1s);

  cluster_.Crash(0);
  memory_[1].other = 0;
  cluster_.RunFor(1min);

  EXPECT_EQ(counter(1).Ask(Add{}).value_or(-1), 7);
}

TEST(TellsInMemoryTest, TellsThatFillTheMemoryOfTheirNodeAreHandled) {
  constexpr int64_t kTells = 95;
  Memory memory;
  const auto used = [&] { return static_cast<size_t>(10 * (kTells - memory.added)); };
  TestCluster cluster({.nodes = 1,
                       .kinds = {KindOf<Counter>({}, &memory)},
                       .configure = [&](int, ClusterNodeOptions& options) {
                         options.log = LogLevel::kOff;
                         options.system.eviction = {.memory_max = kLimit, .memory_used = used};
                       }});

  for (int key = 0; key < kTells; ++key)
    cluster.system(0).Grain<CounterApi>(std::to_string(key)).Tell(Add{1});

  EXPECT_TRUE(cluster.RunUntil([&] { return memory.added == kTells; }, 10s));
}

}  // namespace quern::testing::memory_bound_test
