#include "network/pending_requests.h"

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/testing/virtual_time.h"

namespace quern::remoting {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using namespace std::chrono_literals;

class PendingRequestsTest : public ::testing::Test {
 protected:
  // Adds an ask, whose callback logs `name` and the status code.
  uint64_t Add(const std::string& name, Time deadline = kNever) {
    const auto done = [this, name](const UserReply& reply) {
      log_.push_back(name + " " + absl::StatusCodeToString(reply.status.code()));
    };
    const uint64_t id = requests_.Add({.done = done, .deadline = deadline});
    requests_.ArmDeadline();
    return id;
  }

  testing::VirtualTime time_;
  const std::unique_ptr<testing::VirtualExecutor> executor_ = time_.NewExecutor();
  PendingRequests requests_{*executor_, time_};
  std::vector<std::string> log_;
};

TEST_F(PendingRequestsTest, AtItsDeadlineOnlyASentAskHasAnUnknownOutcome) {
  const Time deadline = time_.Now() + 1s;
  Add("queued", deadline);
  requests_.asks().MarkSent(Add("sent", deadline), 7);

  time_.RunFor(2s);

  EXPECT_THAT(log_, ElementsAre("queued UNAVAILABLE", "sent DEADLINE_EXCEEDED"));
}

TEST_F(PendingRequestsTest, AReplyCountsOnlyOnTheChannelThatCarriedTheAsk) {
  UserReply reply;
  const uint64_t ask = Add("ask");
  requests_.asks().MarkSent(ask, 7);

  requests_.OnReply(8, ask, reply);
  EXPECT_THAT(log_, IsEmpty());
  requests_.OnReply(7, ask, reply);

  EXPECT_THAT(log_, ElementsAre("ask OK"));
}

TEST_F(PendingRequestsTest, TheEndOfAChannelEndsOnlyItsRequests) {
  const Status unsent = absl::UnavailableError("unsent");
  const Status unknown = absl::DeadlineExceededError("unknown");
  requests_.asks().MarkSent(Add("a"), 1);
  requests_.asks().MarkSent(Add("b"), 2);
  Add("queued");

  requests_.EndChannel(1, unsent, unknown);
  EXPECT_THAT(log_, ElementsAre("a DEADLINE_EXCEEDED"));
  requests_.EndAll();

  EXPECT_THAT(log_,
              ElementsAre("a DEADLINE_EXCEEDED", "b DEADLINE_EXCEEDED", "queued UNAVAILABLE"));
}

}  // namespace
}  // namespace quern::remoting
