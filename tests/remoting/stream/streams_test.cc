#include "quern/remoting/streams.h"

#include <algorithm>
#include <list>

#include "stream_test_kit.h"

namespace quern::remoting {
namespace {

using namespace std::literals;
using enum absl::StatusCode;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::StartsWith;

class StreamsTest : public StreamFixture {
 protected:
  // Runs `count` streams at once, and ends them in order.
  void FillPool(size_t count) {
    std::list<Ends> streams;
    while (streams.size() < count) streams.push_back(Connect());
    for (; !streams.empty(); Settle()) streams.pop_front();
  }

  // Returns one character per link that was dialled: 'o' if it is open.
  std::string OpenLinks() const {
    std::string links;
    for (const Tap& tap : dialled_) links += tap.closed ? '-' : 'o';
    return links;
  }

  Status Refusal(std::string_view name = "files", const StreamOptions& options = {}) {
    return a_.Open(to_b_, name, options).status();
  }
};

TEST_F(StreamsTest, AnOpenWithoutAListenerIsRefusedAndKeepsItsLink) {
  EXPECT_EQ(Refusal("fils").ToString(),
            "NOT_FOUND: stream \"fils\" to b:1: that node has no listener of this name");

  EXPECT_EQ(Refusal(), Status());
  EXPECT_EQ(OpenLinks(), "o");
}

TEST_F(StreamsTest, InvalidNamesAndOptionsAreRefused) {
  const std::string longest(limits::kStreamNameBytesMax, 'n');
  EXPECT_EQ(Refusal(longest).code(), kNotFound);
  for (const std::string& name : {""s, "two words"s, "files\n"s, longest + "n"}) {
    EXPECT_EQ(Refusal(name).code(), kInvalidArgument);
    EXPECT_EQ(b_.Listen(name).status().code(), kInvalidArgument);
  }
  for (const StreamOptions& options :
       {StreamOptions{.window_bytes = limits::kStreamWindowBytesMin - 1},
        {.window_bytes = limits::kStreamWindowBytesMax + 1},
        {.message_bytes_max = limits::kStreamMessageBytesMax + 1},
        {.open_timeout = 0s}}) {
    EXPECT_EQ(Refusal("files", options).code(), kInvalidArgument);
    EXPECT_EQ(b_.Listen("other", options).status().code(), kInvalidArgument);
  }
}

TEST_F(StreamsTest, AClosedListenerFreesItsNameAndAbortsItsBacklog) {
  EXPECT_EQ(listener_.Accept(1s).status().code(), kDeadlineExceeded);
  ByteStream waiting = a_.Open(to_b_, "files").value();
  EXPECT_EQ(b_.Listen("files").status().code(), kAlreadyExists);

  listener_.Close();

  EXPECT_THAT(ReadAll(waiting), EndsWith("the listener was closed"));
  EXPECT_EQ(Refusal().code(), kNotFound);
  EXPECT_EQ(b_.Listen("files").status(), Status());
}

TEST_F(StreamsTest, CloseListenersEndsAnAccept) {
  executor_->PostAfter(1s, [&] { b_.CloseListeners(); });

  EXPECT_EQ(listener_.Accept().status().code(), kCancelled);
  EXPECT_EQ(b_.Listen("files").status().code(), kUnavailable);
}

TEST_F(StreamsTest, TheBacklogIsBounded) {
  for (size_t i = 0; i < limits::kStreamBacklogMax; ++i) ASSERT_EQ(Refusal(), Status());

  EXPECT_EQ(Refusal().code(), kResourceExhausted);
  EXPECT_TRUE(listener_.Accept().ok());
  EXPECT_EQ(Refusal(), Status());
}

TEST_F(StreamsTest, OpenedAndAcceptedStreamsAreBounded) {
  std::vector<Ends> streams;
  while (streams.size() < limits::kStreamsMax) streams.push_back(Connect());

  EXPECT_THAT(Refusal().ToString(), HasSubstr("this node has opened 1024 streams"));
  EXPECT_THAT(b_.Open(to_b_, "files").status().ToString(), HasSubstr("has accepted 1024 streams"));
  streams.pop_back();
  Settle();
  EXPECT_EQ(Refusal(), Status());
}

TEST_F(StreamsTest, AClientNeedsARule) {
  dialler_.client_role = "web";

  EXPECT_EQ(Connect().far.ends().peer_role, "web");
  EXPECT_EQ(Refusal("logs").code(), kPermissionDenied);
  EXPECT_THAT(Refusal("logs").ToString(), EndsWith("with \"web stream logs\""));
}

TEST_F(StreamsTest, AnOpenThatTimesOutNeverReachesTheListener) {
  dial_time_ = 2s;

  EXPECT_EQ(Refusal("files", {.open_timeout = 1s}).code(), kDeadlineExceeded);

  EXPECT_EQ(listener_.Accept(5s).status().code(), kDeadlineExceeded);
}

TEST_F(StreamsTest, DetachEndsStreamsAtEveryStage) {
  Ends open = Connect();
  dial_time_ = 1s;
  ByteStream dialling = a_.StartOpen(to_b_, "files");
  Settle();
  ByteStream queued = a_.StartOpen(to_b_, "files");

  a_.Detach();
  time_.RunFor(2s);

  EXPECT_THAT(ReadAll(open.near), StartsWith("|ABORTED"));
  EXPECT_THAT(ReadAll(dialling), StartsWith("|UNAVAILABLE"));
  EXPECT_THAT(ReadAll(queued), StartsWith("|UNAVAILABLE"));
  EXPECT_EQ(Refusal().code(), kUnavailable);
}

TEST_F(StreamsTest, AListenerGetsTheStreamsOfTheNextNetwork) {
  int wakes = 0;
  listener_.WhenAcceptable([&] { ++wakes; });
  b_.Detach();
  EXPECT_EQ(Refusal().code(), kUnavailable);
  EXPECT_FALSE(listener_.TryAccept().has_value());

  Attach(b_);

  EXPECT_EQ(Refusal(), Status());
  EXPECT_EQ(wakes, 1);
  EXPECT_TRUE(listener_.TryAccept().value().ok());
}

TEST_F(StreamsTest, TheNewestLinkIsReusedAndOldOnesAreEvictedLazily) {
  FillPool(3);
  time_.RunFor(limits::kPooledLinkIdleMax - 1s);
  FillPool(1);
  EXPECT_FALSE(time_.Step()) << "the pool has no timer";
  time_.RunFor(2s);
  EXPECT_EQ(OpenLinks(), "ooo");

  FillPool(1);

  EXPECT_EQ(OpenLinks(), "--o");
  EXPECT_TRUE(accepted_[0].closed);
}

TEST_F(StreamsTest, EachPeerHasABoundedPool) {
  FillPool(limits::kPooledLinksMax + 2);
  EXPECT_EQ(OpenLinks(), "--oooooooo");

  EXPECT_TRUE(a_.Open({"c:1"}, "files").ok());
  Settle();
  EXPECT_EQ(OpenLinks(), "--ooooooooo");
}

TEST_F(StreamsTest, ADeadPooledLinkDoesNotFailAnOpen) {
  FillPool(1);
  dialled_[0].Cut();  // in the pool
  FillPool(1);
  dialled_[1].mute = true;
  executor_->PostAfter(1ms, [&] { dialled_[1].Cut(); });  // during the open
  FillPool(1);
  dialled_[2].mute = true;  // without any sign
  const Time begin = time_.Now();

  EXPECT_EQ(Refusal(), Status());

  EXPECT_EQ(time_.Now() - begin, limits::kPooledLinkSilenceMax);
  EXPECT_EQ(OpenLinks(), "---o");
}

TEST_F(StreamsTest, BytesOfAnAbortedStreamDoNotReachTheNextOneOnItsLink) {
  Ends first = Connect();
  ASSERT_EQ(first.far.Write(Numbers(300'000)), Status());
  first.near.Abort("enough");
  Settle();

  auto [near, far] = Connect();
  time_.RunFor(2 * limits::kPooledLinkSilenceMax);
  ASSERT_EQ(far.Write("second"), Status());
  far.CloseWrite();

  EXPECT_EQ(ReadAll(near), "second|end");
  EXPECT_EQ(OpenLinks(), "o");
}

}  // namespace
}  // namespace quern::remoting
