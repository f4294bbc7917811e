#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/runtime/headers.h"
#include "quern/runtime/limits.h"
#include "quern/wire/v1/wire.pb.h"
#include "recording_actions.h"
#include "sim_cluster.h"

namespace quern::remoting {
namespace {

using ::testing::ElementsAre;
using ::testing::SizeIs;
using ::testing::StartsWith;
using namespace std::chrono_literals;

wire::v1::UserBatch OneMessage() {
  wire::v1::UserBatch batch;
  wire::v1::TypeDeclaration* type = batch.add_types();
  type->set_id(1);
  type->set_name("test.T");
  wire::v1::UserMessage* message = batch.add_messages();
  message->set_type(1);
  message->set_actor_path("user/x");
  return batch;
}

TEST(HeadersOnTheWireTest, HeadersArriveWithTheirMessage) {
  const std::vector<Header> headers = {
      {"traceparent", "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"},
      {"request-id", "42"},
      {"binary", std::string_view("\0\xff", 2)}};
  OpenPair pair;
  UserMessage message = Letter("x");
  message.headers = Headers().With(headers).value();

  ASSERT_TRUE(AddUser(pair.a.connection.encoder(), 0, message, pair.a.now).ok());
  pair.a.connection.Flush();
  Exchange(pair.a, pair.b);

  ASSERT_THAT(pair.b.actions.users, SizeIs(1));
  const Headers& got = pair.b.actions.users[0].headers;
  EXPECT_EQ(got.end() - got.begin(), 3);
  for (const Header& header : headers) EXPECT_EQ(got.Find(header.name), header.value);
}

TEST(HeadersOnTheWireTest, OnlyTheMessageWithBadHeadersIsRefused) {
  const std::function<void(wire::v1::UserMessage&)> kSpoil[] = {
      [](auto& m) { m.add_headers()->set_name("no name"); },
      [](auto& m) { m.add_headers()->set_value("no name either"); },
      [](auto& m) {
        m.add_headers()->set_name("large");
        m.mutable_headers(0)->set_value(std::string(kHeadersBytesMax, 'x'));
      },
      [](auto& m) {
        for (size_t i = 0; i <= kHeadersMax; ++i) {
          m.add_headers()->set_name("h" + std::to_string(i));
          m.mutable_headers(static_cast<int>(i))->set_value("x");
        }
      },
  };
  for (const auto& spoil : kSpoil) {
    OpenPair pair;
    wire::v1::UserBatch batch = OneMessage();
    *batch.add_messages() = batch.messages(0);
    batch.mutable_messages(0)->set_request_id(7);
    spoil(*batch.mutable_messages(0));

    pair.b.Hear(Framed(FrameType::kUserBatch, kUserLane, batch));

    EXPECT_THAT(pair.b.actions.log,
                ElementsAre(StartsWith("refused 7 INVALID_ARGUMENT"), "user 0 "));
  }
}

TEST(HeadersOnTheWireTest, HeadersOfTheLargestSizeArrive) {
  auto [cluster, a, b] = TwoPeers();
  const std::string value(kHeadersBytesMax - 1, 'v');
  const Header largest{"n", value};
  UserMessage message = Letter("large");
  message.headers = Headers().With({&largest, 1}).value();

  EXPECT_EQ(a.network->Tell(b.address(), message), TellResult::kAccepted);
  cluster.time.RunFor(1s);

  ASSERT_EQ(b.received.size(), 1u);
  EXPECT_EQ(b.received.front().second.headers.Find("n"), value);
}

}  // namespace
}  // namespace quern::remoting
