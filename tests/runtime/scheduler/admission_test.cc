// More handlers wait than a worker has fibers. Messages that can end their waits must still be
// handled.

#include "scheduler/admission.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/resource.h>

#include <atomic>
#include <chrono>
#include <fstream>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "collecting_logger.h"
#include "memory/fiber_stack.h"
#include "quern/quern.h"
#include "quern/runtime/fiber_group.h"
#include "quern/runtime/metric_names.h"
#include "quern/runtime/metrics.h"
#include "quern/runtime/rate_limiter.h"
#include "quern/testing/fake_clock.h"
#include "test_size.h"

namespace quern::admission_test {
namespace {

using testing::FakeClock;
using namespace std::chrono_literals;

constexpr int kMany = static_cast<int>(kRunnersMax) + 2000;  // more than one worker can run at once

struct Login {};
struct Check {};
struct Row {};
struct SessionApi : Protocol<bool(Login)> {};
struct AuthApi : Protocol<bool(Check)> {};
struct DbApi : Protocol<bool(Row)> {};

struct Db : Actor<DbApi> {
  bool On(const Row&) { return true; }
};
// Answers with the reply of the database, and waits for it.
struct Auth : Actor<AuthApi> {
  explicit Auth(Ref<DbApi> db) : db_(std::move(db)) {}
  StatusOr<bool> On(const Check&) { return db_.Ask(Row{}); }
  Ref<DbApi> db_;
};
struct Session : Actor<SessionApi> {
  explicit Session(Ref<AuthApi> auth) : auth_(std::move(auth)) {}
  StatusOr<bool> On(const Login&) { return auth_.Ask(Check{}); }
  Ref<AuthApi> auth_;
};
struct GuestApi : Protocol<bool(std::string)> {
  static constexpr std::string_view kKind = "guest";
};
struct Guest : Grain<GuestApi> {
  explicit Guest(Ref<AuthApi> auth) : auth_(std::move(auth)) {}
  StatusOr<bool> On(const std::string&) { return auth_.Ask(Check{}); }
  Ref<AuthApi> auth_;
};

struct LampApi : Protocol<void(std::string)> {
  static constexpr std::string_view kKind = "lamp";
};
struct Lamp : Grain<LampApi> {
  explicit Lamp(std::atomic<int>* running) : running_(running) {}
  void On(const std::string&) {
    ++*running_;
    while (SleepFor(1s).ok()) continue;
    --*running_;
  }
  std::atomic<int>* running_;
};

struct Nap {};
struct DeviceApi : Protocol<void(Nap)> {};
struct Device : Actor<DeviceApi> {
  explicit Device(std::atomic<int>* running) : running_(running) {}
  void On(const Nap&, Context& context) {
    ++*running_;
    while (context.Sleep(1s).ok()) continue;
    --*running_;
  }
  std::atomic<int>* running_;
};

struct Ping {};
struct PingApi : Protocol<int(Ping)> {};
struct Counter : Actor<PingApi> {
  int On(const Ping&) { return ++count_; }
  int count_ = 0;
};

class AdmissionTest : public ::testing::Test {
 protected:
  // Counts the replies without moving the clock: a message that is not answered now never is.
  template <typename Api, typename M>
  int CountAnswered(std::vector<Ref<Api>>& sessions, const M& message) {
    std::vector<Pending<bool>> asked;
    for (auto& session : sessions) asked.push_back(session.AskAsync(message));
    system_.WaitUntilQuiet();
    int answered = 0;
    for (auto& one : asked) answered += one.ready();
    return answered;
  }
  void FillWithDevices() {
    for (int i = 0; i < kMany; ++i) system_.SpawnUnnamed<Device>(&running_)->Tell(Nap{});
    system_.WaitUntilQuiet();
  }

