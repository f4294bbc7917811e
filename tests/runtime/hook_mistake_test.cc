// A class with a hook that would never be called is refused.

#include "quern/runtime/internal/hook_mistake.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/quern.h"
#include "quern/runtime/router.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/step_system.h"

namespace quern::hook_mistake_test {

using ::testing::HasSubstr;
using testing::StatusIs;

struct Ping {};
struct PingApi : Protocol<void(Ping)> {
  static constexpr std::string_view kKind = "ping";
};
struct PlainGrain : Grain<PingApi> {
  void On(const Ping&) {}
};
struct PlainActor : Actor<PingApi> {
  void On(const Ping&) {}
};

struct StoppingGrain : PlainGrain {
  void OnStop() {}
};
struct ActivatedActor : PlainActor {
  Status OnActivate() { return {}; }
};

TEST(HookMistakeTest, HostAndEachSpawnRefuseTheClassAndNameTheRightHook) {
  testing::StepSystem system;
  const auto names = [](const char* hook) {
    return StatusIs(absl::StatusCode::kInvalidArgument, HasSubstr(hook));
  };

  EXPECT_THAT(system.Host<StoppingGrain>(), names("OnDeactivate"));
  EXPECT_THAT(system.Spawn<ActivatedActor>("one"), names("OnStart"));
  EXPECT_THAT(system.SpawnRouter<ActivatedActor>("pool", {.size = 2}), names("OnStart"));
}

class HiddenStart : public PlainActor {
  [[maybe_unused]] void OnStart() {}
};
struct StopWithReason final : PlainActor {
  void OnStop(const Status&) {}
};
struct TwoStarts : PlainActor {
  void OnStart() {}
  void OnStart(int) {}
};
struct FinalStart final : PlainGrain {
  void OnStart(Context&) {}
};
class PrivateOverride : public PlainGrain {
  Status OnActivate() override { return {}; }
};
struct NoexceptOverride : PlainGrain {
  void OnDeactivate(const Status&) noexcept override {}
};
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Woverloaded-virtual"
struct ActivateWithContext : PlainGrain {
  Status OnActivate(Context&) { return {}; }
};
struct DeactivateWithoutReason : PlainGrain {
  void OnDeactivate() {}
};
#pragma GCC diagnostic pop

TEST(HookMistakeTest, AHookWithAnotherSignatureOrAccessIsFound) {
  EXPECT_THAT(internal::ActorHookMistake<HiddenStart>(), HasSubstr("make it public"));
  EXPECT_THAT(internal::ActorHookMistake<StopWithReason>(), HasSubstr("OnStop cannot be called"));
  EXPECT_THAT(internal::GrainHookMistake<FinalStart>(), HasSubstr("OnStart is never called"));
  EXPECT_THAT(internal::GrainHookMistake<ActivateWithContext>(),
              HasSubstr("OnActivate() override"));
  EXPECT_THAT(internal::GrainHookMistake<DeactivateWithoutReason>(), HasSubstr("OnDeactivate"));
}

TEST(HookMistakeTest, EachHookThatIsCalledIsAccepted) {
  EXPECT_EQ(internal::ActorHookMistake<TwoStarts>(), "");
  EXPECT_EQ(internal::GrainHookMistake<PrivateOverride>(), "");
  EXPECT_EQ(internal::GrainHookMistake<NoexceptOverride>(), "");
}

}  // namespace quern::hook_mistake_test
