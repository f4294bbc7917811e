#include "posix_semaphore.h"
#include "quern/runtime/mailbox.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <deque>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "collecting_logger.h"
#include "mailbox/mailbox_queues.h"
#include "mailbox/policy_mailbox.h"
#include "quern/quern.h"
#include "quern/runtime/fiber_group.h"
#include "quern/testing/fake_clock.h"

namespace quern::mailbox_kinds_test {
namespace {

using ::testing::ElementsAre;
using testing::FakeClock;
using ::testing::HasSubstr;
using namespace std::chrono_literals;

// Holds its actor in a handler until the test releases it.
struct Gate {
  PosixSemaphore entered{0};
  PosixSemaphore leave{0};
};
struct Hold {
  Gate* gate;  // the test outlives the actor
};
struct Note {
  int value = 0;
  int priority = 0;
};
struct Query {
  int value = 0;
};
struct Seen {};
struct TellSelf {
  int times = 0;
};
struct NotesApi
    : Protocol<void(Hold), void(Note), int(Query), std::vector<int>(Seen), int(TellSelf)> {};

struct Notes : Actor<NotesApi> {
  void On(const Hold& m) {
    m.gate->entered.release();
    m.gate->leave.acquire();
  }
  void On(const Note& m) { seen_.push_back(m.value); }
  int On(const Query& m) { return m.value; }
  std::vector<int> On(const Seen&) { return seen_; }
  int On(const TellSelf& m) {
    int accepted = 0;
    for (int i = 0; i < m.times; ++i) {
      if (Self().Tell(Note{i}) == TellResult::kAccepted) ++accepted;
    }
    return accepted;
  }
  std::vector<int> seen_;
};

int PriorityOf(const QueuedMessage& message) {
  const Note* note = message.As<Note>();
  return note == nullptr ? 0 : note->priority;
}

class MailboxKindsTest : public ::testing::Test {
 protected:
  Ref<NotesApi> SpawnHeld(MailboxOptions mailbox) {
    auto notes = system_.Spawn<Notes>({.mailbox = std::move(mailbox)}, "notes").value();
    notes.Tell(Hold{&gate_});
    gate_.entered.acquire();
    return notes;
  }
  std::vector<int> Release(const Ref<NotesApi>& notes) {
    gate_.leave.release();
    system_.WaitUntilQuiet();
    return notes.Ask(Seen{}).value();
  }

