// Code of the program that runs where a message arrives, which may be an I/O thread: an exception
// there costs one message.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>
#include <memory>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "linked_systems.h"
#include "quern/quern.h"
#include "quern/runtime/mailbox.h"
#include "quern/runtime/metric_names.h"
#include "quern/runtime/router.h"
#include "quern/testing/fake_clock.h"

namespace throwing_callback_test {

// A word says at which step it causes an exception.
struct Word {
  std::string text;
};
void ThrowAt(std::string_view step, std::string_view text) {
  if (text == step) throw std::runtime_error("bad word");
}

}  // namespace throwing_callback_test

template <>
struct quern::Codec<throwing_callback_test::Word> {
  using Word = throwing_callback_test::Word;
  static constexpr std::string_view kName = "word";
  static void Encode(const Word& word, std::string* out) {
    throwing_callback_test::ThrowAt("encode", word.text);
    out->append(word.text);
  }
  static Status Decode(std::string_view bytes, Word* word) {
    throwing_callback_test::ThrowAt("decode", bytes);
    word->text = bytes;
    return absl::OkStatus();
  }
};

namespace throwing_callback_test {

using quern::DeadLetterReason;
using quern::QueuedMessage;
using quern::TellResult;
using quern::testing::LinkedSystem;

struct Say {
  std::string text;
};
struct EchoApi : quern::Protocol<Word(Say), void(Word)> {
  static constexpr std::string_view kKind = "echo";
  using Arguments = Word;
};
struct Echo : quern::Actor<EchoApi> {
  explicit Echo(const Word& = {}) {}
  Word On(const Say& m) { return {m.text}; }
  void On(const Word&) {}
};

std::string TextOf(const QueuedMessage& message) {
  return message.As<Say>() != nullptr ? message.As<Say>()->text : message.As<Word>()->text;
}

class WordQueue final : public quern::MailboxQueue {
 public:
  explicit WordQueue(const std::string& text = "") { ThrowAt("construct", text); }

  QueuedMessage Enqueue(QueuedMessage message) override {
    const std::string text = TextOf(message);
    ThrowAt("enqueue", text);
    if (text == "clear") messages_.clear();
    messages_.push_back(std::move(message));
    ThrowAt("keep", text);
    return {};
  }
  // Holds "wait" back until another message is behind it, and skips "stale".
  QueuedMessage Dequeue() override {
    if (size() == 0 || TextOf(messages_.back()) == "wait") return {};
    QueuedMessage next = std::move(messages_.front());
    messages_.pop_front();
    ThrowAt("dequeue", TextOf(next));
    return TextOf(next) == "stale" ? Dequeue() : std::move(next);
  }
  size_t size() const override { return messages_.size(); }

 private:
  std::deque<QueuedMessage> messages_;
};

class ThrowingCallbackTest : public ::testing::Test {
 protected:
  ThrowingCallbackTest() {
    here_.LinkTo(there_);
    there_.LinkTo(here_);
  }

  // Spawns an actor on the other node, and returns a Ref of this one.
  quern::Ref<EchoApi> Remote(quern::MailboxOptions mailbox = {}) {
    local_ = there_.system.Spawn<Echo>({.mailbox = std::move(mailbox)}, "echo").value();
    return here_.system.Find<EchoApi>("//there/echo").value();
  }
  static std::string Answer(const quern::Ref<EchoApi>& echo, const std::string& text) {
    const quern::StatusOr<Word> word = echo.Ask(Say{text});
    return word.ok() ? word->text : word.status().ToString();
  }
  static double AsksInFlight(LinkedSystem& node) {
    return node.system.Metrics().Value(quern::metric_names::kAsksInFlight);
  }

