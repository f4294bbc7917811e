#include <gmock/gmock.h>

#include "asio/websocket/websocket_limits.h"
#include "quern/testing/status_matchers.h"
#include "remoting/transport/transport_fixtures.h"

namespace quern::remoting::websocket_test {
namespace {

using absl::StatusCode;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using testing::IsOk;
using ::testing::Not;
using ::testing::StartsWith;
using testing::StatusIs;

constexpr char kUrl[] = "ws://web-1/quern";
constexpr char kPort[] = "web-1:80";

class WebSocketTest : public SimulatedWebSockets {
 protected:
  WebSocketOptions Tokens(const std::string& name, const std::string& text) {
    return {.token_file = WriteFile(folder_, name, text), .allow_clear_text = true};
  }

  // Returns the status code with which the listener answers.
  std::string AnswerTo(const std::string& request) {
    return Send(Dial(kPort), request).received.substr(std::string_view("HTTP/1.1 ").size(), 3);
  }

  RecordedEnd& Upgraded() {
    RecordedEnd& end = Send(Dial(kPort), UpgradeText("/quern"));
    end.received.clear();
    return end;
  }

  // Returns the outcome of a dial to a plain listener that sends `response`.
  Status DialAnsweredBy(const std::string& response) {
    const RecordedEnd& dialled = Dial(kUrl);
    Send(accepted_.back(), response);
    return dialled.status;
  }
};

TEST_F(WebSocketTest, AConversationMayBeSplitAtEveryByte) {
  ASSERT_THAT(Listen(kUrl), IsOk());
  const std::string bytes = UpgradeText("/quern") + ClientFrame(0x02, "one ") +
                            ClientFrame(0x89, "ping") + ClientFrame(0x80, "two ") +
                            ClientFrame(0x82, "") + ClientFrame(0x82, "three") +
                            ClientFrame(0x88, "\x03\xe8");

  for (size_t at = 0; at < bytes.size(); ++at) {
    const RecordedEnd& client = Send(Send(Dial(kPort), bytes.substr(0, at)), bytes.substr(at));

    ASSERT_EQ(accepted_.at(at).received, "one two three");
    ASSERT_EQ(accepted_.at(at).end, StreamEnd::kFin);
    ASSERT_THAT(client.received, HasSubstr("s3pPLMBiTxaQ9kYGzzhZRbK+xOo="));
    ASSERT_THAT(client.received, EndsWith("\r\n\r\n\x8a\x04ping\x88\x02\x03\xe8"));
  }
}

TEST_F(WebSocketTest, AWriteIsABinaryMessageAndCloseSendsACloseFrame) {
  ASSERT_THAT(Listen(kUrl), IsOk());
  const RecordedEnd& client = Upgraded();

  Send(accepted_.at(0), "hi").stream->Close();
  Settle();

  EXPECT_EQ(client.received, "\x82\x02hi\x88\x02\x03\xe8");
}

TEST_F(WebSocketTest, AWriteMayExceedBeastsDefaultLimitForMessages) {
  ASSERT_THAT(Listen(kUrl), IsOk());

  Send(Dial(kUrl), std::string(size_t{17} << 20, 'x'));

  EXPECT_EQ(accepted_.at(0).received.size(), 17u << 20);
}

TEST_F(WebSocketTest, AViolationEndsTheStreamWithAReason) {
  ASSERT_THAT(Listen(kUrl), IsOk());
  const std::pair<std::string, const char*> cases[] = {
      {ClientFrame(0x81, "text"), "text message"},
      {ClientFrame(0xc2, "deflated"), "reserved bits"},
      {"\x82\x01x", "unmasked"},
      {ClientFrame(0x88, "\x03\xf1"), "code 1009"}};

  for (const auto& [frame, reason] : cases) {
    EXPECT_THAT(Send(Upgraded(), frame + ClientFrame(0x82, "more")).received, StartsWith("\x88"));
    EXPECT_EQ(accepted_.back().received, "");
    EXPECT_EQ(accepted_.back().end, StreamEnd::kLocal);
    EXPECT_THAT(accepted_.back().stream->end_reason(), HasSubstr(reason));
  }
}

TEST_F(WebSocketTest, APeerThatPingsAndDoesNotReadIsDisconnected) {
  ASSERT_THAT(Listen(kUrl), IsOk());
  RecordedEnd& client = Upgraded();
  std::string pings;
  while (pings.size() < limits::kUnreadPongBytesMax / 2) {
    pings += ClientFrame(0x89, std::string(125, 'x'));
  }

  for (int i = 0; i < 20; ++i) Send(client, pings);
  ASSERT_EQ(accepted_.at(0).end, std::nullopt);
  network_.Cut("server", "client");
  for (int i = 0; i < 20; ++i) Send(client, pings);

  EXPECT_THAT(accepted_.at(0).stream->end_reason(), HasSubstr("pings"));
}

TEST_F(WebSocketTest, OnlyATokenOfTheFileIsAccepted) {
  ASSERT_THAT(Listen(kUrl, Tokens("server", "\xEF\xBB\xBF# ours\r\n sesame \r\n\nBearer next")),
              IsOk());
  const auto answer = [this](const std::string& value) {
    return AnswerTo(UpgradeText("/quern", "authorization: " + value + "\r\n"));
  };

  for (const char* wrong : {"", "Bearer", "sesame", "Basic sesame", "Bearer sesam", "Bearer Sesame",
                            "Bearer sesamesesame", "Bearer # ours"}) {
    EXPECT_EQ(answer(wrong), "401") << wrong;
  }
  EXPECT_TRUE(accepted_.empty());
  EXPECT_EQ(answer("Bearer sesame"), "101");
  EXPECT_EQ(answer("bearer   next"), "101");
}

TEST_F(WebSocketTest, AChangedTokenFileAppliesToNewConnections) {
  ASSERT_THAT(Listen(kUrl, Tokens("server", "sesame\n")), IsOk());
  const WebSocketOptions client = Tokens("client", "sesame\nnext\n");
  RecordedEnd& early = Dial(kUrl, client);
  ASSERT_THAT(early.status, IsOk());

  Tokens("server", "next\n");
  EXPECT_THAT(Dial(kUrl, client).status,
              StatusIs(StatusCode::kPermissionDenied,
                       "cannot reach ws://web-1/quern: the server answers 401 Unauthorized; "
                       "websocket.token_file has to begin with a token that it accepts"));
  Tokens("server", "");
  EXPECT_EQ(AnswerTo(UpgradeText("/quern", "Authorization: Bearer next\r\n")), "503");
  Send(early, "still open");
  EXPECT_EQ(accepted_.at(0).received, "still open");
}

TEST_F(WebSocketTest, ATokenDoesNotCrossANetworkInClearText) {
  ASSERT_THAT(Listen(kPort), IsOk());

  const RecordedEnd& dialled = Dial(kUrl, {.token_file = WriteFile(folder_, "token", "sesame")});

  EXPECT_THAT(dialled.status, StatusIs(StatusCode::kPermissionDenied, HasSubstr("clear text")));
  EXPECT_TRUE(accepted_.empty());
}

TEST_F(WebSocketTest, AnUnusableTokenFileIsRefusedWithoutShowingAToken) {
  const std::string longest(limits::kTokenBytesMax, 'x');
  const auto refused =
      StatusIs(StatusCode::kInvalidArgument,
               ::testing::AllOf(HasSubstr("websocket.token_file"), Not(HasSubstr("sesame"))));

  for (const WebSocketOptions& options :
       {WebSocketOptions{.token_file = "sesame"}, WebSocketOptions{.token_file = folder_.path()},
        Tokens("empty", "\n"), Tokens("blank", "open sesame"), Tokens("long", longest + "x")}) {
    EXPECT_THAT(Listen(kUrl, options), refused);
    EXPECT_THAT(Dial(kUrl, options).status, refused);
  }
  ASSERT_THAT(Listen(kUrl, Tokens("server", longest)), IsOk());
  EXPECT_THAT(Dial(kUrl, Tokens("client", longest)).status, IsOk());
}

TEST_F(WebSocketTest, OtherRequestsGetAnHttpErrorAndAreClosed) {
  ASSERT_THAT(Listen(kUrl), IsOk());
  const std::pair<std::string, const char*> cases[] = {
      {UpgradeText("/other"), "404"},
      {UpgradeText("/quern", "Origin: https://page.example\r\n"), "403"},
      {UpgradeText("/quern", "Content-Length: 5\r\n"), "400"},
      {"GET /quern HTTP/1.1\r\nHost: web-1\r\n\r\n", "400"},
      {"HELLO\r\n\r\n", "400"},
      {"\x16\x03\x01", "400"}};

  for (const auto& [request, answer] : cases) {
    EXPECT_EQ(AnswerTo(request), answer) << request;
    EXPECT_EQ(dialled_.back().end, StreamEnd::kFin);
  }
  EXPECT_TRUE(accepted_.empty());
  EXPECT_EQ(AnswerTo(UpgradeText("/quern/?via=proxy")), "101");
}

TEST_F(WebSocketTest, TheHeaderOfARequestIsLimited) {
  ASSERT_THAT(Listen(kUrl), IsOk());
  const size_t room = limits::kHttpHeaderBytesMax - UpgradeText("/quern", "X: \r\n").size();

  EXPECT_EQ(AnswerTo(UpgradeText("/quern", "X: " + std::string(room, 'x') + "\r\n")), "101");
  EXPECT_EQ(AnswerTo(UpgradeText("/quern", "X: " + std::string(room + 1, 'x') + "\r\n")), "431");
}

TEST_F(WebSocketTest, ASlowStrangerIsDisconnectedAndAnUpgradedPeerIsNot) {
  ASSERT_THAT(Listen(kUrl), IsOk());
  const RecordedEnd& honest = Dial(kUrl);
  RecordedEnd& stranger = Dial(kPort);

  time_.RunFor(Duration(limits::kUpgradeTimeout) / 2);
  ASSERT_EQ(Send(stranger, "GET /").end, std::nullopt);
  time_.RunFor(Duration(limits::kUpgradeTimeout) / 2);

  EXPECT_NE(stranger.end, std::nullopt);
  EXPECT_EQ(honest.end, std::nullopt);
}

TEST_F(WebSocketTest, TheOldestOfTooManyStrangersMakesRoom) {
  ASSERT_THAT(Listen(kUrl), IsOk());
  for (size_t i = 0; i < limits::kUpgradesMax; ++i) Dial(kPort);
  ASSERT_EQ(dialled_[0].end, std::nullopt);

  EXPECT_THAT(Dial(kUrl).status, IsOk());

  EXPECT_NE(dialled_[0].end, std::nullopt);
  EXPECT_EQ(dialled_[1].end, std::nullopt);
}

TEST_F(WebSocketTest, StrangersEndWithTheirListener) {
  ASSERT_THAT(Listen(kUrl), IsOk());
  const RecordedEnd& stranger = Dial(kPort);

  listeners_.clear();
  Settle();

  EXPECT_NE(stranger.end, std::nullopt);
}

TEST_F(WebSocketTest, OnlyARefusedConnectionMeansThatNoProcessListens) {
  EXPECT_THAT(Dial(kUrl).status, StatusIs(StatusCode::kUnavailable));
  ASSERT_THAT(Listen(kPort), IsOk());
  const std::pair<std::string, const char*> cases[] = {
      {"HTTP/1.1 404 Gone\r\n\r\n", "404 Not Found; check the path"},
      {"HTTP/1.1 502 Oh\r\nContent-Length: 999999999\r\n\r\n<html>", "502 Bad Gateway"},
      {"HTTP/1.1 101 Yes\r\nConnection: upgrade\r\nUpgrade: websocket\r\n"
       "Sec-WebSocket-Accept: wrong\r\n\r\n",
       "Sec-WebSocket-Accept"},
      {"220 mail\r\n", "not HTTP"},
      {std::string(limits::kHttpHeaderBytesMax, 'H'), "too large"}};

  for (const auto& [response, reason] : cases) {
    EXPECT_THAT(DialAnsweredBy(response),
                StatusIs(StatusCode::kDeadlineExceeded, HasSubstr(reason)));
  }
  EXPECT_THAT(DialAnsweredBy("HTTP/1.1 401 No\r\n\r\n"), StatusIs(StatusCode::kPermissionDenied));
  EXPECT_THAT(accepted_.back().received, StartsWith("GET /quern HTTP/1.1\r\nHost: web-1\r\n"));
}

TEST_F(WebSocketTest, ADialSkipsInterimAnswers) {
  ASSERT_THAT(Listen(kPort), IsOk());

  EXPECT_THAT(
      DialAnsweredBy("HTTP/1.1 103 Early Hints\r\n\r\nHTTP/1.1 521 Down\r\n\r\n").ToString(),
      ::testing::HasSubstr("the server answers 521"));
}

TEST_F(WebSocketTest, ADialEndsIfTheServerClosesOrIsSilent) {
  ASSERT_THAT(Listen(kPort), IsOk());
  const RecordedEnd& closed = Dial(kUrl);
  accepted_.back().stream->Close();
  const RecordedEnd& ignored = Dial(kUrl);
  network_.Cut("client", "server");
  const RecordedEnd& cut = Dial(kUrl);

  time_.RunFor(std::chrono::seconds(1));

  EXPECT_THAT(closed.status, StatusIs(StatusCode::kDeadlineExceeded, HasSubstr("ended during")));
  EXPECT_THAT(ignored.status, StatusIs(StatusCode::kDeadlineExceeded, HasSubstr("took too long")));
  EXPECT_THAT(cut.status, StatusIs(StatusCode::kDeadlineExceeded, HasSubstr("no answer")));
}

}  // namespace
}  // namespace quern::remoting::websocket_test
