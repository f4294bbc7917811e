// Changes of structs, enums and variants that are ambiguous until the program declares them, and what the description
// of a kind adds to the layouts of an earlier Quern.

#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <tuple>
#include <variant>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/runtime/codec.h"
#include "quern/runtime/internal/description_place.h"
#include "quern/runtime/internal/layout.h"
#include "quern/runtime/internal/unknown_fields.h"

namespace quern::declared_changes_test {

namespace v1 {
struct Customer {
  int64_t debt = 0;
};
enum class Stage { kPlaced = 200, kShipped, kLost = -3, kFound, kOld = 70000, kOlder };
enum class Way : uint8_t { kPost, kSent };
enum class Rights : uint16_t { kRead = 1, kWrite = 2, kShare = 1024 };
enum class Odd { kFirst = 123457, kSecond };
}  // namespace v1

namespace v2 {
struct Customer {
  int64_t bonus = 0;
};
enum class Stage {
  kPlaced = 200,
  kHeld,
  kShipped,
  kLost = -3,
  kSeen,
  kFound,
  kOld = 70000,
  kAged,
  kOlder
};
enum class Way : uint8_t { kPost, kShipped };
enum class MovedWay : uint8_t { kPost, kShipped = 5 };
enum class RenamedWay : uint8_t { kShipped, kPost };
enum class LongerWay : uint8_t { kPost, kSent, kFlown };
enum class OtherLongerWay : uint8_t { kPost, kSent, kWalked };
enum class Rights : uint16_t { kRead = 1, kList = 2, kWrite = 4, kShare = 1024 };
enum class Odd { kFirst = 123457, kInserted, kSecond };
}  // namespace v2

enum class Unlisted { kFirst = 123457 };
enum class Id : uint64_t {};
struct Euros {};
struct Dollars {};

template <typename T>
struct WithoutBytes {
  static void Encode(const T&, std::string*) {}
  static Status Decode(std::string_view, T*) { return absl::OkStatus(); }
};

}  // namespace quern::declared_changes_test

namespace quern {
template <>
inline constexpr std::string_view kChangesOf<declared_changes_test::v2::RenamedWay> =
    "renamed kSent to kShipped";
template <>
inline constexpr auto kEnumeratorsOf<declared_changes_test::v1::Odd> =
    std::array{declared_changes_test::v1::Odd::kFirst};
template <>
inline constexpr auto kEnumeratorsOf<declared_changes_test::v2::Odd> =
    std::array{declared_changes_test::v2::Odd::kFirst};
template <>
inline constexpr bool kIsPlainNumber<declared_changes_test::Id> = true;
template <>
struct Codec<declared_changes_test::Euros>
    : declared_changes_test::WithoutBytes<declared_changes_test::Euros> {};
template <>
struct Codec<declared_changes_test::Dollars>
    : declared_changes_test::WithoutBytes<declared_changes_test::Dollars> {};
}  // namespace quern

