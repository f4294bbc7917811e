// One member, and a peer that sends it records made by hand.

#include <chrono>
#include <filesystem>
#include <fstream>
#include <iterator>

#include "members_fixture.h"
#include "membership_fuzz.h"
#include "quern/gossip/v1/swim.pb.h"
#include "swim/member_table.h"

namespace quern::gossip {
namespace {

using namespace std::chrono_literals;
using absl::StatusCode;
using testing::StatusIs;
using Record = v1::MemberRecord;

MemberId NumberedId(size_t number) {
  return *MemberId::FromBytes(std::to_string(1'000'000'000'000'000 + number));
}

Record MakeRecord(Record::State state, uint64_t incarnation, const MemberId& id = NumberedId(1)) {
  Record record;
  record.set_id(std::string(id.view()));
  record.set_run(1);
  record.set_incarnation(incarnation);
  record.set_state(state);
  record.set_address("silent");
  record.set_protocol_min(1);
  record.set_protocol_max(1);
  return record;
}

Record WithMetadata(uint64_t version, const std::string& text) {
  Record record = MakeRecord(Record::STATE_ALIVE, 5);
  record.set_metadata_version(version);
  v1::MetadataEntry& entry = *record.mutable_metadata()->add_entries();
  entry.set_key("k");
  entry.set_version(version);
  entry.set_text(text);
  return record;
}

struct CountingLogger : Logger {
  bool IsOn(LogLevel /*level*/) const override { return true; }
  void Log(LogLevel /*level*/, std::string_view /*message*/,
           std::initializer_list<LogField> /*fields*/) override {
    ++lines;
  }
  int lines = 0;
};

class ViewTest : public MembersFixture {
 protected:
  ViewTest() { cluster_.fabric().Host("silent").down = true; }

  void SendBytes(const std::string& bytes) {
    peer_.SendReliable(member_.carrier->self(), Channel::kSwim, bytes).IgnoreError();
    RunFor(5ms);
  }

  void Send(const Record& record, bool by_exchange = false) {
    v1::SwimPacket packet;
    *packet.add_records() = record;
    if (by_exchange) packet.mutable_sync();
    SendBytes(packet.SerializeAsString());
  }

  std::string Story() { return stories_[{0, NumberedId(1)}]; }

  CountingLogger logger_;
  SimMember& member_ = cluster_.Start({.logger = &logger_});
  const std::unique_ptr<Executor> executor_ = cluster_.time().NewExecutor();
  testing::SimCarrier peer_{cluster_.fabric(), {"peer", NumberedId(0).bytes}, *executor_};
};

TEST_F(ViewTest, OnlyANewerIncarnationRevivesAFailedMember) {
  Send(MakeRecord(Record::STATE_ALIVE, 5));
  Send(MakeRecord(Record::STATE_FAILED, 5));

  Send(MakeRecord(Record::STATE_ALIVE, 4), /*by_exchange=*/true);
  Send(MakeRecord(Record::STATE_ALIVE, 5), /*by_exchange=*/true);
  EXPECT_EQ(Story(), "joined suspect failed");

  Send(MakeRecord(Record::STATE_ALIVE, 6), /*by_exchange=*/true);
  EXPECT_EQ(Story(), "joined suspect failed joined");
}

TEST_F(ViewTest, AnUnknownFailedMemberIsKeptAsATombstone) {
  Send(MakeRecord(Record::STATE_FAILED, 5));

  Send(MakeRecord(Record::STATE_ALIVE, 4));

  EXPECT_EQ(Story(), "");
  EXPECT_EQ(member_->Members().size(), 1U);
}

TEST_F(ViewTest, LeftOverridesFailedAndNotTheReverse) {
  Send(MakeRecord(Record::STATE_ALIVE, 5));

  for (const auto state : {Record::STATE_FAILED, Record::STATE_LEFT, Record::STATE_FAILED}) {
    Send(MakeRecord(state, 5));
  }

  EXPECT_EQ(Story(), "joined suspect failed left");
}

TEST_F(ViewTest, AFailureFromAnExchangeIsProbedAndNotBelieved) {
  Send(MakeRecord(Record::STATE_ALIVE, 5));
  const uint64_t probes = member_->stats().probes;

  Send(MakeRecord(Record::STATE_FAILED, 5), /*by_exchange=*/true);

  EXPECT_EQ(Story(), "joined");
  EXPECT_GT(member_->stats().probes, probes);
}

TEST_F(ViewTest, ASuspectThatIsNotConfirmedIsAskedDirectly) {
  Grow(99);  // so many that the suspect is not probed in its turn
  Record stale = MakeRecord(Record::STATE_SUSPECT, cluster_[1]->self().incarnation, cluster_[1].id);
  stale.set_run(cluster_[1]->run());

  Send(stale, /*by_exchange=*/true);  // which is not passed on

  RunFor(1900ms);
  EXPECT_EQ((stories_[{0, cluster_[1].id}]), "suspect");
  RunFor(200ms);
  EXPECT_EQ((stories_[{0, cluster_[1].id}]), "suspect alive");
}

TEST_F(ViewTest, AMemberRefutesEveryClaimAboutItself) {
  for (const auto state : {Record::STATE_SUSPECT, Record::STATE_FAILED, Record::STATE_LEFT}) {
    const uint64_t incarnation = member_->self().incarnation;
    Record record = MakeRecord(state, incarnation, member_.id);
    record.set_run(member_->run());

    Send(record);

    EXPECT_EQ(member_->self().state, MemberState::kAlive);
    EXPECT_EQ(member_->self().incarnation, incarnation + 1);
  }
}

TEST_F(ViewTest, ARestartWithAnEarlierClockRisesAboveItsOldRecord) {
  const uint64_t future = member_->run() + 1'000'000;

  Send(MakeRecord(Record::STATE_ALIVE, future, member_.id));
  Send(MakeRecord(Record::STATE_FAILED, future, member_.id));

  EXPECT_EQ(member_->self().incarnation, future + 1);
  EXPECT_TRUE(member_.expelled.ok());
}

TEST_F(ViewTest, OlderMetadataChangesNothing) {
  Send(WithMetadata(1, "first"));
  Send(WithMetadata(3, "third"));

  Send(WithMetadata(2, "second"));

  EXPECT_EQ(Story(), "joined updated");
  EXPECT_EQ(member_->Find(NumberedId(1))->metadata.AsText("k"), "third");
}

TEST_F(ViewTest, BadInputIsDroppedCountedAndLoggedOnce) {
  Record long_name = MakeRecord(Record::STATE_ALIVE, 5);
  long_name.set_name(std::string(limits::kNameBytesMax + 1, 'n'));

  for (int i = 0; i < 2; ++i) {
    SendBytes("\xff\xff\xff");
    Send(long_name);
    Send(MakeRecord(Record::STATE_ALIVE, UINT64_MAX));
    Send(WithMetadata(1, std::string(limits::kMetadataBytesMax, 'x')));
  }

  EXPECT_EQ(member_->stats().problems,
            (std::map<std::string, uint64_t>{
                {"malformed", 2}, {"malformed_metadata", 2}, {"malformed_record", 4}}));
  EXPECT_EQ(logger_.lines, 3);
  EXPECT_TRUE(member_->Find(NumberedId(1))->metadata.empty());
}

TEST_F(ViewTest, AFullTableDropsTombstonesFirstAndThenNewMembers) {
  v1::SwimPacket packet;
  *packet.add_records() = MakeRecord(Record::STATE_LEFT, 5);
  for (size_t i = 2; i < limits::kMembersMax + 2; ++i) {
    *packet.add_records() = MakeRecord(Record::STATE_ALIVE, 5, NumberedId(i));
  }

  SendBytes(packet.SerializeAsString());

  EXPECT_EQ(member_->live_count(), limits::kMembersMax);
  EXPECT_EQ(member_->stats().problems["too_many_members"], 1U);
  EXPECT_THAT(cluster_.Join(cluster_.Start(), "h0"), StatusIs(StatusCode::kResourceExhausted));
}

TEST_F(ViewTest, ProbesForOtherMembersAreBounded) {
  v1::SwimPacket packet;
  packet.mutable_probe_request()->set_id(std::string(NumberedId(1).view()));
  packet.mutable_probe_request()->set_address("silent");

  for (size_t i = 0; i < limits::kProbesMax; ++i) {
    peer_.Send(member_.carrier->self(), Channel::kSwim, packet.SerializeAsString());
  }
  RunFor(5ms);

  EXPECT_EQ(member_->stats().problems["too_many_probes"], limits::kProbesMax / 2);
}

TEST_F(ViewTest, ObserversKnowAJoinerBeforeItsExchangeIsAnswered) {
  v1::SwimPacket sync;
  sync.mutable_sync()->mutable_digest()->Resize(MemberTable::kBuckets, 0);
  const auto exchange = [&] {
    peer_.Call(member_.carrier->self(), Channel::kSwim, sync.SerializeAsString(), 1s,
               [](const StatusOr<std::string>& reply) { EXPECT_THAT(reply, testing::IsOk()); });
    RunFor(20ms);
  };
  exchange();  // opens the connection
  const uint64_t sent_before = HostOf(0).sent.bytes;
  uint64_t sent_at_event = 0;
  member_.on_change = [&](MemberChange, const Member&) { sent_at_event = HostOf(0).sent.bytes; };
  *sync.add_records() = MakeRecord(Record::STATE_ALIVE, 5, NumberedId(0));

  exchange();

  EXPECT_EQ(sent_at_event, sent_before);
}

TEST_F(ViewTest, JoinsThatAreBeingCheckedAreBounded) {
  v1::SwimPacket hello;
  hello.mutable_hello();
  *hello.add_records() = MakeRecord(Record::STATE_ALIVE, 5, NumberedId(0));
  size_t refused = 0;

  for (size_t i = 0; i < limits::kAdmissionsMax + 3; ++i) {
    peer_.Call(member_.carrier->self(), Channel::kSwim, hello.SerializeAsString(), 10s,
               [&refused](const StatusOr<std::string>& reply) {
                 refused += absl::IsResourceExhausted(reply.status()) ? 1 : 0;
               });
  }
  RunFor(5s);

  EXPECT_EQ(refused, 3U);
  EXPECT_TRUE(cluster_.Join(cluster_.Start(), "h0").ok());
}

TEST_F(ViewTest, MalformedBroadcastsAndTooManyOriginsAreDroppedAndLoggedOnce) {
  v1::BroadcastPacket packet;
  for (size_t run = 0; run <= limits::kBroadcastOriginsMax; ++run) {
    v1::BroadcastPacket::Item& item = *packet.add_items();
    item.set_kind(v1::BroadcastPacket::Item::KIND_HAVE);
    item.set_origin(std::string(NumberedId(1).view()));
    item.set_run(run);
    item.set_sequence(1);
  }

  peer_.Send(member_.carrier->self(), Channel::kBroadcast, "\xff\xff\xff");
  peer_.Send(member_.carrier->self(), Channel::kBroadcast, packet.SerializeAsString());
  RunFor(5ms);

  EXPECT_EQ(member_.broadcaster->stats().malformed, 2U);
  EXPECT_EQ(logger_.lines, 1);
}

TEST_F(ViewTest, StartRefusesARecordAboveItsLimits) {
  const Membership::Parts parts{peer_,           *executor_,        cluster_.time(),
                                *member_.stamps, cluster_.random(), logger_};

  EXPECT_THAT(
      Membership::Start({.tags = {std::string(513, 't')}}, parts).status(),
      FailsWith(StatusCode::kInvalidArgument, "513 bytes in its tags, and the limit is 512"));
  EXPECT_THAT(Membership::Start({.timing = {.call_timeout = 0s}}, parts).status(),
              FailsWith(StatusCode::kInvalidArgument, "call_timeout"));
}

using BanTest = MembersFixture;

TEST_F(BanTest, ABannedMemberThatStillRunsIsNotPassedOnToAJoiner) {
  Grow(4);
  const MemberId banned = cluster_[3].id;
  cluster_[0]->Ban(banned, MemberState::kFailed);
  RunFor(3s);  // it refutes that to the members that have not banned it yet
  for (const size_t i : {1, 2}) cluster_[i]->Ban(banned, MemberState::kFailed);
  RunFor(3s);

  SimMember& joiner = cluster_.Start();
  cluster_.KeepJoining(joiner, cluster_[0].address);
  RunFor(1s);

  EXPECT_EQ(joiner->live_count(), 4U);
  for (const size_t i : {0, 1, 2}) EXPECT_EQ(cluster_[i]->Find(banned), nullptr);
}

TEST(MembershipFuzzTest, TheCorpusReachesTheMember) {
  size_t files = 0;
  for (const auto& file : std::filesystem::directory_iterator(QUERN_CORPUS)) {
    if (!file.path().filename().string().starts_with("membership_")) continue;
    std::ifstream in(file.path(), std::ios::binary);
    EXPECT_GT(FuzzMembership(std::string(std::istreambuf_iterator<char>(in), {})), 0U) << file;
    ++files;
  }
  EXPECT_GT(files, 0U);
}

TEST(MembershipFuzzTest, RandomStepsBreakNoPromise) {
  size_t delivered = 0;
  const std::unique_ptr<Random> random = SeededRandom(1);
  for (int run = 0; run < 500; ++run) {
    std::string input;
    for (int i = 0; i < 1000; ++i) input += static_cast<char>(i % 10 == 1 ? 8 : random->Next());
    delivered += FuzzMembership(input);
  }
  EXPECT_GT(delivered, 5000U);
}

}  // namespace
}  // namespace quern::gossip
