// The state machines of reliable delivery, without actors: by example, and from seeds.

#include <algorithm>
#include <chrono>
#include <string>
#include <variant>
#include <vector>

#include <absl/strings/escaping.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "delivery/retry.h"
#include "delivery/send_window.h"
#include "delivery/stored_window.h"
#include "quern/delivery/marks.h"
#include "quern/runtime/random.h"
#include "quern/support/cause.h"
#include "quern/testing/status_matchers.h"

namespace quern::delivery {
namespace {

using namespace std::chrono_literals;
using Code = absl::StatusCode;
using quern::testing::StatusIs;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

constexpr Time kStart{1s};

std::string Hex(const std::string& bytes) { return absl::BytesToHexString(bytes); }

// ---- Marks

std::string Applied(Marks& marks, const Parcel& parcel, Confirmation* confirmation = nullptr) {
  std::string applied;
  const Confirmation answer = marks.ApplyEncoded(parcel, [&](std::string_view bytes) {
    if (bytes == "!") return absl::InvalidArgumentError("no");
    applied += bytes;
    return absl::OkStatus();
  });
  if (confirmation != nullptr) *confirmation = answer;
  return applied;
}

TEST(MarksTest, DropsDuplicatesOfEachProducerAndStopsAtARefusal) {
  Marks marks;
  Confirmation last;

  EXPECT_EQ(Applied(marks, {7, 1, {"a", "b"}}), "ab");
  EXPECT_EQ(Applied(marks, {8, 1, {"x"}}), "x");
  EXPECT_EQ(Applied(marks, {7, 1, {"a", "b", "c", "!", "d"}}, &last), "c");

  EXPECT_EQ(last.mark, 3);
  EXPECT_EQ(last.duplicates, 2);
  EXPECT_EQ(last.refusal, "no");
}

TEST(MarksTest, ALateBatchCannotBringBackAMessageThatWasSkipped) {
  Marks marks;

  EXPECT_EQ(Applied(marks, {7, 3, {}}), "");

  EXPECT_EQ(Applied(marks, {7, 1, {"a", "b", "c"}}), "c");
}

TEST(MarksTest, BeyondTheBoundTheLongestSilentProducerIsForgotten) {
  Marks marks(2);
  Applied(marks, {1, 1, {"a"}});
  Applied(marks, {2, 1, {"b"}});
  Applied(marks, {1, 2, {"c"}});

  Applied(marks, {3, 1, {"d"}});

  EXPECT_EQ(marks.size(), 2);
  EXPECT_EQ(marks.forgotten(), 1);
  EXPECT_EQ(Applied(marks, {1, 2, {"c"}}), "");
  EXPECT_EQ(Applied(marks, {2, 1, {"b"}}), "b");  // the price of the bound
}

TEST(MarksTest, ABatchThatArrivesDuringAnotherOfItsProducerIsRefused) {
  Marks marks(1);
  Confirmation inner;

  const Confirmation outer = marks.ApplyEncoded({7, 1, {"a"}}, [&](std::string_view) {
    EXPECT_EQ(Applied(marks, {8, 1, {"x"}}), "x");  // it must not displace the mark in use
    EXPECT_EQ(Applied(marks, {7, 1, {"a"}}, &inner), "");
    return absl::OkStatus();
  });

  EXPECT_EQ(inner.refusal_code, static_cast<int>(Code::kUnavailable));
  EXPECT_EQ(outer.mark, 1);
  EXPECT_EQ(Applied(marks, {7, 1, {"a", "b"}}), "b");
}

TEST(MarksTest, RefusesBadNumbersAndMessagesThatDoNotDecode) {
  Marks marks;
  const auto never = [](int64_t) { ADD_FAILURE(); };

  EXPECT_THAT(marks.Apply(Batch<int64_t>{{7, 0, {}}}, never).refusal, HasSubstr("out of range"));
  EXPECT_THAT(marks.Apply(Batch<int64_t>{{7, ~uint64_t{0}, {"", ""}}}, never).refusal,
              HasSubstr("out of range"));
  EXPECT_THAT(marks.Apply(Batch<int64_t>{{7, 1, {"short"}}}, never).refusal,
              HasSubstr("malformed"));
}

TEST(MarksTest, ALongRefusalIsCutBetweenCharacters) {
  std::string text = "x";
  while (text.size() < 2 * kRefusalBytesMax) text += "ü";

  const Confirmation answer = Marks().ApplyEncoded(
      {7, 1, {"a"}}, [&](std::string_view) { return absl::InternalError(text); });

  EXPECT_EQ(answer.refusal, text.substr(0, kRefusalBytesMax - 1));
}

// ---- Formats

TEST(DeliveryFormatTest, StoredAndSentBytesDoNotChange) {
  Marks marks;
  Applied(marks, {7, 1, {"a", "b"}});
  std::string stored_marks;
  std::string batch;
  std::string confirmation;

  Codec<Marks>::Encode(marks, &stored_marks);
  Codec<Batch<std::string>>::Encode({{7, 3, {"a", ""}}}, &batch);
  Codec<Confirmation>::Encode({4, 1, 3, "no"}, &confirmation);
  const StateSnapshot queue = EncodeQueue({7, 3, {"a", ""}}, "t");

  EXPECT_EQ(Hex(stored_marks), "080110001a0107220102");
  EXPECT_EQ(Hex(batch), "080710031a01611a00");
  EXPECT_EQ(Hex(confirmation), "08041001180322026e6f");
  EXPECT_EQ(Hex(queue.data), "0a01741209080710031a01611a00");
  EXPECT_EQ(queue.schema_version, 1);
  EXPECT_EQ(std::string_view(Codec<Batch<std::string>>::kName), "quern.Batch.string");
  EXPECT_EQ(std::string_view(Codec<Batch<std::variant<int, std::string>>>::kName),
            "quern.Batch.variant<int64,string>");
}

TEST(DeliveryFormatTest, NewerAndForeignRecordsAreRefused) {
  StateSnapshot newer = EncodeQueue({7, 3, {"a"}}, "t");
  newer.schema_version = 2;
  Marks marks;

  EXPECT_THAT(DecodeQueue(newer, "t"), StatusIs(Code::kFailedPrecondition, HasSubstr("newer")));
  EXPECT_THAT(DecodeQueue(EncodeQueue({7, 3, {"a"}}, "t"), "u"),
              StatusIs(Code::kFailedPrecondition, HasSubstr("\"t\", not \"u\"")));
  EXPECT_TRUE(DecodeQueue(EncodeQueue({7, 3, {}}, "t"), "u").ok());
  EXPECT_THAT(DecodeQueue(EncodeQueue({7, 0, {}}, "t"), "t"), StatusIs(Code::kDataLoss));
  EXPECT_THAT(Codec<Marks>::Decode("\x08\x02", &marks), StatusIs(Code::kFailedPrecondition));
  EXPECT_THAT(Codec<Marks>::Decode("\x08\x01\x1a\x01\x07", &marks), StatusIs(Code::kDataLoss));
}

TEST(DeliveryFormatTest, MutatedBytesAreReadOrRefused) {
  const std::string good = EncodeQueue({7, 3, {"a", "bc"}}, "t").data;
  const auto random = SeededRandom(1);
  int read = 0;

  for (int round = 0; round < 20'000; ++round) {
    StateSnapshot snapshot{good.substr(0, 1 + random->Below(2 * good.size())), 1, {}};
    snapshot.data[random->Below(snapshot.data.size())] = static_cast<char>(random->Next());
    Marks marks;
    Codec<Marks>::Decode(snapshot.data, &marks).IgnoreError();
    const StatusOr<Parcel> record = DecodeQueue(snapshot, "t");
    if (!record.ok()) continue;
    ++read;
    SendWindow window({}, *record);
    if (!window.Next(kStart).has_value()) continue;
    const Confirmation any{random->Below(8), 0, static_cast<int32_t>(random->Next() >> 40), ""};
    window.OnAnswer(any, kStart);
    ASSERT_LE(window.first(), window.last() + 1);
  }

  EXPECT_GT(read, 100);
}

// ---- SendWindow

class SendWindowTest : public ::testing::Test {
 protected:
  void Fill(int count, size_t bytes = 1) {
    for (int i = 0; i < count; ++i) window_.Release(window_.Push(std::string(bytes, 'm')));
  }
  // Waits for the next batch, answers it, and returns its size.
  size_t Round(const std::function<StatusOr<Confirmation>(const Parcel&)>& consumer,
               Duration takes = 1ms) {
    now_ = std::max(now_, window_.due());
    const Parcel parcel = window_.Next(now_).value();
    EXPECT_FALSE(window_.Next(now_).has_value());
    outcome_ = window_.OnAnswer(consumer(parcel), now_ += takes);
    return parcel.messages.size();
  }
  static StatusOr<Confirmation> All(const Parcel& parcel) {
    return Confirmation{parcel.first - 1 + parcel.messages.size()};
  }

