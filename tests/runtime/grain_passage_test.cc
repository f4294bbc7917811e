// A router may let actors send directly to an activation of this process, without asking the
// router. That lasts as long as the activation is there, nothing is recalled, and the node has its
// lease.

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <utility>

#include <gtest/gtest.h>

#include "direct_route_kit.h"
#include "grain_test_kit.h"
#include "quern/quern.h"
#include "system/system_core.h"

namespace quern::testing {
namespace {

using std::chrono::hours;
using std::chrono::seconds;

// Delivers messages to this process and allows direct delivery, or holds them.
class PassingRouter : public KeepingRouter {
 public:
  explicit PassingRouter(NetworkPort& port) : port_(port) {}

  TellResult RouteGrain(const GrainId& target, RemoteMessage message) override {
    ++asked_;
    if (const auto before = std::exchange(before_, nullptr)) before();
    if (holds_) {
      port_.RevokeDirect(target);
      return KeepingRouter::RouteGrain(target, std::move(message));
    }
    switch (port_.DeliverToGrain(target, {}, message, DirectDelivery::kAllowed).outcome) {
      case GrainDelivery::Outcome::kAccepted:
        return TellResult::kAccepted;
      case GrainDelivery::Outcome::kRefused:
        return TellResult::kUnreachable;
      default:
        return KeepingRouter::RouteGrain(target, std::move(message));
    }
  }

  void Hold(bool holds) { holds_ = holds; }
  // Calls `before` when the next message comes, before it is delivered.
  void BeforeTheNext(std::function<void()> before) { before_ = std::move(before); }
  // How many messages have come, since the last call.
  int Asked() { return asked_.exchange(0); }

 private:
  NetworkPort& port_;
  std::atomic<bool> holds_{false};
  std::function<void()> before_;
  std::atomic<int> asked_{0};
};

class GrainPassageTest : public ::testing::Test {
 protected:
  GrainPassageTest() { Scene::current = &scene_; }
  ~GrainPassageTest() override {
    system_.Stop();
    port().SetRouter(nullptr);
    Scene::current = nullptr;
  }

  void SetUp() override {
    ASSERT_TRUE(system_.Host<Tally>().ok());
    ASSERT_TRUE(system_.Host<Room>().ok());
    port().SetRouter(&router_);
    Activate(kId, 1);
    Activate({"room", "a"}, 1);
    doer_ = system_.Spawn<Performer>("doer").value();
    Run([&](Context&) { grain_.Tell(Note{"first"}); });
    journal().Clear();
    router_.Asked();
  }

  void Activate(const GrainId& id, uint64_t counter) {
    port().Activate(id, Epoch{.counter = counter},
                    [](const StatusOr<ActivationInfo>& info) { EXPECT_TRUE(info.ok()); });
    system_.WaitUntilQuiet();
  }
  // Runs `what` in a handler of an actor.
  void Run(std::function<void(Context&)> what) {
    doer_.Tell(Perform{std::move(what)});
    system_.WaitUntilQuiet();
  }
  void Tell(std::string text) {
    Run([&](Context&) { told_ = grain_.Tell(Note{std::move(text)}); });
  }
  Status Ask() {
    Status status;
    Run([&](Context&) { status = grain_.Ask(Get{}, hours(1)).status(); });
    return status;
  }
  NetworkPort& port() { return system_.network_port(); }
  Journal& journal() { return scene_.journal; }

