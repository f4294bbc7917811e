#include "quern/remoting/websocket_mount.h"

#include <gmock/gmock.h>

#include "quern/testing/status_matchers.h"
#include "remoting/transport/http_server.h"
#include "remoting/transport/transport_fixtures.h"

namespace quern::remoting::websocket_mount_test {
namespace {

using absl::StatusCode;
using ::testing::HasSubstr;
using testing::IsOk;
using ::testing::StartsWith;
using testing::StatusIs;

constexpr char kUrl[] = "ws://localhost:8080/quern";  // only a name: a mount opens no port

// A mounted listener that returns what it receives.
class WebSocketMountTest : public ::testing::Test, private StreamEvents {
 protected:
  ~WebSocketMountTest() override { io_->Stop(); }

  Status Listen(const std::string& address) {
    Status status;
    io_->Run([&] {
      auto listener = io_->transport().Listen(address, [this](auto stream) -> StreamEvents* {
        stream_ = std::move(stream);
        return this;
      });
      status = listener.status();
      if (listener.ok()) listener_ = *std::move(listener);
    });
    return status;
  }

  // Connects client_, and returns the server's descriptor.
  int Connect() {
    std::array<int, 2> pair{};
    EXPECT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, pair.data()), 0);
    client_ = Fd(pair[0]);
    return pair[1];
  }

  void OnBytes(std::string_view bytes) override { stream_->Write(std::string(bytes)); }
  void OnWritable() override {}
  void OnEnd(StreamEnd) override {}

  const TempFolder folder_;
  const std::shared_ptr<WebSocketMount> mount_ = std::make_shared<WebSocketMount>();
  const WebSocketOptions options_{.token_file = WriteFile(folder_, "token", "sesame"),
                                  .mount = mount_};
  const std::unique_ptr<AsioIo> io_ = AsioIo::Start({.websocket = options_}).value();
  std::unique_ptr<Listener> listener_;
  std::unique_ptr<Stream> stream_;
  Fd client_{-1};
};

TEST_F(WebSocketMountTest, TheNodeAnswersARequestThatTheServerHasRead) {
  ASSERT_THAT(Listen(kUrl), IsOk());
  const std::string bytes =
      UpgradeText("/quern", "Authorization: Bearer sesame\r\n") + ClientFrame(0x82, "hi");

  for (const size_t read : {size_t{0}, size_t{20}, bytes.size()}) {
    ASSERT_THAT(mount_->Upgrade(Connect(), bytes.substr(0, read)), IsOk());
    WriteAll(client_, bytes.substr(read));

    EXPECT_THAT(ReadUntil(client_, "\x82\x02hi"),
                ::testing::AllOf(StartsWith("HTTP/1.1 101"), ::testing::EndsWith("\x82\x02hi")));
  }
}

TEST_F(WebSocketMountTest, AnUpgradedConnectionContinuesWithTheBytesThatWereReadAhead) {
  ASSERT_THAT(Listen(kUrl), IsOk());
  const std::string second = ClientFrame(0x82, "two");
  const int descriptor = Connect();
  WriteAll(client_, second.substr(3));

  ASSERT_THAT(
      mount_->TakeOver(descriptor, {.authorization = "Bearer sesame",
                                    .read_ahead = ClientFrame(0x82, "one") + second.substr(0, 3)}),
      IsOk());

  EXPECT_EQ(ReadUntil(client_, "two"), "\x82\x03one\x82\x03two");
}

TEST_F(WebSocketMountTest, BothWaysNeedTheToken) {
  ASSERT_THAT(Listen(kUrl), IsOk());

  ASSERT_THAT(mount_->Upgrade(Connect(), UpgradeText("/quern")), IsOk());
  EXPECT_THAT(ReadUntil(client_, "\r\n\r\n"), StartsWith("HTTP/1.1 401"));
  ASSERT_THAT(mount_->TakeOver(Connect(), {.read_ahead = ClientFrame(0x82, "one")}), IsOk());
  EXPECT_EQ(ReadUntil(client_, "one"), "");
}

TEST_F(WebSocketMountTest, ASocketIsClosedIfNoNodeListens) {
  EXPECT_THAT(mount_->Upgrade(Connect(), ""), StatusIs(StatusCode::kUnavailable));
  EXPECT_EQ(ReadUntil(client_, "HTTP"), "");

  ASSERT_THAT(Listen(kUrl), IsOk());
  io_->Run([this] {
    EXPECT_THAT(mount_->Upgrade(Connect(), UpgradeText("/quern")), IsOk());
    listener_.reset();
  });
  EXPECT_EQ(ReadUntil(client_, "HTTP"), "");
}

TEST_F(WebSocketMountTest, ADescriptorHasToBeAConnectedSocket) {
  EXPECT_THAT(mount_->Upgrade(-1, ""), StatusIs(StatusCode::kInvalidArgument));
  EXPECT_THAT(mount_->TakeOver(::socket(AF_UNIX, SOCK_STREAM, 0), {}),
              StatusIs(StatusCode::kInvalidArgument, HasSubstr("not connected")));
}

TEST_F(WebSocketMountTest, TheListenAddressIsAUrlThatOthersMayDial) {
  for (const char* address : {"127.0.0.1:8080", "ws://127.0.0.1:0/quern", "ws://0.0.0.0/quern"}) {
    EXPECT_THAT(Listen(address), StatusIs(StatusCode::kInvalidArgument, HasSubstr("mount")));
  }
  EXPECT_THAT(Listen("wss://shop.example/quern"), StatusIs(StatusCode::kFailedPrecondition));
}

TEST_F(WebSocketMountTest, TheAddressesDifferSoThatAClosedPortProvesNoExit) {
  ASSERT_THAT(Listen(kUrl), IsOk());

  EXPECT_EQ(listener_->reachable_address(), kUrl);
  EXPECT_NE(listener_->bound_address(), kUrl);
}

TEST(WebSocketPortTest, ListeningBeyondLoopbackNeedsTheClustersKey) {
  const auto io = AsioIo::Start({}).value();

  io->Run([&] {
    EXPECT_THAT(io->transport().Listen("ws://0.0.0.0:0/quern", nullptr).status(),
                StatusIs(StatusCode::kFailedPrecondition, HasSubstr("key")));
  });
}

}  // namespace
}  // namespace quern::remoting::websocket_mount_test
