// A state store, a transport and a discovery of the program's own. Each overrides only what it has to.

#include <gtest/gtest.h>
#include <quern/gossip/gossip.h>
#include <quern/remoting/asio_io.h>
#include <quern/remoting/memory_network.h>
#include <quern/runtime/state_transfer.h>
#include <quern/testing/step_system.h>
#include <quern/testing/transport_conformance.h>

#include <atomic>

#include "../shop/kinds.h"

namespace compat_own_parts {
namespace {

using namespace std::chrono_literals;
namespace remoting = quern::remoting;
using quern::Duration, quern::GrainId, quern::StateClaim, quern::StatusOr;
template <typename T>
using Done = std::function<void(StatusOr<T>)>;

// A store for one thread.
class MapStore : public quern::StateStore, public quern::StateCatalog {
 public:
  void Claim(const GrainId& id, const quern::Epoch& epoch, Duration,
             Done<quern::ClaimedState> done) override {
    quern::ClaimedState& row = rows_[id];
    if (epoch < row.claim.epoch) return done(Refuse());
    row.claim = {id, epoch, row.claim.revision + 1};
    done(row);
  }
  void Save(const StateClaim& claim, quern::StateSnapshot snapshot, Duration,
            Done<StateClaim> done) override {
    done(Write({claim, true, std::move(snapshot)}));
  }
  void Clear(const StateClaim& claim, Duration, Done<StateClaim> done) override {
    done(Write({claim, false, {}}));
  }
  uint64_t refused_writes() const override { return refused_; }

  quern::StateStore& store() override { return *this; }
  void Find(const GrainId& id, Duration, Done<quern::StoredState> done) override {
    const quern::ClaimedState& row = rows_[id];
    done(quern::StoredState{id, row.claim.epoch, row.exists, row.snapshot});
  }
  quern::Status ForEach(std::string_view kind, Duration, const Visitor& visit) override {
    for (const auto& [id, row] : rows_) {
      if (!row.exists || (!kind.empty() && id.kind != kind)) continue;
      if (auto seen = visit({id, row.claim.epoch, true, row.snapshot}); !seen.ok()) return seen;
    }
    return absl::OkStatus();
  }

 private:
  StatusOr<StateClaim> Write(quern::ClaimedState next) {
    quern::ClaimedState& row = rows_[next.claim.id];
    if (row.claim.revision != next.claim.revision) return Refuse();
    row = std::move(next);
    ++row.claim.revision;
    return row.claim;
  }
  quern::Status Refuse() {
    ++refused_;
    return absl::AbortedError("the record has another owner");
  }

  std::map<GrainId, quern::ClaimedState> rows_;
  uint64_t refused_ = 0;
};

TEST(CompatOwnPartsTest, AStoreKeepsAndCopiesStates) {
  const auto add = [](quern::StateStore& store) {
    quern::testing::StepSystem system({.system = {.state_store = &store}});
    EXPECT_TRUE(system.Host<shop::Cart>({}, shop::Events()).ok());
    return system.Grain<shop::CartApi>("alice").Ask(shop::Add{"tea", 3}).value();
  };
  MapStore first, second;

  EXPECT_EQ(add(first), 3);
  EXPECT_EQ(quern::CopyStates(first, second, {.kind = "cart"}).value().written, 1u);
  EXPECT_EQ(add(second), 6);
  EXPECT_TRUE(quern::DeleteState(first, {"cart", "alice"}).ok());
  EXPECT_TRUE(quern::ListStates(first).value().empty());
}

using StreamPtr = std::unique_ptr<remoting::Stream>;
using Meter = std::atomic<size_t>;

struct MeteredStream : remoting::Stream {
  MeteredStream(StreamPtr stream, Meter& bytes) : inner(std::move(stream)), meter(bytes) {}
  void Write(std::string bytes) override {
    meter += bytes.size();
    inner->Write(std::move(bytes));
  }
  size_t unsent_bytes() const override { return inner->unsent_bytes(); }
  void Close() override { inner->Close(); }
  std::string peer_address() const override { return inner->peer_address(); }

  StreamPtr inner;
  Meter& meter;
};

struct MeteredListener : remoting::Listener {
  explicit MeteredListener(std::unique_ptr<Listener> listener) : inner(std::move(listener)) {}
  std::string bound_address() const override { return inner->bound_address(); }

  std::unique_ptr<Listener> inner;
};

// A transport that counts the bytes that it writes to another one.
struct MeteredTransport : remoting::Transport {
  MeteredTransport(Transport& transport, Meter& bytes) : inner(transport), meter(bytes) {}
  StatusOr<std::unique_ptr<remoting::Listener>> Listen(const std::string& address,
                                                       AcceptCallback on_accept) override {
    auto listener = inner.Listen(address, [&bytes = meter, on_accept](StreamPtr stream) {
      return on_accept(std::make_unique<MeteredStream>(std::move(stream), bytes));
    });
    if (!listener.ok()) return listener.status();
    return std::make_unique<MeteredListener>(*std::move(listener));
  }
  void Connect(const std::string& address, Duration timeout, remoting::StreamEvents* events,
               Done<StreamPtr> done) override {
    inner.Connect(address, timeout, events, [&bytes = meter, done](StatusOr<StreamPtr> stream) {
      if (!stream.ok()) return done(stream.status());
      done(std::make_unique<MeteredStream>(*std::move(stream), bytes));
    });
  }

  Transport& inner;
  Meter& meter;
};

TEST(CompatOwnPartsTest, ATransportConforms) {
  Meter meter = 0;
  const auto io = remoting::AsioIo::Start({}).value();
  remoting::MemoryNetwork network;
  const auto memory = network.NewTransport(*io);
  MeteredTransport transport(*memory, meter);

  EXPECT_EQ(quern::testing::CheckTransport({.listener = {&transport, io.get()},
                                            .dialler = {&transport, io.get()},
                                            .listen_address = "web-1:0"}),
            absl::OkStatus());
  io->Stop();
}

struct OneSeed : quern::gossip::Discovery {
  explicit OneSeed(std::string seed) : address(std::move(seed)) {}
  std::string name() const override { return "one seed"; }
  void Find(Found found) override { found(std::vector{address}); }

  std::string address;
};

TEST(CompatOwnPartsTest, GossipUsesATransportAndADiscovery) {
  Meter meter = 0;
  const quern::gossip::TransportOptions transport{
      .make_transport = [&](quern::Executor&, remoting::Transport& sockets) {
        return std::make_unique<MeteredTransport>(sockets, meter);
      }};

  const auto seed = quern::gossip::Gossip::Start({.transport = transport}).value();
  const auto other = quern::gossip::Gossip::Start(
                         {.transport = transport,
                          .discovery = {.providers = {std::make_shared<OneSeed>(seed->address())}}})
                         .value();

  EXPECT_TRUE(other->WaitForMembers(2, 60s).ok());
  EXPECT_GT(meter.load(), 0u);
}

}  // namespace
}  // namespace compat_own_parts
