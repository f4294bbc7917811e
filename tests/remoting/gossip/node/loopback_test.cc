// Gossips on sockets of this machine, with their threads, and inside actors.

#include <atomic>
#include <future>
#include <thread>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/gossip/gossip.h"
#include "quern/quern.h"
#include "quern/runtime/fiber_group.h"
#include "quern/runtime/function_actor.h"
#include "quern/testing/status_matchers.h"

namespace quern::gossip {
namespace {

using namespace std::chrono_literals;
using Code = absl::StatusCode;
using ::testing::HasSubstr;
using testing::IsOk, testing::IsOkAndHolds, testing::StatusIs;

class GossipLoopbackTest : public ::testing::Test {
 protected:
  void Form(const GossipOptions& options = {}) {
    a_ = Gossip::Start(options).value();
    b_ = Gossip::Start(options).value();
    ASSERT_THAT(b_->Join({a_->address()}), IsOkAndHolds(1));
    ASSERT_THAT(a_->WaitForMembers(2, 30s), IsOk());
  }
  MemberId b() const { return b_->self().id; }

  const CallOptions patient_{.timeout = 30s};
  std::unique_ptr<Gossip> a_;
  std::unique_ptr<Gossip> b_;
};

TEST_F(GossipLoopbackTest, WithoutAKeyMembersUseNoDatagramsWhoseSenderIsUnknown) {
  Form();

  EXPECT_THAT(a_->address(), ::testing::StartsWith("tcp://"));
  EXPECT_THAT(Gossip::Start({.transport = {.security = {.insecure = true}}}).value()->address(),
              ::testing::StartsWith("127.0.0.1:"));
}

TEST_F(GossipLoopbackTest, StartFailsWithTheCause) {
  Form();

  EXPECT_THAT(Gossip::Start({.transport = {.listen = a_->address()}}),
              StatusIs(Code::kUnavailable));
  EXPECT_THAT(Gossip::Start({.name = std::string(999, 'n')}), StatusIs(Code::kInvalidArgument));
  EXPECT_FALSE(a_->secure());
}

TEST_F(GossipLoopbackTest, AJoinerLearnsWhetherItsKeyOrItsClusterIsWrong) {
  const auto join = [&](const GossipOptions& options) {
    return Gossip::Start(options).value()->Join({a_->address()}).status();
  };
  a_ = Gossip::Start().value();
  EXPECT_THAT(join({.cluster = "other"}), StatusIs(Code::kUnavailable, HasSubstr("another name")));
  EXPECT_THAT(Gossip::Start({.transport = {.listen = "::1:7946"}}),
              StatusIs(Code::kFailedPrecondition, HasSubstr("[IPV6]:PORT")));
  if (!remoting::NewKey().ok()) GTEST_SKIP() << "built without OpenSSL";

  a_ = Gossip::Start({.transport = {.passphrases = {"the right passphrase"}}}).value();

  EXPECT_THAT(join({}), StatusIs(Code::kUnavailable, HasSubstr("only one side has a key")));
  EXPECT_THAT(join({.transport = {.passphrases = {"a wrong passphrase"}}}),
              StatusIs(Code::kUnavailable, HasSubstr("the same passphrase and cluster name")));
}

TEST_F(GossipLoopbackTest, ATransportOfTheProgramCarriesAllTraffic) {
  struct Counting final : remoting::Transport {
    Counting(Transport& inner, std::atomic<int>& count) : sockets(inner), dials(count) {}
    StatusOr<std::unique_ptr<remoting::Listener>> Listen(const std::string& address,
                                                         AcceptCallback on_accept) override {
      return sockets.Listen(address, std::move(on_accept));
    }
    void Connect(const std::string& address, Duration timeout, remoting::StreamEvents* events,
                 std::function<void(StatusOr<std::unique_ptr<remoting::Stream>>)> done) override {
      ++dials;
      sockets.Connect(address, timeout, events, std::move(done));
    }
    Transport& sockets;
    std::atomic<int>& dials;
  };
  const auto dials = std::make_shared<std::atomic<int>>(0);
  GossipOptions options;
  options.transport.make_transport = [dials](Executor&, remoting::Transport& sockets) {
    return std::make_unique<Counting>(sockets, *dials);
  };
  Form(options);
  b_->On<int>([](int n) { return n + 1; });

  EXPECT_THAT(a_->Request<int>(b(), 1, patient_), IsOkAndHolds(2));
  EXPECT_GT(*dials, 0);
  EXPECT_EQ(a_->Stats()->transport.datagrams_sent, 0u);
  a_.reset();
  b_.reset();
}

TEST_F(GossipLoopbackTest, AHandlerMayAskItsCallerAndWait) {
  Form();
  for (Gossip* gossip : {a_.get(), b_.get()}) {
    gossip->On<int>([=, this](int depth, const Member& from) -> StatusOr<int> {
      if (depth == 0) return 0;
      const StatusOr<int> below = gossip->Request<int>(from.id, depth - 1, patient_);
      return below.ok() ? *below + depth : below;
    });
  }

  EXPECT_THAT(a_->Request<int>(b(), 20, patient_), IsOkAndHolds(210));
}

TEST_F(GossipLoopbackTest, HandlersRunOneAtATimeAlsoWhenMoreWaitThanThereAreThreads) {
  Form();
  constexpr int kCallers = 2 * limits::kWaitingHandlersMax;
  std::atomic<int> running = 0;
  a_->On<int>([](int n) { return n + 1; });
  b_->On<int>([&](int n, const Member& from) {
    EXPECT_EQ(running++, 0);
    std::this_thread::yield();
    --running;
    StatusOr<int> reply = b_->Request<int>(from.id, n, patient_);
    EXPECT_EQ(running, 0);
    return reply;
  });

  std::vector<std::jthread> callers;
  callers.reserve(kCallers);
  for (int n = 0; n < kCallers; ++n) {
    callers.emplace_back(
        [&, n] { EXPECT_THAT(a_->Request<int>(b(), n, patient_), IsOkAndHolds(n + 1)); });
  }
}

TEST_F(GossipLoopbackTest, ABlockedHandlerDoesNotDelayTheProtocol) {
  Form();
  std::promise<void> release;
  b_->On<int>([&](int) { release.get_future().wait(); });
  EXPECT_THAT(a_->Send(b(), 1), IsOk());

  EXPECT_THAT(a_->SetMetadata("load", 1), IsOk());
  EXPECT_THAT(b_->WaitForMembers(1, 30s, Where("load").Exists()), IsOk());

  release.set_value();
  b_.reset();
}

TEST_F(GossipLoopbackTest, ManyMessagesArriveInOrderBeforeTheSenderIsGone) {
  Form({.inbox = true, .timing = {.leave_timeout = 30s}});

  for (int n = 0; n < 20000; ++n) ASSERT_THAT(a_->Send(b(), n), IsOk());
  a_.reset();

  for (int n = 0; n < 20000; ++n) ASSERT_EQ(b_->Receive(0s).value().payload().As<int>().value(), n);
}

TEST_F(GossipLoopbackTest, ARequestEndsWhenItsRecipientHalts) {
  Form();
  b_->On<int>([this](int) { b_->Halt(); });

  EXPECT_THAT(a_->Request(b(), 1, patient_), StatusIs(Code::kAborted));
}

TEST_F(GossipLoopbackTest, ALeaverHandlesWhatHasArrived) {
  Form({.inbox = true, .timing = {.leave_timeout = 30s}});
  std::promise<void> arrived;
  std::promise<Status> left;
  std::atomic<int> handled = 0;
  b_->On<int>([&](int number) {
    ++handled;
    if (number != 0) return;
    arrived.get_future().wait();
    left.set_value(b_->Leave());
  });
  for (int number = 0; number < 100; ++number) EXPECT_THAT(a_->Send(b(), number), IsOk());
  EXPECT_THAT(a_->Send(b(), "last"), IsOk());

  EXPECT_THAT(b_->Receive(), IsOk());
  arrived.set_value();

  EXPECT_THAT(left.get_future().get(), IsOk());
  EXPECT_EQ(handled, 100);
  b_.reset();
}

TEST_F(GossipLoopbackTest, LeaveEndsWaitingHandlersAndHandlesOutliveTheGossip) {
  Form({.inbox = true, .timing = {.leave_timeout = 50ms}});
  std::promise<void> waiting;
  Status waited;
  b_->On<int>([&](int) {
    waiting.set_value();
    waited = b_->WaitForMembers(9);
  });
  Subscription events = b_->Subscribe();
  const Group<> group = b_->MakeGroup({});
  auto map = b_->OpenMap("m").value();
  const Registration ticking = b_->OnTick(1ms, [] {});
  EXPECT_THAT(a_->Send(b(), 1), IsOk());
  const std::jthread caller(
      [&, to = b()] { EXPECT_FALSE(a_->Request(to, "held", patient_).ok()); });
  const Message held = b_->Receive().value();
  waiting.get_future().wait();

  b_->Leave().IgnoreError();
  b_.reset();

  EXPECT_THAT(waited, StatusIs(Code::kCancelled));
  EXPECT_THAT(held.Reply(), IsOk());
  EXPECT_THAT(events.Next(), IsOk());
  EXPECT_THAT(events.Next(), StatusIs(Code::kCancelled));
  EXPECT_THAT(map.Sync(), StatusIs(Code::kUnavailable));
  EXPECT_EQ(group.size(), 0);
}

// Writes 100 MB while it reads as much, and returns the number of bytes that were as expected.
size_t Exchange(remoting::ByteStream& stream) {
  std::string block(1000000, '\0');
  for (size_t i = 0; i < block.size(); ++i) block[i] = static_cast<char>(i * i >> 9);
  const std::jthread writer([&] {
    for (int i = 0; i < 100; ++i) EXPECT_THAT(stream.Write(block), IsOk());
    stream.CloseWrite();
  });
  std::string buffer(1 << 16, '\0');
  for (size_t total = 0;;) {
    const size_t at = total % block.size();
    const size_t bytes =
        stream.ReadSome({buffer.data(), std::min(buffer.size(), block.size() - at)}).value_or(0);
    if (bytes == 0 || block.compare(at, bytes, buffer, 0, bytes) != 0) return total;
    total += bytes;
  }
}

TEST_F(GossipLoopbackTest, AStreamCarries100MbEachWayEncryptedAndCompressed) {
  if (!remoting::NewKey().ok()) GTEST_SKIP() << "built without OpenSSL";
  Form({.transport = {.passphrases = {"correct horse battery staple"}}});
  EXPECT_TRUE(a_->secure());
  auto listener = b_->ListenForStreams("copy").value();
  EXPECT_THAT(a_->OpenStream(b(), "other"), StatusIs(Code::kNotFound));
  auto near = a_->OpenStream(b(), "copy", {.compress = true}).value();
  auto far = listener.Accept().value();

  auto received_far = std::async(std::launch::async, [&] { return Exchange(far); });
  EXPECT_EQ(Exchange(near), 100000000);
  EXPECT_EQ(received_far.get(), 100000000);

  near = a_->OpenStream(b(), "copy").value();
  const std::jthread leaver([this] { b_->Leave().IgnoreError(); });
  char byte = 0;
  EXPECT_THAT(near.ReadSome({&byte, 1}), StatusIs(Code::kAborted));
}

struct Work {};
struct WorkApi : Protocol<int(Work)> {};

TEST_F(GossipLoopbackTest, ARequestInAnActorSuspendsTheHandlerAndNotItsWorker) {
  Form();
  System system({.name = "one-worker", .workers = 1});
  const auto other = SpawnFunction<WorkApi>(system, "other", [](const Work&) { return 7; }).value();
  b_->On<int>([&](int) { return other.Ask(Work{}); });  // it needs the only worker
  const auto asker = SpawnFunction<WorkApi>(system, "asker", [this](const Work&) {
                       return a_->Request<int>(b(), 0, patient_);
                     }).value();
  const auto forker = SpawnFunction<WorkApi>(system, "forker", [this](const Work&) {
                        std::atomic<int> sum = 0;
                        FiberGroup fibers;
                        for (int i = 0; i < 3; ++i) {
                          fibers.Go([&] { sum += a_->Request<int>(b(), 0, patient_).value_or(0); });
                        }
                        return fibers.Wait().ok() ? sum.load() : 0;
                      }).value();

  EXPECT_THAT(asker.Ask(Work{}), IsOkAndHolds(7));
  EXPECT_THAT(forker.Ask(Work{}), IsOkAndHolds(21));
}

TEST_F(GossipLoopbackTest, TheStopOfAnActorCancelsItsWait) {
  Form();
  Subscription events = b_->Subscribe();
  std::promise<void> waiting;
  Status waited;
  {
    System system({.name = "stopping", .workers = 1});
    const auto actor = SpawnFunction<WorkApi>(system, "waiter", [&](const Work&) {
                         waiting.set_value();
                         waited = a_->WaitForMembers(9);
                         a_.reset();  // this wait must not be cancelled
                         return 0;
                       }).value();
    (void)actor.Tell(Work{});
    waiting.get_future().wait();
  }

  EXPECT_THAT(waited, StatusIs(Code::kCancelled));
  // A member acknowledges a leave before its program sees it.
  Event event = events.Next(30s).value();
  while (event.kind != Event::kLeft && event.kind != Event::kFailed)
    event = events.Next(30s).value();
  EXPECT_EQ(event.kind, Event::kLeft);
}

}  // namespace
}  // namespace quern::gossip
