#include "quern/runtime/ref.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <future>
#include <set>
#include <string>
#include <string_view>
#include <thread>
#include <unordered_set>

#include <absl/container/flat_hash_set.h>

#include "life_test_kit.h"
#include "posix_semaphore.h"

namespace quern::ref_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using namespace std::chrono_literals;

struct RoomApi : Protocol<void(std::string)> {
  static constexpr std::string_view kKind = "room";
};
struct Room : Grain<RoomApi> {
  void On(const std::string&) {}
};

TEST(RefTest, RefsToOneGrainAreEqual) {
  System system("test");
  ASSERT_TRUE(system.Host<Room>().ok());
  const Ref<RoomApi> first = system.Grain<RoomApi>("a");
  const Ref<RoomApi> second = system.Grain<RoomApi>("a");
  second.Tell(std::string("a call changes nothing"));

  EXPECT_EQ(first, second);
  EXPECT_EQ(first.id(), second.id());
  EXPECT_NE(first, system.Grain<RoomApi>("b"));
  EXPECT_NE(first, system.Grain<RoomApi>("a", "hall"));
  EXPECT_NE(first, Ref<RoomApi>());
  EXPECT_EQ(Ref<RoomApi>(), Ref<RoomApi>());
}

TEST(RefTest, GrainsOfDifferentSystemsAreDifferent) {
  System here("here");
  System there("there");

  EXPECT_NE(here.Grain<RoomApi>("a"), there.Grain<RoomApi>("a"));
}

TEST(RefTest, ASetHoldsEachGrainOnce) {
  System system("test");
  std::set<Ref<RoomApi>> ordered;
  std::unordered_set<Ref<RoomApi>> hashed;
  absl::flat_hash_set<Ref<RoomApi>> flat;

  for (int i = 0; i < 300; ++i) {
    const Ref<RoomApi> room = system.Grain<RoomApi>(std::to_string(i % 100));
    ordered.insert(room);
    hashed.insert(room);
    flat.insert(room);
  }

  EXPECT_EQ(ordered.size(), 100u);
  EXPECT_EQ(hashed.size(), 100u);
  EXPECT_EQ(flat.size(), 100u);
}

// A callback that keeps `this` of an actor which has stopped meanwhile.
struct Subscribe {
  std::function<void()>* callback;
};
struct ListenerApi : Protocol<void(Subscribe)> {};
struct Listener : Actor<ListenerApi> {
  void On(const Subscribe& m) {
    *m.callback = [this] { ++calls_; };
  }
  int calls_ = 0;
};

TEST(DestroyedActorDeathTest, AddressSanitizerReportsAccessToADestroyedActor) {
#if !defined(__SANITIZE_ADDRESS__)
  GTEST_SKIP() << "only AddressSanitizer looks";
#endif
  ::testing::FLAGS_gtest_death_test_style = "threadsafe";
  EXPECT_DEATH(
      {
        System system("test");
        const Ref<ListenerApi> listener = system.Spawn<Listener>("listener").value();
        std::function<void()> callback;
        (void)listener.Ask(Subscribe{&callback});
        (void)listener.StopAndWait(1h);
        callback();  // the Ref keeps the memory
      },
      "use-after-poison");
}

// An actor whose destructor waits until it is released.
struct Leave {
  PosixSemaphore* reached;
  PosixSemaphore* open;
};
struct GuestApi : Protocol<void(Leave)> {};
struct Guest : Actor<GuestApi> {
  ~Guest() {
    if (leave_.reached == nullptr) return;
    leave_.reached->release();
    leave_.open->acquire();
  }
  void On(const Leave& m) { leave_ = m; }
  Leave leave_{};
};

struct StopThat {
  Ref<LifeApi> target;
  Duration timeout = 1h;
};
struct StopSelf {};
struct StopperApi : Protocol<void(StopThat), void(StopSelf)> {};
struct Stopper : Actor<StopperApi> {
  Status On(const StopThat& m) { return m.target.StopAndWait(m.timeout); }
  Status On(const StopSelf&) { return Self().StopAndWait(1h); }
};

// An actor that lends a part of itself to another one, and so waits for its end in the destructor.
struct Lend {
  Ref<LifeApi> borrower;
  Status* ended;
};
struct LenderApi : Protocol<void(Lend)> {};
struct Lender : Actor<LenderApi> {
  ~Lender() {
    if (lent_.ended != nullptr) *lent_.ended = lent_.borrower.StopAndWait(1h);
  }
  Status On(const Lend& m, Context& context) {
    lent_ = m;
    return context.Sleep(24h);
  }
  Lend lent_{};
};

class StopAndWaitTest : public LifeTest {};

