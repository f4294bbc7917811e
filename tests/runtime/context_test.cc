#include "quern/runtime/context.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <string>
#include <vector>

#include "life_test_kit.h"

namespace quern::context_test {
namespace {

using namespace std::chrono_literals;

struct Who {};
struct WorkerApi : Protocol<std::string(Who)> {};
struct Worker : Actor<WorkerApi> {
  std::string On(const Who&, Context& context) { return context.path(); }
};

struct AskChild {};
struct AskPool {};
struct AskGiven {
  std::vector<Ref<WorkerApi>> routees;
};
struct FindAs {};
struct SystemName {};
struct Fail {};
struct BossApi : Protocol<std::string(AskChild), std::string(AskPool), std::string(AskGiven),
                          absl::StatusCode(FindAs), std::string(SystemName), void(Fail)> {};

// Spawns what it needs when it is first needed.
struct Boss : Actor<BossApi> {
  StatusOr<std::string> On(const AskChild&, Context& context) {
    StatusOr<Ref<WorkerApi>> worker = context.Child<WorkerApi>("worker");
    if (absl::IsNotFound(worker.status())) worker = context.Spawn<Worker>("worker");
    if (!worker.ok()) return worker.status();
    return worker->Ask(Who{});
  }
  StatusOr<std::string> On(const AskPool&, Context& context) {
    StatusOr<Ref<WorkerApi>> pool = context.Child<WorkerApi>("pool");
    if (absl::IsNotFound(pool.status())) {
      pool = context.SpawnRouter<Worker>("pool", RouterOptions{.size = 2});
    }
    if (!pool.ok()) return pool.status();
    return pool->Ask(Who{});
  }
  StatusOr<std::string> On(const AskGiven& m, Context& context) {
    const auto given = context.RouteOver("given", RouterOptions{}, m.routees);
    if (!given.ok()) return given.status();
    return given->path() + " " + given->Ask(Who{}).value();
  }
  absl::StatusCode On(const FindAs&, Context& context) {
    return context.Child<LifeApi>("worker").status().code();
  }
  std::string On(const SystemName&, Context& context) { return context.system().name(); }
  void On(const Fail&) { throw std::runtime_error("failed"); }
};

class ContextTest : public LifeTest {
 protected:
  void Restart() {
    boss_.Tell(Fail{});
    Settle();
    Advance(kRestartBackoffMin);
  }
  Ref<BossApi> boss_ = system_.Spawn<Boss>("boss").value();
};

TEST_F(ContextTest, AChildThatWasSpawnedWhenNeededIsFoundAfterARestart) {
  EXPECT_EQ(boss_.Ask(AskChild{}).value(), "/boss/worker");

  Restart();

  EXPECT_EQ(boss_.Ask(AskChild{}).value(), "/boss/worker");
  EXPECT_EQ(boss_.Ask(FindAs{}).value(), absl::StatusCode::kInvalidArgument);
}

TEST_F(ContextTest, ARouterThatAHandlerSpawnedIsFoundAfterARestart) {
  EXPECT_EQ(boss_.Ask(AskPool{}).value(), "/boss/pool/1");
  EXPECT_EQ(boss_.Ask(AskPool{}).value(), "/boss/pool/2");

  Restart();

  EXPECT_EQ(boss_.Ask(AskPool{}).value(), "/boss/pool/1");
  EXPECT_EQ(system_.Find<WorkerApi>("/boss/pool").value().Ask(Who{}).value(), "/boss/pool/2");
  EXPECT_TRUE(boss_.StopAndWait(1h).ok());
  EXPECT_TRUE(absl::IsNotFound(system_.Find<WorkerApi>("/boss/pool").status()));
}

TEST_F(ContextTest, AHandlerCanRouteOverExistingActors) {
  const Ref<WorkerApi> worker = system_.Spawn<Worker>("w").value();

  EXPECT_EQ(boss_.Ask(AskGiven{{worker}}).value(), "/boss/given /w");
}

TEST_F(ContextTest, AHandlerCanUseItsSystem) {
  EXPECT_EQ(boss_.Ask(SystemName{}).value(), system_.name());
}

}  // namespace
}  // namespace quern::context_test
