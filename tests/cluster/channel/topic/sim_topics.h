// A fixture with a hub of topics on each simulated Gossip.

#ifndef QUERN_TESTS_CHANNEL_TOPIC_SIM_TOPICS_H_
#define QUERN_TESTS_CHANNEL_TOPIC_SIM_TOPICS_H_

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "../../../remoting/gossip/node/sim_gossip.h"
#include "quern/channel/topics.h"

namespace quern::topic {

using gossip::Code, gossip::Strings;
using ::testing::AllOf, ::testing::ElementsAre, ::testing::HasSubstr, ::testing::IsEmpty;
using testing::IsOk, testing::IsOkAndHolds, testing::StatusIs;

class SimTopics : public gossip::SimGossip {
 protected:
  using SimGossip::SimGossip;

  // Returns the hooks with which a call that waits runs the simulation.
  channel::HubHooks Hooks() {
    return {.simulated_wait = [this](Duration timeout, const auto& arm) {
      const auto woken = std::make_shared<bool>(false);
      const auto wake = [woken] { *woken = true; };
      const Executor::TimerId timer = own_->PostAfter(timeout, wake);
      arm(wake);
      const bool ended = time_.RunUntil([&] { return *woken; }, std::chrono::hours(1));
      EXPECT_TRUE(ended) << "a call waits forever";
      own_->Cancel(timer);
      return ended;
    }};
  }

  Topics& NewHub() {
    return *hubs_.emplace_back(std::make_unique<Topics>(TopicsOptions{&time_}, Hooks()));
  }
  Topics& hub(size_t index) { return *hubs_.at(index); }

  void FormHubs(size_t count) {
    Form(count);
    for (size_t i = 0; i < count; ++i) NewHub().Attach(at(i));
  }

  // Returns the buffered messages as "topic=value", with "(lost n)" if there are losses.
  static Strings Drain(const Subscriber<std::string>& subscriber) {
    Strings lines;
    while (const auto message = subscriber.TryReceive()) {
      lines.push_back(message->topic + "=" + message->value.substr(0, 20));
      if (message->lost > 0) lines.back() += " (lost " + std::to_string(message->lost) + ")";
    }
    return lines;
  }

  const std::unique_ptr<testing::VirtualExecutor> own_ = time_.NewExecutor();
  std::vector<std::unique_ptr<Topics>> hubs_;
};

}  // namespace quern::topic

#endif  // QUERN_TESTS_CHANNEL_TOPIC_SIM_TOPICS_H_
