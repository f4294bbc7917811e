// Actors of two nodes that know each other by Refs: over real sockets, in one process.

#include "actors/remote_actors.h"

#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "node_test_kit.h"
#include "quern/cluster/actor_address.h"

namespace quern::cluster::chat {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

struct MemberApi;
struct Enter {
  std::string name;
  Ref<MemberApi> member;
};
struct Say {
  std::string text;
};
struct Hear {
  std::string text;
};
struct Heard {};
struct Members {};
struct RoomApi : Protocol<void(Enter), int(Say), std::vector<Ref<MemberApi>>(Members)> {
  static constexpr std::string_view kKind = "chat.room";
};
struct MemberApi : Protocol<void(Hear), std::string(Heard)> {
  static constexpr std::string_view kKind = "chat.member";
};

struct Room : Actor<RoomApi> {
  void On(const Enter& m) { members_.push_back(m.member); }
  int On(const Say& m) {
    for (const auto& member : members_) member.Tell(Hear{m.text});
    return static_cast<int>(members_.size());
  }
  std::vector<Ref<MemberApi>> On(const Members&) { return members_; }
  std::vector<Ref<MemberApi>> members_;
};
struct Listener : Actor<MemberApi> {
  void On(const Hear& m) { heard_ += m.text; }
  std::string On(const Heard&) { return heard_; }
  std::string heard_;
};

// Writes down how the actors that it watches have ended.
class Ends {
 public:
  void Add(std::string end) {
    absl::MutexLock lock(&mutex_);
    ends_.push_back(std::move(end));
  }
  // Returns the first ends, once there are so many. Returns fewer after kPatience.
  std::vector<std::string> Await(size_t count) {
    absl::MutexLock lock(&mutex_);
    const auto complete = [&]() {
      mutex_.AssertHeld();
      return ends_.size() >= count;
    };
    mutex_.AwaitWithTimeout(absl::Condition(&complete), absl::FromChrono(kPatience));
    return ends_;
  }

 private:
  absl::Mutex mutex_;
  std::vector<std::string> ends_ ABSL_GUARDED_BY(mutex_);
};

struct WatchRoom {
  Ref<RoomApi> room;
};
struct GuardApi : Protocol<void(WatchRoom)> {};
struct Guard : Actor<GuardApi> {
  explicit Guard(Ends* ends) : ends_(ends) {}
  Status On(const WatchRoom& m, Context& context) { return context.Watch(*this, m.room); }
  void On(const Terminated& m) { ends_->Add((m.node_lost ? "lost " : "ended ") + m.path); }
  Ends* const ends_;
};

struct TwinApi;
struct Pass {
  std::vector<Ref<TwinApi>> next;
};
struct TwinApi : Protocol<int(Pass)> {
  static constexpr std::string_view kKind = "twin";
};
// Asks the first one of `next` to do the same with the others. Answers how many were asked.
struct Twin : Actor<TwinApi> {
  StatusOr<int> On(const Pass& m) {
    if (m.next.empty()) return 0;
    const StatusOr<int> rest = m.next.front().Ask(Pass{{m.next.begin() + 1, m.next.end()}});
    if (!rest.ok()) return rest.status();
    return *rest + 1;
  }
};

// The first base class, so that it outlives the nodes: their guards report to it until they stop.
struct WithEnds {
  Ends ends_;
};

class RemoteActorsTest : protected WithEnds, public NodeTest {
 protected:
  // Starts two nodes, the first one with a room.
  void StartRoom() {
    StartCluster(2);
    room_ = peer(0).system->Spawn<Room>("room").value();
  }
  StatusOr<Ref<RoomApi>> FindRoom(int from) {
    return peer(from).system->Find<RoomApi>("//node-0/room", kPatience);
  }

