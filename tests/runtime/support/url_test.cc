#include "quern/support/url.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace quern::support {
namespace {

std::string PartsOf(std::string_view text, Url::Password password = Url::Password::kEncoded) {
  const Url url = Url::Split(text, password);
  return url.scheme + "|" + url.credentials.value_or("-") + "|" + url.host + "|" +
         url.port.value_or("-") + "|" + url.path + "|" + url.query;
}

TEST(UrlTest, SplitFindsEachPart) {
  EXPECT_EQ(PartsOf("HTTPS://u:p@a:1/b/c?d=e#f"), "https|u:p|a|1|/b/c|?d=e");
  EXPECT_EQ(PartsOf("[fe80::1%lo]:1"), "|-|fe80::1%lo|1||");
  EXPECT_EQ(PartsOf("ws://[::1]"), "ws|-|::1|-||");
  EXPECT_EQ(PartsOf("a:?b=http://c"), "|-|a|||?b=http://c");
  EXPECT_EQ(PartsOf(""), "|-||-||");
}

TEST(UrlTest, APasswordHasDelimitersOnlyOnRequest) {
  EXPECT_EQ(PartsOf("http://a/b@c"), "http|-|a|-|/b@c|");
  EXPECT_EQ(PartsOf("u:p://?#@@a", Url::Password::kAnyText), "|u:p://?#@|a|-||");
}

TEST(UrlTest, APortHasOnlyDigitsAndSixteenBits) {
  EXPECT_EQ(Url::Split("a").PortOr(80), 80);
  EXPECT_EQ(Url::Split("a:65535").PortOr(80), 65535);
  for (const char* text : {"a:", "a:65536", "a:-1", "a:+1", "a:1x"}) {
    EXPECT_EQ(Url::Split(text).PortOr(80), std::nullopt) << text;
  }
}

TEST(UrlTest, SecretsAreNotShown) {
  EXPECT_EQ(Url::Split("tls://u:p@[::1]:1/a?key=k").ToString(), "tls://[::1]:1/a");
  EXPECT_EQ(HideSecrets("nats://u:p,x://@q@a, tls://t@b?k"), "nats://***@a, tls://***@b?***");
  EXPECT_EQ(HideSecrets("https://a/b?key=k@secret"), "https://***@");
  EXPECT_EQ(RemoveSecrets("nats://u:p@a,u:p@b"), "nats://a,b");
}

TEST(UrlTest, AListHasNoBlanksAndNoEmptyEntries) {
  EXPECT_EQ(SplitUrlList(" a:1, ,b ,"), (std::vector<std::string>{"a:1", "b"}));
}

TEST(UrlTest, EveryByteSurvivesPercentCoding) {
  std::string bytes;
  for (int byte = 0; byte < 256; ++byte) bytes += static_cast<char>(byte);

  EXPECT_EQ(PercentDecoded(PercentEncoded(bytes)), bytes);
  EXPECT_TRUE(HasValidEscapes(PercentEncoded(bytes)));
  EXPECT_EQ(PercentEncoded("a.% ", [](char c) { return c != '.'; }), "a%2E%25 ");
}

TEST(UrlTest, AMalformedEscapeStays) {
  for (const std::string text : {"%", "%4", "%4g", "%-1", "%+1"}) {
    EXPECT_EQ(PercentDecoded("%3a" + text), ":" + text);
    EXPECT_FALSE(HasValidEscapes("%3a" + text)) << text;
  }
}

}  // namespace
}  // namespace quern::support
