#include "quern/testing/transport_conformance.h"

#include <gmock/gmock.h>

#include "quern/remoting/memory_network.h"
#include "quern/testing/status_matchers.h"
#include "remoting/transport/http_server.h"
#include "remoting/transport/transport_fixtures.h"

namespace quern::remoting {
namespace {

using testing::CheckTransport;
using testing::IsOk;
using testing::StatusIs;

TEST(TransportConformanceTest, TcpConforms) {
  EXPECT_THAT(CheckSockets({}, {.listen_address = "127.0.0.1:0"}), IsOk());
}

TEST(TransportConformanceTest, TcpOnThreeThreadsConforms) {
  EXPECT_THAT(CheckSockets({.io_threads = 3}, {.listen_address = "127.0.0.1:0"}), IsOk());
}

// A listener removes its file, and a missing file proves nothing.
TEST(TransportConformanceTest, UnixSocketsConform) {
  const TempFolder folder;
  const std::string address = "unix:" + folder.path() + "/socket";

  EXPECT_THAT(CheckSockets({}, {.listen_address = address, .detects_absence = false}), IsOk());
}

TEST(TransportConformanceTest, WebSocketsConform) {
  const TempFolder folder;
  AsioIo::Options options{.websocket = {.token_file = WriteFile(folder, "token", "sesame")}};

  for (const int threads : {1, 3}) {
    options.io_threads = threads;
    EXPECT_THAT(CheckSockets(options, {.listen_address = "ws://127.0.0.1:0/quern"}), IsOk());
  }
}

TEST(TransportConformanceTest, MountedWebSocketsConform) {
  for (const int threads : {1, 3}) {
    const HttpServer server;
    EXPECT_THAT(CheckSockets({.io_threads = threads, .websocket = {.mount = server.mount()}},
                             {.listen_address = server.url(), .detects_absence = false}),
                IsOk());
  }
}

TEST(TransportConformanceTest, TheSimulationConformsWithJitterAndSplitWrites) {
  for (uint64_t seed = 1; seed <= 3; ++seed) {
    testing::VirtualTime time;
    testing::SimNetwork network(time, seed);
    network.SetDefaultLink({.jitter = std::chrono::milliseconds(5)});
    network.SplitWrites(true);
    const auto executor = time.NewExecutor();
    const auto first = network.NewTransport("first", *executor);
    const auto second = network.NewTransport("second", *executor);

    EXPECT_THAT(CheckTransport({.listener = {first.get(), executor.get()},
                                .dialler = {second.get(), executor.get()},
                                .listen_address = "first:0",
                                .time = &time}),
                IsOk())
        << "seed " << seed;
  }
}

enum class Flaw : uint8_t {
  kNone,
  kChangesAByte,
  kLosesSmallWrites,
  kHidesItsQueue,
  kNeverWritable,
  kWritableInsideWrite,
  kClosesOnlyWhenDestroyed,
  kResetsInsteadOfFin,
  kEndsTwice,
  kAnswersTwice,
  kTimesOutInsteadOfRefusing,
  kHasNoPeerAddress,
};

// These three classes override only the functions that the first version of the interfaces had.
class MinimalStream final : public Stream, public StreamEvents {
 public:
  explicit MinimalStream(Flaw flaw) : flaw_(flaw) {}

  void Write(std::string bytes) override {
    if (flaw_ == Flaw::kChangesAByte && bytes.size() == 126) ++bytes[4];
    if (flaw_ == Flaw::kLosesSmallWrites && bytes.size() == 2) return;
    if (flaw_ == Flaw::kWritableInsideWrite) events->OnWritable();
    below->Write(std::move(bytes));
  }
  size_t unsent_bytes() const override {
    return flaw_ == Flaw::kHidesItsQueue ? 0 : below->unsent_bytes();
  }
  void Close() override {
    if (flaw_ != Flaw::kClosesOnlyWhenDestroyed) below->Close();
  }
  std::string peer_address() const override {
    return flaw_ == Flaw::kHasNoPeerAddress ? "" : below->peer_address();
  }

  void OnBytes(std::string_view bytes) override { events->OnBytes(bytes); }
  void OnWritable() override {
    if (flaw_ != Flaw::kNeverWritable) events->OnWritable();
  }
  void OnEnd(StreamEnd end) override {
    if (flaw_ == Flaw::kEndsTwice) events->OnEnd(end);
    events->OnEnd(flaw_ == Flaw::kResetsInsteadOfFin ? StreamEnd::kReset : end);
  }

