// Refs in messages, replies and state, within one process and between two systems.

#include "quern/runtime/internal/ref_codec.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "linked_systems.h"
#include "network/codec_scope.h"
#include "network/own_addresses.h"
#include "quern/quern.h"
#include "quern/runtime/limits.h"

namespace ref_codec_test {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

// ---- A room and its members. Both Apis have messages with Refs to the other one.

struct RoomApi;
struct MemberApi;

struct Enter {
  std::string name;
  quern::Ref<MemberApi> member;
};
struct Members {};
struct Say {
  std::string text;
};
struct Heard {
  std::string text;
  quern::Ref<RoomApi> room;
};
struct Name {};

struct RoomApi
    : quern::Protocol<void(Enter), std::vector<quern::Ref<MemberApi>>(Members), int(Say)> {
  static constexpr std::string_view kKind = "room";
};
struct MemberApi : quern::Protocol<void(Heard), std::string(Name)> {
  static constexpr std::string_view kKind = "member";
};
static_assert(quern::internal::kCanBeRemote<RoomApi>);
static_assert(quern::internal::kCanBeRemote<MemberApi>);

struct Member : quern::Actor<MemberApi> {
  explicit Member(std::string name) : name_(std::move(name)) {}
  void On(const Heard& m) { name_ += "(" + m.text + ")"; }
  std::string On(const Name&) { return name_; }
  std::string name_;
};

struct Room : quern::Actor<RoomApi> {
  void On(const Enter& m) { members_.push_back(m.member); }
  std::vector<quern::Ref<MemberApi>> On(const Members&) { return members_; }
  int On(const Say& m) {
    for (const auto& member : members_) member.Tell(Heard{m.text, Self()});
    return static_cast<int>(members_.size());
  }
  std::vector<quern::Ref<MemberApi>> members_;
};

// ---- An Api whose actors other nodes cannot reach.

struct LocalApi : quern::Protocol<void(Say)> {};
struct Lend {
  quern::Ref<LocalApi> tool;
};
struct LenderApi : quern::Protocol<void(Lend)> {
  static constexpr std::string_view kKind = "lender";
};
static_assert(!quern::internal::kCanBeRemote<LenderApi>);

struct Address {
  std::optional<quern::Ref<MemberApi>> one;
  std::map<std::string, quern::Ref<MemberApi>> by_name;
};

template <typename T>
T Copied(quern::System& system, const T& value) {
  std::string bytes;
  quern::Codec<T>::Encode(value, &bytes);
  const quern::internal::CodecScope scope(*system.core());
  T copy;
  const quern::Status decoded = quern::Codec<T>::Decode(bytes, &copy);
  EXPECT_TRUE(decoded.ok()) << decoded;
  return copy;
}

class RefCodecTest : public ::testing::Test {
 protected:
  quern::Ref<MemberApi> Spawn(const std::string& name) {
    return system_.Spawn<Member>(name, name).value();
  }

