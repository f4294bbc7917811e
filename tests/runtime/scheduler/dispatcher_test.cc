// Actors and grains on threads of their own: SystemOptions::dispatchers.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <pthread.h>

#include <chrono>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "posix_semaphore.h"
#include "quern/quern.h"
#include "quern/testing/fake_clock.h"
#include "quern/testing/step_system.h"

namespace quern::dispatcher_test {
namespace {

using testing::FakeClock;
using ::testing::HasSubstr;
using namespace std::chrono_literals;

std::string ThreadName() {
  char name[16] = "";
  pthread_getname_np(pthread_self(), name, sizeof(name));
  return name;
}

struct Where {};
struct Hold {
  PosixSemaphore* reached;
  PosixSemaphore* open;
};
struct AskOther {};
struct Nap {};
struct PlaceApi : Protocol<std::string(Where), void(Hold), std::string(AskOther), void(Nap)> {};

struct Place : Actor<PlaceApi> {
  explicit Place(Ref<PlaceApi> other = {}) : other_(std::move(other)) {}
  std::string On(const Where&) { return ThreadName(); }
  void On(const Hold& m) {
    m.reached->release();
    m.open->acquire();
  }
  StatusOr<std::string> On(const AskOther&) {
    StatusOr<std::string> other = other_.Ask(Where{});
    if (!other.ok()) return other;
    return ThreadName() + " asks " + *other;
  }
  Status On(const Nap&, Context& context) { return context.Sleep(1s); }
  Ref<PlaceApi> other_;
};

struct RoomApi : Protocol<std::string(int64_t)> {
  static constexpr std::string_view kKind = "room";
};
struct Room : Grain<RoomApi> {
  std::string On(const int64_t&) { return ThreadName(); }
};

class DispatcherTest : public ::testing::Test {
 protected:
  Ref<PlaceApi> SpawnOnDisk(std::string_view name, Ref<PlaceApi> other = {}) {
    return system_.Spawn<Place>({.dispatcher = "disk"}, name, std::move(other)).value();
  }

  FakeClock clock_;
  System system_{SystemOptions{.name = "test",
                               .workers = 1,
                               .clock = &clock_,
                               .watchdog_after = 0s,  // no spare workers
                               .dispatchers = {{"disk", 2}, {"quick"}}}};
  Ref<PlaceApi> ordinary_ = system_.Spawn<Place>("ordinary").value();
};

TEST_F(DispatcherTest, ItsThreadsRunTheActorsAndGrainsAssignedToIt) {
  ASSERT_TRUE(system_.Host<Room>({.dispatcher = "quick"}).ok());

  EXPECT_EQ(ordinary_.Ask(Where{}).value(), "test-0");
  EXPECT_THAT(SpawnOnDisk("a").Ask(Where{}).value(), HasSubstr("disk-"));
  EXPECT_EQ(system_.Grain<RoomApi>("a").Ask(int64_t{1}).value(), "quick-0");
  EXPECT_EQ(system_.workers(), 1);
}

TEST_F(DispatcherTest, ABlockedDispatcherDoesNotBlockTheOthers) {
  PosixSemaphore reached{0};
  PosixSemaphore open{0};
  for (const char* name : {"a", "b"}) SpawnOnDisk(name).Tell(Hold{&reached, &open});
  reached.acquire();
  reached.acquire();

  EXPECT_TRUE(ordinary_.Ask(Where{}).ok());
  EXPECT_TRUE(system_.Spawn<Place>({.dispatcher = "quick"}, "q").value().Ask(Where{}).ok());

  open.release(2);
  system_.WaitUntilQuiet();  // before the semaphores are destroyed
}

TEST_F(DispatcherTest, ActorsOfDifferentDispatchersCanAskEachOther) {
  const Ref<PlaceApi> disk = SpawnOnDisk("disk", ordinary_);
  const Ref<PlaceApi> back = system_.Spawn<Place>("back", disk).value();

  EXPECT_THAT(disk.Ask(AskOther{}).value(), HasSubstr(" asks test-0"));
  EXPECT_THAT(back.Ask(AskOther{}).value(), HasSubstr("test-0 asks disk-"));
}

TEST_F(DispatcherTest, ManyAsksBetweenDispatchersAreAllAnswered) {
  const Ref<PlaceApi> disk = SpawnOnDisk("disk", ordinary_);
  std::vector<std::thread> askers;
  for (int t = 0; t < 4; ++t) {
    askers.emplace_back([&] {
      for (int i = 0; i < 2000; ++i) ASSERT_TRUE(disk.Ask(AskOther{}, 1h).ok());
    });
  }
  for (std::thread& asker : askers) asker.join();
}

TEST_F(DispatcherTest, ASleepOnADispatcherEndsInTimeOrByAStop) {
  const Ref<PlaceApi> napper = SpawnOnDisk("napper");
  napper.Tell(Nap{});
  system_.WaitUntilQuiet();
  EXPECT_THAT(DumpActors(system_), HasSubstr("/napper  Place  running, in Nap"));
  clock_.AdvanceBy(1s);
  EXPECT_TRUE(napper.Ask(Where{}).ok());

  napper.Tell(Nap{});
  system_.WaitUntilQuiet();

  EXPECT_TRUE(napper.StopAndWait(1h).ok()) << "a stop ends the sleep";
}

TEST_F(DispatcherTest, AnUnknownDispatcherIsRefused) {
  const Status spawned = system_.Spawn<Place>({.dispatcher = "tape"}, "a").status();

  EXPECT_TRUE(absl::IsInvalidArgument(spawned));
  EXPECT_THAT(std::string(spawned.message()), HasSubstr("dispatchers has no \"tape\""));
  EXPECT_TRUE(absl::IsInvalidArgument(system_.Host<Room>({.dispatcher = "tape"})));
}

TEST_F(DispatcherTest, InvalidOptionsAreRefused) {
  const auto wrong = [](std::vector<Dispatcher> dispatchers) {
    const Status status = System::Start({.dispatchers = std::move(dispatchers)}).status();
    return std::string(status.message());
  };

  EXPECT_THAT(wrong({{""}}), HasSubstr("SystemOptions::dispatchers"));
  EXPECT_THAT(wrong({{"a"}, {"a"}}), HasSubstr("that name is used twice"));
  EXPECT_THAT(wrong({{"a", 0}}), HasSubstr("1 to 256 workers"));
  EXPECT_THAT(wrong(std::vector<Dispatcher>(kDispatchersMax + 1)), HasSubstr("more than 64"));
}

TEST(StepDispatcherTest, AStepSystemAcceptsAnyDispatcherAndUsesOneThread) {
  testing::StepSystem system;
  const auto place = system.Spawn<Place>({.dispatcher = "disk"}, "a").value();

  EXPECT_EQ(place.Ask(Where{}).value(), ThreadName());
}

}  // namespace
}  // namespace quern::dispatcher_test
