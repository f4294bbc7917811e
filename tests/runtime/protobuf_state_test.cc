// A State with protobuf messages and other codecs that write bytes that they refuse to read.

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <unordered_set>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <boost/circular_buffer.hpp>

#include "codec_test.pb.h"
#include "quern/runtime/state.h"
#include "quern/runtime/system.h"
#include "required_field.pb.h"

namespace protobuf_state {
struct Word {
  std::string text;
};

using Bids = std::map<int, int, std::function<bool(int, int)>>;
struct Book {
  Bids bids = Bids(std::greater<>());
};
}  // namespace protobuf_state

template <>
struct quern::Codec<protobuf_state::Word> {
  static void Encode(const protobuf_state::Word& word, std::string* out) { out->append(word.text); }
  static Status Decode(std::string_view bytes, protobuf_state::Word* word) {
    word->text = bytes;
    return bytes.empty() ? absl::DataLossError("the word is empty") : Status();
  }
};

namespace protobuf_state {

using ::testing::HasSubstr;

constexpr char kCutInALetter[] = "caf\xC3";

struct Rename {
  std::string item;
};
struct GetItem {};
struct LineApi : quern::Protocol<void(Rename), std::string(GetItem)> {
  static constexpr std::string_view kKind = "line";
};

struct LineGrain : quern::Grain<LineApi> {
  quern::Status On(const Rename& m) {
    line->set_item(m.item);
    return line.Save();
  }
  std::string On(const GetItem&) { return line->item(); }
  quern::State<codec_test::Line> line{this};
};

struct Shelves {
  std::string note;
  std::map<int, std::vector<std::optional<codec_test::Line>>> lines;
};

TEST(ProtobufStateTest, AStateThatCouldNotBeReadIsNotSavedAndTheLastOneOpens) {
  quern::System system("test");
  ASSERT_TRUE(system.Host<LineGrain>().ok());
  const auto line = system.Grain<LineApi>("1");
  ASSERT_EQ(line.Ask(Rename{"tea"}), absl::OkStatus());

  const quern::Status refused = line.Ask(Rename{kCutInALetter});

  EXPECT_EQ(refused.code(), absl::StatusCode::kInvalidArgument);
  EXPECT_THAT(refused.ToString(),
              HasSubstr("its state could not be read again: malformed codec_test.Line"));
  EXPECT_EQ(line.Ask(GetItem{}).value(), "tea");
}

TEST(ProtobufStateTest, MessagesWithinPlainStructsAreCheckedAndPlainStringsAreNot) {
  Shelves shelves{.note = kCutInALetter, .lines = {{1, {std::nullopt, codec_test::Line()}}}};
  std::string stored;
  std::string plain;
  ASSERT_EQ(quern::internal::EncodeToStore(shelves, &stored), absl::OkStatus());
  quern::Codec<Shelves>::Encode(shelves, &plain);
  EXPECT_THAT(stored, testing::EndsWith(plain));  // behind the layout

  shelves.lines[1][1]->set_item(kCutInALetter);

  EXPECT_THAT(quern::internal::EncodeToStore(shelves, &stored).ToString(), HasSubstr("not UTF-8"));
}

TEST(ProtobufStateTest, AMessageWithoutARequiredFieldIsRefused) {
  codec_test::Ticket ticket;
  std::string stored;

  EXPECT_TRUE(absl::IsInvalidArgument(quern::internal::EncodeToStore(ticket, &stored)));
  ticket.set_holder("ada");
  EXPECT_EQ(quern::internal::EncodeToStore(ticket, &stored), absl::OkStatus());
}

// Behaves as a generated message of 2 GiB does (MessageLite::AppendPartialToString).
struct Huge {
  static const google::protobuf::Descriptor* descriptor() { return codec_test::Line::descriptor(); }
  bool AppendToString(std::string*) const { return false; }
  bool ParseFromArray(const void*, int) { return true; }
};

TEST(ProtobufStateTest, AMessageThatIsTooLargeToEncodeIsNotTakenForAnEmptyOne) {
  std::string stored;
  std::string sent;
  quern::Codec<Huge>::Encode({}, &sent);

  EXPECT_THAT(quern::internal::EncodeToStore(Huge{}, &stored).ToString(),
              ::testing::EndsWith("has 2 GiB or more, which protobuf cannot encode"));
  EXPECT_FALSE(quern::internal::EncodeToStore(std::vector{Huge{}}, &stored).ok());
  EXPECT_FALSE(codec_test::Line().ParseFromString(sent));  // as an older node does
}

static_assert(!quern::internal::InspectType<std::optional<boost::circular_buffer<int>>>().whole);

TEST(ProtobufStateTest, AContainerThatWouldLackItsComparatorOrHashIsRefused) {
  const auto store = [](const auto& value) {
    std::string stored;
    return quern::internal::EncodeToStore(value, &stored).ToString();
  };
  protobuf_state::Book book;
  book.bids = {{1, 1}, {2, 2}};
  const std::unordered_set<int, size_t (*)(int)> set({1}, 1, [](int) { return size_t{0}; });

  EXPECT_EQ(store(std::vector{book}), "OK");
  EXPECT_THAT(store(std::vector{book.bids}), HasSubstr("null comparator"));
  EXPECT_THAT(store(std::optional(set)), HasSubstr("or hash"));
}

TEST(ProtobufStateTest, ACodecOfTheProgramIsCheckedToo) {
  const auto store = [](const auto& value) {
    std::string bytes;
    return quern::internal::EncodeToStore(value, &bytes).ToString();
  };

  EXPECT_EQ(store(Word{"tea"}), "OK");
  EXPECT_EQ(store(Word{}), "INVALID_ARGUMENT: could not be read again: the word is empty");
  EXPECT_EQ(store(std::vector{Word{"tea"}, Word{}}), store(Word{}));
}

// The variables of templates may be initialised after this one.
const std::string name_before_main(quern::Codec<codec_test::Line>::kName);

TEST(ProtobufNameTest, ItExistsBeforeMain) { EXPECT_EQ(name_before_main, "codec_test.Line"); }

}  // namespace protobuf_state
