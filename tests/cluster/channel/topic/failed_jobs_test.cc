// A durable job is acknowledged only if its work has succeeded, however it is received.

#include <future>
#include <latch>
#include <stdexcept>
#include <thread>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/channel/durable_queue.h"
#include "quern/channel/memory_durable_store.h"
#include "quern/channel/select.h"
#include "quern/channels.h"
#include "quern/quern.h"
#include "quern/testing/status_matchers.h"

namespace quern::failed_jobs_test {

using namespace std::chrono_literals;
using Code = absl::StatusCode;
using testing::IsOk, testing::IsOkAndHolds, testing::StatusIs;
using ::testing::UnorderedElementsAre;
using Text = std::string;

constexpr Duration kPatience = 30s;
constexpr ReceiveOptions kOptions{
    .delivery = DeliveryMode::kDurable, .visibility = 1h, .prefetch = 2, .retry_delay = 0s};

Status Broken() { return absl::UnavailableError("the mail server restarts"); }

// Runs a function in a handler, with either way to declare its error.
struct Call {
  std::function<Status()> function;
};
struct CallDeclared {
  std::function<Status()> function;
};
struct RunnerApi : Protocol<void(Call), Status(CallDeclared)> {};
struct Runner : Actor<RunnerApi> {
  Status On(const Call& run) const { return run.function(); }
  Status On(const CallDeclared& run) const { return run.function(); }
};

class FailedJobsTest : public ::testing::Test {
 protected:
  FailedJobsTest() {
    system_.Service<SystemChannels>().SetDurableStore(store_);
    jobs_ = system_.Receive<Text>("jobs", kOptions).value();
  }

  void Add(const Text& job) { EXPECT_THAT(queue_.Add(job), IsOk()); }

  // Receives the job once more, which shows that it was refused, and acknowledges it.
  void ExpectAgain(const Text& job) {
    const Receiver<Text> other = system_.Receive<Text>("jobs", kOptions).value();
    jobs_.Close();
    EXPECT_THAT(other.Receive(kPatience), IsOkAndHolds(job));
    other.Close();
    ExpectEmpty();
  }

  void ExpectEmpty() {
    const Time end = TimeAfter(SystemClock().Now(), kPatience);
    while (queue_.Depth()->jobs > 0 && SystemClock().Now() < end) std::this_thread::yield();
    EXPECT_EQ(queue_.Depth()->jobs + queue_.Depth()->dead_letters, 0);
  }

  Status ReceiveAndFail() const { return jobs_.Receive(kPatience).ok() ? Broken() : Status(); }

