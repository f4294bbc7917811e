// The examples in the headers of topics and durable queues.

#include <iostream>
#include <map>

#include <gtest/gtest.h>

#include "quern/channel/durable_queue.h"
#include "quern/channel/memory_durable_store.h"
#include "quern/gossip/gossip.h"
#include "quern/quern.h"
#include "quern/topics.h"

namespace topic_examples {

using namespace std::chrono_literals;

struct Price {
  int cents = 0;
};
struct Job {
  int number = 0;
};

quern::Status PublishAndReceive(quern::gossip::Gossip* gossip) {
  quern::Topics topics;
  topics.Attach(*gossip);
  auto prices = topics.Subscribe<Price>("prices.*.gold").value();
  auto sent = topics.Publish("prices.eu.gold", Price{2400});
  if (!sent.ok()) return sent.status();
  auto message = prices.Receive(5s).value();
  std::cout << message.topic << ": " << message.value.cents << "\n";
  return absl::OkStatus();
}

TEST(TopicExamplesTest, Topics) {
  EXPECT_TRUE(PublishAndReceive(quern::gossip::Gossip::Start().value().get()).ok());
}

struct Count {};
struct BoardApi : quern::Protocol<void(quern::TopicMessage<Price>), size_t(Count)> {};
struct Board : quern::Actor<BoardApi> {
  quern::Status OnStart(quern::Context& context) {
    return context.system().topics().Subscribe<Price>("prices.>", Self());
  }
  void On(const quern::TopicMessage<Price>& message) { last_[message.topic] = message.value; }

  size_t On(const Count&) const { return last_.size(); }
  std::map<std::string, Price> last_;
};

TEST(TopicExamplesTest, SystemTopics) {
  quern::System system("board");
  const auto board = system.Spawn<Board>("board").value();
  ASSERT_TRUE(system.topics().WaitForSubscribers<Price>("prices.oil", 1, 30s).ok());
  ASSERT_TRUE(system.topics().Publish("prices.oil", Price{80}).ok());
  while (board.Ask(Count{}).value() == 0) continue;
}

TEST(TopicExamplesTest, DurableQueue) {
  const auto store = quern::MemoryDurableStore();
  const quern::DurableQueue<Job> jobs(store, "jobs");
  EXPECT_FALSE(jobs.Add(Job{7}, "job 7")->duplicate);
  EXPECT_TRUE(jobs.Add(Job{7}, "job 7")->duplicate);
  {
    quern::Channels channels;
    channels.SetDurableStore(store);
    const auto worker =
        channels.Receive<Job>("jobs", {.delivery = quern::DeliveryMode::kDurable, .tries_max = 1});
    EXPECT_EQ(worker->Receive()->number, 7);
    worker->Close(absl::InternalError("no paper"));
  }
  EXPECT_EQ(jobs.DeadLetters()->at(0).reason, "INTERNAL: no paper");

  const quern::DurableQueue<Job> queue(store, "jobs");
  const auto letters = queue.DeadLetters().value();
  for (const auto& letter : letters) {
    std::cout << letter.reason << "\n";
    if (letter.value.ok() && queue.Add(*letter.value).ok()) (void)queue.Remove(letter);
  }

  EXPECT_EQ(queue.Depth()->jobs, 1);
  EXPECT_EQ(queue.Depth()->dead_letters, 0);
}

}  // namespace topic_examples
