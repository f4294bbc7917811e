// Many senders at once, on each kind of connection.

#include <atomic>
#include <latch>
#include <memory>
#include <string>
#include <vector>

#include "lanes_test_kit.h"
#include "quern/ask_many.h"

namespace quern::cluster::lanes_test {

constexpr size_t kSenders = 16;
constexpr int64_t kSteps = 100;

struct Step {
  uint32_t sender = 0;
  int64_t number = 0;
  std::string padding{};
};
struct StepsOf {
  uint32_t sender = 0;
  uint32_t padding = 0;
};
struct Steps {
  int64_t in_order = 0;
  std::string padding{};
};
struct TrackApi : Protocol<void(Step), Steps(StepsOf)> {
  static constexpr std::string_view kKind = "track";
};

// Counts the steps of each sender until one is missing, repeated or out of order.
struct Track : Grain<TrackApi> {
  void On(const Step& step) {
    int64_t& count = counts.at(step.sender);
    count = count == step.number ? count + 1 : -1;
  }
  Steps On(const StepsOf& m) { return {counts.at(m.sender), std::string(m.padding, 'r')}; }

  std::array<int64_t, kSenders> counts{};
};

struct OnceApi : Protocol<int64_t(int64_t)> {
  static constexpr std::string_view kKind = "once";
};

// Counts how often each ask has run.
struct Once : Actor<OnceApi> {
  explicit Once(std::vector<std::atomic<int>>* runs) : runs_(runs) {}
  int64_t On(const int64_t& ask) const { return ++runs_->at(static_cast<size_t>(ask)); }

  std::vector<std::atomic<int>>* const runs_;
};

struct Shape {
  std::string name;
  bool tls = false;
  remoting::WireOptions wire{};
  int websocket_node = -1;

  friend std::ostream& operator<<(std::ostream& out, const Shape& shape) {
    return out << shape.name;
  }
};

class LaneTrafficTest : public LanesTest, public ::testing::WithParamInterface<Shape> {
 protected:
  void SetUp() override {
    wire_ = GetParam().wire;
    websocket_node_ = GetParam().websocket_node;
    if (GetParam().tls) UseTls();
    StartPair([](System& system) { ASSERT_THAT(system.Host<Track>(), IsOk()); });
  }

  // Tells each track numbered steps, some of them large, and checks their count now and then.
  static void SendSteps(const std::vector<Ref<TrackApi>>& tracks, uint32_t sender) {
    constexpr uint32_t kLarge = 300'000;
    for (int64_t number = 0; number < kSteps; ++number) {
      const uint32_t padding = number == int64_t{5} * sender ? kLarge : 100;
      const Ref<TrackApi>& asked = tracks[static_cast<size_t>(number) % tracks.size()];
      for (const Ref<TrackApi>& track : tracks) {
        ASSERT_EQ(
            track.Tell(Step{sender, number, std::string(&track == &asked ? padding : 0, 'x')}),
            TellResult::kAccepted);
      }
      if (number % 5 != 0) continue;
      const StatusOr<Steps> steps = asked.Ask(StepsOf{sender, padding}, kPatience);
      ASSERT_THAT(steps, IsOk());
      ASSERT_EQ(steps->in_order, number + 1);
      ASSERT_EQ(steps->padding.size(), padding);
    }
    for (const StatusOr<Steps>& steps : AskMany(tracks, StepsOf{sender, 0}, kPatience)) {
      EXPECT_EQ(steps.value_or(Steps()).in_order, kSteps) << steps.status();
    }
  }
};

TEST_P(LaneTrafficTest, EachSenderKeepsItsOrder) {
  std::vector<Ref<TrackApi>> tracks;
  for (const char* key : {"a", "b", "c", "d", "e", "f"}) {
    tracks.push_back(near().Grain<TrackApi>(key));
  }
  std::latch sending(kSenders - 1);

  for (uint32_t sender = 1; sender < kSenders; ++sender) {
    RunIn(near(), [&, sender] {
      SendSteps(tracks, sender);
      sending.count_down();
    });
  }
  SendSteps(tracks, 0);  // a thread that is no worker

  sending.wait();
}

TEST_P(LaneTrafficTest, ARunOfTellsOfAnySizesArrivesWholeAndInOrder) {
  constexpr int64_t kRun = 1000;
  const Ref<TrackApi> track = near().Grain<TrackApi>("a");
  ASSERT_THAT(track.Ask(StepsOf{}, kPatience), IsOk());

  for (int64_t number = 0; number < kRun; ++number) {
    const int64_t padding = number == 500 ? 300'000 : number % 50 == 0 ? 9000 : number % 400;
    ASSERT_EQ(track.Tell(Step{0, number, std::string(padding, 'x')}), TellResult::kAccepted);
  }

  EXPECT_EQ(track.Ask(StepsOf{}, kPatience).value().in_order, kRun);
}

TEST_P(LaneTrafficTest, AnAskThatCrossesAStopSaysWhetherItMayHaveRun) {
  constexpr size_t kAsksEach = 20'000;  // far more than there is time for
  std::vector<std::atomic<int>> runs(kSenders * kAsksEach);
  ASSERT_THAT(far().Spawn<Once>("once", &runs), IsOk());
  const Ref<OnceApi> once = near().Find<OnceApi>("//node-1/once", kPatience).value();
  std::vector<std::pair<size_t, Status>> failures(kSenders);
  std::latch warming(kSenders);
  std::latch asking(kSenders);
  for (size_t sender = 0; sender < kSenders; ++sender) {
    RunIn(near(), [&, sender] {
      auto& [ask, status] = failures[sender];
      for (size_t i = 0; i < kAsksEach && status.ok(); ++i) {
        ask = sender * kAsksEach + i;
        status = once.Ask(static_cast<int64_t>(ask), kPatience).status();
        if (i == 50 || (i < 50 && !status.ok())) warming.count_down();
      }
      asking.count_down();
    });
  }
  warming.wait();

  peer(1).node.reset();
  asking.wait();
  far().WaitUntilQuiet();

  for (const auto& [ask, status] : failures) {
    ASSERT_TRUE(absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status)) << status;
    EXPECT_LE(runs[ask], absl::IsUnavailable(status) ? 0 : 1) << status;
    for (size_t answered = ask / kAsksEach * kAsksEach; answered < ask; ++answered) {
      ASSERT_EQ(runs[answered], 1);
    }
  }
}

INSTANTIATE_TEST_SUITE_P(
    Connections, LaneTrafficTest,
    ::testing::Values(Shape{.name = "OneLane"},
                      Shape{.name = "FourLanes", .wire = {.user_lanes = 4, .io_threads = 2}},
                      Shape{.name = "WithoutBatching", .wire = {.batching = false}},
                      Shape{.name = "Tls", .tls = true, .wire = {.user_lanes = 2}},
                      Shape{.name = "ToAWebSocket", .websocket_node = 1},
                      Shape{.name = "FromAWebSocket", .websocket_node = 0}),
    ::testing::PrintToStringParamName());

}  // namespace quern::cluster::lanes_test
