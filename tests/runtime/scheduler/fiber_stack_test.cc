#include "memory/fiber_stack.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/resource.h>
#include <unistd.h>

#include <chrono>
#include <cstdint>
#include <fstream>
#include <memory>
#include <regex>
#include <string>

#include "memory/page_size.h"
#include "quern/quern.h"
#include "quern/testing/fake_clock.h"
#include "scheduler/scheduler.h"
#include "system/system_core.h"
#include "test_size.h"

namespace quern {
namespace {

using testing::FakeClock;
using ::testing::HasSubstr;
using namespace std::chrono_literals;

constexpr size_t kMiB = 1024 * 1024;

struct Match {
  std::string line;
};
struct EndList {
  int length;
};
struct Dig {
  size_t bytes;
};
struct DeepApi : Protocol<bool(Match), int(EndList), size_t(Dig)> {};

struct Link {
  std::unique_ptr<Link> next;
};

// Touches every page of `bytes` of the stack.
__attribute__((noinline)) size_t DigTo(size_t bytes) {
  volatile char frame[2048];
  frame[bytes % sizeof(frame)] = 1;
  return bytes <= sizeof(frame)
             ? sizeof(frame)
             : DigTo(bytes - sizeof(frame)) + sizeof(frame) * frame[bytes % 2048];
}

struct Deep : Actor<DeepApi> {
  bool On(const Match& m) { return std::regex_match(m.line, std::regex("(a|b)*c")); }
  int On(const EndList& m) {
    std::unique_ptr<Link> list;
    for (int i = 0; i < m.length; ++i) list = std::make_unique<Link>(Link{std::move(list)});
    list.reset();
    return m.length;
  }
  size_t On(const Dig& m) { return DigTo(m.bytes); }
};

TEST(HandlerStackTest, ARegexOverTenThousandCharactersFitsOnTheStack) {
  System system({.name = "test", .workers = 1});
  auto deep = system.Spawn<Deep>("deep").value();

  EXPECT_TRUE(deep.Ask(Match{std::string(Rounds(10'000, 2'000), 'a') + "c"}, 60s).value());
}

TEST(HandlerStackTest, TheDestructorOfALongListFitsOnTheStack) {
  System system({.name = "test", .workers = 1});
  auto deep = system.Spawn<Deep>("deep").value();
  constexpr int kLength = Rounds(100'000, 20'000);

  EXPECT_EQ(deep.Ask(EndList{kLength}, 60s).value(), kLength);
}

TEST(HandlerStackTest, TheOptionEnlargesTheStacks) {
  System system({.name = "test", .workers = 1, .handler_stack_bytes = 32 * kMiB});
  auto deep = system.Spawn<Deep>("deep").value();

  EXPECT_GT(deep.Ask(Dig{20 * kMiB}, 60s).value(), 0u);
}

TEST(HandlerStackTest, AnInvalidStackSizeIsRefusedWithTheNameOfTheOption) {
  const Status status = System::Start({.handler_stack_bytes = 1000}).status();

  EXPECT_TRUE(absl::IsInvalidArgument(status));
  EXPECT_THAT(std::string(status.message()),
              HasSubstr("SystemOptions::handler_stack_bytes: 1000 is neither 0"));
}

TEST(HandlerStackTest, TheStackMemoryOfADeepHandlerIsReturnedToTheKernel) {
  const auto resident = [] {
    size_t pages = 0;
    std::ifstream file("/proc/self/statm");
    file >> pages >> pages;
    return pages * static_cast<size_t>(sysconf(_SC_PAGESIZE));
  };
  FakeClock clock;
  System system({.name = "test", .workers = 1, .clock = &clock, .handler_stack_bytes = 64 * kMiB});
  auto deep = system.Spawn<Deep>("deep").value();
  deep.Ask(Dig{40 * kMiB}).value();
  system.WaitUntilQuiet();
  const size_t before = resident();

  clock.AdvanceBy(2s);
  system.WaitUntilQuiet();

  EXPECT_LT(resident() + 30 * kMiB, before);
}

TEST(HandlerStackTest, ALimitedAddressSpaceReducesTheDefaultSize) {
  constexpr size_t kRunners = 8192;
#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)
  EXPECT_EQ(internal::StackBytesFor(0, kRunners, SIZE_MAX), kRunnerStackBytes);
  EXPECT_EQ(internal::StackBytesFor(0, kRunners, 4096 * kMiB), 256 * 1024u);
  EXPECT_EQ(internal::StackBytesFor(0, kRunners, 100 * kMiB), kRunnerStackBytesMin);
#endif
  EXPECT_EQ(internal::StackBytesFor(5 * kMiB + 1, kRunners, 100 * kMiB),
            5 * kMiB + internal::PageSize::OfKernel().bytes);
}

TEST(PageSizeTest, StacksAndGuardsAreWholePagesOfAnySize) {
  for (const internal::PageSize page : {internal::PageSize{4096}, {16'384}, {65'536}}) {
    for (const size_t wanted : {kRunnerStackBytesMin, kMiB + 1, kRunnerStackBytes}) {
      const size_t stack = page.RoundUp(wanted);
      const size_t guard = page.GuardOf(stack);

      SCOPED_TRACE(std::to_string(wanted) + " bytes in pages of " + std::to_string(page.bytes));
      EXPECT_EQ(stack % page.bytes, 0u);
      EXPECT_EQ(guard % page.bytes, 0u);
      EXPECT_GE(guard, internal::PageSize::kProbeDistance);
      EXPECT_EQ((stack + guard) / page.bytes % 2, 1u);
    }
  }
}

}  // namespace
}  // namespace quern
