#include "scheduler/spin_limit.h"

#include <gtest/gtest.h>

#include <string_view>

#include "quern/support/futex.h"

// The linker defines these two around the section of PauseOnce().
extern const char kPauseCodeBegin[] asm("__start_quern_pause");
extern const char kPauseCodeEnd[] asm("__stop_quern_pause");

namespace quern::internal {
namespace {

[[gnu::noinline, gnu::section("quern_pause")]] void PauseOnce() { support::CpuPause(); }

// Reads the machine code, because an emulator says nothing about time.
TEST(CpuPauseTest, EmitsAnInstructionThatTakesTime) {
#if defined(__x86_64__)
  constexpr std::string_view kInstruction = "\xf3\x90";  // pause
#elif defined(__aarch64__)
  constexpr std::string_view kInstruction = "\xdf\x3f\x03\xd5";  // isb
#else
  constexpr std::string_view kInstruction;
  GTEST_SKIP() << "CpuPause() has no instruction for this processor";
#endif

  PauseOnce();

  const std::string_view code(&kPauseCodeBegin[0], &kPauseCodeEnd[0]);
  EXPECT_NE(code.find(kInstruction), std::string_view::npos);
}

TEST(SpinLimitTest, SpinsThatFindNothingBecomeShorterDownToNone) {
  SpinLimit limit(100);
  EXPECT_EQ(limit.pauses(), 100);

  limit.Missed(limit.pauses());
  EXPECT_EQ(limit.pauses(), 50);
  for (int i = 0; i < 10; ++i) limit.Missed(limit.pauses());

  EXPECT_EQ(limit.pauses(), 0);
}

TEST(SpinLimitTest, ASpinThatFindsSomethingDoublesTheNextOneUpToTheLimit) {
  SpinLimit limit(100);
  limit.Missed(100);
  limit.Missed(50);

  limit.Found(25);
  EXPECT_EQ(limit.pauses(), 50);
  for (int i = 0; i < 3; ++i) limit.Found(limit.pauses());

  EXPECT_EQ(limit.pauses(), 100);
}

TEST(SpinLimitTest, RestoreBringsTheFullLengthBack) {
  SpinLimit limit(100);
  limit.Missed(1);
  ASSERT_EQ(limit.pauses(), 0);

  limit.Restore();

  EXPECT_EQ(limit.pauses(), 100);
}

}  // namespace
}  // namespace quern::internal