  quern::testing::FakeClock clock_;
  LinkedSystem here_{"here", &clock_};
  LinkedSystem there_{"there", &clock_};
  quern::Ref<EchoApi> local_;
};

TEST_F(ThrowingCallbackTest, APriorityFunctionThatThrowsFailsOneMessage) {
  const auto echo = Remote(quern::PriorityMailbox([](const QueuedMessage& message) {
    ThrowAt("rank", TextOf(message));
    return 0;
  }));

  EXPECT_EQ(Answer(echo, "rank"), "UNKNOWN: the mailbox of /echo threw: bad word");
  EXPECT_EQ(local_.Tell(Word{"rank"}), TellResult::kUnreachable);

  EXPECT_EQ(Answer(echo, "fine"), "fine");
  EXPECT_EQ(there_.system.dead_letters(DeadLetterReason::kFailed), 1u);
  const quern::MailboxCounts counts = quern::MailboxCountsOf(local_).value();
  EXPECT_EQ(counts.sent, 3u);
  EXPECT_EQ(counts.dropped_for(DeadLetterReason::kFailed), 2u);
}

TEST_F(ThrowingCallbackTest, AnEnqueueThatThrowsLeavesNoAskInFlight) {
  const auto echo = Remote(quern::CustomMailbox<WordQueue>());

  EXPECT_EQ(Answer(echo, "enqueue"), "UNKNOWN: the mailbox of /echo threw: bad word");
  EXPECT_EQ(Answer(local_, "enqueue"), "UNKNOWN: the mailbox of /echo threw: bad word");

  EXPECT_EQ(AsksInFlight(there_), 0);
}

TEST_F(ThrowingCallbackTest, AMessageThatTheQueueKeptBeforeItThrewIsHandled) {
  EXPECT_EQ(Answer(Remote(quern::CustomMailbox<WordQueue>()), "keep"), "keep");
}

TEST_F(ThrowingCallbackTest, ADequeueThatThrowsFailsOneMessage) {
  const auto echo = Remote(quern::CustomMailbox<WordQueue>());

  echo.Tell(Word{"dequeue"});

  EXPECT_EQ(Answer(echo, "fine"), "fine");
  EXPECT_EQ(there_.system.dead_letters(DeadLetterReason::kDropped), 1u);
}

TEST_F(ThrowingCallbackTest, TellsThatAQueueDestroysAreDeadLetters) {
  const auto echo = Remote(quern::CustomMailbox<WordQueue>());

  for (const char* text : {"wait", "wait", "clear", "stale"}) echo.Tell(Word{text});

  EXPECT_EQ(Answer(echo, "stale"),
            "RESOURCE_EXHAUSTED: the mailbox of /echo has dropped the message");
  there_.system.WaitUntilQuiet();
  EXPECT_EQ(there_.system.dead_letters(DeadLetterReason::kDropped), 3u);
  EXPECT_EQ(quern::MailboxCountsOf(local_)->dropped_for(DeadLetterReason::kDropped), 4u);
}

TEST_F(ThrowingCallbackTest, AQueueWhoseConstructorThrowsFailsTheSpawn) {
  const auto spawned = there_.system.Spawn<Echo>(
      {.mailbox = quern::CustomMailbox<WordQueue>(std::string("construct"))}, "echo");

  EXPECT_EQ(spawned.status(),
            absl::UnknownError("the constructor of a custom mailbox threw: bad word"));
}

TEST_F(ThrowingCallbackTest, ACodecThatThrowsFailsOneMessage) {
  const auto echo = Remote();

  EXPECT_EQ(
      echo.Ask(Word{"decode"}),
      absl::DataLossError("the Codec of word threw: bad word; the request word was not handled"));
  EXPECT_EQ(echo.Ask(Word{"encode"}).code(), absl::StatusCode::kAborted);
  EXPECT_EQ(Answer(echo, "encode"), "UNKNOWN: the Codec of the reply threw: bad word");
  EXPECT_EQ(Answer(echo, "decode"), "DATA_LOSS: the Codec of the reply threw: bad word");

  EXPECT_EQ(Answer(echo, "fine"), "fine");
  EXPECT_EQ(AsksInFlight(here_), 0);
}

TEST_F(ThrowingCallbackTest, ACodecOfArgumentsThatThrowsFailsTheSpawn) {
  ASSERT_TRUE(there_.system.HostActor<Echo>().ok());

  const auto spawned =
      there_.system.network_port().SpawnActor({.kind = "echo", .name = "e", .arguments = "decode"});

  EXPECT_EQ(spawned.status(), absl::UnknownError("spawn e: its arguments threw: bad word"));
}

TEST_F(ThrowingCallbackTest, AKeyFunctionThatThrowsFailsOneMessage) {
  quern::RouterOptions options{.strategy = quern::Routing::kConsistentHash, .size = 2};
  options.key = quern::RouteBy<EchoApi>([](const Say& m) {
    ThrowAt("key", m.text);
    return m.text;
  });
  ASSERT_TRUE(there_.system.SpawnRouter<Echo>("pool", options).ok());
  const auto pool = here_.system.Find<EchoApi>("//there/pool").value();

  EXPECT_EQ(Answer(pool, "key"), "UNKNOWN: /pool: the key function threw: bad word");
  pool.Tell(Say{"key"});

  EXPECT_EQ(Answer(pool, "fine"), "fine");
  EXPECT_EQ(there_.system.dead_letters(DeadLetterReason::kFailed), 1u);
}

struct Unique {
  Unique() = default;
  Unique(const Unique&) { throw std::runtime_error("no copies"); }
  Unique(Unique&&) = default;
};
struct KeeperApi : quern::Protocol<void(Unique)> {};
struct Keeper : quern::Actor<KeeperApi> {
  void On(const Unique&) {}
};

TEST_F(ThrowingCallbackTest, ACopyThatThrowsInAFanOutIsADeadLetter) {
  const auto pool =
      here_.system.SpawnRouter<Keeper>("pool", {.strategy = quern::Routing::kFanOut, .size = 2});

  EXPECT_EQ(pool->Tell(Unique()), TellResult::kUnreachable);

  EXPECT_EQ(here_.system.dead_letters(DeadLetterReason::kFailed), 1u);
}

}  // namespace throwing_callback_test
