#include <array>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <functional>
#include <limits>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <tuple>
#include <unordered_map>
#include <variant>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "codec_fuzz.h"
#include "quern/runtime/codec.h"
#include "quern/runtime/limits.h"

namespace codec_shop {

struct Tag {
  std::string text;
  bool operator==(const Tag&) const = default;
};
struct Order {  // as in codec.h
  std::string item;
  int32_t amount = 1;
  std::vector<double> prices;
  std::map<std::string, Tag> tags;
  bool operator==(const Order&) const = default;
};
struct Renamed {
  static constexpr std::string_view kQuernName = "codec_shop.OldName";
};
template <typename T>
struct Box {
  T value;
};
enum class Signal : uint8_t { kStop, kGo };

struct Point {  // belongs to a library that cannot be changed
  int x = 0;
  int y = 0;
};

}  // namespace codec_shop

template <>
struct quern::Codec<codec_shop::Point> : quern::DerivedCodec<codec_shop::Point> {
  static constexpr std::string_view kName = "lib.Point";
};

namespace quern {
namespace {

using fuzz::Everything;
using fuzz::Frames;
using fuzz::Tree;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

template <typename T>
std::string Encoded(const T& value) {
  std::string bytes;
  EXPECT_TRUE(Codec<T>::Encode(value, &bytes));
  return bytes;
}
template <typename T>
T Decoded(std::string_view bytes) {
  T value{};
  const Status read = Codec<T>::Decode(bytes, &value);
  EXPECT_TRUE(read.ok()) << read;
  return value;
}
template <typename T>
std::string Refusal(std::string_view bytes) {
  T value{};
  const Status read = Codec<T>::Decode(bytes, &value);
  EXPECT_EQ(read.code(), absl::StatusCode::kDataLoss);
  return std::string(read.message());
}

std::string Hex(std::string_view bytes) {
  std::string text;
  for (const char byte : bytes) {
    constexpr std::string_view kDigits = "0123456789abcdef";
    if (!text.empty()) text += ' ';
    text += kDigits[static_cast<unsigned char>(byte) / 16];
    text += kDigits[static_cast<unsigned char>(byte) % 16];
  }
  return text;
}

// ---- Values

TEST(DerivedCodecTest, EveryKindOfMemberIsRestored) {
  const Everything value{.flag = true,
                         .letter = '\xe9',
                         .tiny = -128,
                         .port = 65535,
                         .large = std::numeric_limits<int64_t>::min(),
                         .huge = std::numeric_limits<uint64_t>::max(),
                         .weight = 0.1F,
                         .price = -0.1,
                         .signal = fuzz::Signal::kGo,
                         .text = std::string("\0\xff", 2),
                         .grid = {{1, 2, 3}, {-1, -2, -3}},
                         .code = {'a', '\0', 'b'},
                         .bytes = {0, 255},
                         .bits = {true, false, true},
                         .rows = {{1, 300}, {}, {2}},
                         .gaps = {"a", std::nullopt, ""},
                         .pairs = {{1, "one"}, {2, "two"}},
                         .tuples = {{1, 2.5, true}, {0, 0, false}},
                         .set = {3, -1, 2},
                         .table = {{"a", {1, 2}}, {"b", {}}},
                         .many = {{1, 1}, {1, 2}},
                         .maybe = std::vector<int>{},
                         .either = std::vector<int>{4, 5},
                         .exact = std::chrono::nanoseconds(-1'000'000'001),
                         .never = std::chrono::hours::max(),
                         .frames = Frames(-61),
                         .seconds = std::chrono::duration<double>(1.25),
                         .day = std::chrono::sys_days(std::chrono::days(-400)),
                         .tree = {1, {{2, {}}, {3, {{4, {}}}}}},
                         .money = {12'345}};

  EXPECT_EQ(Decoded<Everything>(Encoded(value)), value);
  EXPECT_EQ(Decoded<Everything>(Encoded(Everything())), Everything());
}

TEST(DerivedCodecTest, ContainersAndEnumsCanBeEncodedAlone) {
  using Choice = std::variant<std::string, int>;
  using Table = std::unordered_map<int, std::string>;

  EXPECT_EQ(Decoded<std::vector<int>>(Encoded(std::vector<int>{1, 2})), (std::vector<int>{1, 2}));
  EXPECT_EQ(Decoded<std::optional<int>>(Encoded(std::optional<int>())), std::nullopt);
  EXPECT_EQ(Decoded<Choice>(Encoded(Choice(3))), Choice(3));
  EXPECT_EQ(Decoded<Table>(Encoded(Table{{1, "a"}, {2, "b"}})), (Table{{1, "a"}, {2, "b"}}));
  EXPECT_EQ(Decoded<codec_shop::Signal>(Encoded(codec_shop::Signal::kGo)), codec_shop::Signal::kGo);
}

TEST(DerivedCodecTest, TheEncodedBytesNeverChange) {
  const codec_shop::Order order{
      .item = "tea", .amount = -1, .prices = {0.5}, .tags = {{"a", {"b"}}}};
  const std::string_view golden =
      "0a 03 74 65 61 "                    // 1: "tea"
      "10 ff ff ff ff ff ff ff ff ff 01 "  // 2: -1
      "1a 08 00 00 00 00 00 00 e0 3f "     // 3: [0.5]
      "22 08 0a 01 61 12 03 0a 01 62";     // 4: {"a": {"b"}}

  EXPECT_EQ(Hex(Encoded(order)), golden);
}

// ---- Evolution

struct OrderOfOldProgram {
  std::string item;
  int32_t amount = 1;
  bool operator==(const OrderOfOldProgram&) const = default;
};
struct OrderOfNewProgram {
  std::string item;
  int32_t amount = 1;
  std::vector<double> prices = {1.5};
  std::map<std::string, codec_shop::Tag> tags;
  std::string currency = "EUR";
  int64_t customer = -1;
  std::optional<int> discount = 5;
};

TEST(DerivedCodecTest, OlderProgramSkipsNewFields) {
  const std::string bytes = Encoded(codec_shop::Order{"tea", 2, {0.5}, {{"a", {"b"}}}});

  EXPECT_EQ(Decoded<OrderOfOldProgram>(bytes), (OrderOfOldProgram{"tea", 2}));
}

TEST(DerivedCodecTest, AbsentFieldsKeepTheirInitialisers) {
  const auto order = Decoded<OrderOfNewProgram>(Encoded(OrderOfOldProgram{"tea", 2}));

  EXPECT_EQ(order.currency, "EUR");
  EXPECT_EQ(order.customer, -1);
}

// An empty vector writes no bytes. If its initialiser were kept, no vector could arrive empty.
TEST(DerivedCodecTest, AbsentContainersAreEmpty) {
  OrderOfNewProgram emptied;
  emptied.prices.clear();
  emptied.discount.reset();

  const auto order = Decoded<OrderOfNewProgram>(Encoded(emptied));

  EXPECT_TRUE(order.prices.empty());
  EXPECT_FALSE(order.discount.has_value());
}

struct Wait {
  std::chrono::milliseconds time{};
};
struct CoarserWait {
  std::chrono::seconds time{};
};
TEST(DerivedCodecTest, UnitsOfTimeMayChange) {
  EXPECT_EQ(Decoded<CoarserWait>(Encoded(Wait{std::chrono::milliseconds(2000)})).time,
            std::chrono::seconds(2));
  EXPECT_EQ(Decoded<CoarserWait>(Encoded(Wait{std::chrono::milliseconds::max()})).time,
            std::chrono::seconds::max());
  EXPECT_EQ(Decoded<Wait>(Encoded(CoarserWait{std::chrono::seconds::max()})).time,
            std::chrono::milliseconds::max());
}

struct OddWaits {
  std::chrono::duration<uint64_t, std::milli> never{};
  std::chrono::duration<double, std::milli> whole{};
};
TEST(DerivedCodecTest, UnsignedAndFloatingTimesComeBackUnchanged) {
  const OddWaits waits{decltype(OddWaits::never)::max(), std::chrono::milliseconds(1001)};

  const auto decoded = Decoded<OddWaits>(Encoded(waits));

  EXPECT_EQ(decoded.never.count(), UINT64_MAX);
  EXPECT_EQ(decoded.whole.count(), 1001);
}

struct Seen {
  WallTime at{};
};
struct CoarserSeen {
  std::chrono::sys_time<std::chrono::milliseconds> at{};
};
TEST(DerivedCodecTest, TheEarliestTimePointsAreExact) {
  for (const int64_t nanos : {0, 1, 500'000'000, 854'775'808, 1'000'000'000}) {
    const WallTime early = WallTime::min() + std::chrono::nanoseconds(nanos);
    EXPECT_EQ(Decoded<Seen>(Encoded(Seen{early})).at, early) << nanos;
  }
  const CoarserSeen earliest{decltype(CoarserSeen::at)::min()};
  EXPECT_EQ(Decoded<CoarserSeen>(Encoded(earliest)).at, earliest.at);
  EXPECT_EQ(Decoded<Seen>(Encoded(earliest)).at, WallTime::min());
}

struct Dated {
  std::chrono::year_month_day day{};
};
TEST(DerivedCodecTest, ATimeThatItsNewTypeCannotHoldIsRefused) {
  const std::chrono::sys_days far = std::chrono::year(3000) / 1 / 1;

  EXPECT_THAT(Refusal<CoarserWait>(Encoded(Wait{std::chrono::milliseconds(2999)})),
              HasSubstr("field 1 (time): its type cannot hold the time exactly"));
  EXPECT_THAT(Refusal<Seen>(Encoded(CoarserSeen{far})), HasSubstr("cannot hold"));
  EXPECT_THAT(Refusal<Dated>(Encoded(Seen{WallTime(std::chrono::hours(1))})),
              HasSubstr("cannot hold"));
}

TEST(DerivedCodecTest, ADateThatDoesNotExistComesBackUnchanged) {
  using std::chrono::year;
  for (const auto day : {year(2026) / 2 / 31, year(-5) / 13 / 0, std::chrono::year_month_day()})
    EXPECT_EQ(Decoded<Dated>(Encoded(Dated{day})).day, day);
  EXPECT_THAT(Refusal<Seen>(Encoded(Dated{year(2026) / 2 / 31})), HasSubstr("cannot hold"));
}

struct Narrow {
  std::variant<int, std::string> value;
};
struct Wide {
  std::variant<int, std::string, double> value;
};
TEST(DerivedCodecTest, RefusesAnUnknownAlternative) {
  EXPECT_THAT(
      Refusal<Narrow>(Encoded(Wide{2.5})),
      HasSubstr("field 1 (value): this program does not have that alternative of the variant"));
}

// ---- Malformed bytes

TEST(DerivedCodecTest, TheErrorForMalformedBytesNamesTheField) {
  using codec_shop::Order;
  const std::string start = "malformed codec_shop::Order: field ";

  EXPECT_EQ(Refusal<Order>("\x0a\x05te"),
            start + "1 (item): the bytes are not in protobuf's format");
  EXPECT_EQ(Refusal<Order>("\x08\x01"), start + "1 (item): the bytes hold a value of another type");
  EXPECT_EQ(Refusal<Order>("\x10\xff\xff\xff\xff\x7f"),
            start + "2 (amount): the number is too large for its type");
  EXPECT_EQ(Refusal<Order>("\x22\x06\x12\x04\x0a\x05zz"),
            "malformed codec_shop::Tag: field 1 (text): the bytes are not in protobuf's format");
}

// Earlier versions wrote the seeds of the corpus, which must stay readable.
TEST(DerivedCodecTest, TheCorpusIsReadAndItsMutationsBreakNothing) {
  size_t seeds = 0;
  for (const auto& entry : std::filesystem::directory_iterator(QUERN_CODEC_CORPUS)) {
    std::ifstream file(entry.path(), std::ios::binary);
    const std::string seed(std::istreambuf_iterator<char>(file), {});
    Decoded<Everything>(seed);
    for (size_t at = 0; at < seed.size(); ++at) {
      fuzz::FuzzCodec(std::string_view(seed).substr(0, at));
      for (const int change : {1, 8, 0x7f, 0x80, 0xff}) {
        std::string damaged = seed;
        damaged[at] = static_cast<char>(damaged[at] ^ change);
        fuzz::FuzzCodec(damaged);
      }
    }
    ++seeds;
  }
  EXPECT_GT(seeds, 0u) << "no corpus in " << QUERN_CODEC_CORPUS;
}

Tree Nested(int levels) {
  Tree tree;
  for (int i = 1; i < levels; ++i) {
    Tree parent;
    parent.children.push_back(std::move(tree));
    tree = std::move(parent);
  }
  return tree;
}

TEST(DerivedCodecTest, DepthIsBounded) {
  const Tree deepest = Nested(kCodecDepthMax);
  EXPECT_EQ(Decoded<Tree>(Encoded(deepest)), deepest);

  std::string bytes;
  EXPECT_FALSE(Codec<Tree>::Encode(Nested(kCodecDepthMax + 1), &bytes));
  EXPECT_THAT(Refusal<Tree>(bytes), HasSubstr("messages are nested too deep"));
}

// A traversal of the whole value would overflow the stack.
TEST(DerivedCodecTest, AVeryDeepValueIsRefusedWithoutAStackOverflow) {
  Tree tree = Nested(1'000'000);
  std::string bytes;

  EXPECT_FALSE(Codec<Tree>::Encode(tree, &bytes));

  while (!tree.children.empty()) {  // its destructor would overflow the stack, too
    Tree child = std::move(tree.children.front());
    tree = std::move(child);
  }
}

struct Spacious {
  std::array<std::string, 64> texts;
};
struct Crowd {
  std::vector<Spacious> all;
};
TEST(DerivedCodecTest, MemoryIsBounded) {
  std::string bytes;  // two bytes for 2 KiB of memory each
  for (size_t i = 0; i <= kDecodedBytesMax / sizeof(Spacious); ++i) bytes.append("\x0a\x00", 2);

  EXPECT_THAT(Refusal<Crowd>(bytes),
              HasSubstr("field 1 (all): the decoded value would need too much memory"));
}

// ---- Names

TEST(DerivedCodecTest, TheSchemaNamesTheStructAndItsFields) {
  const internal::Schema& schema = internal::MessageSchema<codec_shop::Order>();

  EXPECT_EQ(internal::StructName(schema), "codec_shop::Order");
  EXPECT_THAT(internal::FieldNames(schema), ElementsAre("item", "amount", "prices", "tags"));
}

TEST(DerivedCodecTest, TheNameOnTheWireIsTheQualifiedNameOrTheGivenOne) {
  EXPECT_EQ(Codec<codec_shop::Order>::kName, "codec_shop.Order");
  EXPECT_EQ(Codec<codec_shop::Renamed>::kName, "codec_shop.OldName");
  EXPECT_EQ(Codec<codec_shop::Point>::kName, "lib.Point");
}

// The variables of templates may be initialised after this one.
const std::string name_before_main(Codec<codec_shop::Order>::kName);

TEST(DerivedCodecTest, TheNameExistsBeforeMain) { EXPECT_EQ(name_before_main, "codec_shop.Order"); }

struct Unnamed {};
struct Named {
  static constexpr std::string_view kQuernName = "codec_test.Named";
};
static_assert(HasCodec<codec_shop::Order> && HasCodec<codec_shop::Point> && HasCodec<Named>);
static_assert(internal::HasBytes<Unnamed> && !HasCodec<Unnamed>);
static_assert(internal::HasBytes<codec_shop::Box<int>> && !HasCodec<codec_shop::Box<int>>);

// ---- Types without a codec: the concepts are false, and cause no compile error

struct Incomplete;
struct Explicit {
  explicit Explicit() = default;
};
struct NoDefault {
  explicit NoDefault(int);
};
inline int some_number = 0;

struct Pointer {
  int* value;
};
struct View {
  std::string_view value;
};
struct Reference {
  int& value;
};
struct InitialisedReference {
  int first;
  int& value = some_number;
};
struct Constant {
  const int value = 1;
};
struct BitField {
  int value : 3;
};
struct Union {
  int first;
  union {
    int a;
    float b;
  };
};
struct Derived : codec_shop::Tag {
  int value;
};
struct HiddenField {
  Explicit first = Explicit();
  int second;
};
struct WithoutDefault {
  NoDefault value;
};
struct WithFunction {
  std::function<void()> value;
};
struct MoveOnly {
  std::unique_ptr<int> value;
};
struct DeepPointer {
  std::vector<std::map<int, std::optional<Pointer>>> value;
};
struct PointingTree {
  std::vector<PointingTree> children;
  const char* name;
};
class Private {
  int value_ = 0;

 public:
  int value() const { return value_; }
};
struct Abstract {
  virtual ~Abstract() = default;
  virtual void Run() = 0;
};

template <typename... T>
constexpr bool kNoneHasBytes = !(internal::HasBytes<T> || ...);

static_assert(kNoneHasBytes<Incomplete, Pointer, View, Reference, InitialisedReference, Constant>);
static_assert(kNoneHasBytes<BitField, Union, Derived, HiddenField, WithoutDefault, WithFunction>);
static_assert(kNoneHasBytes<MoveOnly, DeepPointer, PointingTree, Private, Abstract>);
static_assert(kNoneHasBytes<int*, int&, const char*, std::string_view, std::span<int>, void()>);
static_assert(kNoneHasBytes<std::vector<NoDefault>, std::list<NoDefault>, std::set<int*>>);
static_assert(kNoneHasBytes<std::map<int, NoDefault>, std::map<const char*, int>>);
static_assert(kNoneHasBytes<std::optional<NoDefault>, std::variant<int, NoDefault>>);
static_assert(kNoneHasBytes<std::pair<int&, int>, std::tuple<int&>, std::array<NoDefault, 2>>);
static_assert(kNoneHasBytes<std::chrono::steady_clock::time_point, std::shared_ptr<int>>);

struct Fields64 {
  int a1, a2, a3, a4, a5, a6, a7, a8, b1, b2, b3, b4, b5, b6, b7, b8;
  int c1, c2, c3, c4, c5, c6, c7, c8, d1, d2, d3, d4, d5, d6, d7, d8;
  int e1, e2, e3, e4, e5, e6, e7, e8, f1, f2, f3, f4, f5, f6, f7, f8;
  int g1, g2, g3, g4, g5, g6, g7, g8, h1, h2, h3, h4, h5, h6, h7, h8;
};
struct Fields65 {
  int a1, a2, a3, a4, a5, a6, a7, a8, b1, b2, b3, b4, b5, b6, b7, b8;
  int c1, c2, c3, c4, c5, c6, c7, c8, d1, d2, d3, d4, d5, d6, d7, d8;
  int e1, e2, e3, e4, e5, e6, e7, e8, f1, f2, f3, f4, f5, f6, f7, f8;
  int g1, g2, g3, g4, g5, g6, g7, g8, h1, h2, h3, h4, h5, h6, h7, h8, i1;
};
static_assert(internal::HasBytes<Fields64> && !internal::HasBytes<Fields65>);

TEST(DerivedCodecTest, StructsMayHave64Fields) {
  Fields64 fields{};
  fields.h8 = -64;

  EXPECT_EQ(Decoded<Fields64>(Encoded(fields)).h8, -64);
}

}  // namespace
}  // namespace quern
