#include "security/key_ring.h"

#include <array>
#include <sstream>
#include <string>
#include <string_view>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/remoting/limits.h"

namespace quern::remoting {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

// The bytes 200 to 231. Their text has both characters in which base64url differs from base64, and
// the id was computed by another program (Python's hashlib).
constexpr std::string_view kText = "yMnKy8zNzs_Q0dLT1NXW19jZ2tvc3d7f4OHi4-Tl5uc";
constexpr std::string_view kId = "0fb9afbfd9f8ef6c";

SecretKey SecretOf(uint8_t first) {
  std::array<uint8_t, SecretKey::kBytes> bytes;
  for (uint8_t& byte : bytes) byte = first++;
  return SecretKey(bytes);
}

// Returns the line of a key in a file, without its end.
std::string Line(std::string_view role, uint8_t first = 200) {
  std::string line;
  RingKey(role, SecretOf(first)).AppendLine(&line);
  line.pop_back();
  return line;
}

// Returns what is read from `text`: "line 1: node 0fb9afbfd9f8ef6c" per key, or the error.
std::string Read(std::string_view text) {
  const StatusOr<KeyRing> ring = KeyRing::Parse(text);
  if (!ring.ok()) return std::string(ring.status().message());
  std::string found;
  for (const RingKey& key : ring->entries()) {
    found += "line " + std::to_string(key.line) + ": " + key.role + " " + key.id + "\n";
  }
  return found;
}

TEST(KeyRingTest, KeysAreReadInTheirOrder) {
  const std::string text =
      "# made today\n\n" + Line("node") + "\n  # another\n" + Line("web-1.b_c", 7) + "\n";

  const StatusOr<KeyRing> ring = KeyRing::Parse(text);

  ASSERT_TRUE(ring.ok()) << ring.status();
  ASSERT_EQ(ring->entries().size(), 2u);
  EXPECT_EQ(ring->entries()[0].id, kId);
  EXPECT_EQ(ring->entries()[0].secret.bytes()[31], 231);
  EXPECT_EQ(ring->entries()[1].role, "web-1.b_c");
  EXPECT_EQ(ring->entries()[1].line, 5u);
  EXPECT_EQ(ring->Find(kId), &ring->entries()[0]);
  EXPECT_EQ(ring->Find("0fb9afbfd9f8ef6d"), nullptr);
}

TEST(KeyRingTest, AKeyIsWrittenAsItIsRead) {
  EXPECT_EQ(Line("node"), "quern-key:node:" + std::string(kText));
}

TEST(KeyRingTest, AdditionsOfEditorsAreIgnored) {
  const std::string expected = "line 1: node " + std::string(kId) + "\n";

  EXPECT_EQ(Read(Line("node")), expected);                               // no line end
  EXPECT_EQ(Read(Line("node") + "\r\n\r\n"), expected);                  // Windows
  EXPECT_EQ(Read("\xEF\xBB\xBF" + Line("node") + "\r\n"), expected);     // with a byte order mark
  EXPECT_EQ(Read(" \t" + Line("node") + " \t\n \t\n"), expected);        // blanks
  EXPECT_EQ(Read(Line("node") + "\n" + Line("node") + "\n"), expected);  // pasted twice
}

TEST(KeyRingTest, AMistakeIsReportedWithItsLineAndWithoutTheSecret) {
  const std::string key = Line("node");
  const std::string text(kText);
  const struct {
    std::string text;
    std::string_view error;
  } kMistakes[] = {
      {"\n" + key.substr(0, key.size() - 3), "line 2: the key must have 43 characters after"},
      {key + "=", "line 1: the key must have 43 characters after its role, not 44"},
      {key + " # old", "line 1: the key must have 43 characters after its role, not 49"},
      {key.substr(0, key.size() - 1) + "!", "line 1: the key has a wrong character"},
      {key.substr(0, key.size() - 1) + "d", "line 1: the key has a wrong character"},
      {"\"" + key + "\"", "line 1: remove the quotes around the key"},
      {"'" + key + "'", "line 1: remove the quotes around the key"},
      {"quern-key:" + text, "line 1: the key has no role"},
      {"quern-key::" + text, "line 1: the key's role must consist of 1 to 64 letters"},
      {"quern-key:my web:" + text, "line 1: the key's role must consist of"},
      {text, "line 1: this is neither a key"},
      {key + "\r" + key, "line 1: the key must have 43 characters after its role"},
      {"-----BEGIN PRIVATE KEY-----\n" + text + "\n", "line 1: this is a PEM file"},
      {"\xFF\xFEq", "line 1 is not UTF-8 text; convert the text with `iconv"},
  };

  for (const auto& mistake : kMistakes) {
    const StatusOr<KeyRing> ring = KeyRing::Parse(mistake.text);

    ASSERT_FALSE(ring.ok()) << mistake.error;
    EXPECT_EQ(ring.status().code(), absl::StatusCode::kInvalidArgument);
    EXPECT_THAT(std::string(ring.status().message()), HasSubstr(std::string(mistake.error)));
    EXPECT_THAT(ring.status().ToString(), Not(HasSubstr(text.substr(0, 8))));
  }
}

TEST(KeyRingTest, AKeyHasOneRole) {
  EXPECT_THAT(Read(Line("node") + "\n" + Line("web")),
              HasSubstr("line 2: this is the key of line 1 with another role"));
}

TEST(KeyRingTest, NodesDialWithTheFirstKeyOfNodesAndClientsWithTheirFirst) {
  const std::string clients = Line("web", 1) + "\n" + Line("cron", 2) + "\n";
  const std::string nodes = Line("node", 3) + "\n" + Line("node", 4) + "\n";

  const KeyRing of_node = KeyRing::Parse(clients + nodes).value();
  EXPECT_EQ(&KeyToDialWith(of_node.entries()), &of_node.entries()[2]);

  const KeyRing of_client = KeyRing::Parse(clients).value();
  EXPECT_EQ(&KeyToDialWith(of_client.entries()), &of_client.entries()[0]);
}

TEST(KeyRingTest, AFileWithoutKeysIsReported) {
  for (const std::string_view text : {"", "\n", "\xEF\xBB\xBF", "# only a comment"}) {
    const StatusOr<KeyRing> ring = KeyRing::Parse(text);

    EXPECT_EQ(ring.status().code(), absl::StatusCode::kNotFound) << text;
  }
}

TEST(KeyRingTest, ARoleHasALimit) {
  EXPECT_TRUE(IsRoleName(std::string(limits::kRoleBytesMax, 'r')));
  EXPECT_FALSE(IsRoleName(std::string(limits::kRoleBytesMax + 1, 'r')));
  EXPECT_FALSE(IsRoleName(""));
  EXPECT_FALSE(IsRoleName("caf\xC3\xA9"));
  EXPECT_FALSE(IsRoleName("a/b"));
}

TEST(SecretKeyTest, ItIsNotPrinted) {
  std::ostringstream out;
  out << SecretOf(200);

  EXPECT_EQ(out.str(), "(secret)");
  EXPECT_EQ(::testing::PrintToString(SecretOf(200)), "(secret)");
}

}  // namespace
}  // namespace quern::remoting
