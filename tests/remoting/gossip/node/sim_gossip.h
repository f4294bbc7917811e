// A fixture that runs whole Gossips in virtual time. A call that waits runs the simulation.

#ifndef QUERN_TESTS_GOSSIP_NODE_SIM_GOSSIP_H_
#define QUERN_TESTS_GOSSIP_NODE_SIM_GOSSIP_H_

#include <map>
#include <memory>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "node/gossip_parts.h"
#include "quern/gossip/gossip.h"
#include "quern/testing/sim_carrier.h"
#include "quern/testing/status_matchers.h"

namespace quern::gossip {

using Code = absl::StatusCode;
using Strings = std::vector<std::string>;
using ::testing::ElementsAre, ::testing::HasSubstr, ::testing::IsEmpty;
using testing::IsOk, testing::IsOkAndHolds, testing::StatusIs;
using ::testing::UnorderedElementsAre;

// The clocks of one machine in virtual time.
struct SimClock final : Clock {
  explicit SimClock(const Clock& virtual_time) : time(virtual_time) {}
  Time Now() const override { return time.Now(); }
  WallTime WallNow() const override { return time.WallNow() + std::chrono::years(50) + error; }

  const Clock& time;
  Duration error{};  // of the wall clock
};

class SimGossip : public ::testing::Test {
 protected:
  explicit SimGossip(uint64_t seed = 1) : fabric_(time_, seed), random_(SeededRandom(seed)) {}
  ~SimGossip() override {
    for (const auto& node : nodes_) node->gossip->Halt();
  }

  // Starts a member that is named "a", "b" and so on, and from the 27th on by its number.
  StatusOr<Gossip*> TryAdd(GossipOptions options, const std::string& address = {}) {
    const size_t index = nodes_.size();
    options.name =
        index < 26 ? std::string(1, static_cast<char>('a' + index)) : std::to_string(index);
    options.logger = &log_;
    auto node = std::make_unique<Node>();
    node->executor = time_.NewExecutor();
    node->carrier = std::make_unique<testing::SimCarrier>(
        fabric_,
        Peer{address.empty() ? AddressOf(index) : address, MemberId::Generate(*random_).bytes},
        *node->executor);
    auto gossip = Gossip::StartOn({.executor = *node->executor,
                                   .carrier = *node->carrier,
                                   .resolver = no_dns_,
                                   .clock = clock(index),
                                   .random = *random_,
                                   .simulated_wait = std::bind_front(&SimGossip::Wait, this)},
                                  std::move(options));
    if (!gossip.ok()) return gossip.status();
    node->gossip = *std::move(gossip);
    return nodes_.emplace_back(std::move(node))->gossip.get();
  }
  Gossip& Add(GossipOptions options = {}) { return *TryAdd(std::move(options)).value(); }

  Gossip& AddJoined(GossipOptions options = {}) {
    Gossip& added = Add(std::move(options));
    if (nodes_.size() > 1) {
      EXPECT_THAT(added.Join({AddressOf(0)}), IsOk());
    }
    return added;
  }

  // Adds members, and runs until all know each other and none is new any more.
  void Form(size_t count, const GossipOptions& options = {}) {
    for (size_t i = 0; i < count; ++i) AddJoined(options);
    Run(limits::kEarlyMessageWait);
    for (const auto& node : nodes_) EXPECT_EQ(node->gossip->size(), nodes_.size());
  }

  Gossip& at(size_t index) { return *nodes_.at(index)->gossip; }
  MemberId id(size_t index) { return at(index).self().id; }
  Carrier& carrier(size_t index) { return *nodes_.at(index)->carrier; }
  testing::SimHost& host(size_t index) { return fabric_.Host(AddressOf(index)); }
  // Returns the clock of a member, also before that is added.
  SimClock& clock(size_t index) { return clocks_.try_emplace(index, time_).first->second; }
  static std::string AddressOf(size_t index) {
    return "10.0.0." + std::to_string(index + 1) + ":7946";
  }

  void Run(Duration duration) { time_.RunFor(duration); }
  void After(Duration delay, std::function<void()> action) {
    timers_->PostAfter(delay, std::move(action));
  }
  uint64_t Problems(size_t index, const std::string& kind) {
    return at(index).Stats()->problems[kind];
  }

  static Strings Names(const std::vector<Member>& members) {
    Strings names;
    for (const Member& member : members) names.push_back(member.name);
    std::ranges::sort(names);
    return names;
  }

  // Returns "joined b", "quorum lost a" and so on.
  static std::string Describe(auto change, const Member& member) {
    std::ostringstream text;
    text << change << " " << member.name;
    return text.str();
  }

  class Warnings : public Logger {
   public:
    bool IsOn(LogLevel level) const override { return level >= LogLevel::kWarn; }
    void Log(LogLevel level, std::string_view text, std::initializer_list<LogField>) override {
      if (IsOn(level)) lines.emplace_back(text);
    }
    Strings lines;
  };

  testing::VirtualTime time_;
  testing::SimFabric fabric_;
  const std::unique_ptr<Random> random_;
  Warnings log_;

 private:
  struct NoDns : Resolver {
    void Lookup(Query, const std::string& name, Done) override { ADD_FAILURE() << name; }
  };
  struct Node {
    std::unique_ptr<testing::VirtualExecutor> executor;
    std::unique_ptr<testing::SimCarrier> carrier;
    std::unique_ptr<Gossip> gossip;
  };

  bool Wait(Duration timeout, const ArmWake& arm) {
    const auto woken = std::make_shared<bool>(false);
    const auto wake = [woken] { *woken = true; };
    const Executor::TimerId timer = timers_->PostAfter(timeout, wake);
    arm(wake);
    const bool ended = time_.RunUntil([&] { return *woken; }, std::chrono::hours(1));
    EXPECT_TRUE(ended) << "a call waits forever";
    timers_->Cancel(timer);
    return ended;
  }

  const std::unique_ptr<testing::VirtualExecutor> timers_ = time_.NewExecutor();
  NoDns no_dns_;
  std::map<size_t, SimClock> clocks_;
  std::vector<std::unique_ptr<Node>> nodes_;
};

}  // namespace quern::gossip

#endif  // QUERN_TESTS_GOSSIP_NODE_SIM_GOSSIP_H_
