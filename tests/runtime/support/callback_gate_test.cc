#include "quern/runtime/internal/callback_gate.h"

#include <atomic>
#include <stdexcept>
#include <thread>

#include <absl/synchronization/notification.h>
#include <gtest/gtest.h>

namespace quern::internal {
namespace {

TEST(CallbackGateTest, CloseWaitsForACallbackThatAnotherHasOverlapped) {
  for (int round = 0; round < 100; ++round) {
    CallbackGate gate;
    absl::Notification entered;
    std::atomic<bool> returned = false;
    const std::jthread other([&] {
      gate.Run([&] {
        entered.Notify();
        while (!gate.closed()) std::this_thread::yield();
        returned = true;
      });
    });
    entered.WaitForNotification();
    EXPECT_TRUE(gate.Run([] {}));

    gate.Close();

    ASSERT_TRUE(returned);
  }
}

TEST(CallbackGateTest, ACallbackMayCloseItsGateAfterANestedOne) {
  CallbackGate gate;

  EXPECT_TRUE(gate.Run([&] {
    EXPECT_TRUE(gate.Run([] {}));
    gate.Close();
  }));

  EXPECT_FALSE(gate.Run([] { ADD_FAILURE(); }));
}

TEST(CallbackGateTest, CloseDoesNotWaitForACallbackThatHasThrown) {
  CallbackGate gate;
  EXPECT_THROW(gate.Run([] { throw std::runtime_error("no"); }), std::runtime_error);

  std::thread([&] { gate.Close(); }).join();

  EXPECT_TRUE(gate.closed());
}

}  // namespace
}  // namespace quern::internal
