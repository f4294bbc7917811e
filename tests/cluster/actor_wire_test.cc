#include "actors/actor_wire.h"

#include <memory>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "actor_message_fuzz.h"
#include "actors/actor_requests.h"
#include "quern/cluster/limits.h"
#include "quern/cluster/protocol_message.h"
#include "quern/runtime/random.h"

namespace quern::cluster {
namespace {

using namespace std::chrono_literals;
using remoting::SystemBody;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

TEST(ActorWireTest, RequestsAndAnswersArriveAsTheyWere) {
  const ActorRequest request{.order = ActorRequest::Order::kResume,
                             .actor = ".17/reader",
                             .messages = {"shop.Add", "shop.Get"}};

  const ActorRequest read = ReadActorRequest(ToBody(request)).value();
  const FoundActor found =
      ReadFoundActor(ToBody(FoundActor{.actor = ".17/reader", .kind = "reader"})).value();

  EXPECT_EQ(read.order, ActorRequest::Order::kResume);
  EXPECT_EQ(read.actor, ".17/reader");
  EXPECT_THAT(read.messages, ElementsAre("shop.Add", "shop.Get"));
  EXPECT_EQ(found.kind, "reader");
  EXPECT_EQ(ReadWatchState(ToBody(WatchState::kEnded)).value(), WatchState::kEnded);
  EXPECT_TRUE(ReadWatchOrder(ToBody(WatchOrder{".17/reader", true}))->ends);
  EXPECT_THAT(ReadEnded(EndedBody({".1/a", ".2/b"})).value(), ElementsAre(".1/a", ".2/b"));
}

TEST(ActorWireTest, MalformedMessagesAreRefused) {
  const std::string long_path = "/" + std::string(1 << 20, 'a');
  ActorRequest many{.actor = "/reader", .messages = {kFindMessagesMax + 1, "shop.Add"}};
  const SystemBody type_only{ToBody(many).type, "\xff\xff"};

  EXPECT_TRUE(absl::IsDataLoss(ReadActorRequest(type_only).status()));
  EXPECT_TRUE(absl::IsInvalidArgument(ReadActorRequest(ToBody(many)).status()));
  for (const std::string& actor : {std::string(), std::string("reader"), long_path}) {
    const Status status = ReadActorRequest(ToBody(ActorRequest{.actor = actor})).status();
    EXPECT_TRUE(absl::IsInvalidArgument(status)) << status;
  }
  EXPECT_TRUE(absl::IsInvalidArgument(ReadWatchOrder(ToBody(WatchOrder{"/reader"})).status()));
  EXPECT_TRUE(absl::IsInvalidArgument(ReadFoundActor(ToBody(FoundActor{"/reader"})).status()));
  EXPECT_TRUE(absl::IsDataLoss(ReadWatchState(ToBody(FoundActor{})).status()));
  EXPECT_FALSE(ReadEnded(EndedBody({kActorsEndedMax + 1, ".1/a"})).ok());
}

TEST(ActorWireTest, ChangedBytesAreReadOrRefused) {
  SpawnOrder spawn;
  spawn.request.set_kind("reader");
  spawn.options = {.passivate_after = 1min, .mailbox = BoundedMailbox(7), .profile = "batch"};
  const SystemBody bodies[] = {
      ToBody(ActorRequest{.actor = ".17/reader", .messages = {"shop.Add"}}),
      ToBody(WatchOrder{".17/reader"}), EndedBody({".17/reader"}), ToBody(spawn)};
  const std::unique_ptr<Random> random = SeededRandom(1);
  size_t read = 0;

  for (int i = 0; i < 20'000; ++i) {
    SystemBody body = bodies[i % 4];
    body.bytes[random->Below(body.bytes.size())] = static_cast<char>(random->Next());
    read += ReadActorRequest(body).ok() + ReadWatchOrder(body).ok() + ReadEnded(body).ok() +
            ReadSpawnOrder(body).ok();
  }

  EXPECT_GT(read, 0u);
}

TEST(ActorWireTest, OlderNodesUnderstandASpawnWithoutOptions) {
  SpawnOrder order;
  order.request.set_kind("reader");
  const std::string plain(v1::SpawnRequest::descriptor()->full_name());
  EXPECT_EQ(ToBody(order).type, plain);

  order.options.timeout = 1min;  // of the spawn, not of the actor
  EXPECT_EQ(ToBody(order).type, plain);
  order.request.set_role("web");
  EXPECT_NE(ToBody(order).type, plain);
  EXPECT_EQ(ReadSpawnOrder(ToBody(order))->request.role(), "web");
}

TEST(ActorWireTest, SpawnOptionsTravelWithoutTheirFunctions) {
  SpawnOrder order;
  order.request.set_kind("reader");
  order.options = {.supervisor = Directive::kStop,
                   .start_tries = 3,
                   .start_timeout = 4s,
                   .passivate_after = 5min,
                   .passivate_after_messages = 6,
                   .mailbox = BoundedMailbox(7, WhenFull::kDropOldest),
                   .stash_capacity = 8,
                   .reentrancy = Reentrancy::kAllowAll,
                   .asks_in_flight_max = 9,
                   .dispatcher = "disk",
                   .profile = "batch"};

  const SpawnOptions read = ReadSpawnOrder(ToBody(order))->options;

  EXPECT_TRUE(read.supervisor.is_default());
  EXPECT_EQ(read.start_tries, 3);
  EXPECT_EQ(read.start_timeout, 4s);
  EXPECT_EQ(read.passivate_after, 5min);
  EXPECT_EQ(read.passivate_after_messages, 6u);
  EXPECT_EQ(read.mailbox.kind, MailboxOptions::Kind::kBounded);
  EXPECT_EQ(read.mailbox.capacity, 7u);
  EXPECT_EQ(read.mailbox.when_full, WhenFull::kDropOldest);
  EXPECT_EQ(read.stash_capacity, 8u);
  EXPECT_EQ(read.reentrancy, Reentrancy::kAllowAll);
  EXPECT_EQ(read.asks_in_flight_max, 9u);
  EXPECT_EQ(read.dispatcher, "disk");
  EXPECT_EQ(read.profile, "batch");
}

TEST(ActorWireTest, MutatedMessagesAreReadOrRefused) {
  SpawnOrder spawn;
  spawn.request.set_kind("reader");
  spawn.request.set_name("reader-1");
  const std::vector<remoting::SystemBody> messages = {
      ToBody(ActorRequest{.actor = ".17/user/reader"}), ToBody(WatchOrder{.actor = ".17/reader"}),
      ToBody(spawn), EndedBody({".1/a", ".2/b"})};
  const auto random = SeededRandom(3);
  for (int round = 0; round < 4000; ++round) {
    std::string bytes = messages[random->Below(messages.size())].bytes;
    for (uint64_t changes = random->Below(4); changes > 0; --changes) {
      bytes[random->Below(bytes.size())] = static_cast<char>(random->Next());
    }
    FuzzActorMessages(bytes);
  }
}

// ---- "//NODE/path"

TEST(FindByNodeTest, TheNameOfANodeLeadsToItsAddress) {
  View view;
  for (const char* name : {"web-1", "web-2", "web-2/b"}) {
    Member member;
    member.node_id = name;
    member.address = std::string(name) + ":7000";
    view.members.push_back(member);
  }

  EXPECT_EQ(FindByNode(view, "//web-2/a/b")->peer.address, "web-2:7000");
  EXPECT_EQ(FindByNode(view, "//web-2/a/b")->path, "/a/b");
  EXPECT_EQ(FindByNode(view, "//web-2/b/c")->peer.address, "web-2/b:7000");
  const Status unknown = FindByNode(view, "//web-3/a").status();
  EXPECT_TRUE(absl::IsNotFound(unknown));
  EXPECT_EQ(unknown.message(),
            "find //web-3/a: there is no node \"web-3\"; members: web-1, web-2, web-2/b");
  for (const char* text : {"//", "//web-1", "///a", "/web-1/a"}) {
    EXPECT_TRUE(absl::IsInvalidArgument(FindByNode(view, text).status())) << text;
  }
}

}  // namespace
}  // namespace quern::cluster
