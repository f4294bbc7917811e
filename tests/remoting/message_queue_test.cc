#include "network/message_queue.h"

#include <deque>
#include <random>
#include <tuple>

#include <gtest/gtest.h>

namespace quern::remoting {
namespace {

auto ContentsOf(const QueuedMessage& message) {
  const EncodedMessage& its = message.encoded;
  return std::tuple(std::string(its.fields), std::string(its.body), its.flow, its.layouts,
                    message.cost);
}

TEST(MessageQueueTest, RepeatsComeOutAsTheyWentInAcrossBlocksAndSplices) {
  std::mt19937 random(1);
  BufferPool buffers;
  MessageQueue outbox(buffers);
  MessageQueue lane(buffers);
  std::deque<decltype(ContentsOf({}))> expected;
  const std::string other_layouts;
  uint64_t run = 0;
  int repeats = 0;

  for (int step = 0; step < 5000; ++step) {
    if (random() % 8 == 0) run = random() % 3;
    const std::string fields = "to " + std::to_string(run);
    std::string body(random() % (random() % 4 == 0 ? 300 : 3), static_cast<char>(step));
    const QueuedMessage message{
        .encoded = {.type_name = "T",
                    .fields = fields,
                    .body = body,
                    .flow = run,
                    .layouts = random() % 20 == 0 ? &other_layouts : nullptr},
        .cost = CostOf(body),
        .is_large = random() % 30 == 0};
    expected.push_back(ContentsOf(message));
    outbox.Push(message, body, run);
    if (random() % 40 != 0) continue;
    lane.Splice(outbox);
    ASSERT_EQ(lane.CountTells(), expected.size());
    for (QueuedMessage last; !lane.empty() && random() % 60 != 0; expected.pop_front()) {
      const bool is_repeat = last.cost != 0 && random() % 4 != 0 && lane.NextRepeats(&last);
      if (!is_repeat) last = lane.Front();
      repeats += static_cast<int>(is_repeat);
      ASSERT_EQ(ContentsOf(last), expected.front()) << step;
      lane.Pop(last);
    }
  }

  EXPECT_GT(repeats, 500);
}

// A repeat is written without a request id, a deadline, chunks or a look-up of its type.
TEST(MessageQueueTest, OnlyAPlainTellOfTheSameTypeRepeatsAnother) {
  const std::string layouts = "other";
  const QueuedMessage tell{.encoded = {.type_name = "Add", .fields = "to a"}, .cost = 300};
  const auto repeats = [](const QueuedMessage& first, const QueuedMessage& second) {
    BufferPool buffers;
    MessageQueue queue(buffers);
    for (const QueuedMessage& message : {first, second}) {
      std::string body = "body";
      queue.Push(message, body);
    }
    QueuedMessage last = queue.Front();
    queue.Pop(last);
    return queue.NextRepeats(&last);
  };
  std::vector<QueuedMessage> others(5, tell);
  others[0].is_ask = true;
  others[1].is_large = true;
  others[2].encoded.deadline = Time();
  others[3].encoded.type_name = "Sub";
  others[4].encoded.layouts = &layouts;
  QueuedMessage elsewhere = tell;
  elsewhere.encoded.fields = "to b";

  EXPECT_TRUE(repeats(tell, elsewhere));
  for (const QueuedMessage& other : others) {
    EXPECT_FALSE(repeats(tell, other)) << &other - others.data();
    EXPECT_FALSE(repeats(other, tell)) << &other - others.data();
  }
}

}  // namespace
}  // namespace quern::remoting