namespace quern::declared_changes_test {

using internal::KindDescription;
using ::testing::AllOf;
using ::testing::HasSubstr;

template <typename T>
std::string Stored(const T& value) {
  std::string bytes;
  EXPECT_EQ(internal::EncodeToStore(value, &bytes), Status());
  return bytes;
}

template <typename T>
StatusOr<T> Read(const std::string& bytes) {
  T value{};
  if (Status read = Codec<T>::Decode(bytes, &value); !read.ok()) return read;
  return value;
}

template <typename To, typename From>
StatusOr<To> As(const From& value) {
  return Read<To>(Stored(value));
}

template <typename T>
std::string Why(const StatusOr<T>& read) {
  return read.status().ToString();
}

struct Renames {
  static constexpr std::string_view kQuernChanges = "renamed debt to owed";
  int64_t visits = 0;
  int64_t owed = 0;
};
struct RenamesAgain {
  static constexpr std::string_view kQuernChanges = "renamed debt to owed, renamed owed to due";
  int64_t due = 0;
};
struct Removes {
  static constexpr std::string_view kQuernChanges = "removed debt";
  int64_t bonus = 7;
};

TEST(DeclaredChangesTest, AReplacedFieldIsRefusedWithBothDeclarations) {
  EXPECT_THAT(Why(As<v2::Customer>(v1::Customer{5000})),
              AllOf(HasSubstr("DATA_LOSS"), HasSubstr("kQuernChanges = \"removed debt\""),
                    HasSubstr("\"renamed debt to bonus\"")));
}

TEST(DeclaredChangesTest, ARenameHoldsInBothDirections) {
  EXPECT_EQ(As<Renames>(v1::Customer{5000}).value().owed, 5000);
  EXPECT_EQ(As<RenamesAgain>(v1::Customer{5000}).value().due, 5000);
  EXPECT_EQ(As<v1::Customer>(Renames{1, 5000}).value().debt, 5000);
  EXPECT_EQ(As<v1::Customer>(RenamesAgain{5000}).value().debt, 5000);
}

TEST(DeclaredChangesTest, ARemovalHoldsInBothDirections) {
  EXPECT_EQ(As<Removes>(v1::Customer{5000}).value().bonus, 7);
  EXPECT_EQ(As<v1::Customer>(Removes{30}).value().debt, 0);
}

struct Misspelt {
  static constexpr std::string_view kQuernChanges = "debt -> owed";
  int64_t owed = 0;
};
struct Reuses {
  static constexpr std::string_view kQuernChanges = "renamed debt to owed";
  int64_t owed = 0;
  int64_t debt = 0;
};

TEST(DeclaredChangesTest, AWrongDeclarationIsNamed) {
  EXPECT_THAT(Why(As<Misspelt>(v1::Customer{1})), HasSubstr("\"debt -> owed\", which is no list"));
  EXPECT_THAT(Why(As<Reuses>(v1::Customer{1})), HasSubstr("still has debt"));
}

TEST(DeclaredChangesTest, AReplacedEnumeratorIsRefusedUntilItIsDeclared) {
  EXPECT_THAT(Why(As<v2::Way>(v1::Way::kSent)),
              AllOf(HasSubstr("quern::kChangesOf<"), HasSubstr("renamed kSent to kShipped")));
  EXPECT_THAT(Why(As<v2::MovedWay>(v1::Way::kSent)), HasSubstr("renamed kSent to kShipped"));
  EXPECT_EQ(As<v2::Way>(v1::Way::kPost).value(), v2::Way::kPost);
  EXPECT_EQ(As<v2::RenamedWay>(v1::Way::kSent).value(), v2::RenamedWay::kShipped);
  EXPECT_EQ(As<v1::Way>(v2::RenamedWay::kShipped).value(), v1::Way::kSent);
}

TEST(DeclaredChangesTest, NegativeLargeAndSparseEnumeratorsAreReadByName) {
  using enum v2::Stage;
  const std::vector stages = {v1::Stage::kShipped, v1::Stage::kFound, v1::Stage::kOlder};

  EXPECT_EQ(As<std::vector<v2::Stage>>(stages).value(), (std::vector{kShipped, kFound, kOlder}));
  EXPECT_THAT(Why(As<v1::Stage>(kHeld)), HasSubstr("lacks its value kHeld"));
  EXPECT_EQ(As<v2::Odd>(v1::Odd::kSecond).value(), v2::Odd::kSecond);
}

TEST(DeclaredChangesTest, AValueWhoseNameCannotBeFoundIsNotStored) {
  std::string bytes;
  const std::map<int, std::variant<int, Unlisted>> nested = {{1, Unlisted::kFirst}};

  EXPECT_THAT(internal::EncodeToStore(nested, &bytes).ToString(),
              AllOf(HasSubstr("123457"), HasSubstr("quern::kEnumeratorsOf<"),
                    HasSubstr("quern::kIsPlainNumber<")));
  EXPECT_EQ(As<Id>(Id{123457}).value(), Id{123457});
}

TEST(DeclaredChangesTest, CombinedFlagsAreRefusedIfOneOfThemHasMoved) {
  EXPECT_EQ(As<v2::Rights>(v1::Rights{1025}).value(), v2::Rights{1025});
  EXPECT_THAT(Why(As<v2::Rights>(v1::Rights{1027})), HasSubstr("whose numbers have changed"));
}

TEST(DeclaredChangesTest, AnAppendedEnumeratorKeepsItsNameThroughAnOlderProgram) {
  internal::UnknownFields unknown;
  v1::Way way = {};
  std::string saved;

  ASSERT_EQ(unknown.Decode(Stored(v2::LongerWay::kFlown), &way), Status());
  ASSERT_EQ(unknown.Encode(way, &saved), Status());

  EXPECT_EQ(Read<v2::LongerWay>(saved).value(), v2::LongerWay::kFlown);
  EXPECT_THAT(Why(Read<v2::OtherLongerWay>(saved)), HasSubstr("renamed kFlown to kWalked"));
}

TEST(DeclaredChangesTest, AlternativesWithACodecAreReadByTheirTypes) {
  using Money = std::variant<Euros, Dollars>;

  EXPECT_EQ((As<std::variant<Dollars, Euros>>(Money(Euros{})).value().index()), 1U);
  EXPECT_THAT(Why(As<std::variant<Dollars>>(std::variant<Euros>())),
              HasSubstr("renamed Euros to Dollars"));
}

// ---- Descriptions

template <typename T>
internal::KindRelease ReleaseWith() {
  return {.layout = internal::LayoutBytesOf(&internal::MessageSchema<T>())};
}

// Returns the description as it is read from a store in which an earlier Quern has run these releases.
template <typename... T>
KindDescription OfEarlierQuern(std::map<std::string, bool> removed = {}) {
  KindDescription kind{.releases = {ReleaseWith<T>()...}, .removed = std::move(removed)};
  kind.last_started = kind.releases.back().Id();
  return internal::DecodeDescription(internal::EncodeDescription(kind));
}

template <typename T>
StatusOr<T> Activate(KindDescription& kind, std::string bytes) {
  kind.Add(ReleaseWith<T>(), WallTime());
  kind = internal::DecodeDescription(internal::EncodeDescription(kind));
  if (Status same = kind.Restate("", &internal::MessageSchema<T>(), bytes); !same.ok()) return same;
  return Read<T>(bytes);
}

struct Parcel {
  v1::Customer sender;
  v1::Way way = {};
};
struct Packet {
  v2::Customer from;
  v2::Way way = {};
};

TEST(FormerNamesTest, RenamesThatAnEarlierQuernHasRunStillOpen) {
  KindDescription kind = OfEarlierQuern<Parcel, Packet>();

  const Packet read = Activate<Packet>(kind, Stored(Parcel{{5000}, v1::Way::kSent})).value();

  EXPECT_EQ(std::tuple(read.from.bonus, read.way), std::tuple(5000, v2::Way::kShipped));
}

TEST(FormerNamesTest, AReplacementThatNoEarlierQuernHasRunIsRefused) {
  const std::string stored = Stored(v1::Customer{5000});
  KindDescription upgraded = OfEarlierQuern<v1::Customer>();
  KindDescription after_removal =
      OfEarlierQuern<v1::Customer, v2::Customer>({{"Customer.debt", true}});
  KindDescription of_standby;

  for (KindDescription* kind : {&upgraded, &after_removal, &of_standby}) {
    EXPECT_THAT(Why(Activate<v2::Customer>(*kind, stored)), HasSubstr("removed debt"));
    kind->renames.reset();  // an earlier Quern writes the record without the fields that it lacks
    EXPECT_THAT(Why(Activate<v2::Customer>(*kind, stored)), HasSubstr("removed debt"));
  }
}

struct Purse {
  int64_t cents = 0;
};
struct PurseWithPoints {
  int64_t points = 0;
  int64_t cents = 0;
};

TEST(FormerNamesTest, AStateWithoutALayoutIsReadByTheNamesOfTheFirstRelease) {
  KindDescription kind = OfEarlierQuern<Purse>();
  internal::KindRelease later = ReleaseWith<PurseWithPoints>();
  for (int i = 0; i < 20; ++i) {  // the description forgets the first release
    later.unique = {std::to_string(i)};
    kind.Add(later, WallTime());
  }
  std::string bytes;
  Codec<Purse>::Encode({5000}, &bytes);

  EXPECT_EQ(kind.RestateValue(later, &internal::MessageSchema<PurseWithPoints>(),
                              later.schema_version, bytes),
            Status());

  const PurseWithPoints read = Read<PurseWithPoints>(bytes).value();
  EXPECT_EQ(std::tuple(read.points, read.cents), std::tuple(0, 5000));
}

TEST(FormerNamesTest, AMapOfIntegersIsNotReadAsOneOfDoubles) {
  KindDescription kind;
  kind.Add({.maps = {{"stock", internal::ValueSort::kInteger}}}, WallTime());

  EXPECT_THAT(kind.Admits({.maps = {{"stock", internal::ValueSort::kReal}}}).ToString(),
              HasSubstr("StoredMap \"stock\" was written as an integer"));
  EXPECT_EQ(kind.Admits({.maps = {{"weights", internal::ValueSort::kReal}}}), Status());
}

struct WithStage {
  v1::Stage stage = {};
};
struct WithLaterStage {
  v2::Stage stage = {};
};
struct WithNumber {  // its layout has no enumerators
  int32_t stage = 0;
};

TEST(FormerNamesTest, AFarEnumeratorThatWasStoredWithoutItsNameGetsThatOfTheFirstRelease) {
  KindDescription kind = OfEarlierQuern<WithNumber>();
  const std::string shipped = Stored(WithNumber{201});

  EXPECT_EQ(Activate<WithStage>(kind, shipped).value().stage, v1::Stage::kShipped);
  EXPECT_EQ(Activate<WithLaterStage>(kind, shipped).value().stage, v2::Stage::kShipped);
}

}  // namespace quern::declared_changes_test
