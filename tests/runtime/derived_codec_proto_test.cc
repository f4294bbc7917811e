// Compares the derived codec with protobuf's generated code: both write the same bytes, and each
// one reads the bytes of the other.

#include <array>
#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include <gtest/gtest.h>

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>

#include "codec_test.pb.h"
#include "quern/runtime/codec.h"

namespace quern {
namespace {

enum class Color : uint8_t { kRed, kGreen, kBlue };

struct Line {
  std::string item;
  int32_t amount = 0;
  bool operator==(const Line&) const = default;
};

struct Order {
  bool paid = false;
  int16_t small = 0;
  int64_t large = 0;
  uint32_t unsigned_small = 0;
  uint64_t unsigned_large = 0;
  float weight = 0;
  double price = 0;
  std::string customer;
  std::vector<std::byte> signature;
  Color color = Color::kRed;
  std::optional<int32_t> discount;
  Line first;
  std::vector<int32_t> numbers;
  std::array<double, 2> prices{};
  std::vector<std::string> tags;
  std::vector<Line> lines;
  std::map<std::string, Line> by_name;
  std::chrono::milliseconds age{};
  std::chrono::sys_time<std::chrono::microseconds> created{};
  std::variant<int32_t, std::string, Line> payment;
  std::vector<Color> colors;
  std::pair<int32_t, std::string> range;
  bool operator==(const Order&) const = default;
};

Order SomeOrder() {
  return {.paid = true,
          .small = -300,
          .large = -(int64_t{1} << 60),
          .unsigned_small = 4'000'000'000,
          .unsigned_large = ~uint64_t{0},
          .weight = 1.5,
          .price = -2.25,
          .customer = "Zoë",
          .signature = {std::byte{0}, std::byte{200}},
          .color = Color::kBlue,
          .discount = 0,
          .first = {"tea", 3},
          .numbers = {1, -1, 300},
          .prices = {0.5, 0},
          .tags = {"", "a tag that is longer than sixteen bytes"},
          .lines = {{"milk", 1}, {}},
          .by_name = {{"a", {"x", 1}}, {"b", {"y", 2}}},
          .age = std::chrono::milliseconds(-1500),
          .created = std::chrono::sys_time<std::chrono::microseconds>(
              std::chrono::microseconds(-1'250'000)),
          .payment = Line{"hen", 2},
          .colors = {Color::kGreen, Color::kRed},
          .range = {7, "b"}};
}

void Set(codec_test::Line& line, std::string_view item, int amount) {
  line.set_item(std::string(item));
  line.set_amount(amount);
}

codec_test::Order SomeProtobufOrder() {
  codec_test::Order order;
  order.set_paid(true);
  order.set_small(-300);
  order.set_large(-(int64_t{1} << 60));
  order.set_unsigned_small(4'000'000'000);
  order.set_unsigned_large(~uint64_t{0});
  order.set_weight(1.5);
  order.set_price(-2.25);
  order.set_customer("Zoë");
  order.set_signature(std::string("\0\xc8", 2));
  order.set_color(codec_test::BLUE);
  order.set_discount(0);
  Set(*order.mutable_first(), "tea", 3);
  for (const int number : {1, -1, 300}) order.add_numbers(number);
  for (const double price : {0.5, 0.0}) order.add_prices(price);
  for (const char* tag : {"", "a tag that is longer than sixteen bytes"}) order.add_tags(tag);
  Set(*order.add_lines(), "milk", 1);
  Set(*order.add_lines(), "", 0);
  Set((*order.mutable_by_name())["a"], "x", 1);
  Set((*order.mutable_by_name())["b"], "y", 2);
  order.mutable_age()->set_seconds(-1);
  order.mutable_age()->set_nanos(-500'000'000);
  order.mutable_created()->set_seconds(-2);
  order.mutable_created()->set_nanos(750'000'000);
  Set(*order.mutable_payment()->mutable_barter(), "hen", 2);
  for (const auto color : {codec_test::GREEN, codec_test::RED}) order.add_colors(color);
  order.mutable_range()->set_from(7);
  order.mutable_range()->set_to("b");
  return order;
}

// Writes maps in the order of their keys.
std::string Serialised(const google::protobuf::Message& message) {
  std::string bytes;
  google::protobuf::io::StringOutputStream stream(&bytes);
  google::protobuf::io::CodedOutputStream out(&stream);
  out.SetSerializationDeterministic(true);
  static_cast<void>(message.SerializeToCodedStream(&out));
  out.Trim();
  return bytes;
}

TEST(DerivedCodecProtoTest, WritesTheBytesOfGeneratedCode) {
  std::string bytes;

  EXPECT_TRUE(Codec<Order>::Encode(SomeOrder(), &bytes));

  EXPECT_EQ(bytes, Serialised(SomeProtobufOrder()));
}

TEST(DerivedCodecProtoTest, GeneratedCodeReadsWhatItWrites) {
  std::string bytes;
  Codec<Order>::Encode(SomeOrder(), &bytes);
  codec_test::Order order;

  ASSERT_TRUE(order.ParseFromString(bytes));

  EXPECT_EQ(order.DebugString(), SomeProtobufOrder().DebugString());
}

TEST(DerivedCodecProtoTest, ReadsWhatGeneratedCodeWrites) {
  Order order;

  const Status read = Codec<Order>::Decode(SomeProtobufOrder().SerializeAsString(), &order);

  EXPECT_TRUE(read.ok()) << read;
  EXPECT_EQ(order, SomeOrder());
}

TEST(DerivedCodecProtoTest, ReadsNumbersThatAreNotPacked) {
  codec_test::UnpackedOrder unpacked;
  for (const int number : {1, -1, 300}) unpacked.add_numbers(number);
  for (const double price : {0.5, 2.5}) unpacked.add_prices(price);
  for (const auto color : {codec_test::GREEN, codec_test::RED}) unpacked.add_colors(color);
  Order order;

  const Status read = Codec<Order>::Decode(unpacked.SerializeAsString(), &order);

  EXPECT_TRUE(read.ok()) << read;
  Order expected;
  expected.numbers = {1, -1, 300};
  expected.prices = {0.5, 2.5};
  expected.colors = {Color::kGreen, Color::kRed};
  EXPECT_EQ(order, expected);
}

// A parser must accept fields in any order: here, other fields separate the two halves of each
// list.
TEST(DerivedCodecProtoTest, ReadsListsWhoseElementsAreSeparated) {
  codec_test::Order first;
  first.add_numbers(1);
  first.add_tags("a");
  Set(*first.add_lines(), "x", 1);
  codec_test::Order second;
  second.add_numbers(2);
  second.add_tags("b");
  Set(*second.add_lines(), "y", 2);
  Order order;

  const Status read =
      Codec<Order>::Decode(first.SerializeAsString() + second.SerializeAsString(), &order);

  EXPECT_TRUE(read.ok()) << read;
  Order expected;
  expected.numbers = {1, 2};
  expected.tags = {"a", "b"};
  expected.lines = {{"x", 1}, {"y", 2}};
  EXPECT_EQ(order, expected);
}

// A struct may contain protobuf messages, and a protobuf message may replace it.
struct Parcel {
  int32_t number = 0;
  codec_test::Line content;
};

TEST(DerivedCodecProtoTest, HoldsMessagesOfProtobuf) {
  Parcel parcel;
  parcel.number = 5;
  Set(parcel.content, "tea", 3);
  std::string bytes;

  Codec<Parcel>::Encode(parcel, &bytes);
  Parcel read;
  const Status status = Codec<Parcel>::Decode(bytes, &read);

  EXPECT_TRUE(status.ok()) << status;
  EXPECT_EQ(read.number, 5);
  EXPECT_EQ(read.content.DebugString(), parcel.content.DebugString());
}

}  // namespace
}  // namespace quern
