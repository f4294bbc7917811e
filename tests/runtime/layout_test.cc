// Structs that change between two versions of a program.

#include <array>
#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <unordered_map>
#include <variant>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "codec_fuzz.h"
#include "quern/runtime/codec.h"
#include "quern/runtime/internal/unknown_fields.h"

using Grown = std::tuple<int16_t, int16_t, int16_t>;
template <>
inline constexpr std::string_view quern::kChangesOf<Grown> = "appended";

namespace quern::layout_test {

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

template <typename T>
std::string Refusal(const std::string& bytes) {
  return Read<T>(bytes).status().ToString();
}

// Loads the bytes as a T, calls `change`, and returns what a save would store.
template <typename T, typename Change>
StatusOr<std::string> Resaved(const std::string& bytes, Change change) {
  internal::UnknownFields unknown;
  T value{};
  if (Status read = unknown.Decode(bytes, &value); !read.ok()) return read;
  change(value);
  std::string saved;
  if (Status encoded = unknown.Encode(value, &saved); !encoded.ok()) return encoded;
  return saved;
}

struct Book {
  std::string owner;
  int64_t limit = 0;
  int64_t cents = 0;
};
std::string StoredBook() { return Stored(Book{"ann", 900, 5000}); }

struct Inserted {
  std::string owner;
  int64_t points = 7;
  int64_t limit = 0;
  int64_t cents = 0;
};
struct Removed {
  std::string owner;
  int64_t cents = 0;
};
struct Swapped {
  int64_t cents = 0;
  int64_t limit = 0;
  std::string owner;
};

TEST(LayoutTest, InsertedRemovedAndReorderedFieldsAreReadByName) {
  const Inserted inserted = Read<Inserted>(StoredBook()).value();
  const Removed removed = Read<Removed>(StoredBook()).value();
  const Swapped swapped = Read<Swapped>(StoredBook()).value();

  EXPECT_EQ(std::tuple(inserted.points, inserted.limit, inserted.cents), std::tuple(7, 900, 5000));
  EXPECT_EQ(std::tuple(removed.owner, removed.cents), std::tuple("ann", 5000));
  EXPECT_EQ(std::tuple(swapped.cents, swapped.limit, swapped.owner), std::tuple(5000, 900, "ann"));
}

template <typename Tags, typename Prices>
struct Basket {
  Tags tags;
  std::vector<Prices> shelves;
};

TEST(LayoutTest, AListThatHasBecomeASetOrMapLosesNoElement) {
  using Lists = Basket<std::vector<int>, std::multimap<std::string, int>>;
  using Sets = Basket<std::set<int>, std::unordered_map<std::string, int>>;

  const Sets read = Read<Sets>(Stored(Lists{{300, 1}, {{{"a", 1}, {"b", 2}}, {{"a", 3}}}})).value();
  EXPECT_EQ(read.tags, std::set({1, 300}));
  EXPECT_EQ(read.shelves.at(0).size(), 2U);
  EXPECT_THAT(Refusal<Sets>(Stored(Lists{{300, 1, 300}, {}})),
              AllOf(HasSubstr("DATA_LOSS"), HasSubstr("(tags)"), HasSubstr("equal keys")));
  EXPECT_THAT(Refusal<Sets>(Stored(Lists{{}, {{{"a", 1}, {"a", 2}}}})), HasSubstr("equal keys"));
  EXPECT_EQ(Read<Lists>(Stored(Lists{{7, 7}, {{{"a", 1}, {"a", 2}}}}))->shelves.at(0).size(), 2U);
}

struct Renamed {
  static constexpr std::string_view kQuernChanges =
      "renamed owner to holder, renamed cents to balance";
  std::string holder;
  int64_t limit = 0;
  int64_t balance = 0;
  int64_t appended = 3;
};

TEST(LayoutTest, ADeclaredRenameKeepsTheValue) {
  const Renamed read = Read<Renamed>(StoredBook()).value();

  EXPECT_EQ(std::tuple(read.holder, read.balance, read.appended), std::tuple("ann", 5000, 3));
}

struct MovedAndRenamed {
  int64_t balance = 0;
  std::string owner;
  int64_t limit = 0;
};
struct Replaced {
  std::string owner;
  int64_t cents = 0;
  std::string note;
};

TEST(LayoutTest, AFieldThatMayHaveMovedUnderAnotherNameIsRefused) {
  EXPECT_THAT(Refusal<MovedAndRenamed>(StoredBook()),
              AllOf(HasSubstr("DATA_LOSS: cannot read the field cents of MovedAndRenamed"),
                    HasSubstr("renamed cents to balance")));
  // A string cannot be the removed number.
  EXPECT_EQ(Read<Replaced>(StoredBook()).value().cents, 5000);
}

template <typename T>
struct Holds {
  T value{};
};
template <typename To, typename From>
StatusOr<Holds<To>> Retyped(From value) {
  return Read<Holds<To>>(Stored(Holds<From>{value}));
}

TEST(LayoutTest, ATypeThatWouldMisreadIsRefused) {
  using std::vector;

  EXPECT_THAT(Retyped<double>(int64_t{5}).status().ToString(),
              HasSubstr("the field value of Holds: it was written as an integer"));
  EXPECT_FALSE(Retyped<vector<int32_t>>(vector<uint8_t>{200, 1}).ok());
  EXPECT_FALSE(Retyped<vector<float>>(vector<double>{1.5}).ok());
  EXPECT_FALSE(Retyped<std::string>(vector<std::string>{"a", "b"}).ok());
  EXPECT_FALSE(Retyped<std::string>(Book{}).ok());
  EXPECT_FALSE(Retyped<std::chrono::sys_seconds>(std::chrono::seconds(5)).ok());
  EXPECT_FALSE(Retyped<uint64_t>(int64_t{-5}).ok());
  EXPECT_FALSE(Retyped<vector<uint64_t>>(vector<int64_t>{1, -5}).ok());
  EXPECT_FALSE(Retyped<int64_t>(UINT64_MAX).ok());
  EXPECT_FALSE(Retyped<bool>(5).ok());
}

TEST(LayoutTest, ATypeThatMeansTheSameIsRead) {
  EXPECT_EQ(Retyped<int64_t>(int8_t{-5}).value().value, -5);
  EXPECT_EQ(Retyped<uint64_t>(5).value().value, 5U);
  EXPECT_EQ(Retyped<int>(true).value().value, 1);
  EXPECT_EQ(Retyped<std::optional<int>>(5).value().value, 5);
  EXPECT_EQ(Retyped<std::vector<int>>(5).value().value, std::vector{5});
  EXPECT_EQ(Retyped<Book>(std::tuple<std::string, int, int>("ann", 1, 2)).value().value.cents, 2);
}

TEST(LayoutTest, ATupleOfAnotherSizeIsRefusedIfAnElementMayHaveMoved) {
  using std::string, std::tuple;
  const auto why = [](const auto& read) { return read.status().ToString(); };

  EXPECT_THAT(why(Retyped<tuple<int, int, int>>(std::pair(1, 2))), HasSubstr("\"appended\""));
  EXPECT_THAT(why(Retyped<std::pair<int, int>>(tuple(1, 2, 3))), HasSubstr("\"appended\""));
  EXPECT_THAT(why(Retyped<Book>(std::pair<string, int>("ann", 2))), HasSubstr("\"appended\""));
  EXPECT_EQ((Retyped<tuple<int, int, string>>(std::pair(1, 2)).value().value), tuple(1, 2, ""));
  EXPECT_EQ(Retyped<Grown>(std::pair(1, 2)).value().value, Grown(1, 2, 0));
}

template <int>
struct Amount {
  int cents = 0;
};

TEST(LayoutTest, AnAlternativeIsRefusedIfItHasGotANamesake) {
  using Two = std::variant<Amount<1>, Amount<2>>;

  EXPECT_FALSE((Retyped<std::variant<Amount<0>, Amount<1>, Amount<2>>>(Two()).ok()));
  EXPECT_TRUE((Retyped<std::variant<Amount<1>, Amount<2>, int>>(Two()).ok()));
}

template <typename B>
struct Library {
  B single;
  std::optional<B> maybe;
  std::vector<std::vector<B>> rows;
  std::map<int, B> by_number;
  std::array<B, 1> fixed;
  std::vector<Library> branches;
};

TEST(LayoutTest, NestedStructsAreReadByName) {
  const Book book{"ann", 900, 5000};
  Library<Book> library{book, book, {{book}}, {{1, book}}, {book}, {}};
  library.branches.push_back({book, {}, {}, {}, {}, {}});

  const auto read = Read<Library<Swapped>>(Stored(library)).value();

  for (const Swapped& one : {read.single, read.maybe.value_or(Swapped()), read.rows[0][0],
                             read.by_number.at(1), read.fixed[0], read.branches[0].single}) {
    EXPECT_EQ(one.cents, 5000);
  }
  EXPECT_EQ(Read<std::vector<Swapped>>(Stored(std::vector{book})).value()[0].cents, 5000);
}

struct Paid {
  int cents = 0;
};
struct Refunded {
  int cents = 0;
};

TEST(LayoutTest, AlternativesOfAVariantAreReadByTheirTypes) {
  const std::string bytes = Stored(std::variant<Paid, Refunded>(Refunded{3}));

  const auto read = Read<std::variant<int, Refunded, Paid>>(bytes).value();

  EXPECT_EQ(std::get<Refunded>(read).cents, 3);
}

TEST(LayoutTest, BytesWithoutALayoutAreReadByPosition) {
  std::string bytes;
  Codec<Book>::Encode({"ann", 900, 5000}, &bytes);

  EXPECT_EQ(Read<Inserted>(bytes).value().limit, 5000);
  EXPECT_TRUE(StoredBook().ends_with(bytes));
}

TEST(LayoutTest, ALayoutInFrontOfOtherBytesIsIgnored) {
  std::string book;
  Codec<Book>::Encode({"ann", 900, 5000}, &book);
  std::string bytes = StoredBook().substr(0, StoredBook().size() - book.size());
  Codec<Swapped>::Encode({1, 2, "bob"}, &bytes);

  EXPECT_EQ(Read<Swapped>(bytes).value().cents, 1);
}

// Stored data depends on these bytes.
TEST(LayoutTest, TheFormatStaysTheSame) {
  constexpr char kLayout[] = "\1\4Book\6\5owner\6\5limit\2\5cents\2";

  const std::string bytes = StoredBook();

  EXPECT_EQ(bytes.substr(0, 8), "\xc2\xa3\x09\x20\xdb\xc1\xf3\xf2");
  EXPECT_EQ(bytes.substr(8, sizeof kLayout - 1), kLayout);
}

struct OwnBytes {
  int number = 0;
};

}  // namespace quern::layout_test

