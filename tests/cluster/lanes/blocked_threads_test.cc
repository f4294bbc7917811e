// Each kind of thread is blocked in turn, and the others continue.

#include <atomic>
#include <chrono>
#include <latch>
#include <string>
#include <thread>
#include <vector>

#include "lanes_test_kit.h"
#include "quern/ask_many.h"
#include "quern/runtime/internal/returned_messages.h"

namespace quern::cluster::lanes_test {

// A value whose codec blocks at one of the steps of its way.
struct Slow {
  enum Step : char { kNever, kEncode, kDecode };
  Step at = kNever;
};

struct CodecGate {
  absl::Notification entered;
  absl::Notification opened;
  std::atomic<bool> used = false;

  void Pass() {
    if (used.exchange(true)) return;
    entered.Notify();
    opened.WaitForNotification();
  }
};

std::unique_ptr<CodecGate>& TheGate() {
  static std::unique_ptr<CodecGate> gate;
  return gate;
}

}  // namespace quern::cluster::lanes_test

template <>
struct quern::Codec<quern::cluster::lanes_test::Slow> {
  using Slow = cluster::lanes_test::Slow;
  static constexpr std::string_view kName = "lanes.Slow";

  static void Encode(const Slow& value, std::string* out) {
    if (value.at == Slow::kEncode) cluster::lanes_test::TheGate()->Pass();
    out->push_back(value.at);
  }
  static Status Decode(std::string_view bytes, Slow* value) {
    value->at = static_cast<Slow::Step>(bytes.front());
    if (value->at == Slow::kDecode) cluster::lanes_test::TheGate()->Pass();
    return absl::OkStatus();
  }
};

namespace quern::cluster::lanes_test {

struct SlowApi : Protocol<int(Slow), Slow(int)> {
  static constexpr std::string_view kKind = "slow";
};
struct SlowGrain : Grain<SlowApi> {
  int On(const Slow&) const { return 1; }
  Slow On(const int& at) const { return {static_cast<Slow::Step>(at)}; }
};

struct SpawnedApi : Protocol<int(int)> {
  static constexpr std::string_view kKind = "spawned";
  using Arguments = Slow;
};
struct Spawned : Actor<SpawnedApi> {
  explicit Spawned(const Slow&) {}
  int On(const int& number) const { return number; }
};

struct Ring {};
struct BellApi : Protocol<void(Ring), int(int)> {
  static constexpr std::string_view kKind = "bell";
};
struct Bell : Actor<BellApi> {
  explicit Bell(absl::Notification* rung) : rung_(rung) {}
  void On(const Ring&) const { rung_->Notify(); }
  int On(const int& number) const { return number; }

  absl::Notification* const rung_;
};

class BlockedThreadsTest : public LanesTest {
 protected:
  void SetUp() override {
    TheGate() = std::make_unique<CodecGate>();
    StartPair([](System& system) {
      ASSERT_THAT(system.Host<SlowGrain>(), IsOk());
      ASSERT_THAT(system.HostActor<Spawned>(), IsOk());
    });
    ASSERT_THAT(far().Spawn<Bell>("bell", &rung_), IsOk());
    bell_ = near().Find<BellApi>("//node-1/bell", kPatience).value();
    located_ = {near().Grain<SlowApi>("a"), near().Grain<SlowApi>("b")};
    for (const Ref<SlowApi>& grain : located_) ASSERT_THAT(grain.Ask(Slow(), kPatience), IsOk());
  }
  void TearDown() override {
    if (!released_.HasBeenNotified()) released_.Notify();
    peers_.clear();
  }

  // Asks so often that the lanes are busy.
  void Converse() const {
    for (int i = 0; i < 500; ++i) ASSERT_THAT(bell_.Ask(i, kPatience), IsOkAndHolds(i));
  }

  // Returns true if the executor, which renews the lease, can take the locks that messages take.
  bool ExecutorRuns(Peer& of) {
    const auto ran = std::make_shared<absl::Notification>();
    of.node->executor().Post([&node = *of.node, ran] {
      node.network().HasUndeliveredMessages();
      ran->Notify();
    });
    return Happens(*ran);
  }

  // Runs `call` in an actor, and checks both executors while its codec blocks.
  void ExpectExecutorsToRunDuring(const std::function<Status()>& call) {
    absl::Notification done;
    RunIn(near(), [&] {
      EXPECT_THAT(call(), IsOk());
      done.Notify();
    });
    EXPECT_TRUE(Happens(TheGate()->entered));
    EXPECT_TRUE(ExecutorRuns(peer(0)));
    EXPECT_TRUE(ExecutorRuns(peer(1)));
    TheGate()->opened.Notify();
    done.WaitForNotification();
  }

