// The examples in the headers of clusters: control planes, membership and the grain directory.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "quern/cluster/actor_address.h"
#include "quern/cluster/callback_gate.h"
#include "quern/cluster/control_plane.h"
#include "quern/cluster/control_plane_state_store.h"
#include "quern/cluster/delete_in_process.h"
#include "quern/cluster/embedded_control_plane.h"
#include "quern/cluster/embedded_store.h"
#include "quern/cluster/grain_caller.h"
#include "quern/cluster/grain_directory.h"
#include "quern/cluster/keys.h"
#include "quern/cluster/lease_times.h"
#include "quern/cluster/locate_request.h"
#include "quern/cluster/location_cache.h"
#include "quern/cluster/membership.h"
#include "quern/cluster/node.h"
#include "quern/cluster/option_text.h"
#include "quern/cluster/option_timeout.h"
#include "quern/cluster/process_id.h"
#include "quern/cluster/protocol_message.h"
#include "quern/cluster/run_and_wait.h"
#include "quern/cluster/scoped_control_plane.h"
#include "quern/cluster/store_incarnation.h"
#include "quern/cluster/store_recovery.h"
#include "quern/cluster/unknown_write.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/cluster/view.h"
#include "quern/cluster/wake_event.h"
#include "quern/remoting/asio_io.h"
#include "quern/runtime/system.h"
#include "quern/testing/virtual_time.h"

namespace quern::cluster::examples {

using namespace std::chrono_literals;
using remoting::AsioIo;
using remoting::SystemBody;
using testing::VirtualTime;

// ---- Values: actor_address.h, keys.h, lease_times.h, location_cache.h, process_id.h, view.h

TEST(ActorAddressExample, IsParsedFromItsText) {
  const remoting::PeerAddress peer{"127.0.0.1:4000", {7}};
  ActorAddress address{peer, "flights.reader@/reader"};
  StatusOr<ActorAddress> same = ActorAddress::Parse(address.ToString());
  EXPECT_EQ(same.value().peer, peer);
  EXPECT_EQ(same.value().path, address.path);
}

TEST(KeysExample, NameTheClusterAndTheStore) {
  const StoreIdentity incarnation{.id = 0x9f2c4a6b8d0e1f23, .number = 1};
  KeySpace keys("flights", incarnation.id);
  auto lease = keys.Key("lease", "node-1");  // flights.9f2c4a6b8d0e1f23.lease.node-1
  auto state = StateKey("flights", GrainId("airport", "ORD"));  // flights.state.airport.ORD
  EXPECT_EQ(lease, "flights.9f2c4a6b8d0e1f23.lease.node-1");
  EXPECT_EQ(state, "flights.state.airport.ORD");
}

TEST(LeaseTimesExample, AreDividedTogether) {
  NodeOptions options;
  options.lease = LeaseTimes().DividedBy(10);
  EXPECT_EQ(options.lease.length, 2s);
}

TEST(LocationCacheExample, ForgetsWhereAGrainWas) {
  const GrainId id("cart", "alice");
  const Location location{.peer = {"127.0.0.1:4000", {7}}, .epoch = {.counter = 5}};
  auto Send = [&](const remoting::PeerAddress& peer, const Epoch& epoch) {
    EXPECT_EQ(peer, location.peer);
    EXPECT_EQ(epoch, location.epoch);
  };
  LocationCache locations(1'000'000);
  locations.Put(id, location);
  if (auto found = locations.Find(id)) Send(found->peer, /*target_epoch=*/found->epoch);
  locations.Erase(id, location.epoch);  // the grain was not there
  EXPECT_FALSE(locations.Find(id).has_value());
}

TEST(ProcessIdExample, IsStoredAsBytes) {
  const remoting::ProcessId self{1, 2, 3};
  v1::Member record;
  v1::Member* member = &record;
  member->set_process_id(ToBytes(self));
  StatusOr<remoting::ProcessId> process = ParseProcessId(member->process_id());
  EXPECT_EQ(process.value(), self);
}

TEST(ViewExample, KnowsItsCoordinator) {
  std::string logged;
  auto Log = [&](const std::string& text) { logged = text; };
  Member member;
  member.node_id = "node-1";
  member.state = MemberState::kActive;
  const ViewPtr view = std::make_shared<const View>(View{.members = {member}});
  if (const Member* coordinator = view->Coordinator()) Log(coordinator->node_id);
  EXPECT_EQ(logged, "node-1");
}

// ---- Options: option_text.h, option_timeout.h

TEST(OptionTextExample, RefusesANameThatIsNotUtf8) {
  NodeOptions options;
  options.node_id = "caf\xe9";
  Status valid = CheckName("node: NodeOptions::node_id", options.node_id);
  // node: NodeOptions::node_id is "caf\xe9": ..
  EXPECT_THAT(std::string(valid.message()),
              ::testing::StartsWith(R"(node: NodeOptions::node_id is "caf\xe9": )"));
}

TEST(OptionTimeoutExample, RefusesANegativeTimeout) {
  NodeOptions options;
  options.join_timeout = -1s;
  Status valid = CheckTimeout("node: NodeOptions::join_timeout", options.join_timeout);
  EXPECT_FALSE(valid.ok());
}

// ---- Threads: callback_gate.h, delete_in_process.h, run_and_wait.h, wake_event.h

TEST(CallbackGateExample, LetsNoCallbackThroughOnceItIsClosed) {
  int events = 0;
  const WatchEvent event;
  auto on_event = [&](const WatchEvent&) { ++events; };
  CallbackGate gate;
  gate.Run([&] { on_event(event); });  // the provider's thread, one at a time
  gate.Close();                        // the handle's destructor, also from inside a callback
  gate.Run([&] { on_event(event); });
  EXPECT_EQ(events, 1);
}

class NodeImpl {
 public:
  static void operator delete(NodeImpl* node, std::destroying_delete_t) {
    DeleteInProcess(node, node->process_);
  }

