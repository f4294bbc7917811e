// One ask to many grains on several nodes, with real connections.

#include "quern/ask_many.h"

#include <string>
#include <vector>

#include <absl/strings/cord.h>

#include "../runtime/test_size.h"
#include "node_test_kit.h"
#include "quern/cluster/v1/ask_batch.pb.h"
#include "quern/runtime/header_scope.h"
#include "quern/testing/status_matchers.h"

namespace quern::cluster::many_test {

using namespace std::chrono_literals;
using Code = absl::StatusCode;
using quern::testing::IsOk, quern::testing::IsOkAndHolds, quern::testing::StatusIs;
using ::testing::Each, ::testing::HasSubstr, ::testing::SizeIs;

struct Echo {
  std::string odd_key{};  // this grain does what `oddity` says
  std::string oddity{};
  uint32_t padding = 0;
  bool ends = false;  // the other grains deactivate
};
struct Calls {};
struct EchoApi : Protocol<std::string(Echo), int(Calls)> {
  static constexpr std::string_view kKind = "echo";
};

Status DetailedError() {
  Status error = absl::InvalidArgumentError("odd");
  error.SetPayload("shop.example/field", absl::Cord("amount"));
  return error;
}

struct Echoer : Grain<EchoApi> {
  StatusOr<std::string> On(const Echo& m, Context& context) {
    ++calls;
    const std::string oddity = key() == m.odd_key ? m.oddity : "";
    if (oddity == "fail") return WithReason(absl::AbortedError("odd"), Reason::kMoved);
    if (oddity == "details") return DetailedError();
    if (oddity == "huge") return std::string(size_t{5} << 20, 'x');
    if (oddity == "hang") return context.Sleep(1h);
    if (m.ends) DeactivateSoon();
    return key() + std::string(context.Header("tag")) + std::string(m.padding, ' ');
  }
  int On(const Calls&) const { return calls; }

  int calls = 0;
};

class AskManyTest : public NodeTest {
 protected:
  // Starts a node without grains and `hosts` others, and lets the first one locate so many grains.
  void Prepare(int hosts, int grains) {
    for (int i = 0; i <= hosts; ++i) {
      Peer& added = MakePeer();
      if (i > 0) {
        ASSERT_THAT(added.system->Host<Echoer>({.placement = {.disable_relocation = true}}),
                    IsOk());
      }
      ASSERT_THAT(Start(added), IsOk());
    }
    for (const auto& one : peers_) ASSERT_TRUE(one->AwaitMembers(peers_.size()));
    for (int i = 0; i < grains; ++i)
      refs_.push_back(peer(0).system->Grain<EchoApi>(std::to_string(i)));
    ASSERT_THAT(AskMany(refs_, Calls{}, kPatience), Each(IsOkAndHolds(0)));
  }

  // Runs `work` on the executor of the first node, and waits for it to call back.
  void OnExecutor(const std::function<void(absl::Notification&)>& work) {
    absl::Notification done;
    peer(0).node->executor().Post([&] { work(done); });
    done.WaitForNotification();
  }
  uint64_t Sent() {
    uint64_t sent = 0;
    OnExecutor([&](absl::Notification& done) {
      sent = peer(0).node->network().stats().user_messages_sent;
      done.Notify();
    });
    return sent;
  }

  // Checks the answers of all grains but the first.
  static void ExpectEchoes(const std::vector<StatusOr<std::string>>& answers,
                           const std::string& suffix = {}) {
    for (size_t i = 1; i < answers.size(); ++i) {
      ASSERT_THAT(answers[i], IsOkAndHolds(std::to_string(i) + suffix));
    }
  }