  CollectingLogger logger_;
  FakeClock clock_;
  System system_{{.name = "test", .workers = 2, .clock = &clock_, .logger = &logger_}};
  Gate gate_;
};

TEST_F(MailboxKindsTest, ABoundedMailboxRefusesMessagesAboveItsCapacity) {
  auto notes = SpawnHeld(BoundedMailbox(2));

  const std::vector<TellResult> told = {notes.Tell(Note{1}), notes.Tell(Note{2}),
                                        notes.Tell(Note{3})};

  EXPECT_THAT(told, ElementsAre(TellResult::kAccepted, TellResult::kAccepted, TellResult::kFull));
  EXPECT_THAT(Release(notes), ElementsAre(1, 2));
  EXPECT_EQ(system_.dead_letters(), 1u);
  EXPECT_EQ(system_.RecentDeadLetters().front().reason, DeadLetterReason::kFull);
}

TEST_F(MailboxKindsTest, ACapacityAloneMakesAMailboxBounded) {
  auto notes = SpawnHeld({.capacity = 2});

  const std::vector<TellResult> told = {notes.Tell(Note{1}), notes.Tell(Note{2}),
                                        notes.Tell(Note{3})};

  EXPECT_THAT(told, ElementsAre(TellResult::kAccepted, TellResult::kAccepted, TellResult::kFull));
  EXPECT_THAT(Release(notes), ElementsAre(1, 2));
}

TEST_F(MailboxKindsTest, APriorityFunctionAloneOrdersTheMessages) {
  auto notes = SpawnHeld({.priority = &PriorityOf});

  notes.Tell(Note{1, 1});
  notes.Tell(Note{2, 2});

  EXPECT_THAT(Release(notes), ElementsAre(2, 1));
}

TEST_F(MailboxKindsTest, AFullMailboxCanDropItsOldestMessage) {
  auto notes = SpawnHeld(BoundedMailbox(2, WhenFull::kDropOldest));

  for (int i = 1; i <= 4; ++i) EXPECT_EQ(notes.Tell(Note{i}), TellResult::kAccepted);

  EXPECT_THAT(Release(notes), ElementsAre(3, 4));
  EXPECT_EQ(system_.dead_letters(), 2u);
  EXPECT_EQ(system_.RecentDeadLetters().front().reason, DeadLetterReason::kDropped);
}

TEST_F(MailboxKindsTest, AFullMailboxCanDropItsNewestMessage) {
  auto notes = SpawnHeld(BoundedMailbox(2, WhenFull::kDropNewest));

  for (int i = 1; i <= 4; ++i) EXPECT_EQ(notes.Tell(Note{i}), TellResult::kAccepted);

  EXPECT_THAT(Release(notes), ElementsAre(1, 4));
}

TEST_F(MailboxKindsTest, AnAskToAFullMailboxFailsAtOnce) {
  auto notes = SpawnHeld(BoundedMailbox(1));
  notes.Tell(Note{1});

  const StatusOr<int> reply = notes.Ask(Query{7});

  EXPECT_EQ(reply.status().code(), absl::StatusCode::kResourceExhausted);
  EXPECT_THAT(std::string(reply.status().message()), HasSubstr("/notes is full"));
  gate_.leave.release();
}

TEST_F(MailboxKindsTest, AnActorThatFillsItsOwnMailboxDoesNotBlock) {
  auto notes = system_.Spawn<Notes>({.mailbox = BoundedMailbox(3)}, "notes").value();

  EXPECT_EQ(notes.Ask(TellSelf{10}).value(), 3);
  system_.WaitUntilQuiet();
  EXPECT_THAT(notes.Ask(Seen{}).value(), ElementsAre(0, 1, 2));
}

TEST_F(MailboxKindsTest, AStopDoesNotWaitForAFullMailbox) {
  auto notes = SpawnHeld(BoundedMailbox(1));
  notes.Tell(Note{1});

  notes.Stop();
  gate_.leave.release();
  system_.WaitUntilQuiet();

  EXPECT_EQ(notes.Tell(Note{2}), TellResult::kStopped);
  EXPECT_EQ(MailboxCountsOf(notes)->dropped_for(DeadLetterReason::kStopped), 2u);
}

TEST_F(MailboxKindsTest, HigherPrioritiesRunFirstAndEqualOnesInOrderOfArrival) {
  auto notes = SpawnHeld(PriorityMailbox(&PriorityOf));

  for (const Note& note : {Note{1, 0}, Note{2, 5}, Note{3, 0}, Note{4, 5}, Note{5, 9}}) {
    notes.Tell(note);
  }

  EXPECT_THAT(Release(notes), ElementsAre(5, 2, 4, 1, 3));
}

TEST_F(MailboxKindsTest, AFullPriorityMailboxRefusesOrDropsTheLowestPriority) {
  auto refusing = SpawnHeld(PriorityMailbox(&PriorityOf, 2));
  refusing.Tell(Note{1, 1});
  refusing.Tell(Note{2, 1});
  EXPECT_EQ(refusing.Tell(Note{3, 9}), TellResult::kFull);
  EXPECT_THAT(Release(refusing), ElementsAre(1, 2));
  refusing.Stop();
  system_.WaitUntilQuiet();

  auto dropping = SpawnHeld(PriorityMailbox(&PriorityOf, 2, WhenFull::kDropNewest));
  dropping.Tell(Note{1, 1});
  dropping.Tell(Note{2, 1});
  EXPECT_EQ(dropping.Tell(Note{3, 9}), TellResult::kAccepted);
  EXPECT_EQ(dropping.Tell(Note{4, 0}), TellResult::kFull);
  EXPECT_THAT(Release(dropping), ElementsAre(3, 1));
}

struct Burst {
  Ref<NotesApi> to;
  int from = 0;
  int to_value = 0;
};
struct BurstApi : Protocol<int(Burst)> {};
struct Burster : Actor<BurstApi> {
  int On(const Burst& m) {
    for (int i = m.from; i < m.to_value; ++i) m.to.Tell(Note{i});
    return m.to_value - m.from;
  }
};

TEST_F(MailboxKindsTest, AFairMailboxTakesFromEachSenderInTurn) {
  auto notes = SpawnHeld(FairMailbox());
  auto a = system_.Spawn<Burster>("a").value();
  auto b = system_.Spawn<Burster>("b").value();

  ASSERT_EQ(a.Ask(Burst{notes, 100, 104}).value(), 4);
  ASSERT_EQ(b.Ask(Burst{notes, 200, 202}).value(), 2);
  notes.Tell(Note{1});

  EXPECT_THAT(Release(notes), ElementsAre(100, 200, 1, 101, 201, 102, 103));
}

TEST_F(MailboxKindsTest, SendersBeyondTheLimitOfAFairMailboxShareAQueue) {
  internal::FairQueue queue(0);
  const auto message = [](uint64_t sender, int value) {
    internal::Envelope* envelope =
        internal::MakeEnvelope<void(Note)>(0, /*ask=*/false, Note{value, 0});
    envelope->sender_id = sender;
    return internal::PolicyMailbox::Wrap(envelope);
  };
  for (size_t sender = 1; sender <= kFairSendersMax; ++sender) queue.Enqueue(message(sender, 0));

  queue.Enqueue(message(kFairSendersMax + 1, 1));
  queue.Enqueue(message(kFairSendersMax + 2, 2));
  queue.Enqueue(message(1, 3));

  std::vector<int> order;
  while (QueuedMessage next = queue.Dequeue()) {
    if (next.As<Note>()->value != 0) order.push_back(next.As<Note>()->value);
  }
  EXPECT_THAT(order, ElementsAre(1, 3, 2));
  EXPECT_EQ(queue.size(), 0u);
}

TEST_F(MailboxKindsTest, ASenderStaysInTheSharedQueueWhileItsMessagesWaitThere) {
  internal::FairQueue queue(0);
  const auto send = [&queue](uint64_t sender, int value) {
    internal::Envelope* envelope =
        internal::MakeEnvelope<void(Note)>(0, /*ask=*/false, Note{value, 0});
    envelope->sender_id = sender;
    queue.Enqueue(internal::PolicyMailbox::Wrap(envelope));
  };
  constexpr uint64_t kLate = kFairSendersMax + 1;
  for (size_t sender = 1; sender <= kFairSendersMax; ++sender) send(sender, 0);
  send(kLate, 1);
  send(kLate, 2);

  queue.Dequeue();
  queue.Dequeue();  // now the sender could have a queue of its own
  send(kLate, 3);
  std::vector<int> order;
  while (QueuedMessage next = queue.Dequeue()) {
    if (next.As<Note>()->value != 0) order.push_back(next.As<Note>()->value);
  }

  EXPECT_THAT(order, ElementsAre(1, 2, 3));
}

TEST_F(MailboxKindsTest, AFairMailboxCanBeBounded) {
  auto notes = SpawnHeld(FairMailbox(1));

  EXPECT_EQ(notes.Tell(Note{1}), TellResult::kAccepted);
  EXPECT_EQ(notes.Tell(Note{2}), TellResult::kFull);
  gate_.leave.release();
}

// A queue that keeps only the latest note of each value.
class LatestOnly final : public MailboxQueue {
 public:
  explicit LatestOnly(bool throws) : throws_(throws) {}

