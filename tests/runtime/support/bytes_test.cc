#include <cstdint>
#include <optional>
#include <string>

#include <gtest/gtest.h>

#include "quern/runtime/internal/utf8.h"
#include "quern/support/little_endian.h"
#include "quern/support/whole_number.h"

namespace quern::support {
namespace {

TEST(LittleEndianTest, TheLowestByteComesFirst) {
  std::string bytes;
  AppendLittle(uint16_t{0x80FF}, bytes);
  AppendLittle(uint64_t{0xF807060504030201}, bytes);
  ASSERT_EQ(bytes, "\xFF\x80\x01\x02\x03\x04\x05\x06\x07\xF8");
  EXPECT_EQ(LoadLittle<uint32_t>(bytes.data()), 0x020180FFU);
  EXPECT_EQ(LoadLittle<uint64_t>(bytes.data() + 2), 0xF807060504030201U);
}

TEST(WholeNumberTest, AllOfTheTextMustBeANumberThatFits) {
  EXPECT_EQ(WholeNumber<int>("-12"), -12);
  EXPECT_EQ(WholeNumber<int>("fF", 16), 255);
  for (const char* const text : {"", " 1", "1 ", "+1", "-1", "1x", "256"}) {
    EXPECT_EQ(WholeNumber<uint8_t>(text), std::nullopt) << text;
  }
}

TEST(Utf8PrefixTest, NoCharacterIsSplit) {
  using quern::internal::Utf8Prefix;
  const std::string text = "a\xF0\x9F\x98\x80";
  EXPECT_EQ(Utf8Prefix(text, 5), text);
  EXPECT_EQ(Utf8Prefix(text, 4), "a");
  EXPECT_EQ(Utf8Prefix(text, 1), "a");
  EXPECT_EQ(Utf8Prefix("\x80\x80\x80", 1), "");
}

}  // namespace
}  // namespace quern::support