template <>
struct quern::Codec<quern::layout_test::OwnBytes> : DerivedCodec<layout_test::OwnBytes> {
  static bool Encode(const layout_test::OwnBytes& value, std::string* out) {
    out->append(std::to_string(value.number));
    return true;
  }
  static Status Decode(std::string_view bytes, layout_test::OwnBytes* value) {
    value->number = std::stoi(std::string(bytes));
    return absl::OkStatus();
  }
};

namespace quern::layout_test {

TEST(LayoutTest, ACodecOfOnesOwnGetsNoLayout) { EXPECT_EQ(Stored(OwnBytes{42}), "42"); }

TEST(LayoutTest, NoDamagedLayoutCrashesTheReader) {
  fuzz::Everything everything;
  everything.tree.children.resize(2);
  everything.pairs = {{1, "a"}, {2, "b"}};
  everything.either = 3;
  const std::string seed = Stored(everything);

  for (size_t at = 0; at < seed.size(); ++at) {
    for (const int change : {1, 2, 16, 0x40, 0xff}) {
      std::string damaged = seed;
      damaged[at] = static_cast<char>(damaged[at] ^ change);
      fuzz::FuzzCodec(damaged);
    }
  }
}

TEST(UnknownFieldsTest, AFieldSurvivesTheSavesOfAProgramThatLacksIt) {
  std::string bytes = Stored(Inserted{"ann", 40, 900, 5000});

  for (int i = 0; i < 3; ++i) bytes = Resaved<Book>(bytes, [](Book& b) { ++b.cents; }).value();
  bytes = Resaved<Removed>(bytes, [](Removed& r) { ++r.cents; }).value();

  const Inserted read = Read<Inserted>(bytes).value();
  EXPECT_EQ(std::tuple(read.points, read.limit, read.cents), std::tuple(40, 900, 5004));
}

TEST(UnknownFieldsTest, AnAppendedFieldSurvivesWithoutALayout) {
  std::string bytes;
  Codec<Renamed>::Encode({"ann", 900, 5000, 40}, &bytes);

  bytes = Resaved<Book>(bytes, [](Book& book) { ++book.cents; }).value();

  const Renamed read = Read<Renamed>(bytes).value();
  EXPECT_EQ(std::tuple(read.balance, read.appended), std::tuple(5001, 40));
}

struct Later {
  std::string owner;
  int64_t cents = 0;
  int64_t visits = 0;
};

TEST(UnknownFieldsTest, ARemovedFieldIsNotTakenForALaterOne) {
  const std::string bytes = Resaved<Removed>(StoredBook(), [](Removed&) {}).value();

  EXPECT_EQ(Read<Later>(bytes).value().visits, 0);
}

struct OldItem {
  std::string name;
  int amount = 0;
};
struct NewItem {
  std::string name;
  std::string note;
  int amount = 0;
};

// Returns the items as the newer program reads them after the older one has changed them.
template <typename Change>
std::string ItemsAfter(Change change) {
  const std::vector<NewItem> items = {{"tea", "green", 1}, {"jam", "red", 1}, {"oil", "cold", 2}};
  const auto bytes = Resaved<std::vector<OldItem>>(Stored(items), change);
  if (!bytes.ok()) return bytes.status().ToString();
  const auto read = Read<std::vector<NewItem>>(*bytes).value();
  std::string text;
  for (const NewItem& item : read) {
    text += item.name + "/" + item.note + "/" + std::to_string(item.amount) + " ";
  }
  return text;
}

TEST(UnknownFieldsTest, AFieldFollowsItsElement) {
  EXPECT_EQ(ItemsAfter([](auto& items) { items[1].amount = 9; }),
            "tea/green/1 jam/red/9 oil/cold/2 ");
  EXPECT_EQ(ItemsAfter([](auto& items) { std::swap(items[0], items[2]); }),
            "oil/cold/2 jam/red/1 tea/green/1 ");
  EXPECT_EQ(ItemsAfter([](auto& items) {
              items.erase(items.begin());
              items.push_back({"egg", 1});
            }),
            "jam/red/1 oil/cold/2 egg//1 ");
}

TEST(UnknownFieldsTest, ASaveIsRefusedIfAnElementMayHaveBeenChangedOrReplaced) {
  EXPECT_THAT(ItemsAfter([](auto& items) { items[1].name = "honey"; }),
              HasSubstr("INVALID_ARGUMENT: would lose the field note of OldItem"));
}

TEST(UnknownFieldsTest, AFieldFollowsTheKeyOfItsEntry) {
  using OldMap = std::unordered_map<int, OldItem>;
  using NewMap = std::map<int, NewItem>;
  const std::string bytes = Stored(NewMap{{1, {"tea", "green", 1}}, {2, {"jam", "red", 1}}});

  const auto saved = Resaved<OldMap>(bytes, [](OldMap& items) {
    items[1] = {"mate", 5};
    items[3] = items[2];
    items.erase(2);
  });

  const NewMap read = Read<NewMap>(saved.value()).value();
  EXPECT_EQ(read.at(1).name + read.at(1).note + "," + read.at(3).note, "mategreen,");
}

TEST(UnknownFieldsTest, AnUnknownAlternativeIsNotTakenForMonostate) {
  using Old = std::variant<std::monostate, Paid>;
  using New = std::variant<std::monostate, Paid, Refunded>;

  EXPECT_EQ(Read<Old>(Stored(New(Refunded{3}))).status().code(), absl::StatusCode::kDataLoss);
  EXPECT_EQ(std::get<Paid>(Read<Old>(Stored(New(Paid{1}))).value()).cents, 1);
}

TEST(UnknownFieldsTest, TheRecordDoesNotGrowWithItsSaves) {
  const Library<Inserted> library{{}, Inserted(), {{{}}}, {}, {}, {{}}};
  const auto resave = [](const std::string& bytes) {
    return Resaved<Library<Book>>(bytes, [](auto&) {}).value();
  };

  const std::string first = resave(Stored(library));

  EXPECT_EQ(resave(resave(first)), first);
}

}  // namespace quern::layout_test