  std::vector<Ref<EchoApi>> refs_;
};

// A busy machine may split the answers, and each further reply takes a request. So the best try counts.
TEST_F(AskManyTest, TheGrainsOfEachNodeShareOneMessage) {
  Prepare(3, 300);
  const HeaderScope scope({{"tag", "!"}});

  uint64_t fewest = UINT64_MAX;
  for (int tries = 0; tries < 100 && fewest > 3; ++tries) {
    const uint64_t before = Sent();
    ExpectEchoes(AskMany(refs_, Echo{}, kPatience), "!");
    fewest = std::min(fewest, Sent() - before);
  }

  EXPECT_EQ(fewest, 3);
}

TEST_F(AskManyTest, MoreGrainsThanOneBatchHoldsAreEachAskedOnce) {
  Prepare(1, Rounds(10'000, 4'200));

  ExpectEchoes(AskMany(refs_, Echo{}, kPatience));

  EXPECT_THAT(AskMany(refs_, Calls{}, kPatience), Each(IsOkAndHolds(1)));
  EXPECT_THAT(AskMany(std::vector<Ref<EchoApi>>(), Calls{}), SizeIs(0));
}

TEST_F(AskManyTest, AGrainThatHangsDelaysNoOther) {
  Prepare(1, 20);

  std::vector<Pending<std::string>> asks = AskManyAsync(refs_, Echo{"0", "hang"}, 1h);

  for (size_t i = 1; i < asks.size(); ++i) EXPECT_THAT(asks[i].Await(), IsOk());
  EXPECT_FALSE(asks[0].ready());
}

TEST_F(AskManyTest, AnAnswerThatTheNextActivationOvertakesIsAccepted) {
  Prepare(1, 2);

  auto asks = AskManyAsync(refs_, Echo{.odd_key = "0", .oddity = "hang", .ends = true}, 1h);
  while (refs_[1].Ask(Calls{}, kPatience).value() != 0) {
  }

  EXPECT_THAT(asks[1].Await(), IsOkAndHolds("1"));
}

TEST_F(AskManyTest, AnOversizedAskKeepsTheLocation) {
  Prepare(1, 1);
  const Echo huge{.odd_key = std::string(size_t{5} << 20, 'x')};

  EXPECT_THAT(refs_[0].Ask(huge, kPatience), StatusIs(Code::kInvalidArgument));

  EXPECT_EQ(refs_[0].Tell(huge), TellResult::kUnreachable);
}

TEST_F(AskManyTest, AFailureOrAnOversizedReplyConcernsOneGrainAndIsNotRepeated) {
  Prepare(1, 20);

  const auto failed = AskMany(refs_, Echo{"0", "fail"}, kPatience);
  const auto huge = AskMany(refs_, Echo{"0", "huge"}, kPatience);

  EXPECT_THAT(failed[0], StatusIs(Code::kAborted, "odd"));
  EXPECT_EQ(ReasonOf(huge[0].status()), Reason::kMessageTooLarge);
  ExpectEchoes(failed);
  ExpectEchoes(huge);
  EXPECT_THAT(AskMany(refs_, Calls{}, kPatience), Each(IsOkAndHolds(2)));
}

TEST_F(AskManyTest, AnErrorKeepsItsPayloadsInABatchAndAlone) {
  Prepare(1, 20);

  EXPECT_EQ(AskMany(refs_, Echo{"0", "details"}, kPatience)[0].status(), DetailedError());
  EXPECT_EQ(refs_[0].Ask(Echo{"0", "details"}, kPatience).status(), DetailedError());
}

TEST_F(AskManyTest, TheAnswersTogetherMayBeLargerThanAMessage) {
  Prepare(1, 40);

  ExpectEchoes(AskMany(refs_, Echo{.padding = 500'000}, kPatience), std::string(500'000, ' '));
}

TEST_F(AskManyTest, AMessageThatLeavesNoRoomForTheKeysIsSentToEachGrain) {
  Prepare(1, 3);
  const Echo large{.odd_key = std::string(peer(0).node->network().message_bytes_max() - 16, 'x')};

  ExpectEchoes(AskMany(refs_, large, kPatience));
}

TEST_F(AskManyTest, GrainsThatHaveEndedOrLostTheirNodeAreFoundAgain) {
  Prepare(3, 60);
  for (int i = 0; i < 60; ++i) {
    (void)peer(1).system->Deactivate(peer(1).system->Grain<EchoApi>(std::to_string(i)));
  }
  ExpectEchoes(AskMany(refs_, Echo{}, kPatience));

  std::jthread leave([&] { EXPECT_THAT(peer(2).node->Leave(), IsOk()); });
  while (peer(0).node->view().members.size() > 3) ExpectEchoes(AskMany(refs_, Echo{}, kPatience));
  ExpectEchoes(AskMany(refs_, Echo{}, kPatience));
}

TEST_F(AskManyTest, AMalformedBatchIsRefusedAndTheNodeContinues) {
  Prepare(1, 2);
  const remoting::NodeIdentity& host = peer(1).node->network().identity();
  const auto send = [&](const std::string& body) {
    remoting::UserReply reply;
    OnExecutor([&](absl::Notification& done) {
      peer(0).node->network().Ask(
          {host.advertised_address, host.process_id},
          {.grain = GrainId("echo", "0"),
           .type_name = std::string(v1::AskBatch::descriptor()->full_name()),
           .body = body},
          [&](remoting::UserReply answer) {
            reply = std::move(answer);
            done.Notify();
          });
    });
    return reply;
  };
  v1::AskBatch unknown_rest;
  unknown_rest.set_rest(7);
  v1::AskBatch crowded;
  for (int i = 0; i < 4097; ++i) crowded.add_targets();
  v1::AskBatch forbidden;
  forbidden.set_type_name("quern.named.Stop");
  forbidden.add_targets()->set_key("0");

  EXPECT_THAT(send("\xff\xff").status, StatusIs(Code::kDataLoss));
  EXPECT_THAT(send(crowded.SerializeAsString()).status, StatusIs(Code::kDataLoss));
  EXPECT_THAT(send(unknown_rest.SerializeAsString()).status, StatusIs(Code::kNotFound));
  EXPECT_THAT(send(forbidden.SerializeAsString()).body, HasSubstr("cannot be sent in a batch"));
  EXPECT_THAT(send("").status, IsOk());
  ExpectEchoes(AskMany(refs_, Echo{}, kPatience));
}

}  // namespace quern::cluster::many_test
