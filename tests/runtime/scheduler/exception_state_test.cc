// Each fiber has its own exceptions, whether Boost or the scheduler moves them at a switch.

#include <gtest/gtest.h>

#include <exception>
#include <stdexcept>
#include <string>

#include "quern/quern.h"
#include "quern/runtime/fiber_group.h"
#include "quern/testing/step_system.h"

namespace quern {
namespace {

std::string ExceptionsOfThisFiber() {
  const std::string thrown = std::to_string(std::uncaught_exceptions()) + " thrown, handles ";
  if (std::current_exception() == nullptr) return thrown + "none";
  try {
    throw;
  } catch (const std::exception& handled) {
    return thrown + handled.what();
  }
}

// Waits for a new fiber. Returns the exceptions of that fiber, and then those of the caller.
std::string ExceptionsAroundAWait() {
  std::string other;
  FiberGroup group;
  group.Go([&] { other = ExceptionsOfThisFiber(); });
  group.Wait().IgnoreError();
  return other + "; " + ExceptionsOfThisFiber();
}

struct WaitInCatch {};
struct WaitInUnwinding {};
struct WaitingThrowerApi : Protocol<std::string(WaitInCatch), std::string(WaitInUnwinding)> {};
struct WaitingThrower : Actor<WaitingThrowerApi> {
  std::string On(const WaitInCatch&) {
    try {
      throw std::runtime_error("mine");
    } catch (const std::exception&) {
      return ExceptionsAroundAWait();
    }
  }
  std::string On(const WaitInUnwinding&) {
    struct WaitsAtItsEnd {
      ~WaitsAtItsEnd() { *seen = ExceptionsAroundAWait(); }
      std::string* seen;
    };
    std::string seen;
    try {
      const WaitsAtItsEnd waits{&seen};
      throw std::runtime_error("mine");
    } catch (const std::exception&) {
      return seen;
    }
  }
};

void ExpectSeparateExceptions(const Ref<WaitingThrowerApi>& thrower) {
  EXPECT_EQ(thrower.Ask(WaitInCatch{}).value(), "0 thrown, handles none; 0 thrown, handles mine");
  EXPECT_EQ(thrower.Ask(WaitInUnwinding{}).value(),
            "0 thrown, handles none; 1 thrown, handles none");
}

TEST(ExceptionStateTest, AWaitingHandlerKeepsItsExceptionAndANewFiberHasNone) {
  System system(SystemOptions{.name = "test", .workers = 1});

  ExpectSeparateExceptions(system.Spawn<WaitingThrower>("thrower").value());
}

TEST(ExceptionStateTest, AStepSystemSeparatesTheExceptionsOfTheTestAndOfHandlers) {
  testing::StepSystem system;

  try {
    throw std::runtime_error("the test's");
  } catch (const std::exception&) {
    ExpectSeparateExceptions(system.Spawn<WaitingThrower>("thrower").value());
    EXPECT_EQ(ExceptionsOfThisFiber(), "0 thrown, handles the test's");
  }
}

}  // namespace
}  // namespace quern
