#include "quern/cluster/actor_address.h"

#include <gtest/gtest.h>

#include "calls/asker_marks.h"
#include "quern/remoting/limits.h"

namespace quern::cluster {
namespace {

TEST(ActorAddressTest, AddressesOfBothVersionsAreParsed) {
  const remoting::PeerAddress peer{"127.0.0.1:40123", {7}};
  for (const char* path : {".17/user/a@b", "/user/reader", "flights.reader@/user/reader"}) {
    const StatusOr<ActorAddress> parsed = ActorAddress::Parse(ActorAddress{peer, path}.ToString());
    EXPECT_EQ(parsed->peer, peer);
    EXPECT_EQ(parsed->path, path);
  }
  EXPECT_FALSE(ActorAddress::Parse("process-0123456789abcdef.17/reader").ok());
}

TEST(ActorAddressTest, AskersOfOtherProcessesAreNotConfusedWithOwnOnes) {
  const remoting::ProcessId here{1};
  const remoting::ProcessId there{2};
  std::vector<std::string> sent = {"/room", "cart/alice"};

  MarkAskers(sent, here);

  std::vector<std::string> askers = sent;
  UnmarkAskers(askers, there);
  EXPECT_NE(askers[0], "/room");
  EXPECT_EQ(askers[1], "cart/alice");
  MarkAskers(askers, there);
  EXPECT_EQ(askers, sent);
  UnmarkAskers(askers, here);
  EXPECT_EQ(askers, (std::vector<std::string>{"/room", "cart/alice"}));
}

TEST(ActorAddressTest, ThePathOfAMessageBeginsWithTheKind) {
  const auto parts = [](std::string_view text) {
    const ActorPath path = SplitActorPath(text);
    return std::string(path.kind) + " " + std::string(path.path);
  };
  EXPECT_EQ(parts("reader@.17/user/a@b"), "reader .17/user/a@b");
  EXPECT_EQ(parts("reader@/user/a"), "reader /user/a");
  EXPECT_EQ(parts(".17/user/a@b"), " .17/user/a@b");
  EXPECT_EQ(parts("/user/a@b"), " /user/a@b");
}

TEST(ActorAddressTest, WhyNotSentReturnsTheCause) {
  const remoting::PeerAddress peer{"127.0.0.1:40123", {}};
  const size_t too_many = remoting::limits::kMessageBytesMax + 1;

  const Status large = WhyNotSent("tell cart/42 Add", too_many, TellResult::kUnreachable, peer);
  const Status full = WhyNotSent("tell cart/42 Add", 10, TellResult::kFull, peer);
  const Status away = WhyNotSent("tell cart/42 Add", 10, TellResult::kUnreachable, peer);

  EXPECT_EQ(ReasonOf(large), Reason::kMessageTooLarge);
  EXPECT_EQ(large.message(),
            "tell cart/42 Add: 4194305 bytes, and a message has at most 4194304; use a stream, or "
            "raise wire.message_bytes_max (up to 64 MiB)");
  EXPECT_TRUE(absl::IsResourceExhausted(full)) << full;
  EXPECT_EQ(away.message(), "tell cart/42 Add: cannot reach 127.0.0.1:40123");
}

}  // namespace
}  // namespace quern::cluster
