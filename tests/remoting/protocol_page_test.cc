// Reads the annotated conversation in proto/README.md as the two nodes would. Later versions must
// understand it too, so it may be extended, but never changed.

#include <cstdlib>
#include <fstream>
#include <iostream>
#include <string>
#include <string_view>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "recording_actions.h"

namespace quern::remoting {
namespace {

using ::testing::ElementsAre;

int HexValue(char c) {
  if (c >= '0' && c <= '9') return c - '0';
  if (c >= 'a' && c <= 'f') return c - 'a' + 10;
  return -1;
}

// Returns the bytes at the beginning of a line such as "  08 05      request_id 5".
std::string BytesOf(std::string_view line) {
  std::string bytes;
  line.remove_prefix(std::min(line.find_first_not_of(' '), line.size()));
  while (line.size() >= 2 && HexValue(line[0]) >= 0 && HexValue(line[1]) >= 0 &&
         (line.size() == 2 || line[2] == ' ')) {
    bytes += static_cast<char>(HexValue(line[0]) * 16 + HexValue(line[1]));
    if (line.size() < 4 || line[3] == ' ') break;
    line.remove_prefix(3);
  }
  return bytes;
}

// Returns the bytes of the code block that follows `title`.
std::string Capture(std::string_view title) {
  std::ifstream page(QUERN_PROTOCOL_PAGE);
  std::string bytes;
  bool found = false;
  bool inside = false;
  for (std::string line; std::getline(page, line);) {
    found = found || line == title;
    if (found && line.starts_with("```")) {
      if (inside) break;
      inside = true;
    } else if (inside) {
      bytes += BytesOf(line);
    }
  }
  return bytes;
}

UserMessage Ask() {
  UserMessage message;
  message.grain = GrainId("cart", "alice");
  message.type_name = "shop.Add";
  message.body = "tea";
  message.deadline = Time(std::chrono::seconds(102));
  return message;
}

void Print(const std::string& bytes) {
  constexpr std::string_view kHex = "0123456789abcdef";
  for (const char c : bytes) {
    const auto byte = static_cast<unsigned char>(c);
    std::cout << kHex[byte >> 4] << kHex[byte & 15] << ' ';
  }
  std::cout << '\n';
}

// QUERN_PRINT_CAPTURE=1 prints the conversation as this version has it, for the page.
TEST(ProtocolPageTest, TheConversationCanBePrinted) {
  TestEnd a(TestNode("a"), true);
  TestEnd b(TestNode("b"), false);
  std::string from_a;
  std::string from_b;
  const auto exchange = [&] {
    from_a += a.actions.sent;
    b.Hear(a.actions.TakeSent());
    from_b += b.actions.sent;
    a.Hear(b.actions.TakeSent());
  };
  a.connection.Start();
  exchange();
  UserMessage ask = Ask();
  ASSERT_TRUE(AddUser(a.connection.encoder(), 5, ask, a.now).ok());
  a.connection.Flush();
  exchange();
  UserReply reply{.status = {}, .body = "1"};
  ASSERT_TRUE(AddReply(b.connection.encoder(), 5, reply).ok());
  b.connection.Flush();
  exchange();
  a.connection.Close(CloseReason::kShutdown);
  exchange();

  EXPECT_THAT(a.actions.log, ElementsAre("open b", "reply 5 1", "closed shutdown"));
  if (std::getenv("QUERN_PRINT_CAPTURE") != nullptr) {
    Print(from_a);
    Print(from_b);
  }
}

TEST(ProtocolPageTest, TheAcceptorUnderstandsThePage) {
  TestEnd b(TestNode("b"), false);

  b.Hear(Capture("The dialler sends:"));

  EXPECT_THAT(b.actions.log, ElementsAre("open a", "user 5 tea", "closed by peer shutdown"));
  ASSERT_EQ(b.actions.users.size(), 1u);
  EXPECT_EQ(b.actions.users[0].grain, GrainId("cart", "alice"));
  EXPECT_EQ(b.actions.users[0].type_name, "shop.Add");
  EXPECT_EQ(b.actions.users[0].deadline, b.now + std::chrono::seconds(2));
}

TEST(ProtocolPageTest, TheDiallerUnderstandsThePage) {
  TestEnd a(TestNode("a"), true);
  a.connection.Start();

  a.Hear(Capture("The acceptor sends:"));

  EXPECT_THAT(a.actions.log, ElementsAre("open b", "reply 5 1"));
}

}  // namespace
}  // namespace quern::remoting