  absl::Notification rung_;
  absl::Notification released_;
  Ref<BellApi> bell_;
  std::vector<Ref<SlowApi>> located_;
};

TEST_F(BlockedThreadsTest, TheExecutorDoesNotDecodeARequest) {
  ExpectExecutorsToRunDuring(
      [&] { return located_[0].Ask(Slow{Slow::kDecode}, 3 * kPatience).status(); });
}

TEST_F(BlockedThreadsTest, TheExecutorDoesNotDecodeAReply) {
  ExpectExecutorsToRunDuring(
      [&] { return located_[0].Ask(int{Slow::kDecode}, 3 * kPatience).status(); });
}

TEST_F(BlockedThreadsTest, TheExecutorDoesNotEncodeTheFirstMessageToAGrain) {
  ExpectExecutorsToRunDuring([&] {
    return near().Grain<SlowApi>("new").Ask(Slow{Slow::kEncode}, 3 * kPatience).status();
  });
}

TEST_F(BlockedThreadsTest, TheExecutorDoesNotDecodeTheRequestsOfAskMany) {
  ExpectExecutorsToRunDuring(
      [&] { return AskMany(located_, Slow{Slow::kDecode}, 3 * kPatience).front().status(); });
}

TEST_F(BlockedThreadsTest, TheExecutorDoesNotDecodeTheRepliesOfAskMany) {
  ExpectExecutorsToRunDuring(
      [&] { return AskMany(located_, int{Slow::kDecode}, 3 * kPatience).front().status(); });
}

TEST_F(BlockedThreadsTest, TheExecutorDoesNotDecodeTheArgumentsOfASpawn) {
  ExpectExecutorsToRunDuring([&] {
    return near().OnNode("node-1").Spawn<SpawnedApi>("spawned", Slow{Slow::kDecode}).status();
  });
}

TEST_F(BlockedThreadsTest, TheExecutorDoesNotEncodeACallForAnActiveGrain) {
  ExpectExecutorsToRunDuring(
      [&] { return near().AskIfActive(located_[0], Slow{Slow::kEncode}, 3 * kPatience).status(); });
}

// The thread acts as the worker of an old activation on the near node, whose successor is known.
TEST_F(BlockedThreadsTest, AnUnhandledMessageIsEncodedWithoutTheLockOfItsGrain) {
  absl::Notification done;
  std::thread worker([&] {
    const GrainId id{"slow", "a"};
    const quern::internal::ReturnedMessages returned(id, Epoch{.counter = 1});
    located_[0].Tell(Slow{Slow::kEncode});
  });
  EXPECT_TRUE(Happens(TheGate()->entered));

  peer(0).node->executor().Post([&] {
    located_[0].Tell(Slow());
    done.Notify();
  });

  EXPECT_TRUE(Happens(done));
  TheGate()->opened.Notify();
  worker.join();
  done.WaitForNotification();
}

class BlockedWebSocketTest : public BlockedThreadsTest {
 protected:
  BlockedWebSocketTest() { websocket_node_ = 1; }
};

TEST_F(BlockedWebSocketTest, TheExecutorDoesNotDecodeARequest) {
  ExpectExecutorsToRunDuring(
      [&] { return located_[0].Ask(Slow{Slow::kDecode}, 3 * kPatience).status(); });
}

TEST_F(BlockedWebSocketTest, TheExecutorDoesNotDecodeAReply) {
  ExpectExecutorsToRunDuring(
      [&] { return located_[0].Ask(int{Slow::kDecode}, 3 * kPatience).status(); });
}

TEST_F(BlockedThreadsTest, ASlowEncoderHoldsNoLockOfItsGrain) {
  absl::Notification done;
  std::thread sender([&] { EXPECT_THAT(located_[0].Ask(Slow{Slow::kEncode}, kPatience), IsOk()); });
  EXPECT_TRUE(Happens(TheGate()->entered));

  RunIn(near(), [&] {
    EXPECT_THAT(located_[0].Ask(Slow(), kPatience), IsOk());
    done.Notify();
  });

  EXPECT_TRUE(Happens(done));
  TheGate()->opened.Notify();
  sender.join();
  done.WaitForNotification();
}

TEST_F(BlockedThreadsTest, AsksNeedNeitherExecutor) {
  Converse();
  std::latch blocking(2);
  for (const auto& one : peers_) {
    one->node->executor().Post([&] {
      blocking.count_down();
      released_.WaitForNotification();
    });
  }
  blocking.wait();

  Converse();
  EXPECT_THAT(located_[0].Ask(Slow(), kPatience), IsOk());
}

TEST_F(BlockedThreadsTest, ATellLeavesAlthoughItsHandlerBlocksAfterwards) {
  RunIn(near(), [&] {
    Converse();
    bell_.Tell(Ring());
    released_.WaitForNotification();
  });

  EXPECT_TRUE(Happens(rung_));
}

TEST_F(BlockedThreadsTest, RepliesArriveAlthoughTheWorkerThatReadThemBlocks) {
  absl::Notification blocks;
  RunIn(near(), [&] {
    Converse();
    blocks.Notify();
    released_.WaitForNotification();
  });
  ASSERT_TRUE(Happens(blocks));

  EXPECT_THAT(bell_.Ask(7, kPatience), IsOkAndHolds(7));
}

TEST_F(BlockedThreadsTest, TheCallbackOfANetworksAskRunsOnTheExecutor) {
  Converse();
  Node& node = *peer(0).node;
  const remoting::NodeIdentity& other = peer(1).node->network().identity();
  for (const remoting::ProcessId& process : {other.process_id, remoting::ProcessId{}}) {
    absl::Notification answered;
    remoting::UserMessage ask{.grain = {"slow", "a"}, .type_name = "lanes.Slow", .body = {'\0'}};

    node.network().Ask({other.advertised_address, process}, ask,
                       [&](const remoting::UserReply& reply) {
                         EXPECT_THAT(reply.status, IsOk());
                         EXPECT_TRUE(node.executor().IsCallerSerialized());
                         answered.Notify();
                       });

    answered.WaitForNotification();
  }
}

}  // namespace quern::cluster::lanes_test
