#include "quern/support/scoped_executor.h"

#include <chrono>
#include <memory>
#include <string>

#include <gtest/gtest.h>

#include "quern/support/lifetime.h"
#include "quern/testing/virtual_time.h"

namespace quern::support {
namespace {

using namespace std::chrono_literals;

TEST(LifetimeTest, AGuardedFunctionRunsUntilTheEndOrTheDestruction) {
  int sum = 0;
  const auto add = [&sum](std::unique_ptr<int> number) { sum += *number; };
  Lifetime ended;
  auto destroyed = std::make_unique<Lifetime>();
  const auto functions = {ended.Guard(add), destroyed->Guard(add)};

  for (const auto& function : functions) function(std::make_unique<int>(1));
  ended.End();
  destroyed.reset();
  for (const auto& function : functions) function(std::make_unique<int>(10));
  ended.Guard(add)(std::make_unique<int>(100));

  EXPECT_EQ(sum, 2);
  EXPECT_TRUE(ended.ended());
}

class ScopedExecutorTest : public ::testing::Test {
 protected:
  quern::testing::VirtualTime time_;
  std::unique_ptr<Executor> inner_ = time_.NewExecutor();
  std::shared_ptr<ScopedExecutor> scoped_ = std::make_shared<ScopedExecutor>(*inner_);
  std::string ran_;
};

TEST_F(ScopedExecutorTest, PassesOnClosuresAndTimers) {
  scoped_->PostAfter(1s, [this] { ran_ += "timer"; });
  scoped_->Post([this] { ran_ += "posted "; });
  scoped_->Wrap<std::string>([this](const std::string& text) { ran_ += text; })("wrapped ");
  EXPECT_TRUE(scoped_->Cancel(scoped_->PostAfter(1s, [this] { ran_ += "cancelled"; })));

  time_.RunFor(2s);

  EXPECT_EQ(ran_, "posted wrapped timer");
}

TEST_F(ScopedExecutorTest, StopDropsWaitingClosuresUnlessTheyAreUnguarded) {
  scoped_->Post([this] { ran_ += "posted"; });
  scoped_->PostAfter(1s, [this] { ran_ += "timer"; });
  scoped_->PostUnguarded([this] { ran_ += "unguarded"; });

  scoped_->Stop();
  scoped_->PostUnguarded([this] { ran_ += "late"; });
  time_.RunFor(2s);

  EXPECT_EQ(ran_, "unguarded");
}

TEST_F(ScopedExecutorTest, ACallbackMayOutliveBothExecutors) {
  const auto callback = scoped_->Wrap<int>([this](const int&) { ran_ += "late"; });
  scoped_->Stop();
  inner_.reset();

  EXPECT_FALSE(scoped_->Cancel(scoped_->PostAfter(1s, [] {})));
  EXPECT_TRUE(scoped_->IsCallerSerialized());
  scoped_.reset();
  callback(1);
  time_.RunFor(2s);

  EXPECT_EQ(ran_, "");
}

}  // namespace
}  // namespace quern::support
