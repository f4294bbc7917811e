// A Terminated that reaches its handler more than once.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <stdexcept>
#include <utility>

#include "life_test_kit.h"
#include "quern/runtime/death_watch.h"

namespace quern {
namespace {

using ::testing::ElementsAre;

using Action = std::function<void(Context&)>;

struct Perform {
  Action action;
};
struct Observe {
  Ref<LifeApi> target;
};
struct MournerApi : Protocol<void(Perform), void(Observe)> {};

struct Mourner : Actor<MournerApi> {
  Mourner(Diary* diary, Action react) : diary_(diary), react_(std::move(react)) {}

  void On(const Perform& m, Context& context) { m.action(context); }
  Status On(const Observe& m, Context& context) { return context.Watch(*this, m.target); }
  void On(const Terminated& m, Context& context) {
    diary_->Write(m.path);
    react_(context);
  }

  Diary* diary_;
  Action react_;
};

class TerminatedTest : public LifeTest {
 protected:
  // Spawns a watcher and stops its target. The first `times` calls of its handler run `react`.
  Ref<MournerApi> Mourn(int times, Action react, Supervisor supervisor = {}) {
    const Action limited = [this, times, react](Context& context) {
      if (++calls_ <= times) react(context);
    };
    const SpawnOptions options{.supervisor = std::move(supervisor), .stash_capacity = 1};
    auto watcher = system_.Spawn<Mourner>(options, "watcher", &seen_, limited).value();
    watcher.Tell(Observe{target_});
    target_.Stop();
    Settle();
    return watcher;
  }
  void Unstash(const Ref<MournerApi>& watcher) {
    watcher.Tell(Perform{[](Context& context) { context.UnstashAll(); }});
    Settle();
  }
  static void Stash(Context& context) { EXPECT_TRUE(context.Stash().ok()); }
  static void Throw(Context&) { throw std::runtime_error("boom"); }

  Diary seen_;
  int calls_ = 0;
  const Ref<LifeApi> target_ = Spawn("a");
};

TEST_F(TerminatedTest, AStashedOneComesBack) {
  auto watcher = Mourn(2, &Stash);

  for (int i = 0; i < 3; ++i) Unstash(watcher);

  EXPECT_THAT(seen_.Take(), ElementsAre("/a", "/a", "/a"));
}

TEST_F(TerminatedTest, UnwatchDropsAStashedOne) {
  auto watcher = Mourn(1, &Stash);

  watcher.Tell(Perform{[this](Context& context) { context.Unwatch(target_); }});
  Unstash(watcher);

  EXPECT_THAT(seen_.Take(), ElementsAre("/a"));
}

TEST_F(TerminatedTest, ARestartDropsAStashedOne) {
  auto watcher = Mourn(1, &Stash);

  ASSERT_TRUE(watcher.Restart().ok());
  Unstash(watcher);

  EXPECT_THAT(seen_.Take(), ElementsAre("/a"));
}

TEST_F(TerminatedTest, SkipAfterRepeatsItUntilItIsADeadLetter) {
  Mourn(100, &Throw, Supervisor(Directive::kResume).SkipAfter(3));

  EXPECT_THAT(seen_.Take(), ElementsAre("/a", "/a", "/a"));
  EXPECT_EQ(system_.dead_letters(), 1u);
}

TEST_F(TerminatedTest, SkipAfterRepeatsItAfterARestart) {
  Mourn(1, &Throw, Supervisor(Directive::kRestart).Backoff({.min = {}, .max = {}}).SkipAfter(3));

  EXPECT_THAT(seen_.Take(), ElementsAre("/a", "/a"));
}

}  // namespace
}  // namespace quern
