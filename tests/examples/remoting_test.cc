// The examples in the headers of remoting.

#include "quern/remoting/network.h"

#include <gtest/gtest.h>

#include <boost/asio/awaitable.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/asio/use_future.hpp>

#include <chrono>
#include <cstdint>
#include <future>
#include <memory>

#include "quern/cluster/v1/cluster.pb.h"
#include "quern/quern.h"
#include "quern/remoting/asio_bridge.h"
#include "quern/remoting/asio_io.h"
#include "quern/remoting/internal/grain_wire.h"
#include "quern/remoting/limits.h"
#include "quern/runtime/function_actor.h"
#include "quern/testing/fake_clock.h"
#include "quern/testing/sim_transport.h"

namespace remoting_examples {

using namespace std::chrono_literals;
using namespace quern::remoting;
using quern::Clock;
using quern::Executor;
using quern::Random;
using quern::SystemClock;
using quern::SystemRandom;
namespace asio = boost::asio;
namespace remoting = quern::remoting;

// ---- asio_bridge.h

struct Get {};
struct CounterApi : quern::Protocol<int(Get)> {};

void Show(const quern::StatusOr<int>& answer) { EXPECT_EQ(answer.value(), 7); }

asio::awaitable<void> AskInThreeWays(asio::io_context& io, quern::Ref<CounterApi> counter,
                                     std::future<quern::StatusOr<int>>& future, int& answer) {
  quern::StatusOr<int> total =
      co_await quern::AsyncAsk(io.get_executor(), counter, Get{}, 200ms, asio::use_awaitable);
  std::future<quern::StatusOr<int>> later =
      quern::AsyncAsk(io.get_executor(), counter, Get{}, 200ms, asio::use_future);
  quern::AsyncAsk(io.get_executor(), counter, Get{}, 200ms,
                  [](quern::StatusOr<int> reply) { Show(reply); });
  answer = total.value();
  future = std::move(later);
}

TEST(AsioBridgeExample, AsksInThreeWays) {
  asio::io_context io;
  quern::testing::FakeClock clock;  // no ask is late
  quern::System system({.name = "asio", .clock = &clock});
  auto counter = quern::SpawnFunction<CounterApi>(system, "counter", [](const Get&) { return 7; });
  std::future<quern::StatusOr<int>> future;
  int answer = 0;

  asio::co_spawn(io, AskInThreeWays(io, counter.value(), future, answer), asio::detached);
  io.run();

  EXPECT_EQ(answer, 7);
  EXPECT_EQ(future.get().value(), 7);
}

// ---- asio_io.h and network.h

void Serve(const Network::Options& options, NetworkHandler& h) {
  std::unique_ptr<Network> network;
  auto io = AsioIo::Start({.name = "node-1-io"}).value();
  io->Run([&] {
    network =
        Network::Start(options, io->transport(), *io, SystemClock(), SystemRandom(), &h).value();
  });
  io->Run([&] { network.reset(); });
  io->Stop();
}

void Print(const UserReply&) {}

void Send(const Network::Options& options, Transport& transport, Executor& executor, Clock& clock,
          Random& random, NetworkHandler& handler, const PeerAddress& peer,
          const UserMessage& message) {
  auto network = Network::Start(options, transport, executor, clock, random, &handler).value();
  network->Tell(peer, message);
  network->Ask(peer, message, [](UserReply reply) { Print(reply); });
}

// ---- security.h

TEST(SecurityExample, AKeyFileIsEnough) {
  quern::remoting::SecurityOptions security{.key_file = "shop.keys"};
  quern::Status valid = security.Validate();
  EXPECT_TRUE(valid.ok()) << valid;
}

// ---- limits.h and internal/grain_wire.h

struct FrameHeader {
  uint32_t bytes = 0;
};

CloseReason Check(const FrameHeader& header) {
  if (header.bytes > limits::kFrameBytesMax) return CloseReason::kFrameTooLarge;
  return CloseReason::kNone;
}

TEST(LimitsExample, RefusesAFrameThatIsTooLarge) {
  EXPECT_EQ(Check({limits::kFrameBytesMax}), CloseReason::kNone);
  EXPECT_EQ(Check({limits::kFrameBytesMax + 1}), CloseReason::kFrameTooLarge);
}

TEST(GrainWireExample, ReadsWhatItHasWritten) {
  quern::cluster::v1::ActivateRequest request;
  const quern::Epoch epoch{.counter = 5};
  request.mutable_grain()->set_kind("cart");
  request.mutable_grain()->set_key("alice");
  remoting::ToWire(epoch, request.mutable_epoch());
  quern::StatusOr<quern::GrainId> id = remoting::FromWire(request.grain());
  EXPECT_EQ(remoting::FromWire(request.epoch()), epoch);
  EXPECT_EQ(id.value(), quern::GrainId("cart", "alice"));
}

TEST(WireOptionsExampleTest, IsValid) {
  quern::remoting::WireOptions wire{.compression = "zstd", .message_bytes_max = 32 << 20};
  quern::Status valid = wire.Validate();
  EXPECT_TRUE(valid.ok()) << valid;
}

// ---- sim_transport.h

void Simulate(const Network::Options& options, Random& random, NetworkHandler& handler) {
  using quern::testing::SimNetwork;
  using quern::testing::VirtualTime;
  VirtualTime time;
  SimNetwork net(time, /*seed=*/42);
  auto executor = time.NewExecutor();
  auto transport = net.NewTransport("node-1", *executor);
  auto network = Network::Start(options, *transport, *executor, time, random, &handler);
  net.Cut("node-1", "node-2");  // silence, as after a pulled cable
  net.Kill("node-2");           // SIGKILL: peers see RST or FIN, its address refuses
}

}  // namespace remoting_examples