  const GrainId kId{"tally", "a"};
  Scene scene_;
  ManualClock clock_;
  System system_{SystemOptions{.name = "passage", .workers = 2, .clock = &clock_}};
  PassingRouter router_{port()};
  Ref<TallyApi> grain_ = system_.Grain<TallyApi>("a");
  Ref<PerformerApi> doer_;
  TellResult told_ = TellResult::kStopped;
};

TEST_F(GrainPassageTest, LaterMessagesBypassTheRouterInOrder) {
  Run([&](Context&) {
    for (int i = 0; i < 3; ++i) grain_.Tell(Note{std::to_string(i)});
    EXPECT_TRUE(grain_.Ask(Get{}, hours(1)).ok());
    grain_.Tell(Note{"3"});
  });

  EXPECT_EQ(journal().Text(), "0, 1, 2, 3");
  EXPECT_EQ(router_.Asked(), 0);
}

TEST_F(GrainPassageTest, TheFirstMessageOfEachRefGoesToTheRouter) {
  Run([&](Context& context) {
    for (int i = 0; i < 3; ++i) context.Grain<TallyApi>("a").Tell(Note{std::to_string(i)});
  });

  EXPECT_EQ(journal().Text(), "0, 1, 2");
  EXPECT_EQ(router_.Asked(), 3);
}

TEST_F(GrainPassageTest, NoMessageOvertakesOneThatTheRouterHolds) {
  const auto other = system_.Grain<TallyApi>("a");
  router_.Hold(true);
  Run([&](Context&) { other.Tell(Note{"held"}); });

  Tell("later");

  EXPECT_EQ(router_.Asked(), 2);
  EXPECT_EQ(journal().Text(), "");
  router_.Hold(false);
  for (int i = 0; i < 2; ++i) {
    auto [target, message] = router_.Take();
    port().DeliverToGrain(target, {}, message);
  }
  system_.WaitUntilQuiet();
  EXPECT_EQ(journal().Text(), "held, later");
}

TEST_F(GrainPassageTest, AfterARecallTheRouterMayAllowDirectDeliveryAgain) {
  port().RevokeDirect(kId);
  Tell("asked");
  Tell("straight");

  EXPECT_EQ(journal().Text(), "asked, straight");
  EXPECT_EQ(router_.Asked(), 1);
}

TEST_F(GrainPassageTest, MessagesForAnEndedActivationGoToTheRouter) {
  port().Deactivate(kId, absl::OkStatus());
  system_.WaitUntilQuiet();
  journal().Clear();

  Tell("elsewhere");
  auto [target, message] = router_.Take();
  EXPECT_EQ(journal().Text(), "");
  EXPECT_EQ(message.type_name(), "test.Note");
  std::move(message).Complete({}, {});

  Activate(kId, 2);
  router_.Asked();
  Tell("back");
  Tell("straight");
  EXPECT_EQ(journal().Text(), "made, activated, back, straight");
  EXPECT_EQ(router_.Asked(), 1);
}

TEST_F(GrainPassageTest, UnhandledMessagesOfADeactivatedGrainGoToTheRouter) {
  scene_.stage.Lock();
  Run([&](Context&) { grain_.Tell(Wait{}); });
  port().Deactivate(kId, absl::OkStatus());
  Tell("unhandled");  // behind the handler that waits
  scene_.stage.Unlock();
  auto [target, message] = router_.Take();

  EXPECT_EQ(target, kId);
  EXPECT_EQ(message.sender().actor_id, doer_.id());
  std::string body;
  message.Encode(&body);
  EXPECT_EQ(body, "unhandled");
  std::move(message).Complete({}, {});
}

TEST_F(GrainPassageTest, NoMessageBypassesTheRouterWithoutALease) {
  port().SetServingUntil(clock_.Now() + seconds(10));
  Tell("served");
  EXPECT_EQ(router_.Asked(), 0);

  clock_.Advance(seconds(10));

  EXPECT_TRUE(absl::IsUnavailable(Ask()));
  Tell("refused");
  EXPECT_EQ(told_, TellResult::kUnreachable);
  EXPECT_EQ(router_.Asked(), 2);
  port().SetServingUntil(clock_.Now() + seconds(10));
  Tell("served again");
  EXPECT_EQ(journal().Text(), "served, served again");
}

TEST_F(GrainPassageTest, DirectDeliveryEndsAtOnceWithTheLease) {
  port().SetServingUntil(Time::min());

  EXPECT_TRUE(absl::IsUnavailable(Ask()));
  EXPECT_EQ(router_.Asked(), 1);
  EXPECT_EQ(journal().Text(), "");
  port().SetServingUntil(kNever);
}

TEST_F(GrainPassageTest, ANewRouterMustAllowDirectDeliveryAgain) {
  port().SetRouter(nullptr);
  port().SetRouter(&router_);

  Tell("asked");
  Tell("straight");

  EXPECT_EQ(journal().Text(), "asked, straight");
  EXPECT_EQ(router_.Asked(), 1);
}

TEST_F(GrainPassageTest, APermissionGivenWhileTheRouterIsReplacedIsVoid) {
  PassingRouter next(port());
  std::thread replaces;
  port().RevokeDirect(kId);
  router_.BeforeTheNext([&] {
    const uint32_t number = system_.core()->router().number();
    replaces = std::thread([&] { port().SetRouter(&next); });
    while (system_.core()->router().number() == number) std::this_thread::yield();
  });
  Tell("delivered by the former router");
  replaces.join();

  Tell("asked");

  EXPECT_EQ(next.Asked(), 1);
  port().SetRouter(&router_);
}

TEST_F(GrainPassageTest, DirectMessagesOfAGrainCarryItsEpoch) {
  const auto room = system_.Grain<RoomApi>("a");
  const auto tell = [&](std::string text) {
    room.Tell(Act{[&, text = std::move(text)](Context&) {
      grain_.Tell(Note{text});
      return text == "unhandled" ? grain_.Ask(Note{text}) : absl::OkStatus();
    }});
    system_.WaitUntilQuiet();
  };
  tell("straight");
  EXPECT_EQ(journal().Text(), "straight");
  EXPECT_EQ(router_.Asked(), 1);  // the one to the room
  scene_.stage.Lock();
  Run([&](Context&) { grain_.Tell(Wait{}); });
  tell("unhandled");
  port().Deactivate(kId, absl::OkStatus());
  scene_.stage.Unlock();

  // The tell was accepted already, so the next node must not check its epoch again.
  for (const Epoch& epoch : {Epoch(), Epoch{.counter = 1}}) {
    auto [target, message] = router_.Take();
    EXPECT_EQ(message.sender().grain, GrainId("room", "a"));
    EXPECT_EQ(message.sender().epoch, epoch);
    std::move(message).Complete({}, {});
  }
  system_.WaitUntilQuiet();
}

TEST_F(GrainPassageTest, MessagesOutliveTheRefThroughWhichTheyWereSent) {
  scene_.stage.Lock();
  Run([&](Context&) { grain_.Tell(Wait{}); });
  Run([](Context& context) {
    for (int i = 0; i < 2; ++i) {
      const auto brief = context.Grain<TallyApi>("a");
      brief.Tell(Note{std::to_string(i)});
      brief.Tell(Note{std::to_string(i) + "b"});
    }
  });
  port().Deactivate(kId, absl::OkStatus());
  scene_.stage.Unlock();

  for (const char* wanted : {"0", "0b", "1", "1b"}) {
    auto [target, message] = router_.Take();
    std::string body;
    message.Encode(&body);
    EXPECT_EQ(body, wanted);
    std::move(message).Complete({}, {});
  }
}

}  // namespace
}  // namespace quern::testing