  const std::shared_ptr<DurableStore> store_ = MemoryDurableStore();
  const DurableQueue<Text> queue_{store_, "jobs"};
  Receiver<Text> jobs_;
  System system_{"test"};
  const Ref<RunnerApi> runner_ = system_.Spawn<Runner>("runner").value();
};

// The second ask returns when the first handler has ended.
TEST_F(FailedJobsTest, AHandlerThatFailsRefusesTheJobThatItHasReceived) {
  const auto fail = [this] { return ReceiveAndFail(); };
  const std::vector<std::function<void()>> ways = {
      [&] { runner_.Ask(Call{fail}).IgnoreError(); },
      [&] { runner_.Ask(CallDeclared{fail}).IgnoreError(); }, [&] { runner_.Tell(Call{fail}); },
      [&] { runner_.Tell(CallDeclared{fail}); },
      [&] {
        runner_.Tell(Call{[&]() -> Status { throw std::runtime_error(fail().ToString()); }});
      }};
  for (size_t way = 0; way < ways.size(); ++way) {
    SCOPED_TRACE(way);
    jobs_ = system_.Receive<Text>("jobs", kOptions).value();
    Add("mail");

    ways[way]();
    ASSERT_THAT(runner_.Ask(Call{[] { return Status(); }}, {.timeout = kPatience}), IsOk());

    ExpectAgain("mail");
  }
}

TEST_F(FailedJobsTest, ItDoesSoEvenIfItsAskerHasGivenUp) {
  Add("mail");
  const Channel<int> begun(1);
  const Channel<int> given_up(1);
  const auto fail_late = [&] {
    begun.Send(1);
    given_up.Receive().IgnoreError();
    return ReceiveAndFail();
  };

  while (!begun.TryReceive().has_value())
    runner_.Ask(Call{fail_late}, {.timeout = 20ms}).IgnoreError();
  given_up.Send(1);
  ASSERT_THAT(runner_.Ask(Call{[] { return Status(); }}, {.timeout = kPatience}), IsOk());

  ExpectAgain("mail");
}

TEST_F(FailedJobsTest, TheJobOfAHandlerThatSucceedsIsAcknowledgedByALaterOne) {
  Add("mail");

  ASSERT_THAT(runner_.Ask(Call{[&] { return jobs_.Receive(kPatience).status(); }}), IsOk());
  ASSERT_THAT(runner_.Ask(Call{&Broken}), StatusIs(Code::kUnavailable));
  EXPECT_EQ(queue_.Depth()->jobs, 1);
  ASSERT_THAT(runner_.Ask(Call{[&] { return jobs_.TryReceive() ? Broken() : Status(); }}), IsOk());

  ExpectEmpty();
}

struct MailerApi : Protocol<Status(Text)> {};
struct Mailer : Actor<MailerApi> {
  explicit Mailer(Sender<Text> attempts) : attempts_(std::move(attempts)) {}
  Status On(const Text& job) {
    attempts_.Send(job);
    return std::exchange(has_failed_, true) ? Status() : Broken();
  }
  Sender<Text> attempts_;
  bool has_failed_ = false;
};

TEST_F(FailedJobsTest, AFeedRepeatsAJobWhoseApiDeclaresAStatus) {
  const auto [out, attempts] = MakeChannel<Text>(10);
  const Feed feed = jobs_.ReceiveInto(system_.Spawn<Mailer>("mailer", out).value()).value();

  Add("mail");

  EXPECT_THAT(attempts.Receive(kPatience), IsOkAndHolds("mail"));
  EXPECT_THAT(attempts.Receive(kPatience), IsOkAndHolds("mail"));
  ExpectEmpty();
}

TEST_F(FailedJobsTest, TheFunctionOfASelectRefusesAJobByAnErrorOrAnException) {
  Add("mail");

  ASSERT_THAT(Select(OnReceive(jobs_, [](const auto&) { return Broken(); })), IsOk());
  const auto throws = [](const auto&) { throw std::runtime_error("no"); };
  EXPECT_THROW(Select(OnReceive(jobs_, throws), OnTimeout(kPatience)).IgnoreError(),
               std::runtime_error);

  ExpectAgain("mail");
}

TEST_F(FailedJobsTest, ForEachRepeatsAFailedJobAndEndsWithTheChannel) {
  Add("a");
  Add("b");
  std::vector<Text> attempts;

  const Status ended = jobs_.ForEach([&](const Text& job) {
    attempts.push_back(job);
    if (attempts.size() == 3) jobs_.Close();
    return attempts.size() == 1 ? Broken() : Status();
  });

  EXPECT_THAT(ended, IsOk());
  EXPECT_THAT(attempts, UnorderedElementsAre("a", "a", "b"));
  ExpectEmpty();
}

TEST_F(FailedJobsTest, ForEachReturnsTheErrorOfAValueThatCannotComeAgain) {
  const auto [out, in] = MakeChannel<int>(2);
  out.Send(1);
  out.Send(2);

  EXPECT_THAT(in.ForEach([](int) { return Broken(); }), StatusIs(Code::kUnavailable));
  EXPECT_EQ(in.size(), 1);
}

// Holds one job on a thread of its own, until it is told how the work has ended.
class SlowWorker {
 public:
  explicit SlowWorker(const Receiver<Text>& jobs)
      : thread_([this, &jobs] {
          jobs.Receive(kPatience).IgnoreError();
          has_job_.count_down();
          const Status result = result_.get_future().get();
          result.ok() ? jobs.Ack() : jobs.Nack(result);
        }) {
    has_job_.wait();
  }
  void End(const Status& result) {
    result_.set_value(result);
    thread_.join();
  }

 private:
  std::latch has_job_{1};
  std::promise<Status> result_;
  std::thread thread_;
};

TEST_F(FailedJobsTest, ThreadsThatShareAReceiverSettleOnlyTheirOwnJobs) {
  Add("slow");
  SlowWorker worker(jobs_);
  Add("quick");

  EXPECT_THAT(jobs_.Receive(kPatience), IsOkAndHolds("quick"));
  jobs_.Ack();
  jobs_.Ack();
  worker.End(Broken());

  ExpectAgain("slow");
}

TEST_F(FailedJobsTest, ACloseFromAnotherThreadLeavesARunningJobToItsWorker) {
  Add("fails");
  SlowWorker failing(jobs_);
  Add("succeeds");
  SlowWorker succeeding(jobs_);

  jobs_.Close();
  succeeding.End(Status());
  failing.End(Broken());

  ExpectAgain("fails");
}

TEST_F(FailedJobsTest, AJobPassesOnWithItsReceiverOrAfterItsThread) {
  for (const char* job : {"a", "b", "c"}) Add(job);

  std::thread([&] { EXPECT_THAT(jobs_.Receive(kPatience), IsOk()); }).join();
  EXPECT_THAT(jobs_.Receive(kPatience), IsOk());
  std::thread([moved = std::move(jobs_)] {
    EXPECT_THAT(moved.Receive(kPatience), IsOk());
    moved.Close();
  }).join();

  ExpectEmpty();
}

}  // namespace quern::failed_jobs_test
