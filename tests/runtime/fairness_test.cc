// No message waits for long behind actors that never stop talking. On every worker, pairs of actors
// throw balls to and fro without end. A message for another actor must be handled within a bounded
// number of their turns.

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "quern/quern.h"
#include "quern/testing/step_system.h"
#include "test_size.h"

namespace quern {
namespace {

using testing::StepSystem;

constexpr int kWorkers = 2;
constexpr int kPairs = 8;
// Two actors that talk run at most this often in a row (RunQueue), then the queue's first one runs.
constexpr int64_t kTurnsInARow = 17;

struct Meet;
struct Ball {};
struct PlayerApi : Protocol<void(Meet), void(Ball)> {};
struct Meet {
  Ref<PlayerApi> peer;
  int balls;  // under way between the two
};
struct Player : Actor<PlayerApi> {
  explicit Player(int64_t* handled) : handled_(handled) {}
  void On(const Meet& m) {
    peer_ = m.peer;
    for (int i = 0; i < m.balls; ++i) peer_.Tell(Ball{});
  }
  void On(const Ball&) {
    ++*handled_;
    peer_.Tell(Ball{});
  }
  int64_t* handled_;
  Ref<PlayerApi> peer_;
};

struct Stamp {};
struct ProbeApi : Protocol<void(Stamp)> {};
struct Probe : Actor<ProbeApi> {
  explicit Probe(bool* seen) : seen_(seen) {}
  void On(const Stamp&) { *seen_ = true; }
  bool* seen_;
};

// The most messages of the players that were handled while one for the probe waited.
int64_t LongestWait(int seed, int balls, int probes) {
  int64_t handled = 0;
  bool seen = false;
  StepSystem system({.seed = static_cast<uint64_t>(seed), .workers = kWorkers});
  auto probe = system.Spawn<Probe>("probe", &seen).value();
  for (int i = 0; i < kPairs; ++i) {
    auto ping = system.Spawn<Player>("ping-" + std::to_string(i), &handled).value();
    auto pong = system.Spawn<Player>("pong-" + std::to_string(i), &handled).value();
    pong.Tell(Meet{ping, 0});
    ping.Tell(Meet{pong, balls});
  }
  while (handled < 1000) system.Step();

  int64_t longest = 0;
  for (int i = 0; i < probes; ++i) {
    const int64_t before = std::exchange(handled, 0);
    seen = false;
    probe.Tell(Stamp{});
    while (!seen) system.Step();
    longest = std::max(longest, handled);
    handled += before;
  }
  return longest;
}

TEST(FairnessTest, AMessageWaitsForAFewTurnsOfPairsThatNeverStop) {
  constexpr int64_t kTurns = kWorkers * 2 * kPairs * kTurnsInARow;
  for (int seed = 1; seed <= Rounds(50, 5); ++seed) {
    EXPECT_LE(LongestWait(seed, /*balls=*/1, /*probes=*/20), kTurns) << "seed " << seed;
  }
}

TEST(FairnessTest, AMessageWaitsForAFewWholeTurnsOfActorsWithFullMailboxes) {
  constexpr int64_t kMessages = kWorkers * 2 * kPairs * kTurnsInARow * kTurnMessagesMax;
  for (int seed = 1; seed <= Rounds(20, 2); ++seed) {
    EXPECT_LE(LongestWait(seed, /*balls=*/200, /*probes=*/20), kMessages) << "seed " << seed;
  }
}

struct Backlog {
  int64_t now = 0;
  int64_t most = 0;
};
struct Round {
  int left = 0;
};
struct SinkApi : Protocol<void(Ball)> {};
struct Sink : Actor<SinkApi> {
  explicit Sink(Backlog* backlog) : backlog_(backlog) {}
  void On(const Ball&) { --backlog_->now; }
  Backlog* backlog_;
};

// Tells each sink one ball per round.
struct ThrowerApi : Protocol<void(Round)> {};
struct Thrower : Actor<ThrowerApi> {
  Thrower(const std::vector<Ref<SinkApi>>* sinks, Backlog* backlog)
      : sinks_(sinks), backlog_(backlog) {}
  void On(const Round& round) {
    for (const Ref<SinkApi>& sink : *sinks_) sink.Tell(Ball{});
    backlog_->most = std::max(backlog_->most, backlog_->now += std::ssize(*sinks_));
    if (round.left > 0) Self().Tell(Round{round.left - 1});
  }
  const std::vector<Ref<SinkApi>>* sinks_;
  Backlog* backlog_;
};

TEST(FairnessTest, AFewSendersDoNotOutrunManyReceivers) {
  constexpr int kSinks = 300;
  constexpr int kThrowers = 3;
  Backlog backlog;
  std::vector<Ref<SinkApi>> sinks;
  SystemOptions options;
  options.workers = 1;
  options.turn_time = std::chrono::hours(1);
  System system(options);
  sinks.reserve(kSinks);
  for (int i = 0; i < kSinks; ++i)
    sinks.push_back(system.Spawn<Sink>("sink-" + std::to_string(i), &backlog).value());

  for (int i = 0; i < kThrowers; ++i)
    system.Spawn<Thrower>("thrower-" + std::to_string(i), &sinks, &backlog)
        .value()
        .Tell(Round{500});
  system.WaitUntilQuiet();

  EXPECT_EQ(backlog.now, 0);
  EXPECT_LE(backlog.most, 2 * kSinks * kTurnMessagesMax);
}

}  // namespace
}  // namespace quern