  std::unique_ptr<Stream> below;
  StreamEvents* events = nullptr;

 private:
  const Flaw flaw_;
};

class MinimalListener final : public Listener {
 public:
  explicit MinimalListener(std::unique_ptr<Listener> below) : below_(std::move(below)) {}
  std::string bound_address() const override { return below_->bound_address(); }

 private:
  const std::unique_ptr<Listener> below_;
};

class MinimalTransport final : public Transport {
 public:
  MinimalTransport(Executor& executor, Flaw flaw)
      : below_(MemoryNetwork().NewTransport(executor)), flaw_(flaw) {}

  StatusOr<std::unique_ptr<Listener>> Listen(const std::string& address,
                                             AcceptCallback on_accept) override {
    auto listener = below_->Listen(address, [this, on_accept](auto below) -> StreamEvents* {
      auto owned = std::make_unique<MinimalStream>(flaw_);
      MinimalStream* const stream = owned.get();
      stream->below = std::move(below);
      StreamEvents* const events = on_accept(std::move(owned));
      if (events == nullptr) return nullptr;
      stream->events = events;
      return stream;
    });
    if (!listener.ok()) return listener.status();
    return std::make_unique<MinimalListener>(*std::move(listener));
  }

  void Connect(const std::string& address, Duration timeout, StreamEvents* events,
               std::function<void(StatusOr<std::unique_ptr<Stream>>)> done) override {
    auto stream =
        std::make_shared<std::unique_ptr<MinimalStream>>(std::make_unique<MinimalStream>(flaw_));
    (*stream)->events = events;
    below_->Connect(address, timeout, stream->get(), [this, stream, done](auto below) {
      const Status late = absl::DeadlineExceededError("no answer");
      if (!below.ok()) {
        return done(flaw_ == Flaw::kTimesOutInsteadOfRefusing ? late : below.status());
      }
      (*stream)->below = *std::move(below);
      done(std::move(*stream));
      if (flaw_ == Flaw::kAnswersTwice) done(late);
    });
  }

 private:
  const std::unique_ptr<Transport> below_;
  const Flaw flaw_;
};

Status CheckMinimal(Flaw flaw) {
  testing::VirtualTime time;
  const auto executor = time.NewExecutor();
  MinimalTransport transport(*executor, flaw);
  return CheckTransport({.listener = {&transport, executor.get()},
                         .dialler = {&transport, executor.get()},
                         .listen_address = "web-1:0",
                         .time = &time});
}

TEST(TransportConformanceTest, ATransportWithOnlyTheFirstFunctionsConforms) {
  EXPECT_THAT(CheckMinimal(Flaw::kNone), IsOk());
}

TEST(TransportConformanceTest, ABrokenTransportFailsWithWhatItDidWrong) {
  const std::pair<Flaw, const char*> cases[] = {
      {Flaw::kChangesAByte, "the first 130 are right"},
      {Flaw::kLosesSmallWrites, "bytes did not come"},
      {Flaw::kHidesItsQueue, "unsent_bytes() is 0"},
      {Flaw::kNeverWritable, "OnWritable() with an empty queue did not come"},
      {Flaw::kWritableInsideWrite, "OnWritable() came inside a call"},
      {Flaw::kClosesOnlyWhenDestroyed, "a closed stream has no events"},
      {Flaw::kResetsInsteadOfFin, "not StreamEnd::kFin"},
      {Flaw::kEndsTwice, "OnEnd() came after OnEnd()"},
      {Flaw::kAnswersTwice, "came twice"},
      {Flaw::kTimesOutInsteadOfRefusing, "without a listener ended with DEADLINE_EXCEEDED"},
      {Flaw::kHasNoPeerAddress, "agree on their addresses"},
  };
  for (const auto& [flaw, failure] : cases) {
    EXPECT_THAT(CheckMinimal(flaw),
                StatusIs(absl::StatusCode::kFailedPrecondition, ::testing::HasSubstr(failure)));
  }
}

TEST(TransportConformanceTest, AMissingTransportIsRefused) {
  EXPECT_THAT(CheckTransport({}), StatusIs(absl::StatusCode::kInvalidArgument));
}

}  // namespace
}  // namespace quern::remoting