  quern::System system_{{.name = "alone", .workers = 1}};
};

TEST_F(RefCodecTest, ARefToAnActorOfThisProcessIsTheSameAgain) {
  const auto ann = Spawn("ann");

  const Enter copy = Copied(system_, Enter{"ann", ann});

  EXPECT_EQ(copy.member, ann);
  EXPECT_EQ(copy.member.cell().get(), ann.cell().get());
  EXPECT_EQ(copy.member.Ask(Name{}).value(), "ann");
}

TEST_F(RefCodecTest, EmptyRefsStayEmpty) {
  const auto ann = Spawn("ann");

  EXPECT_FALSE(Copied(system_, Enter{"nobody", {}}).member);
  const Address copy = Copied(system_, Address{ann, {{"ann", ann}, {"nobody", {}}}});

  EXPECT_EQ(copy.one, ann);
  EXPECT_EQ(copy.by_name.at("ann"), ann);
  EXPECT_FALSE(copy.by_name.at("nobody"));
}

TEST_F(RefCodecTest, ARefToAGrainKeepsItsKindAndKey) {
  const auto lobby = system_.Grain<RoomApi>("lobby", "hall");

  const Heard copy = Copied(system_, Heard{"hi", lobby});

  EXPECT_EQ(copy.room, lobby);
  EXPECT_EQ(copy.room.path(), "hall/lobby");
}

TEST_F(RefCodecTest, ALaterActorOfTheSameNameIsAnotherOne) {
  const auto first = Spawn("ann");
  std::string bytes;
  quern::Codec<Enter>::Encode(Enter{"ann", first}, &bytes);
  ASSERT_TRUE(first.StopAndWait(std::chrono::seconds(10)).ok());
  const auto second = Spawn("ann");

  Enter copy;
  const quern::internal::CodecScope scope(*system_.core());
  ASSERT_TRUE(quern::Codec<Enter>::Decode(bytes, &copy).ok());

  EXPECT_EQ(copy.member, first);
  EXPECT_NE(copy.member, second);
  EXPECT_EQ(copy.member.path(), "/ann");
  EXPECT_EQ(copy.member.Ask(Name{}).status().code(), absl::StatusCode::kUnavailable);
  EXPECT_EQ(copy.member.Tell(Heard{}), quern::TellResult::kStopped);
  EXPECT_EQ(copy.member.Restart().code(), absl::StatusCode::kUnavailable);
  EXPECT_TRUE(copy.member.StopAndWait(std::chrono::seconds(1)).ok());
  EXPECT_EQ(Copied(system_, copy).member, first);
}

TEST_F(RefCodecTest, ARefToARouterLeadsToTheRouter) {
  const auto pool =
      system_.SpawnRouter<Member>("pool", {.size = 2}, std::string("one of two")).value();

  const Enter copy = Copied(system_, Enter{"pool", pool});

  EXPECT_EQ(copy.member, pool);
  EXPECT_EQ(copy.member.Ask(Name{}).value(), "one of two");
}

const std::string ref_name_before_main(quern::Codec<quern::Ref<MemberApi>>::kName);

TEST_F(RefCodecTest, ARefMayBeAMessageItself) {
  static_assert(quern::HasCodec<quern::Ref<MemberApi>>);
  const auto ann = Spawn("ann");

  EXPECT_EQ(quern::Codec<quern::Ref<MemberApi>>::kName, "quern.Ref.member");
  EXPECT_EQ(ref_name_before_main, "quern.Ref.member");
  EXPECT_EQ(Copied(system_, ann), ann);
}

TEST_F(RefCodecTest, WithoutASystemARefCannotBeDecoded) {
  std::string bytes;
  quern::Codec<Enter>::Encode(Enter{"ann", Spawn("ann")}, &bytes);

  Enter copy;
  const quern::Status decoded = quern::Codec<Enter>::Decode(bytes, &copy);

  EXPECT_THAT(std::string(decoded.message()), HasSubstr("a Ref needs a System"));
}

// ---- State

struct GuestBookApi : quern::Protocol<void(Enter), std::vector<std::string>(Members)> {
  static constexpr std::string_view kKind = "guest.book";
};
struct GuestBook : quern::Grain<GuestBookApi> {
  quern::Status On(const Enter& m) {
    guests->push_back(m.member);
    return guests.Save();
  }
  std::vector<std::string> On(const Members&) {
    std::vector<std::string> names;
    for (const auto& guest : *guests) names.push_back(guest.Ask(Name{}).value_or("gone"));
    return names;
  }
  quern::State<std::vector<quern::Ref<MemberApi>>> guests{this};
};

TEST_F(RefCodecTest, StateKeepsRefs) {
  ASSERT_TRUE(system_.Host<GuestBook>().ok());
  const auto book = system_.Grain<GuestBookApi>("hotel");
  const auto ben = Spawn("ben");
  ASSERT_TRUE(book.Ask(Enter{"ann", Spawn("ann")}).ok());
  ASSERT_TRUE(book.Ask(Enter{"ben", ben}).ok());
  ASSERT_TRUE(ben.StopAndWait(std::chrono::seconds(10)).ok());

  ASSERT_TRUE(system_.Deactivate(book).ok());

  EXPECT_THAT(book.Ask(Members{}).value(), ElementsAre("ann", "gone"));
}

// ---- Bad input

struct RefFields {
  std::string kind;
  std::string key;
  std::string address;
};

class RefBytesTest : public RefCodecTest {
 protected:
  quern::Status Decode(const std::string& bytes) {
    const quern::internal::CodecScope scope(*system_.core());
    return quern::Codec<quern::Ref<MemberApi>>::Decode(bytes, &ref_);
  }
  quern::Status Decode(const RefFields& fields) {
    std::string bytes;
    quern::Codec<RefFields>::Encode(fields, &bytes);
    return Decode(bytes);
  }

