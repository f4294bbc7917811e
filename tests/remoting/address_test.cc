#include "quern/remoting/internal/address.h"

#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace quern::remoting {
namespace {

using ::testing::HasSubstr;

std::string Usual(const std::string& text) {
  const StatusOr<Address> address = Address::Parse(text);
  return address.ok() ? address->ToString() : std::string(address.status().message());
}

TEST(AddressTest, AnAddressIsPrintedInItsUsualForm) {
  for (const char* text :
       {"10.0.0.5:7000", "0.0.0.0:0", "[::]:7000", "[fe80::1%eth0]:7000", "web-1:7000",
        "shop_web_1:80", "web-1.shop.example.:7000", "unix:/run/shop/web 1.sock"}) {
    EXPECT_EQ(Usual(text), text);
  }
  EXPECT_EQ(Usual("[0:0::0:1]:7000"), "[::1]:7000");
  EXPECT_EQ(Usual("Web-1:7000"), "web-1:7000");
  EXPECT_EQ(Usual("unix:///run/web-1.sock"), "unix:/run/web-1.sock");
}

TEST(AddressTest, AMalformedAddressIsRefusedWithTheValidForms) {
  for (const char* text : {"",
                           ":",
                           ":7000",
                           "127.0.0.1",
                           "127.0.0.1:",
                           "127.0.0.1:x",
                           "127.0.0.1:-1",
                           "127.0.0.1:70000",
                           "300.0.0.1:80",
                           "10.0.0:80",
                           "7000:80",
                           "::1:80",
                           "[::1:80",
                           "[]:80",
                           "[::1%]:80",
                           "[::1]80",
                           "web 1:80",
                           "web#1:80",
                           "a..b:80",
                           ".a:80",
                           "tcp://a:80"}) {
    EXPECT_THAT(Usual(text),
                HasSubstr("write HOST:PORT, [IPV6]:PORT, unix:/PATH or ws://HOST:PORT/PATH"))
        << text;
  }
  for (const char* text : {"unix:", "unix:/", "unix:run/web-1.sock", "unix:/run/"}) {
    EXPECT_THAT(Usual(text), HasSubstr("is not the whole path of a socket")) << text;
  }
}

TEST(AddressTest, ThePathOfAUnixSocketHasAtMost107Bytes) {
  const std::string longest = "unix:/" + std::string(106, 'x');

  EXPECT_EQ(Usual(longest), longest);
  EXPECT_THAT(Usual(longest + "x"), HasSubstr("has at most 107 bytes, and this one has 108"));
  EXPECT_THAT(Usual(longest + std::string(500, 'x')), HasSubstr("this one has 607"));
}

TEST(AddressTest, AUrlGetsItsDefaultPortAndPath) {
  EXPECT_EQ(Usual("ws://127.0.0.1:0/quern"), "ws://127.0.0.1:0/quern");
  EXPECT_EQ(Usual("WSS://Shop.Example/Nodes/a:1/"), "wss://shop.example:443/Nodes/a:1/");
  EXPECT_EQ(Usual("ws://[0::1]"), "ws://[::1]:80/");
  EXPECT_EQ(Usual("ws:7000"), "ws:7000");
  EXPECT_TRUE(Address::Parse("ws://localhost/quern")->IsLoopback());
  EXPECT_TRUE(Address::Parse("ws://0.0.0.0/quern")->IsWildcard());
}

TEST(AddressTest, AMalformedUrlIsRefusedWithTheValidForm) {
  for (const char* text : {"ws://", "ws:///quern", "ws://a:/", "ws://a:70000", "ws://::1/",
                           "ws://a/b c", "ws://a/b#c", "ws://a/\r\nHost:b", "ws://a/\xc3\xa4"}) {
    EXPECT_THAT(Usual(text), HasSubstr("write ws://HOST:PORT/PATH")) << text;
  }
  EXPECT_THAT(Usual("ws://a/" + std::string(246, 'x')), HasSubstr("at most 255"));
}

TEST(AddressTest, AUrlWithASecretIsRefusedAndNotShown) {
  for (const char* text : {"wss://me:sesame@a/quern", "ws://a/quern?token=sesame"}) {
    EXPECT_THAT(Usual(text), HasSubstr("websocket.token_file"));
    EXPECT_THAT(Usual(text), ::testing::Not(HasSubstr("sesame")));
  }
}

TEST(AddressTest, AnAdvertisedAddressIsCompletedByTheBoundOne) {
  const auto completed = [](const char* text) {
    return Address::Parse(text)->CompletedBy(*Address::Parse("ws://0.0.0.0:7000/q")).ToString();
  };

  EXPECT_EQ(completed("web-1:0"), "ws://web-1:7000/q");
  EXPECT_EQ(completed("web-1:8000"), "ws://web-1:8000/q");
  EXPECT_EQ(completed("wss://shop.example/web-1"), "wss://shop.example:443/web-1");
}

TEST(AddressTest, LoopbackAndWildcardAddressesAreRecognised) {
  for (const char* text : {"127.0.0.1:1", "127.1.2.3:1", "[::1]:1", "localhost:1"}) {
    EXPECT_TRUE(Address::Parse(text)->IsLoopback()) << text;
    EXPECT_FALSE(Address::Parse(text)->IsWildcard()) << text;
  }
  for (const char* text : {"0.0.0.0:1", "[::]:1"}) {
    EXPECT_TRUE(Address::Parse(text)->IsWildcard()) << text;
    EXPECT_FALSE(Address::Parse(text)->IsLoopback()) << text;
  }
  for (const char* text : {"10.0.0.5:1", "[fe80::1]:1", "web-1:1", "unix:/run/web-1.sock"}) {
    EXPECT_FALSE(Address::Parse(text)->IsLoopback()) << text;
    EXPECT_FALSE(Address::Parse(text)->IsWildcard()) << text;
  }
}

}  // namespace
}  // namespace quern::remoting