  SendWindow window_{{.messages_max = 4096, .tries = 2}, {.stream = 256, .first = 1}};
  Time now_ = kStart;
  SendWindow::Outcome outcome_;
};

TEST_F(SendWindowTest, SendsNothingThatIsNotReleased) {
  window_.Push("a");
  EXPECT_EQ(window_.due(), kNever);
  window_.Release(1);
  window_.Push("b");

  EXPECT_EQ(Round([](const Parcel&) { return Confirmation{2}; }), 1);

  EXPECT_TRUE(outcome_.superseded);
  EXPECT_EQ(window_.first(), 1);
}

TEST_F(SendWindowTest, ABatchThatHasWaitedForItsTurnTakesLaterMessagesAlong) {
  Fill(2);
  EXPECT_EQ(window_.Next(now_, 1)->messages.size(), 1);
  Fill(8);

  EXPECT_EQ(window_.Extend(6).messages.size(), 6);

  EXPECT_EQ(window_.stats().resent, 0);
}

TEST_F(SendWindowTest, ARareExceptionCostsOnlyAFewBatches) {
  Fill(1024);
  std::vector<size_t> sizes{Round([](const Parcel&) { return absl::UnknownError("threw"); })};

  while (!window_.empty()) sizes.push_back(Round(All));

  EXPECT_THAT(sizes, ElementsAre(512, 64, 64, 64, 64, 64, 64, 64, 64, 512));
}

TEST_F(SendWindowTest, BytesBoundTheWindowAndEachBatch) {
  Fill(3, kBatchBytesMax / 2);
  EXPECT_FALSE(window_.full());
  Fill(2, kReliableMessageBytesMax);
  EXPECT_TRUE(window_.full());

  EXPECT_EQ(Round(All), 2);
  EXPECT_EQ(Round(All), 1);
  EXPECT_EQ(Round(All), 1);
}

TEST_F(SendWindowTest, PausesDoubleUpToTheirBoundAndUseNoTries) {
  Fill(3);
  std::vector<int64_t> pauses;

  for (int i = 0; i < 10; ++i) {
    Round([](const Parcel&) { return absl::UnavailableError("away"); });
    pauses.push_back((window_.due() - now_) / 1ms);
  }

  EXPECT_THAT(pauses, ElementsAre(10, 20, 40, 80, 160, 320, 640, 1280, 2000, 2000));
  EXPECT_EQ(window_.stats().unconfirmed, 3);
  EXPECT_EQ(window_.stats().resent, 27);
}

TEST_F(SendWindowTest, FindsTheMessageOnWhichTheConsumerCrashes) {
  Fill(6);
  const auto consumer = [](const Parcel& parcel) -> StatusOr<Confirmation> {
    const bool has_third = parcel.first <= 3 && parcel.first + parcel.messages.size() > 3;
    return has_third ? absl::UnknownError("threw") : All(parcel);
  };
  std::vector<size_t> sizes;

  while (!outcome_.given_up.has_value()) sizes.push_back(Round(consumer));

  EXPECT_THAT(sizes, ElementsAre(6, 1, 1, 1, 0, 1, 0));
  EXPECT_EQ(outcome_.given_up->sequence, 3);
  EXPECT_THAT(outcome_.given_up->why, StatusIs(Code::kUnknown, "given up after 2 tries: threw"));
}

TEST_F(SendWindowTest, AConsumerThatFailsOnEverythingCostsNoMessage) {
  Fill(3);

  for (int i = 0; i < 50; ++i) Round([](const Parcel&) { return absl::UnknownError("no start"); });
  while (!window_.empty()) Round(All);

  EXPECT_EQ(window_.stats().confirmed, 3);
}

TEST_F(SendWindowTest, AMessageThatOnlyANewerConsumerCanReadWaitsForIt) {
  using Old = std::variant<int8_t>;
  using New = std::variant<int64_t, std::string>;
  for (const New& message : {New("refund"), New(1000)}) {
    std::string bytes;
    Codec<New>::Encode(message, &bytes);
    window_.Release(window_.Push(bytes));

    for (int i = 0; i < 10; ++i) {
      Round([](const Parcel& parcel) { return Marks().Apply(Batch<Old>{parcel}, [](Old) {}); });
      ASSERT_FALSE(outcome_.given_up.has_value());
    }
    Round([](const Parcel& parcel) { return Marks().Apply(Batch<New>{parcel}, [](auto) {}); });
  }

  EXPECT_EQ(window_.stats().confirmed, 2);
}

// Returns the answer of a consumer that refuses each message, as it arrives from another node.
Confirmation RefusedWith(const Status& why, const Parcel& parcel) {
  std::string bytes;
  Codec<Confirmation>::Encode(Marks().ApplyEncoded(parcel, [&](std::string_view) { return why; }),
                              &bytes);
  Confirmation arrived;
  EXPECT_TRUE(Codec<Confirmation>::Decode(bytes, &arrived).ok());
  return arrived;
}

TEST_F(SendWindowTest, ARefusalIsRepeatedForItsCauseUnderAnyWording) {
  Fill(1);
  const Status plain = absl::DataLossError("another wording");
  const Status newer = internal::WithCause(plain, internal::ErrorCause::kUnknownValue);

  for (int i = 0; i < 10; ++i) {
    Round([&](const Parcel& parcel) { return RefusedWith(newer, parcel); });
    ASSERT_FALSE(outcome_.given_up.has_value());
  }
  for (int i = 0; i < 2; ++i)
    Round([&](const Parcel& parcel) { return RefusedWith(plain, parcel); });

  EXPECT_TRUE(outcome_.given_up.has_value());
}

TEST_F(SendWindowTest, AnEmptyConfirmationIsAFailureThatNamesTheFix) {
  Fill(1);

  Round([](const Parcel&) { return Confirmation{}; });

  EXPECT_GT(window_.due(), now_);
  EXPECT_THAT(window_.stats().last_error,
              StatusIs(Code::kFailedPrecondition, HasSubstr("Apply()")));
}

}  // namespace
}  // namespace quern::delivery
