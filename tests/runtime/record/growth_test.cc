// Replies, marks and outboxes that grow into rows.

#include <numeric>

#include "rig.h"

namespace quern::record_test::growth {

constexpr size_t kSmallWriteBytes = 1500;

size_t BytesPerWrite(WatchedStore& store) {
  const WatchedStore::Counts counts = store.TakeCounts();
  return counts.bytes / std::max(counts.writes, 1);
}

StatusOr<int64_t> CountUp(OnlyState& m, int64_t /*number*/) {
  return m.state.SaveThen(++m.state->count);
}

TEST_P(RecordRowsTest, RepliesInRowsAnswerRetriesUntilTheyExpire) {
  Start<OnlyState>({.keep_replies = 60s});
  OnCall<OnlyState>(CountUp);
  for (int i = 1; i <= 200; ++i) ASSERT_THAT(AskWithKey(i), IsOkAndHolds(i));
  EXPECT_LT(BytesPerWrite(store_), kSmallWriteBytes);
  EXPECT_THAT(AskWithKey(1), IsOkAndHolds(1));

  Start<OnlyState>({.keep_replies = 60s});
  for (int i = 1; i <= 200; ++i) ASSERT_THAT(AskWithKey(i), IsOkAndHolds(i));
  EXPECT_EQ(std::ranges::count(internal::DecodeRecord(Stored().snapshot)->replies, ','), 200);

  system_->RunFor(61s);
  EXPECT_THAT(AskWithKey(1), IsOkAndHolds(201));
  EXPECT_EQ(std::ranges::count(internal::DecodeRecord(Stored().snapshot)->replies, ','), 1);
}

TEST_P(RecordRulesTest, NewKeysAreNeitherRefusedNorLookedUp) {
  Start<OnlyState>({.keep_replies = 1h});
  OnCall<OnlyState>(CountUp);
  for (int i = 1; i <= 12'000; ++i) ASSERT_THAT(AskWithKey(i), IsOkAndHolds(i));
  EXPECT_LT(store_.TakeCounts().reads, 50);

  Start<OnlyState>({.keep_replies = 1h});
  for (int i = 12'001; i <= 13'000; ++i) ASSERT_THAT(AskWithKey(i), IsOkAndHolds(i));

  EXPECT_LT(store_.TakeCounts().reads, 50);
  for (int i = 1; i <= 13'000; i += 7) ASSERT_THAT(AskWithKey(i), IsOkAndHolds(i));
}

TEST_P(RecordRulesTest, ASteadyLoadKeepsOnlyTheRepliesOfItsWindow) {
  Start<OnlyState>({.keep_replies = 100s});
  OnCall<OnlyState>(CountUp);

  for (int i = 1; i <= 1000; ++i) {
    ASSERT_THAT(AskWithKey(i), IsOkAndHolds(i));
    ASSERT_THAT(AskWithKey(std::max(i - 99, 1)), IsOkAndHolds(std::max(i - 99, 1)));
    system_->RunFor(1s);
  }

  EXPECT_LT(std::ranges::count(internal::DecodeRecord(Stored().snapshot)->replies, ','), 130);
}

TEST_P(RecordRulesTest, AKeyThatCannotBeLookedUpDoesNotRun) {
  Start<OnlyState>({.keep_replies = 1h});
  OnCall<OnlyState>(CountUp);
  for (int i = 1; i <= 50; ++i) ASSERT_THAT(AskWithKey(i), IsOk());

  store_.Crash();
  EXPECT_THAT(AskWithKey(1), StatusIs(Code::kUnavailable));
  store_.Recover();

  EXPECT_THAT(AskWithKey(1), IsOkAndHolds(1));
  EXPECT_THAT(Ask(0), IsOkAndHolds(51));
}

TEST_P(RecordRowsTest, MarksOfManySourcesAreWrittenOnlyWhenTheyChange) {
  Start<OnlyState>();
  std::map<std::string, uint64_t> expected;
  const std::unique_ptr<Random> random = SeededRandom(1);
  OnCall<OnlyState>([&](OnlyState& m, int64_t changes) {
    EXPECT_TRUE(std::ranges::equal(m.state.marks(), expected));
    for (; changes > 0; --changes) {
      const std::string source = std::to_string(random->Below(1000));
      m.state.set_mark(source, expected[source] = random->Below(4));
      if (expected[source] == 0) expected.erase(source);
    }
    return m.state.SaveThen(0);
  });
  ASSERT_THAT(Ask(1000), IsOk());
  store_.TakeCounts();

  for (int i = 0; i < 100; ++i) {
    if (i % 25 == 0) Start<OnlyState>();
    ASSERT_THAT(Ask(3), IsOk());
  }

  EXPECT_LT(BytesPerWrite(store_), kSmallWriteBytes);
  EXPECT_EQ(Stored().snapshot.marks, expected);
}

struct Inner {
  int64_t other = 0;
  Marks marks = {};
};
struct Book {
  Inner inner = {};
  Marks spare = {};
  std::vector<Marks> listed = {};
};
struct WithBook {
  GrainBase* grain;
  State<Book> state{grain};
};

// Returns true if the message was new.
bool Receive(Marks& marks, uint64_t stream, uint64_t number) {
  return marks
             .ApplyEncoded({stream, number, {""}, number},
                           [](std::string_view) { return Status(); })
             .duplicates == 0;
}

template <typename T>
std::string BytesOf(const T& value) {
  std::string bytes;
  EXPECT_THAT(internal::EncodeToStore(value, &bytes), IsOk());
  return bytes;
}

Status FillBook(WithBook& m) {
  for (uint64_t stream = 1; stream <= 2000; ++stream) Receive(m.state->inner.marks, stream, 1);
  return m.state.Save();
}

TEST_P(RecordRowsTest, AReceiverOfThousandsOfSendersWritesOnlyTheNewOnes) {
  Start<WithBook>({.keep_json = true});
  ASSERT_THAT(In<WithBook>(FillBook), IsOk());
  OnCall<WithBook>([](WithBook& m, int64_t stream) {
    return m.state.SaveThen(Receive(m.state->inner.marks, stream, 1));
  });
  store_.TakeCounts();

  Start<WithBook>({.keep_json = true});
  for (int stream = 1950; stream < 2050; ++stream)
    ASSERT_THAT(Ask(stream), IsOkAndHolds(stream > 2000));

  EXPECT_LT(BytesPerWrite(store_), kSmallWriteBytes);
}

TEST_P(RecordRulesTest, MarksInRowsStayAValue) {
  Start<WithBook>();
  const std::unique_ptr<Random> random = SeededRandom(1);
  std::string expected = BytesOf(Book());
  OnCall<WithBook>([&](WithBook& m, int64_t number) {
    Book& book = *m.state;
    EXPECT_EQ(BytesOf(book), expected);
    for (int i = 0; i < 5; ++i) Receive(book.inner.marks, random->Below(100), number);
    (void)book.inner.marks.ApplyEncoded({random->Below(100), 0, {}, number}, nullptr);  // a close
    const uint64_t choice = random->Below(40);
    if (choice == 0) std::swap(book.inner.marks, book.spare);
    if (choice == 1) book.listed = {book.inner.marks};
    if (choice == 2) book.inner.marks = {};
    expected = BytesOf(book);
    return m.state.SaveThen(0);
  });

  for (int number = 1; number <= 500 && !HasFailure(); ++number) {
    if (number % 7 == 0) Start<WithBook>();
    ASSERT_THAT(Ask(number), IsOk());
    ASSERT_EQ(Stored().snapshot.data, expected);
  }
}

// Moves the marks into a container.
struct WithMigration {
  static Status Migrate(uint32_t /*from*/, std::string_view bytes, Book* out) {
    Book old;
    Status read = Codec<Book>::Decode(bytes, &old);
    out->listed = {old.inner.marks};
    return read;
  }

  GrainBase* grain;
  State<Book> state{grain, 2, &Migrate};
};

TEST_P(RecordRulesTest, MarksInRowsOutliveAClearAndReachAMigration) {
  Start<WithBook>();
  ASSERT_THAT(In<WithBook>(FillBook), IsOk());
  ASSERT_THAT(In<WithBook>([](WithBook& m) { return m.state.Clear(); }), IsOk());
  Start<WithBook>();
  ASSERT_THAT(In<WithBook>([](WithBook& m) {
                EXPECT_FALSE(m.state.exists());
                return m.state.Save();
              }),
              IsOk());
  OnCall<WithMigration>(
      [](WithMigration& m, int64_t) { return m.state.SaveThen(m.state->listed.at(0).size()); });

  for (int run = 0; run < 2; ++run) {
    Start<WithMigration>();
    EXPECT_THAT(Ask(0), IsOkAndHolds(2000));
  }
}

struct Sender : OnlyState {
  Outbox<Letter> outbox{grain};
};

TEST_P(RecordRowsTest, ABacklogIsWrittenOnceAndSentWithoutACall) {
  Start<Sender>();
  inbox_.is_open = false;
  OnCall<Sender>([&](Sender& m, int64_t number) {
    m.outbox.Send(inbox(), Letter{number, std::string(200, 'x')});
    return m.state.SaveThen(0);
  });
  std::vector<int64_t> numbers(200);
  std::iota(numbers.begin(), numbers.end(), 0);
  for (const int64_t number : numbers) {
    if (number == 100) Start<Sender>();
    ASSERT_THAT(Ask(number), IsOk());
  }
  EXPECT_LT(BytesPerWrite(store_), kSmallWriteBytes);
  EXPECT_EQ(internal::CountOutboxMessages(*internal::DecodeRecord(Stored().snapshot)), 200);

  Start<Sender>();
  inbox_.is_open = true;
  system_->RunFor(30s);

  EXPECT_EQ(inbox().Ask(Call{}).value(), numbers);
  EXPECT_EQ(internal::WakeUpOf(Stored().snapshot), std::nullopt);
  EXPECT_TRUE(internal::DecodeRecord(Stored().snapshot)->parts.empty());
}

TEST_P(RecordRulesTest, ClosesTravelWithTheBatchesOfOtherSenders) {
  Start<Sender>();
  OnCall<Sender>([&](Sender& m, int64_t number) {
    m.outbox.Send(inbox(), Letter{number});
    return m.state.SaveThen(0);
  });

  for (int sender = 0; sender < 1600; ++sender) {
    ASSERT_THAT(system_->Grain<SubjectApi>(std::to_string(sender)).Ask(Call{sender}), IsOk());
    system_->RunFor(5ms);
  }
  system_->RunFor(5s);

  EXPECT_LT(inbox_.batches, 1610);
  Received received;
  ASSERT_THAT(catalog_->ForEach("inbox", 60s,
                                [&](const StoredState& state) {
                                  return Codec<Received>::Decode(state.snapshot.data, &received);
                                }),
              IsOk());
  EXPECT_EQ(received.numbers.size(), 1600);
  EXPECT_EQ(received.marks.size(), kMarksCloseFrom + kMarksDefault);
}

}  // namespace quern::record_test::growth