  Ref<RoomApi> room_;
};

TEST_F(RemoteActorsTest, RefsInMessagesReachTheirActorsOnOtherNodes) {
  StartRoom();
  const auto ann = peer(0).system->Spawn<Listener>("ann").value();
  const auto ben = peer(1).system->Spawn<Listener>("ben").value();
  const auto room = FindRoom(1);
  ASSERT_TRUE(room.ok()) << room.status();
  ASSERT_TRUE(room_.Ask(Enter{"ann", ann}).ok());

  ASSERT_TRUE(room->Ask(Enter{"ben", ben}, kPatience).ok());
  EXPECT_EQ(room->Ask(Say{"hello"}, kPatience).value(), 2);

  const std::vector<Ref<MemberApi>> members = room->Ask(Members{}, kPatience).value();
  ASSERT_EQ(members.size(), 2u);
  EXPECT_EQ(members[1], ben);
  EXPECT_EQ(members[0].Ask(Heard{}, kPatience).value(), "hello");
  EXPECT_EQ(room_.Ask(Members{}).value()[1].Ask(Heard{}, kPatience).value(), "hello");
}

TEST_F(RemoteActorsTest, OnlyTheSameActorIsPartOfACycleAndNotItsNamesakes) {
  StartCluster(2);
  const auto here = peer(0).system->Spawn<Twin>("twin").value();
  const auto there = peer(1).system->Spawn<Twin>("twin").value();

  EXPECT_EQ(here.Ask(Pass{{there}}, kPatience).value_or(-1), 1);
  const Status cycle = here.Ask(Pass{{there, here}}, kPatience).status();

  EXPECT_EQ(ReasonOf(cycle), Reason::kAskCycle) << cycle;
}

TEST_F(RemoteActorsTest, FindAcceptsNodesAndAddresses) {
  StartRoom();
  const auto room = FindRoom(1);
  ASSERT_TRUE(room.ok()) << room.status();

  EXPECT_EQ(FindRoom(0).value(), room_);
  EXPECT_EQ(peer(1).system->Find<RoomApi>(room->path(), kPatience).value(), *room);
  EXPECT_EQ(peer(0).system->Find<RoomApi>(room->path(), kPatience).value(), room_);
  const Status nowhere = peer(1).system->Find<RoomApi>("//node-7/room", kPatience).status();
  EXPECT_TRUE(absl::IsNotFound(nowhere));
  EXPECT_THAT(std::string(nowhere.message()), HasSubstr("members: node-0, node-1"));
  EXPECT_TRUE(
      absl::IsNotFound(peer(1).system->Find<RoomApi>("//node-0/attic", kPatience).status()));
  EXPECT_TRUE(absl::IsInvalidArgument(
      peer(1).system->Find<MemberApi>("//node-0/room", kPatience).status()));
}

TEST_F(RemoteActorsTest, AnActorIsRestartedAndStoppedFromAnotherNode) {
  StartRoom();
  const auto room = FindRoom(1).value();
  ASSERT_TRUE(room_.Ask(Enter{"nobody", {}}).ok());

  EXPECT_EQ(room.Restart(), absl::OkStatus());
  peer(0).system->WaitUntilQuiet();
  EXPECT_EQ(room.Ask(Say{"empty?"}, kPatience).value(), 0);
  EXPECT_EQ(room.Suspend(), absl::OkStatus());
  EXPECT_EQ(room.Resume(), absl::OkStatus());
  EXPECT_EQ(room.StopAndWait(kPatience), absl::OkStatus());

  EXPECT_TRUE(peer(0).system->Spawn<Room>("room").ok());
  EXPECT_TRUE(absl::IsUnavailable(room.Ask(Say{"anyone?"}, kPatience).status()));
  EXPECT_TRUE(absl::IsUnavailable(room.Restart()));
  EXPECT_EQ(room.StopAndWait(kPatience), absl::OkStatus());
}

TEST_F(RemoteActorsTest, AWatchReportsTheEndOfTheActor) {
  StartRoom();
  const auto room = FindRoom(1).value();
  const auto guard = peer(1).system->Spawn<Guard>("guard", &ends_).value();
  ASSERT_EQ(guard.Ask(WatchRoom{room}, kPatience), absl::OkStatus());

  room_.Stop();

  EXPECT_THAT(ends_.Await(1), ElementsAre("ended " + room.path()));
  ASSERT_EQ(guard.Ask(WatchRoom{room}, kPatience), absl::OkStatus());
  EXPECT_THAT(ends_.Await(2), ElementsAre("ended " + room.path(), "ended " + room.path()));
}

TEST_F(RemoteActorsTest, AWatchReportsTheLossOfTheNode) {
  lease_.length = 10 * kPatience;  // only the proof of its exit evicts it in time
  StartCluster(2);
  ASSERT_TRUE(peer(1).system->Spawn<Room>("room").ok());
  const auto room = peer(0).system->Find<RoomApi>("//node-1/room", kPatience).value();
  const auto guard = peer(0).system->Spawn<Guard>("guard", &ends_).value();
  ASSERT_EQ(guard.Ask(WatchRoom{room}, kPatience), absl::OkStatus());

  peer(1).node.reset();

  EXPECT_THAT(ends_.Await(1), ElementsAre("lost " + room.path()));
  EXPECT_TRUE(absl::IsUnavailable(room.Ask(Say{"anyone?"}, kPatience).status()));
  EXPECT_TRUE(absl::IsUnavailable(room.Restart()));
}

TEST_F(RemoteActorsTest, ANodeThatLeavesLosesTheOthers) {
  StartRoom();
  const auto room = FindRoom(1).value();
  const auto guard = peer(1).system->Spawn<Guard>("guard", &ends_).value();
  ASSERT_EQ(guard.Ask(WatchRoom{room}, kPatience), absl::OkStatus());

  EXPECT_EQ(peer(1).node->Leave(), absl::OkStatus());

  EXPECT_THAT(ends_.Await(1), ElementsAre("lost " + room.path()));
}

// A node that has left still answers for a moment, so it may confirm a watch that no view will end.
class LeftNodeTest : public RemoteActorsTest {
 protected:
  void SetUp() override {
    StartRoom();
    left_room_ = FindRoom(1).value();
    guard_ = peer(1).system->Spawn<Guard>("guard", &ends_).value();
    ASSERT_EQ(peer(0).node->Leave(), absl::OkStatus());
    ASSERT_TRUE(peer(1).AwaitMembers(1));
  }