  quern::Ref<MemberApi> ref_;
};

TEST_F(RefBytesTest, MalformedRefsAreRefused) {
  EXPECT_TRUE(absl::IsDataLoss(Decode("\xff\xff")));
  EXPECT_TRUE(absl::IsDataLoss(Decode(RefFields{"Member!", "", "web#1.17/ann"})));
  EXPECT_TRUE(absl::IsDataLoss(Decode(RefFields{"member", "", "web#1.17/a\nb"})));
  EXPECT_TRUE(absl::IsDataLoss(Decode(RefFields{"member", "", "web#1.17/\xff"})));
  EXPECT_FALSE(ref_);
}

TEST_F(RefBytesTest, ARefHasAtMostKRefBytesMax) {
  const std::string path(quern::kRefBytesMax - 100, 'a');
  EXPECT_TRUE(Decode(RefFields{"member", "", "web#1.17/" + path}).ok());

  const quern::Status large =
      Decode(RefFields{"member", "", "web#1.17/" + std::string(1 << 20, 'a')});

  EXPECT_TRUE(absl::IsDataLoss(large));
  EXPECT_THAT(std::string(large.message()), HasSubstr("at most 65536 are allowed"));
}

TEST_F(RefBytesTest, AForgedIdLeadsToNoActor) {
  const auto ann = Spawn("ann");
  std::string bytes;
  quern::Codec<quern::Ref<MemberApi>>::Encode(ann, &bytes);
  RefFields fields;
  ASSERT_TRUE(quern::Codec<RefFields>::Decode(bytes, &fields).ok());
  const size_t id = fields.address.rfind(std::to_string(ann.id()) + "/ann");
  ASSERT_NE(id, std::string::npos) << fields.address;

  fields.address.insert(id, "9");
  ASSERT_TRUE(Decode(fields).ok());

  EXPECT_EQ(ref_.Ask(Name{}).status().code(), absl::StatusCode::kUnavailable);
}

TEST_F(RefBytesTest, AnActorElsewhereNeedsANetwork) {
  ASSERT_TRUE(Decode(RefFields{"member", "", "web#1.17/ann"}).ok());

  EXPECT_EQ(ref_.path(), "web#1.17/ann");
  EXPECT_EQ(ref_.Ask(Name{}).status().code(), absl::StatusCode::kUnavailable);
}

// ---- Between two systems

class TravellingRefTest : public ::testing::Test {
 protected:
  TravellingRefTest() {
    east_.LinkTo(west_);
    west_.LinkTo(east_);
  }

  // Returns the Ref as the other system gets it.
  template <typename Api>
  static quern::Ref<Api> SentTo(quern::testing::LinkedSystem& to, const quern::Ref<Api>& ref) {
    return Copied(to.system, ref);
  }

  quern::testing::LinkedSystem east_{"east"};
  quern::testing::LinkedSystem west_{"west"};
};

TEST_F(TravellingRefTest, ARefThatHasTravelledReachesItsActorAndReturns) {
  const auto room = east_.system.Spawn<Room>("room").value();
  const auto ann = west_.system.Spawn<Member>("ann", "ann").value();
  const auto from_west = SentTo(west_, room);

  EXPECT_EQ(from_west.Tell(Enter{"ann", ann}), quern::TellResult::kAccepted);
  const std::vector<quern::Ref<MemberApi>> members = from_west.Ask(Members{}).value();
  EXPECT_EQ(from_west.Ask(Say{"hello"}).value(), 1);

  EXPECT_THAT(members, ElementsAre(ann));
  EXPECT_EQ(ann.Ask(Name{}).value(), "ann(hello)");
  EXPECT_EQ(SentTo(east_, from_west), room);
  EXPECT_EQ(from_west, SentTo(west_, room));
}

TEST_F(TravellingRefTest, MessagesDoNotReachALaterActorOfTheSameName) {
  const auto first = east_.system.Spawn<Member>("ann", "first").value();
  const auto from_west = SentTo(west_, first);
  EXPECT_EQ(from_west.Ask(Name{}).value(), "first");

  ASSERT_TRUE(first.StopAndWait(std::chrono::seconds(10)).ok());
  ASSERT_TRUE(east_.system.Spawn<Member>("ann", "second").ok());

  EXPECT_EQ(from_west.Ask(Name{}).status().code(), absl::StatusCode::kUnavailable);
}

// ---- Addresses

TEST(LocalActorTest, ItsTextIsParsedAgain) {
  for (const quern::LocalActor& actor :
       {quern::LocalActor{"/a/b", 17}, quern::LocalActor{"/a", 0}, quern::LocalActor{"/.1/x", 1}}) {
    EXPECT_EQ(quern::LocalActor::Parse(actor.ToString()), actor);
  }
  for (const char* text :
       {"", "a", ".17", ".0/a", ".x/a", ".-1/a", "kind@/a", ".1@/a", ".99999999999999999999/a"}) {
    EXPECT_EQ(quern::LocalActor::Parse(text), std::nullopt) << text;
  }
}

TEST(OwnAddressesTest, EarlierAddressesAreRecognisedUpToAMaximum) {
  quern::internal::OwnAddresses own;
  own.Add("first#");
  const std::string early = own.AddressOf({"/a", 1});
  for (size_t i = 1; i < quern::kOwnAddressesMax; ++i) own.Add("next#" + std::to_string(i) + "#");

  EXPECT_EQ(own.Find(early), (quern::LocalActor{"/a", 1}));
  EXPECT_EQ(own.Find("other#.1/a"), std::nullopt);
  own.Add("last#");
  EXPECT_EQ(own.Find(early), std::nullopt);
  EXPECT_EQ(own.AddressOf({"/a", 1}), "last#.1/a");
}

}  // namespace ref_codec_test