TEST_F(StopAndWaitTest, TheActorAndItsChildrenAreGoneAndTheNameIsFree) {
  const Ref<LifeApi> actor = Spawn("a");
  SpawnUnder(actor, "b");

  EXPECT_TRUE(actor.StopAndWait(1h).ok());

  EXPECT_THAT(diary_.Take(), ElementsAre("b stopped", "b gone", "a stopped", "a gone"));
  EXPECT_TRUE(system_.Spawn<LifeActor>("a", &diary_, std::string("a")).ok());
  EXPECT_TRUE(actor.StopAndWait(1h).ok()) << "it has already stopped";
}

TEST_F(StopAndWaitTest, WaitsForADestructorThatHasBegun) {
  const Ref<GuestApi> guest = system_.Spawn<Guest>("guest").value();
  PosixSemaphore reached{0};
  PosixSemaphore open{0};
  EXPECT_TRUE(guest.Ask(Leave{&reached, &open}).ok());
  guest.Stop();
  reached.acquire();

  auto waited = std::async(std::launch::async, [&] { return guest.StopAndWait(1h); });
  EXPECT_EQ(waited.wait_for(1ms), std::future_status::timeout);
  open.release();

  EXPECT_TRUE(waited.get().ok());
  EXPECT_TRUE(system_.Spawn<Guest>("guest").ok());
}

TEST_F(StopAndWaitTest, AHandlerMayWaitForAnotherActor) {
  const Ref<StopperApi> stopper = system_.Spawn<Stopper>("stopper").value();

  EXPECT_TRUE(stopper.Ask(StopThat{Spawn("a")}).ok());

  EXPECT_THAT(diary_.Take(), ElementsAre("a stopped", "a gone"));
}

TEST_F(StopAndWaitTest, ADestructorMayWaitForAnotherActor) {
  Status ended = absl::UnknownError("not stopped");
  const Ref<LenderApi> lender = system_.Spawn<Lender>("lender").value();
  lender.Tell(Lend{Spawn("a"), &ended});
  system_.WaitUntilQuiet();

  EXPECT_TRUE(lender.StopAndWait(1h).ok());

  EXPECT_EQ(ended, absl::OkStatus());
  EXPECT_THAT(diary_.Take(), ElementsAre("a stopped", "a gone"));
}

TEST_F(StopAndWaitTest, AnActorCannotWaitForItsOwnEnd) {
  const Ref<StopperApi> stopper = system_.Spawn<Stopper>("stopper").value();

  const Status status = stopper.Ask(StopSelf{});

  EXPECT_TRUE(absl::IsFailedPrecondition(status));
  EXPECT_THAT(std::string(status.message()), HasSubstr("/stopper would wait for its own end"));
  EXPECT_EQ(stopper.Tell(StopSelf{}), TellResult::kAccepted) << "it has not stopped";
}

TEST_F(StopAndWaitTest, ReturnsDeadlineExceededAfterItsTimeout) {
  const Ref<GuestApi> guest = system_.Spawn<Guest>("guest").value();
  PosixSemaphore reached{0};
  PosixSemaphore open{0};
  EXPECT_TRUE(guest.Ask(Leave{&reached, &open}).ok());
  Status status;
  PosixSemaphore done{0};
  std::thread caller([&] {
    status = guest.StopAndWait(10s);
    done.release();
  });
  reached.acquire();

  while (!done.try_acquire()) clock_.AdvanceBy(10s);
  caller.join();
  open.release();
  system_.WaitUntilQuiet();  // the semaphores go first

  EXPECT_TRUE(absl::IsDeadlineExceeded(status));
}

TEST_F(StopAndWaitTest, EmptyRefsGrainsAndZeroTimeoutsAreRefused) {
  EXPECT_TRUE(absl::IsNotFound(Ref<LifeApi>().StopAndWait(1s)));
  EXPECT_TRUE(absl::IsInvalidArgument(Spawn("a").StopAndWait(0s)));
  EXPECT_TRUE(absl::IsFailedPrecondition(system_.Grain<RoomApi>("a").StopAndWait(1s)));
}

TEST_F(StopAndWaitTest, AllWaitingCallersAreNotified) {
  const Ref<StopperApi> stopper = system_.Spawn<Stopper>("stopper").value();
  for (int round = 0; round < 200; ++round) {
    const Ref<LifeApi> actor = system_.Spawn<LifeActor>("a", &diary_, std::string("a")).value();
    std::future<Status> beside =
        std::async(std::launch::async, [&] { return stopper.Ask(StopThat{actor}); });

    ASSERT_TRUE(actor.StopAndWait(1h).ok());
    ASSERT_TRUE(system_.Spawn<LifeActor>("a", &diary_, std::string("a")).ok()) << round;
    ASSERT_TRUE(beside.get().ok());
    ASSERT_TRUE(system_.Find<LifeApi>("a").value().StopAndWait(1h).ok());
  }
}

}  // namespace
}  // namespace quern::ref_test
