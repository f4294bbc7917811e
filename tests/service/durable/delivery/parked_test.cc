// The parts of parking that need no store. tests/service/node/testing/parking_test.cc has the rest.

#include <chrono>
#include <string>

#include <absl/strings/escaping.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "delivery/send_window.h"
#include "quern/channel/internal/parking.h"

namespace quern::delivery {
namespace {

using namespace std::chrono_literals;

TEST(DeliveryFormatTest, TheBytesOfAParkedLetterDoNotChange) {
  std::string bytes;

  DerivedCodec<durable::ParkedLetter>::Encode({"r", "s", "k/1", "T", "v", 7, "n"}, &bytes);

  EXPECT_EQ(absl::BytesToHexString(bytes), "0a01721201731a036b2f312201542a017630073a016e");
}

TEST(SendWindowParkingTest, AMessageThatTheStoreMayHaveIsNotSentAgain) {
  SendWindow window({.tries = 0, .park_after = 0s}, {7, 1, {"a", "b"}});
  Time now{1s};
  const auto refuse = [&] {
    ASSERT_TRUE(window.Next(now += 5s).has_value());
    window.OnAnswer(Confirmation{.refusal_code = 3}, now);
  };
  const auto park = [&](const Status& result) {
    EXPECT_FALSE(window.Next(now += 5s).has_value());
    EXPECT_EQ(window.NextToPark(now).value_or(Overdue()).bytes, "a");
    return window.OnParked(result, now);
  };

  refuse();
  EXPECT_FALSE(park(absl::UnavailableError("")));
  refuse();
  EXPECT_FALSE(park(absl::DeadlineExceededError("")));
  EXPECT_FALSE(park(absl::UnavailableError("")));
  EXPECT_TRUE(park(absl::OkStatus()));

  EXPECT_THAT(window.Next(now).value_or(Parcel()).messages, ::testing::ElementsAre("b"));
}

}  // namespace
}  // namespace quern::delivery