  FakeClock clock_;
  CollectingLogger logger_;
  std::atomic<int> running_{0};
  System system_{SystemOptions{.name = "test", .workers = 1, .clock = &clock_, .logger = &logger_}};
};

TEST_F(AdmissionTest, AllHandlersThatWaitForOneActorAreAnswered) {
  auto auth = system_.Spawn<Auth>("auth", system_.Spawn<Db>("db").value()).value();
  std::vector<Ref<SessionApi>> sessions;
  for (int i = 0; i < kMany; ++i) sessions.push_back(system_.SpawnUnnamed<Session>(auth).value());

  EXPECT_EQ(CountAnswered(sessions, Login{}), kMany);
}

TEST_F(AdmissionTest, HandlersThatWaitForSeparateActorsAreAllAnswered) {
  auto db = system_.Spawn<Db>("db").value();
  std::vector<Ref<SessionApi>> sessions;
  for (int i = 0; i < kMany; ++i) {
    auto auth = system_.SpawnUnnamed<Auth>(db).value();
    sessions.push_back(system_.SpawnUnnamed<Session>(auth).value());
  }

  EXPECT_EQ(CountAnswered(sessions, Login{}), kMany);
}

TEST_F(AdmissionTest, AllWaitingGrainsAreAnswered) {
  auto auth = system_.Spawn<Auth>("auth", system_.Spawn<Db>("db").value()).value();
  ASSERT_TRUE(system_.Host<Guest>({}, auth).ok());
  std::vector<Ref<GuestApi>> guests;
  for (int i = 0; i < kMany; ++i) guests.push_back(system_.Grain<GuestApi>(std::to_string(i)));

  EXPECT_EQ(CountAnswered(guests, std::string("hello")), kMany);
}

TEST_F(AdmissionTest, OtherActorsAreServedWhileHandlersSleep) {
  auto counter = system_.Spawn<Counter>("counter").value();
  FillWithDevices();

  EXPECT_EQ(counter.Ask(Ping{}, 1h).value(), 1);
  EXPECT_EQ(running_, static_cast<int>(kRunnersMax)) << "the others are held back";
}

TEST_F(AdmissionTest, OtherActorsMayWaitWhileHandlersSleep) {
  auto auth = system_.Spawn<Auth>("auth", system_.Spawn<Db>("db").value()).value();
  FillWithDevices();

  for (int i = 0; i < 100; ++i) ASSERT_TRUE(auth.Ask(Check{}, 1h).ok());
}

TEST_F(AdmissionTest, AStopReachesHandlersThatSleepOrAreHeldBack) {
  FillWithDevices();

  EXPECT_TRUE(system_.StopWithin(1h).ok());
  EXPECT_EQ(running_, 0);
}

TEST_F(AdmissionTest, AStopReachesGrainsThatSleep) {
  ASSERT_TRUE(system_.Host<Lamp>({}, &running_).ok());
  for (int i = 0; i < kMany; ++i)
    system_.Grain<LampApi>(std::to_string(i)).Tell(std::string("blink"));
  system_.WaitUntilQuiet();

  EXPECT_TRUE(system_.StopWithin(1h).ok());
  EXPECT_EQ(running_, 0);
}

TEST_F(AdmissionTest, HandlersHeldBackAreCountedAndLoggedOnce) {
  FillWithDevices();

  EXPECT_GE(system_.Metrics().Value(metric_names::kRunnerStalls, "0"),
            static_cast<double>(kMany) - static_cast<double>(kRunnersMax));
  EXPECT_EQ(logger_.Count("too many handlers of this worker wait"), 1u);
}

struct Answer {};
struct StoreApi : Protocol<int(Ping), void(Answer)> {};
// Answers all waiting asks when it receives an Answer.
struct Store : Actor<StoreApi> {
  void On(const Ping&, Deferred<int> reply) { waiting_.push_back(std::move(reply)); }
  void On(const Answer&) {
    for (Deferred<int>& reply : std::exchange(waiting_, {})) reply.Answer(1);
  }
  std::vector<Deferred<int>> waiting_;
};
struct Fetch {};
struct FetcherApi : Protocol<int(Fetch)> {};
struct Fetcher : Actor<FetcherApi, void(StatusOr<int>)> {
  Fetcher(Ref<StoreApi> store, std::atomic<int>* fetched)
      : store_(std::move(store)), fetched_(fetched) {}
  // Returns the number of pipes that it has started.
  int On(const Fetch&, Context& context) {
    int begun = 0;
    const auto fetch = [store = store_] { return store.Ask(Ping{}, 1h); };
    while (begun < static_cast<int>(kPipesPerActorMax) && context.PipeTo(Self(), fetch).ok()) {
      ++begun;
    }
    return begun;
  }
  void On(const StatusOr<int>& count) { *fetched_ += count.value_or(0); }
  Ref<StoreApi> store_;
  std::atomic<int>* fetched_;
};

size_t CountMappings() {
  std::ifstream maps("/proc/self/maps");
  size_t count = 0;
  for (std::string line; std::getline(maps, line);) ++count;
  return count;
}

TEST_F(AdmissionTest, PipedFunctionsLeaveStacksForOtherHandlers) {
  if (Rounds(1, 0) == 0) GTEST_SKIP() << "under sanitizers so many stacks take 20 GiB";
  const size_t mappings = internal::MappingsMax();
  if (mappings > 70'000) GTEST_SKIP() << "it would take too much memory to come near the limit";
  auto store = system_.Spawn<Store>("store").value();
  auto auth = system_.Spawn<Auth>("auth", system_.Spawn<Db>("db").value()).value();
  std::atomic<int> fetched{0};
  int begun = 0;
  for (size_t i = 0; i < mappings / 2 / kPipesPerActorMax + 1; ++i) {
    begun += system_.SpawnUnnamed<Fetcher>(store, &fetched)->Ask(Fetch{}, 1h).value();
  }
  system_.WaitUntilQuiet();

  EXPECT_GT(begun, static_cast<int>(mappings) / 4);
  EXPECT_LT(CountMappings(), mappings / 8 * 7);
  EXPECT_TRUE(auth.Ask(Check{}, 1h).ok()) << "others may wait";

  store.Tell(Answer{});
  system_.WaitUntilQuiet();
  EXPECT_EQ(fetched, begun);
}

TEST_F(AdmissionTest, HandlersHeldBackBeginWhenOthersHaveEnded) {
  std::atomic<int> slept{0};
  struct Napper : Actor<DeviceApi> {
    explicit Napper(std::atomic<int>* count) : count_(count) {}
    void On(const Nap&, Context& context) {
      if (context.Sleep(1s).ok()) ++*count_;
    }
    std::atomic<int>* count_;
  };
  for (int i = 0; i < kMany; ++i) system_.SpawnUnnamed<Napper>(&slept)->Tell(Nap{});
  system_.WaitUntilQuiet();

  clock_.AdvanceBy(1s);
  system_.WaitUntilQuiet();
  EXPECT_EQ(slept, static_cast<int>(kRunnersMax));
  clock_.AdvanceBy(1s);
  system_.WaitUntilQuiet();

  EXPECT_EQ(slept, kMany);
}

// Prevents the process from getting memory for another stack during its lifetime.
class NoMoreStacks {
 public:
  NoMoreStacks() {
    getrlimit(RLIMIT_AS, &before_);
    Begin();
  }
  ~NoMoreStacks() { End(); }
  void Begin() {
    size_t pages = 0;
    std::ifstream("/proc/self/statm") >> pages;
    const rlimit now{pages * 4096 + kRunnerStackBytes / 2, before_.rlim_max};
    setrlimit(RLIMIT_AS, &now);
  }
  void End() { setrlimit(RLIMIT_AS, &before_); }

 private:
  rlimit before_{};
};

TEST_F(AdmissionTest, AWaitFailsWithAReasonIfThereIsNoFiber) {
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
  GTEST_SKIP() << "sanitizers need address space";
#endif
  struct Prober : Actor<PingApi> {
    Prober(NoMoreStacks* stacks, std::vector<Status>* refused)
        : stacks_(stacks), refused_(refused) {}
    int On(const Ping&, Context& context) {
      auto limiter = RateLimiter::New(context.clock(), {.permits = 1, .per = 1s}).value();
      EXPECT_TRUE(limiter->TryAcquire());
      refused_->push_back(limiter->Acquire(1h));
      auto events = context.system().events().Subscribe<ActorStopped>();
      refused_->push_back(events->Next(1h).status());
      FiberGroup group;
      stacks_->End();
      group.Go([this] { refused_->push_back(SleepFor(1h)); });
      stacks_->Begin();
      EXPECT_TRUE(group.Wait().ok());
      return 0;
    }
    NoMoreStacks* const stacks_;
    std::vector<Status>* const refused_;
  };
  const auto let_devices_nap = [this] {
    for (int i = 0; i < 10; ++i) system_.SpawnUnnamed<Device>(&running_)->Tell(Nap{});
  };
  let_devices_nap();
  system_.WaitUntilQuiet();
  NoMoreStacks stacks;
  let_devices_nap();
  while (logger_.Count("too many handlers of this worker wait: further ones are held back") == 0) {
    std::this_thread::yield();
  }
  std::vector<Status> refused;

  const bool answered = system_.SpawnUnnamed<Prober>(&stacks, &refused)->Ask(Ping{}, 1h).ok();
  stacks.End();

  EXPECT_TRUE(answered);
  ASSERT_EQ(refused.size(), 3u);
  for (const Status& one : refused) {
    EXPECT_EQ(one.code(), absl::StatusCode::kResourceExhausted);
    EXPECT_THAT(one.ToString(), ::testing::HasSubstr("this handler cannot wait"));
  }
}

}  // namespace
}  // namespace quern::admission_test
