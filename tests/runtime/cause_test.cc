#include "quern/support/cause.h"

#include <cstdint>
#include <functional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include <gtest/gtest.h>

#include "quern/named_actors.h"
#include "quern/quern.h"
#include "quern/runtime/future.h"
#include "quern/runtime/internal/helper_actor.h"
#include "quern/runtime/network_port.h"
#include "quern/testing/step_system.h"

namespace quern::cause_test {

using namespace std::chrono_literals;
using enum internal::ErrorCause;
using support::CausesToWire, support::WithWireCauses;

struct Older {
  int32_t number = 0;
  std::variant<int, std::string> choice;
};
struct Newer {
  int64_t number = 0;
  std::variant<int, std::string, double> choice;
};

struct DeskApi : Protocol<void(Older)> {
  static constexpr std::string_view kKind = "desk";
  using Arguments = int;
};
struct Desk : Actor<DeskApi> {
  explicit Desk(int) {}
  void On(const Older&) {}
};
struct ClosedDesk : Grain<DeskApi> {
  Status OnActivate() { return absl::FailedPreconditionError("closed"); }
  void On(const Older&) {}
};

struct Job {
  std::function<Status(Context&)> run;
};
struct Runner : Actor<Protocol<void(Job)>> {
  Status On(const Job& job, Context& context) { return job.run(context); }
};

Status Bare(const Status& error) { return {error.code(), error.message()}; }
Status Sent(const Status& error) { return WithWireCauses(Bare(error), CausesToWire(error)); }

void ExpectCause(const Status& error, internal::ErrorCause cause, std::string_view detail = {}) {
  EXPECT_TRUE(HasCause(error, cause, detail)) << error;
  EXPECT_EQ(Sent(error), error);
}

class CauseTest : public ::testing::Test {
 protected:
  Status InHandler(Job job, const SpawnOptions& options = {}) {
    return system_.SpawnUnnamed<Runner>(options).value().Ask(std::move(job));
  }

  void ExpectOnlyReadersSee(const Ref<DeskApi>& desk, internal::ErrorCause cause,
                            std::string_view detail) {
    Status called_back;
    const Job ask{[&](Context&) { return desk.Ask(Older{}); }};
    const Job ask_then{[&](Context&) {
      AskThen(desk, Older{}, 1s, [&](Status answer) { called_back = std::move(answer); });
      return desk.Ask(Older{});
    }};
    const Status read = InHandler(ask, internal::CauseReaderOptions());
    ExpectCause(read, cause, detail);
    InHandler(ask_then, internal::CauseReaderOptions()).IgnoreError();
    EXPECT_EQ(called_back, read);
    EXPECT_EQ(InHandler(ask), Bare(read));
    InHandler(ask_then).IgnoreError();
    EXPECT_EQ(called_back, Bare(read));
    EXPECT_EQ(desk.Ask(Older{}), Bare(read));
  }

  Status RefusalOf(std::string_view type, std::string_view body) {
    InboundMessage message;
    message.kind = "desk";
    message.type_name = type;
    message.body = body;
    const Status refusal = system_.network_port().Decode(std::move(message)).status();
    return internal::Reworded(refusal, "node-1: " + std::string(refusal.message()));
  }