 private:
  const pid_t process_ = getpid();
};

void Delete(NodeImpl* node) { delete node; }

TEST(RunAndWaitExample, SaysWhetherTheWorkHasEnded) {
  const auto io = AsioIo::Start({.name = "test"}).value();
  Executor& executor = *io;
  auto Join = [](const std::function<void()>& done) { done(); };
  const bool in_time = RunAndWait(executor, 5s, [&](std::function<void()> done) { Join(done); });
  EXPECT_TRUE(in_time);
  io->Stop();
}

TEST(WakeEventExample, ReturnsAtOnceAfterASignal) {
  const std::optional<Duration> left;
  WakeEvent wake;
  wake.Signal();    // any thread
  wake.Wait(left);  // the waiting thread; returns at once if signalled since the last Wait()
}

// ---- Control planes

TEST(EmbeddedControlPlaneExample, AppliesAWrite) {
  VirtualTime time;
  const auto executor = time.NewExecutor();
  const std::string bytes = "view";
  uint64_t revision = 0;
  EmbeddedControlPlane plane(*executor);
  plane.Create(Table::kControl, "c.1.view.main", bytes, 1s, [&](CasResult created) {
    if (created.outcome == CasOutcome::kApplied) revision = created.revision;
  });
  time.RunFor(1s);
  EXPECT_NE(revision, 0u);
}

TEST(ControlPlaneExample, KeepsTheRevisionOfItsLastWrite) {
  VirtualTime time;
  const auto executor = time.NewExecutor();
  EmbeddedControlPlane plane(*executor);
  const std::string bytes = "view";
  uint64_t revision = 1;
  bool unknown = false;
  plane.Update(Table::kControl, "flights.9f2c.view.main", bytes, revision, 1s, [&](CasResult r) {
    if (r.outcome == CasOutcome::kApplied) revision = r.revision;
    if (r.outcome == CasOutcome::kUnknown) unknown = true;  // read it again: unknown_write.h
  });
  time.RunFor(1s);
  EXPECT_EQ(revision, 1u) << "there is no such record";
  EXPECT_FALSE(unknown);
}

TEST(EmbeddedStoreExample, MisbehavesAsItIsTold) {
  VirtualTime time;
  const auto server_executor = time.NewExecutor();
  const auto node_executor = time.NewExecutor();
  EmbeddedStore store(*server_executor, SeededRandom(7), {.latency_max = 5ms});
  auto plane = store.Connect("node-1", *node_executor);
  store.NextMutations("node-1", EmbeddedFate::kAppliedUnanswered);  // the next one: kUnknown
  store.Stall("node-2", true);   // its requests wait, and are applied late
  store.Deafen("node-3", true);  // its watches miss events without noticing
  CasOutcome outcome = CasOutcome::kApplied;
  plane->Create(Table::kControl, "a", "b", 1s, [&](const CasResult& r) { outcome = r.outcome; });
  time.RunFor(2s);
  EXPECT_EQ(outcome, CasOutcome::kUnknown);
}

TEST(StoreIncarnationExample, NamesTheStore) {
  VirtualTime time;
  const auto node = time.NewExecutor();
  Executor& io = *node;
  EmbeddedControlPlane plane(io);
  std::optional<KeySpace> keys;
  OpenStoreIncarnation(plane, io, {.cluster = "flights"}, [&](StatusOr<StoreIdentity> store) {
    if (store.ok()) keys.emplace("flights", store->id);
  });
  time.RunFor(1s);
  EXPECT_TRUE(keys.has_value());
}

TEST(StoreRecoveryExample, EndsAtOnceIfNothingWasLost) {
  VirtualTime time;
  const auto node = time.NewExecutor();
  Executor& executor = *node;
  EmbeddedControlPlane plane(executor);
  const FormerStore former_store;
  bool joins = false;
  StoreRecovery recovery(plane, executor, {.cluster = "shop", .former = former_store});
  recovery.Start([&](StoreIdentity) { joins = true; });  // at once if nothing was lost
  time.RunFor(1s);
  EXPECT_TRUE(joins);
}

void Open(ControlPlane& plane, Executor& io, const std::string& process_id_hex) {
  ControlPlaneStateStore store(plane, io, {.cluster = "flights", .writer = process_id_hex});
  System system({.name = "flights", .state_store = &store});
}

std::string Resolve(uint64_t revision, const v1::View& view, const SeenRecord& seen,
                    const v1::View& stored) {
  UnknownWrite mine{.expected = revision, .version = view.version(), .nonce = view.id()};
  switch (ResolveWrite(mine, {seen.revision, stored.id()}, stored.recent_writes())) {
    case ResolvedWrite::kApplied:      // applied; the record is at seen.revision
    case ResolvedWrite::kOverwritten:  // applied, and others have written since
    case ResolvedWrite::kNotApplied:   // not applied, and never will be: the record has moved on
    case ResolvedWrite::kOpen:         // undecided: repeat it at `expected`, with the same nonce
    case ResolvedWrite::kStale:        // the read is older than `expected`: read again
    case ResolvedWrite::kForgotten:    // unknown: more writes have followed than are remembered
      break;
  }
  return {};
}

// ---- Parts of a node

class Node {
  std::unique_ptr<AsioIo> io_;  // the callbacks post to it
  ScopedControlPlane records_;  // destroyed before it
  Membership membership_;       // uses records_
};

void Report(const Status&) {}

void Join(const MembershipOptions& options, ControlPlane& records, ControlPlane& leases,
          Executor& executor, Clock& clock, Random& random, Logger& logger, MembershipPort& port,
          MembershipObserver& observer) {
  Membership membership(options, records, leases, executor, clock, random, logger, &port,
                        &observer);
  membership.Join(30s, [](Status joined) { Report(joined); });  // OK: active, with a valid lease
  // observer: OnServingUntil(t) after each renewal, OnView(view, continuous) with each view
  membership.Leave([](Status left) { Report(left); });  // state "leaving"; when drained: Close()
}

void Send(const StatusOr<Location>&) {}

void Locate(const DirectoryOptions& options, Executor& executor, Clock& clock, Random& random,
            Logger& logger, DirectoryPort& port, const ViewPtr& view, bool continuous,
            const remoting::NodeIdentity& from, const SystemBody& body,
            const GrainDirectory::Reply& reply, const GrainId& id, Time deadline) {
  GrainDirectory directory(options, executor, clock, random, logger, &port);
  directory.OnView(view, continuous);      // from MembershipObserver
  directory.OnMessage(from, body, reply);  // from NetworkHandler
  directory.Locate(id, Epoch{}, deadline, [](StatusOr<Location> where) { Send(where); });
}

void Route(const GrainCaller::Options& options, Locator& locator, remoting::Network& network,
           NetworkPort& port, Executor& executor, Clock& clock, RemoteMessage message) {
  GrainCaller caller(options, locator, network, &port, executor, clock);
  TellResult sent = caller.Route(GrainId("cart", "alice"), std::move(message));
  EXPECT_EQ(sent, TellResult::kAccepted);
}

void Call(remoting::Network& network, const remoting::PeerAddress& peer,
          const v1::LocateRequest& request, Duration timeout) {
  network.CallSystem(peer, Pack(request), timeout, [](const StatusOr<SystemBody>& body) {
    StatusOr<v1::LocateReply> reply = Unpack<v1::LocateReply>(body);
  });
}

void LocateFromOutside(remoting::Network& network, const remoting::PeerAddress& node,
                       const GrainId& id, const Epoch& stale, Duration timeout) {
  network.CallSystem(node, LocateRequestFor(id, stale), timeout, [id](const auto& answer) {
    const StatusOr<Location> location = LocatedAt(id, answer);
  });
}

}  // namespace quern::cluster::examples