  QueuedMessage Enqueue(QueuedMessage message) override {
    if (throws_) throw std::runtime_error("no more");
    const Note* note = message.As<Note>();
    for (QueuedMessage& queued : messages_) {
      const Note* other = queued.As<Note>();
      if (note == nullptr || other == nullptr || other->value != note->value) continue;
      std::swap(queued, message);
      return message;
    }
    messages_.push_back(std::move(message));
    return {};
  }
  QueuedMessage Dequeue() override {
    if (messages_.empty()) return {};
    QueuedMessage next = std::move(messages_.front());
    messages_.pop_front();
    return next;
  }
  size_t size() const override { return messages_.size(); }

 private:
  const bool throws_;
  std::deque<QueuedMessage> messages_;
};

TEST_F(MailboxKindsTest, ACustomMailboxChoosesTheMessageToDrop) {
  auto notes = SpawnHeld(CustomMailbox<LatestOnly>(false));

  for (int value : {1, 2, 1, 3, 2}) notes.Tell(Note{value});

  EXPECT_THAT(Release(notes), ElementsAre(1, 2, 3));
  EXPECT_EQ(MailboxCountsOf(notes)->dropped_for(DeadLetterReason::kDropped), 2u);
}

TEST_F(MailboxKindsTest, AMessageLostByACustomMailboxIsCountedAsDropped) {
  auto notes = system_.Spawn<Notes>({.mailbox = CustomMailbox<LatestOnly>(true)}, "n").value();

  EXPECT_EQ(notes.Tell(Note{1}), TellResult::kUnreachable);

  EXPECT_EQ(MailboxCountsOf(notes)->dropped_for(DeadLetterReason::kFailed), 1u);
}

TEST_F(MailboxKindsTest, SpawnRefusesContradictoryOptions) {
  const auto code = [&](MailboxOptions mailbox) {
    return system_.Spawn<Notes>({.mailbox = std::move(mailbox)}, "x").status().code();
  };

  EXPECT_EQ(code(BoundedMailbox(0)), absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(code(PriorityMailbox(nullptr)), absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(code(PriorityMailbox(&PriorityOf, 2, WhenFull::kDropOldest)),
            absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(code({.kind = MailboxOptions::Kind::kCustom}), absl::StatusCode::kInvalidArgument);
}

TEST_F(MailboxKindsTest, TheDefaultMailboxHasNoCounts) {
  auto notes = system_.Spawn<Notes>("notes").value();

  EXPECT_FALSE(MailboxCountsOf(notes).has_value());
  EXPECT_FALSE(MailboxCountsOf(Ref<NotesApi>()).has_value());
}

struct Start {};
struct Nap {};
struct Results {};
struct SlotApi : Protocol<void(Start), void(Nap), void(Note), std::string(Results)> {};
struct Piped {};
struct Ticked {};

// Starts a pipe and a timer, and records the order in which it handles messages.
struct Slot : Actor<SlotApi, void(Piped), void(Ticked)> {
  Status On(const Start&, Context& context) {
    After(1s, Ticked{});
    return context.PipeTo(
        Self(), [] { return SleepFor(1s); }, [](const Status&) { return Piped{}; });
  }
  Status On(const Nap&, Context& context) { return context.Sleep(2s); }
  void On(const Note& m) { seen_ += std::to_string(m.value) + ' '; }
  void On(const Piped&) { seen_ += "piped "; }
  void On(const Ticked&) { seen_ += "ticked "; }
  std::string On(const Results&) { return seen_; }
  std::string seen_;
};

class OwnMessagesTest : public MailboxKindsTest {
 protected:
  void Advance(Duration by) {
    clock_.AdvanceBy(by);
    system_.WaitUntilQuiet();
  }
  // Returns the messages that an actor has handled. Its mailbox was full when its pipe ended and
  // its timer ticked.
  std::string SeenWith(MailboxOptions mailbox) {
    auto slot = system_.Spawn<Slot>({.mailbox = std::move(mailbox)}, "slot").value();
    slot.Tell(Start{});
    system_.WaitUntilQuiet();
    slot.Tell(Nap{});
    system_.WaitUntilQuiet();
    for (int i = 1; i <= 3; ++i) slot.Tell(Note{i});
    Advance(1s);
    for (int i = 4; i <= 5; ++i) slot.Tell(Note{i});
    Advance(1s);
    return slot.Ask(Results{}).value();
  }
};

TEST_F(OwnMessagesTest, PipeResultsAndTicksWaitBehindAFullMailbox) {
  EXPECT_EQ(SeenWith(BoundedMailbox(2)), "1 2 piped ticked ");
  EXPECT_EQ(system_.dead_letters(DeadLetterReason::kFull), 3u);
}

TEST_F(OwnMessagesTest, PipeResultsAndTicksAreNotDroppedAsTheOldest) {
  EXPECT_EQ(SeenWith(BoundedMailbox(2, WhenFull::kDropOldest)), "piped 5 ticked ");
}

// The pipe's result and then the tick push out the notes behind the first one.
TEST_F(OwnMessagesTest, PipeResultsAndTicksReplaceOnlyTheNewest) {
  EXPECT_EQ(SeenWith(BoundedMailbox(2, WhenFull::kDropNewest)), "1 ticked piped ");
}

TEST_F(OwnMessagesTest, PipeResultsAndTicksPassAFullPriorityMailbox) {
  EXPECT_EQ(SeenWith(PriorityMailbox(&PriorityOf, 2)), "1 2 piped ticked ");
}

}  // namespace
}  // namespace quern::mailbox_kinds_test
