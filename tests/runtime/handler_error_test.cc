// UNAVAILABLE must mean that a retry is safe, whatever the handler has done before it fails.

#include <functional>
#include <stdexcept>
#include <utility>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "grain_test_kit.h"
#include "quern/quern.h"
#include "quern/runtime/fiber_group.h"
#include "quern/runtime/future.h"
#include "quern/testing/status_matchers.h"

namespace quern::testing::handler_error_test {

using Code = absl::StatusCode;

struct Act {};
struct ActLater {};
struct ActApi : Protocol<void(Act), void(ActLater)> {
  static constexpr std::string_view kKind = "scripted";
};
struct Idle : Actor<ActApi> {
  void On(const Act&) {}
  void On(const ActLater&) {}
};

struct Scripted;
struct Script {
  std::function<Status(Scripted&, Context&)> act;
  std::function<void(Scripted&, Deferred<void>)> act_later;
};
struct Scripted : Grain<ActApi> {
  explicit Scripted(Script* its) : script(its) {}
  Status On(const Act&, Context& context) { return script->act(*this, context); }
  void On(const ActLater&, Deferred<void> answer) { script->act_later(*this, std::move(answer)); }

  Script* script;
  State<int64_t> state{this};
};

class HandlerErrorTest : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_THAT(system_.Host<Scripted>({}, &script_), IsOk());
    ASSERT_THAT(stopped_.StopAndWait(Duration::max()), IsOk());
  }

  // Runs `first` and then `last` in one handler, and returns what its asker gets.
  using Step = std::function<Status(Scripted&, Context&)>;
  Status Handle(const Step& first, const Step& last, const AskOptions& options = {}) {
    script_.act = [&](Scripted& grain, Context& context) {
      first(grain, context).IgnoreError();
      return last(grain, context);
    };
    Status answer = system_.Grain<ActApi>("a").Ask(Act{}, options);
    system_.WaitUntilQuiet();
    return answer;
  }

  Script script_;
  FaultyStore store_;
  System system_{SystemOptions{.workers = 2, .state_store = &store_}};
  const Ref<ActApi> idle_ = system_.SpawnUnnamed<Idle>().value();
  const Ref<ActApi> stopped_ = system_.SpawnUnnamed<Idle>().value();

  const Step nothing_ = [](Scripted&, Context&) { return Status(); };
  const Step save_ = [](Scripted& grain, Context&) { return grain.state.Save(); };
  const Step tell_ = [this](Scripted&, Context&) { return idle_.Tell(Act{}), Status(); };
  const Step ask_ = [this](Scripted&, Context&) { return idle_.Ask(Act{}); };
  const Step start_ask_ = [this](Scripted&, Context&) { return idle_.AskAsync(Act{}).Await(); };
  const Step tell_offloaded_ = [this](Scripted&, Context&) {
    return Offload([this] { idle_.Tell(Act{}); });
  };
  const Step tell_in_a_group_ = [this](Scripted&, Context&) {
    FiberGroup group;
    group.Go([this] { idle_.Tell(Act{}); });
    return group.Wait();
  };

  const Step failed_save_ = [this](Scripted& grain, Context&) {
    store_.FailNext(absl::UnavailableError("the store is unavailable"));
    return grain.state.Save();
  };
  const Step refused_ask_ = [this](Scripted&, Context&) { return stopped_.Ask(Act{}); };
  const Step refused_forward_ = [this](Scripted&, Context& context) -> Status {
    return context.Forward(stopped_);
  };
  const Step own_refusal_ = [](Scripted&, Context&) { return absl::UnavailableError("closed"); };
};

TEST_F(HandlerErrorTest, AFailureBeforeAnyEffectIsUnavailable) {
  for (const Step* last : {&failed_save_, &refused_ask_, &refused_forward_}) {
    EXPECT_THAT(Handle(nothing_, *last), StatusIs(Code::kUnavailable));
    EXPECT_THAT(Handle(refused_ask_, *last), StatusIs(Code::kUnavailable));
  }
}

TEST_F(HandlerErrorTest, AFailureAfterAnEffectIsNotUnavailable) {
  for (const Step* first :
       {&save_, &tell_, &ask_, &start_ask_, &tell_offloaded_, &tell_in_a_group_}) {
    for (const Step* last : {&failed_save_, &refused_ask_, &refused_forward_}) {
      EXPECT_THAT(Handle(*first, *last),
                  StatusIs(Code::kDeadlineExceeded, ::testing::HasSubstr("a retry would repeat")));
    }
  }
}

TEST_F(HandlerErrorTest, TheEffectsOfAnEarlierRequestDoNotCount) {
  ASSERT_THAT(Handle(save_, tell_), IsOk());

  EXPECT_THAT(Handle(nothing_, refused_ask_), StatusIs(Code::kUnavailable));
}

TEST_F(HandlerErrorTest, ADeferredThatPassesOnARefusalAfterASaveIsNotUnavailable) {
  for (const bool saves : {false, true}) {
    script_.act_later = [&](Scripted& grain, Deferred<void> answer) {
      if (saves) grain.state.Save().IgnoreError();
      const auto shared = std::make_shared<Deferred<void>>(std::move(answer));
      AskThen(stopped_, Act{}, std::chrono::seconds(60),
              [shared](const Status& result) { shared->Answer(result); });
    };

    EXPECT_THAT(system_.Grain<ActApi>("a").Ask(ActLater{}),
                StatusIs(saves ? Code::kDeadlineExceeded : Code::kUnavailable));
  }
}

TEST_F(HandlerErrorTest, AHandlersOwnRefusalArrivesUnchanged) {
  EXPECT_EQ(Handle(save_, own_refusal_), absl::UnavailableError("closed"));
}

TEST_F(HandlerErrorTest, AnAskerCanTellAHandlersErrorFromTheRuntimes) {
  const AskOptions marked{.mark_handler_errors = true};
  const Step throws = [](Scripted&, Context&) -> Status { throw std::runtime_error("broken"); };

  EXPECT_TRUE(IsHandlerError(Handle(nothing_, own_refusal_, marked)));
  EXPECT_TRUE(IsHandlerError(Handle(nothing_, throws, marked)));
  EXPECT_FALSE(IsHandlerError(Handle(nothing_, failed_save_, marked)));
  EXPECT_FALSE(IsHandlerError(stopped_.Ask(Act{}, marked)));
}

TEST_F(HandlerErrorTest, AFullStoreAfterAnEffectIsTheHandlersError) {
  const AskOptions marked{.mark_handler_errors = true};
  const Step save_to_full_store = [this](Scripted& grain, Context&) {
    store_.FailNext(absl::ResourceExhaustedError("the store is full"));
    return grain.state.Save();
  };

  const Status after_a_tell = Handle(tell_, save_to_full_store, marked);

  EXPECT_THAT(after_a_tell, StatusIs(Code::kResourceExhausted));
  EXPECT_TRUE(IsHandlerError(after_a_tell));
  EXPECT_FALSE(IsHandlerError(Handle(nothing_, save_to_full_store, marked)));
  EXPECT_FALSE(IsHandlerError(Handle(tell_, save_to_full_store)));
}

}  // namespace quern::testing::handler_error_test
