#include "actor/failure_log.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <absl/strings/str_cat.h>

#include "collecting_logger.h"

namespace quern::internal::failure_log_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class FailureLogTest : public ::testing::Test {
 protected:
  void Fail(std::string path, const std::string& why, std::string_view actor_class = "Till") {
    ++failures_;
    log_.Add(
        {std::move(path), actor_class, absl::UnknownError(why), FailureLog::Outcome::kRestarts},
        now_);
  }
  void FailOften(const std::string& path, const std::string& why, int beyond_the_first) {
    for (int i = 0; i < FailureLog::kFirstLines + beyond_the_first; ++i) Fail(path, why);
  }
  // Returns the lines after those that FailOften() has written at once.
  std::vector<std::string> LaterLines() const {
    const std::vector<std::string> lines = logger_.lines();
    return {lines.begin() + FailureLog::kFirstLines, lines.end()};
  }
  // Returns the number of failures that the lines stand for.
  uint64_t Logged() const {
    constexpr std::string_view kField = "times=";
    uint64_t sum = 0;
    for (const std::string& line : logger_.lines()) {
      const size_t at = line.find(kField);
      sum += at == std::string::npos ? 1 : std::stoull(line.substr(at + kField.size()));
    }
    return sum;
  }

  CollectingLogger logger_;
  FailureLog log_{logger_};
  Time now_{std::chrono::hours(1)};
  uint64_t failures_ = 0;
};

TEST_F(FailureLogTest, FailuresAfterTheFirstAreCountedInTheNextLine) {
  FailOften("/a", "jam", 5);
  now_ += FailureLog::kEvery;

  Fail("/a", "jam");

  EXPECT_THAT(
      LaterLines(),
      ElementsAre(
          "actor failed and restarts actor=/a class=Till why=UNKNOWN: jam pause_ms=0 times=6"));
}

TEST_F(FailureLogTest, AnotherActorOrErrorIsWrittenAtOnce) {
  FailOften("/a", "jam", 5);

  Fail("/b", "jam");
  Fail("/a", "fire");

  EXPECT_THAT(LaterLines(), ElementsAre(HasSubstr("actor=/b"), HasSubstr("fire")));
}

TEST_F(FailureLogTest, TheCountOfASilentActorComesWithALaterLine) {
  FailOften("/a", "jam", 5);
  now_ += FailureLog::kEvery;

  Fail("/b", "fire");

  EXPECT_THAT(LaterLines(), ElementsAre("actor failed and restarts actor=/a why=jam times=5",
                                        HasSubstr("actor=/b")));
}

TEST_F(FailureLogTest, UnnamedSiblingsAreOneGroup) {
  FailOften("/pool/$1", "jam", 0);

  Fail("/pool/$2", "jam");
  log_.LogCounted();

  EXPECT_THAT(LaterLines(),
              ElementsAre("actor failed and restarts actor=/pool/$.. why=jam times=1"));
}

TEST_F(FailureLogTest, AFloodFromManyActorsHidesNoOtherError) {
  for (int i = 0; i < 1000; ++i) Fail(absl::StrCat("/a", i), "jam");

  Fail("/b", "fire");

  EXPECT_EQ(logger_.Count("jam"), FailureLog::kGroupsMax + 1);
  EXPECT_EQ(logger_.Count("actor=/b class=Till why=UNKNOWN: fire"), 1u);
}

TEST_F(FailureLogTest, AFloodOfManyErrorsHidesNoOtherClass) {
  for (int i = 0; i < 1000; ++i) Fail("/a", absl::StrCat("jam ", i));

  Fail("/b", "fire", "Shelf");

  EXPECT_EQ(logger_.Count("jam"), 2 * FailureLog::kGroupsMax + 1);
  EXPECT_EQ(logger_.Count("actor=/b class=Shelf"), 1u);
}

TEST_F(FailureLogTest, EachFailureIsCountedOnce) {
  for (int i = 0; i < 20'000; ++i) {
    Fail(absl::StrCat("/a", i % 3 == 0 ? 0 : i % 101),
         absl::StrCat("jam ", i % 2 == 0 ? 0 : i % 97));
    now_ += std::chrono::milliseconds(2);
  }

  log_.LogCounted();
  log_.LogCounted();

  EXPECT_EQ(Logged(), failures_);
  EXPECT_LT(logger_.lines().size(), failures_ / 10);
}

}  // namespace
}  // namespace quern::internal::failure_log_test