  testing::StepSystem system_{testing::StepOptions{.system = {.logger = &NullLogger()}}};
};

TEST_F(CauseTest, OnlyAReaderLearnsThatAnActorHasStopped) {
  const auto desk = system_.Spawn<Desk>("desk", 1).value();
  ASSERT_TRUE(desk.StopAndWait(1s).ok());

  ExpectOnlyReadersSee(desk, kStopped, "/desk");
}

TEST_F(CauseTest, OnlyAReaderLearnsThatAGrainHasNotStarted) {
  ASSERT_TRUE(system_.Host<ClosedDesk>().ok());

  ExpectOnlyReadersSee(system_.Grain<DeskApi>("a: b"), kNotStarted, "desk/a: b");
}

TEST_F(CauseTest, OnlyAReaderLearnsThatANameHasNoActor) {
  ASSERT_TRUE(HostNamed<Desk>(system_).ok());

  ExpectOnlyReadersSee(Named<DeskApi>(system_, "front"), kNoNamedActor, "front");
}

TEST_F(CauseTest, ARequestOfANewerProgramFindsTheReceiverTooOld) {
  ASSERT_TRUE(system_.Host<ClosedDesk>().ok());

  ExpectCause(RefusalOf(Codec<Newer>::kName, ""), kReceiverTooOld);
  for (const Newer& newer : {Newer{int64_t{1} << 40, 0}, Newer{0, 2.5}}) {
    std::string bytes;
    Codec<Newer>::Encode(newer, &bytes);
    Older older;
    const Status decoded = Codec<Older>::Decode(bytes, &older);
    ExpectCause(decoded, kUnknownValue);
    ExpectCause(RefusalOf(Codec<Older>::kName, bytes), kReceiverTooOld);
  }
  EXPECT_EQ(CausesToWire(RefusalOf(Codec<Older>::kName, "\xff")), "none");
}

TEST_F(CauseTest, TheValueOfACancelledCallThrowsAtAStop) {
  const auto runner = system_.Spawn<Runner>("runner").value();
  const Status thrown = runner.Ask(Job{[&](Context& context) {
    runner.Stop();
    (void)StatusOr<int>(context.Sleep(1s)).value();
    return Status();
  }});
  const Status quoted = InHandler(
      {[&](Context&) -> Status { throw std::runtime_error(std::string(thrown.message())); }});

  ExpectCause(thrown, kThrewAtAStop);
  EXPECT_FALSE(HasCause(quoted, kThrewAtAStop));
}

TEST_F(CauseTest, AnErrorThatQuotesATextArrivesWithoutACause) {
  const Status quote = absl::NotFoundError("it may run an older program than the sender");

  EXPECT_EQ(Sent(quote), quote);
  EXPECT_EQ(WithWireCauses(quote, ""), quote);
}

TEST_F(CauseTest, TheNamesOnTheWireStayTheSame) {
  Status error = WithCause(absl::UnknownError("x"), kStopped, "/a\nno_server");
  for (const auto cause :
       {kNotStarted, kNoNamedActor, kUnknownValue, kReceiverTooOld, kThrewAtAStop, kNoNetwork}) {
    error = WithCause(error, cause);
  }

  EXPECT_EQ(CausesToWire(error),
            "no_network\nthrew_at_a_stop\nreceiver_too_old\nunknown_value\nno_named_actor\nnot_"
            "started\nstopped /a");
}

TEST_F(CauseTest, AnUnknownCauseHasNoEffectAndIsPassedOn) {
  const std::string wire = "stopped_twice /a\nnot_started desk/a";
  const Status error = WithWireCauses(absl::UnavailableError("/a has stopped"), wire);

  EXPECT_FALSE(HasCause(error, kStopped));
  EXPECT_FALSE(HasCause(error, kNotStarted, "desk/b"));
  EXPECT_EQ(CauseDetail(error, kNotStarted), "desk/a");
  EXPECT_EQ(CausesToWire(error), wire);
}

TEST_F(CauseTest, TheWireKeepsTheLatestCausesWithinItsLimit) {
  Status error = absl::UnknownError("x");
  for (char c = 'a'; c <= 'z'; ++c) error = WithCause(error, kStopped, std::string(5000, c));
  const std::string oversized(support::kWireCausesBytesMax + 1, 'x');

  EXPECT_LE(CausesToWire(error).size(), support::kWireCausesBytesMax);
  EXPECT_TRUE(HasCause(Sent(error), kStopped, std::string(5000, 'z')));
  EXPECT_EQ(WithWireCauses(Bare(error), oversized), Bare(error));
}

}  // namespace quern::cause_test
