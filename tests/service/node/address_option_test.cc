#include "options/address_option.h"

#include <string>

#include <gtest/gtest.h>

namespace quern::internal {
namespace {

std::string TextOf(const StatusOr<std::string>& address) {
  return address.ok() ? *address : std::string(address.status().message());
}

std::string Listen(const std::string& text) { return TextOf(CompleteAddress("listen", text)); }

std::string Advertise(const std::string& text) {
  return TextOf(CompleteAdvertised("advertise", text));
}

TEST(AddressOptionTest, UsualFormsAreCompleted) {
  EXPECT_EQ(Listen(""), "127.0.0.1:0");
  EXPECT_EQ(Listen("7000"), "127.0.0.1:7000");
  EXPECT_EQ(Listen(":7000"), "127.0.0.1:7000");
  EXPECT_EQ(Listen("127.0.0.1"), "127.0.0.1:0");
  EXPECT_EQ(Listen("0.0.0.0"), "0.0.0.0:0");
  EXPECT_EQ(Listen(" 10.0.0.5:7000\t"), "10.0.0.5:7000");
  EXPECT_EQ(Listen("tcp://10.0.0.5:7000"), "10.0.0.5:7000");
  EXPECT_EQ(Listen("TCP://web-1/"), "web-1:0");
  EXPECT_EQ(Listen("web-1:7000"), "web-1:7000");
  EXPECT_EQ(Listen("[::]:7000"), "[::]:7000");
  EXPECT_EQ(Listen("[::1]"), "[::1]:0");
  EXPECT_EQ(Listen("::1"), "[::1]:0");
  EXPECT_EQ(Listen("unix:///run/web-1.sock"), "unix:/run/web-1.sock");
}

TEST(AddressOptionTest, TheErrorForAMalformedAddressNamesTheOption) {
  const std::string forms =
      " is not an address: write HOST:PORT, [IPV6]:PORT, unix:/PATH or ws://HOST:PORT/PATH";

  EXPECT_EQ(Listen("10.0.0.5:http"), "listen: \"10.0.0.5:http\"" + forms);
  EXPECT_EQ(Listen("http://web-1"), "listen: \"http://web-1\"" + forms);
}

TEST(AddressOptionTest, TheAdvertisedAddressIsOneThatOthersCanDial) {
  EXPECT_EQ(Advertise(""), "");
  EXPECT_EQ(Advertise("203.0.113.5"), "203.0.113.5:0");
  EXPECT_EQ(Advertise("web-1:80"), "web-1:80");
  for (const std::string text : {"7000", ":7000", "0.0.0.0:7000", "[::]"}) {
    EXPECT_EQ(Advertise(text), "advertise is \"" + text +
                                   "\", which no other machine can dial: write HOST or HOST:PORT");
  }
}

}  // namespace
}  // namespace quern::internal