  Ref<RoomApi> left_room_;
  Ref<GuardApi> guard_;
};

TEST_F(LeftNodeTest, EachWatchEndsWhileItsProcessRuns) {
  const std::string lost = "lost " + left_room_.path();

  ASSERT_EQ(guard_.Ask(WatchRoom{left_room_}, kPatience), absl::OkStatus());
  ASSERT_THAT(ends_.Await(1), ElementsAre(lost));
  ASSERT_EQ(guard_.Ask(WatchRoom{left_room_}, kPatience), absl::OkStatus());

  EXPECT_THAT(ends_.Await(2), ElementsAre(lost, lost));
}

TEST_F(LeftNodeTest, AWatchEndsWhenItsProcessExits) {
  ASSERT_EQ(guard_.Ask(WatchRoom{left_room_}, kPatience), absl::OkStatus());

  peer(0).node.reset();

  EXPECT_THAT(ends_.Await(1), ElementsAre("lost " + left_room_.path()));
}

TEST_F(LeftNodeTest, StopAndWaitFailsInsteadOfTimingOut) {
  ASSERT_EQ(guard_.Ask(WatchRoom{left_room_}, kPatience), absl::OkStatus());
  peer(0).node.reset();

  const Status stopped = left_room_.StopAndWait(kPatience);

  EXPECT_TRUE(absl::IsUnavailable(stopped)) << stopped;
}

TEST_F(RemoteActorsTest, ASpawnMayChooseItsNodeAndOptions) {
  for (int i = 0; i < 2; ++i) ASSERT_EQ(Start(MakePeer(/*worker=*/true)), absl::OkStatus());
  for (const auto& peer : peers_) ASSERT_TRUE(peer->AwaitMembers(2));
  System& system = *peer(0).system;

  for (const char* node : {"node-0", "node-1"}) {
    const auto worker = system.OnNode(node).Spawn<WorkerApi>("w", std::string("Hi"),
                                                             {.passivate_after_messages = 1});
    ASSERT_TRUE(worker.ok()) << worker.status();
    EXPECT_EQ(worker->Ask(std::string("Ann"), kPatience).value(),
              "Hi, Ann, from " + std::string(node));
    // The reply leaves before the actor begins to stop, so exactly one more ask may still be handled.
    Status later = worker->Ask(std::string("Ben"), kPatience).status();
    if (later.ok()) later = worker->Ask(std::string("Cleo"), kPatience).status();
    EXPECT_TRUE(absl::IsUnavailable(later)) << later;
  }
  const auto spawn = [&](const Datacenter& where, const SpawnOptions& options) {
    return where.Spawn<WorkerApi>("x", std::string("Hi"), options).status();
  };
  EXPECT_TRUE(absl::IsNotFound(spawn(system.OnNode("node-7"), {})));
  EXPECT_TRUE(absl::IsNotFound(spawn(system.OnRole("cron"), {})));
  EXPECT_TRUE(absl::IsInvalidArgument(spawn(system.OnNode("node-1"), {.profile = "batch"})));
}

// ---- Bad input from a peer

TEST_F(RemoteActorsTest, ForgedTargetsAreRefused) {
  StartRoom();
  const auto room = FindRoom(1).value();
  const ActorAddress address = ActorAddress::Parse(room.path()).value();
  remoting::Network& network = peer(1).node->network();
  const auto ask = [&](std::string path, std::string body) {
    remoting::UserMessage message;
    message.actor_path = std::move(path);
    message.type_name = "quern.cluster.chat.Say";
    message.body = std::move(body);
    message.deadline = TimeAfter(SystemClock().Now(), kPatience);
    Status status;
    absl::Notification answered;
    network.Ask(address.peer, std::move(message), [&](const remoting::UserReply& reply) {
      status = reply.status;
      answered.Notify();
    });
    answered.WaitForNotification();
    return status;
  };

  EXPECT_EQ(ask("chat.room@" + address.path, ""), absl::OkStatus());
  EXPECT_TRUE(absl::IsUnavailable(ask("chat.room@.9" + address.path.substr(1), "")));
  EXPECT_TRUE(absl::IsNotFound(ask("chat.room@.x/room", "")));
  EXPECT_TRUE(absl::IsNotFound(ask("chat.attic@" + address.path, "")));
  EXPECT_TRUE(absl::IsDataLoss(ask("chat.room@" + address.path, "\xff\xff")));
  EXPECT_TRUE(absl::IsInvalidArgument(ask("chat.room@/" + std::string(1 << 20, 'a'), "")));
  EXPECT_EQ(room.Ask(Say{"still here?"}, kPatience).value(), 0);
}

TEST_F(RemoteActorsTest, MalformedRequestsAreRefused) {
  StartRoom();
  const ActorAddress address = ActorAddress::Parse(FindRoom(1)->path()).value();
  remoting::Network& network = peer(1).node->network();

  for (const std::string& type :
       {ToBody(ActorRequest{}).type, ToBody(WatchOrder{}).type, EndedBody({}).type}) {
    Status status;
    absl::Notification answered;
    network.CallSystem(address.peer, {type, "\xff\xff"}, kPatience,
                       [&](const StatusOr<remoting::SystemBody>& answer) {
                         status = answer.status();
                         answered.Notify();
                       });
    answered.WaitForNotification();
    EXPECT_TRUE(absl::IsDataLoss(status)) << type << ' ' << status;
  }
}

}  // namespace quern::cluster::chat
