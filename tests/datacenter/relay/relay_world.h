// Datacenters of nodes that consist of a registry and its relay protocol, in virtual time. The test
// supplies the views. Every byte between two nodes, or to and from the global control plane, is counted.

#ifndef QUERN_TESTS_DATACENTER_RELAY_RELAY_WORLD_H_
#define QUERN_TESTS_DATACENTER_RELAY_RELAY_WORLD_H_

#include <cstring>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <absl/synchronization/mutex.h>

#include "home/home_protocol.h"
#include "quern/cluster/embedded_control_plane.h"
#include "quern/cluster/embedded_store.h"
#include "quern/cluster/scoped_control_plane.h"
#include "quern/testing/virtual_time.h"
#include "relay/registry_member.h"

namespace quern::datacenter {

// The cost of each message beside its type or key and its body. The frame and the envelope of wire.proto
// take less than half of it, which leaves room for a TLS record.
inline constexpr uint64_t kEnvelopeBytes = 64;

class CountedPlane : public cluster::ScopedControlPlane {
 public:
  CountedPlane(ControlPlane& plane, uint64_t& bytes) : ScopedControlPlane(plane), bytes_(bytes) {}

  void Get(cluster::Table table, std::string_view key, Duration timeout,
           GetCallback done) override {
    Count(key, "");
    ScopedControlPlane::Get(table, key, timeout, [this, done](StatusOr<cluster::Record> read) {
      Count("", read.ok() ? read->value : "");
      done(std::move(read));
    });
  }
  void Update(cluster::Table table, std::string_view key, std::string value, uint64_t expected,
              Duration timeout, CasCallback done) override {
    Count(key, value);
    Count("", "");
    ScopedControlPlane::Update(table, key, std::move(value), expected, timeout, std::move(done));
  }
  std::unique_ptr<cluster::WatchHandle> Watch(cluster::Table table, std::string_view prefix,
                                              WatchCallback on_event) override {
    return ScopedControlPlane::Watch(table, prefix, [this, on_event](const auto& event) {
      Count(event.record.key, event.record.value);
      on_event(event);
    });
  }

 private:
  void Count(std::string_view key, std::string_view value) {
    bytes_ += kEnvelopeBytes + key.size() + value.size();
  }

  uint64_t& bytes_;
};

class RelayWorld {
 public:
  using Answer = StatusOr<remoting::SystemBody>;

  class Node : public remoting::Network, public HomePort {
   public:
    Node(RelayWorld& world, const std::string& datacenter, size_t number)
        : executor(world.time.NewExecutor()),
          world_(world),
          identity_{.cluster_id = "shop",
                    .datacenter = datacenter,
                    .node_id = datacenter + "-" + std::to_string(number),
                    .advertised_address = "10.200.100.100:" + std::to_string(10000 + number)},
          connection_(world.store.Connect(identity_.node_id, *executor)),
          plane_(*connection_, plane_bytes),
          random_(SeededRandom(number)),
          messages_(datacenter),
          registry_({.cluster_id = "shop"}, plane_, *executor, world.time, *random_, NullLogger()) {
      std::memcpy(identity_.process_id.data(), &number, sizeof(number));
      options_.cluster.datacenter = datacenter;
      options_.cluster.node_id = identity_.node_id;
      options_.region = "region-of-" + datacenter;
      options_.labels = {"gpu=yes", "shift=day"};
    }

    void OnView(const cluster::ViewInfo& view) {
      if (!member_.has_value()) {
        member_.emplace(options_, registry_, *this, messages_, [this] { return load(); });
        member_->AwaitRecord(world_.join_timeout,
                             [this](const Status& status) { started = status; });
      }
      member_->OnView(view);
      if (!world_.with_homes) return;
      if (!homes_.has_value()) {
        homes_.emplace(HomeContext{"shop",
                                   identity_.datacenter,
                                   identity_.process_id,
                                   {},
                                   {},
                                   plane_,
                                   registry_.parts().context.executor,
                                   messages_,
                                   *this,
                                   world_.time,
                                   NullLogger()});
      }
      homes_->OnView(view);
    }

    // Makes this process a client of the datacenters.
    void Connect() {
      identity_.role = remoting::NodeRole::kClient;
      registry_.Start();
      prober_.emplace(registry_.parts().context, *this, "").SetScope(Prober::Scope::kUsed);
    }

    Registry& registry() { return registry_; }
    bool watches() { return registry_.parts().store.watching(); }
    bool serves_its_home() { return homes_->member().Serves(homes_->Published().at(0).term); }
    remoting::PeerAddress address() const {
      return {identity_.advertised_address, identity_.process_id};
    }

    void SendSystem(const remoting::PeerAddress& peer, remoting::SystemBody body) override {
      Node& to = *world_.by_address_.at(peer.address);
      Transmit(to, body, [this, &to, body] { to.Receive(identity_, body, nullptr); });
    }
    void CallSystem(const remoting::PeerAddress& peer, remoting::SystemBody body, Duration timeout,
                    std::function<void(Answer)> done) override {
      const auto pending = std::make_shared<std::function<void(Answer)>>(std::move(done));
      const auto finish = [pending](const Answer& answer) {
        if (*pending) std::exchange(*pending, nullptr)(answer);
      };
      Node& to = *world_.by_address_.at(peer.address);
      if (to.killed) return executor->Post([finish] { finish(absl::UnavailableError("refused")); });
      executor->PostAfter(timeout, [finish] { finish(absl::DeadlineExceededError("silent")); });
      Transmit(to, body, [this, &to, body, finish] {
        to.Receive(identity_, body, [this, &to, finish](const Answer& answer) {
          to.Transmit(*this, answer.value_or(remoting::SystemBody()), [=] { finish(answer); });
        });
      });
    }
    const remoting::NodeIdentity& identity() const override { return identity_; }

    const std::unique_ptr<testing::VirtualExecutor> executor;
    std::function<uint32_t()> load = [] { return 0; };
    std::optional<Status> started;
    bool killed = false;
    uint64_t peer_bytes = 0;
    uint64_t plane_bytes = 0;

   private:
    void Transmit(Node& to, const remoting::SystemBody& body, Executor::Closure arrive) {
      const uint64_t bytes = kEnvelopeBytes + body.type.size() + body.bytes.size();
      peer_bytes += bytes;
      const auto [from_name, to_name] = std::tie(identity_.datacenter, to.identity_.datacenter);
      if (world_.cut.contains({from_name, to_name})) return;
      if (&to != this) to.peer_bytes += bytes;
      to.executor->PostAfter(
          from_name == to_name ? Duration(std::chrono::microseconds(100)) : world_.round_trip / 2,
          std::move(arrive));
    }
    void Receive(const remoting::NodeIdentity& from, const remoting::SystemBody& body,
                 const MessageTable::Reply& reply) {
      if (!messages_.Dispatch(from, body, reply) && reply) {
        reply(absl::PermissionDeniedError("unknown"));
      }
    }

    // HomePort
    void Send(const remoting::PeerAddress& to, remoting::SystemBody body) override {
      SendSystem(to, std::move(body));
    }
    void Call(const remoting::PeerAddress& to, remoting::SystemBody body, Duration timeout,
              CallDone done) override {
      CallSystem(to, std::move(body), timeout, std::move(done));
    }
    void SetServingUntil(uint64_t, Time) override {}
    size_t EndGrains(uint64_t, const Status&) override { return 0; }
    std::vector<DatacenterInfo> Datacenters() const override { return registry_.All(); }

    // The rest of Network is not used.
    TellResult Tell(const remoting::PeerAddress&, remoting::UserMessage) override {
      return TellResult::kUnreachable;
    }
    void Ask(const remoting::PeerAddress&, remoting::UserMessage,
             std::function<void(remoting::UserReply)>) override {}
    void KeepSession(const remoting::PeerAddress&) override {}
    void ClosePeer(const remoting::ProcessId&, remoting::CloseReason) override {}
    void Probe(const remoting::PeerAddress&, Duration,
               std::function<void(remoting::ProbeResult)>) override {}
    void SetViewVersion(uint64_t) override {}
    void SetIncarnation(uint64_t) override {}
    void SetSendingUntil(Time) override {}
    remoting::NetworkStats stats() const override { return {}; }
    void Stop() override {}

    RelayWorld& world_;
    remoting::NodeIdentity identity_;
    NodeOptions options_;
    const std::unique_ptr<cluster::EmbeddedControlPlane> connection_;
    CountedPlane plane_;
    const std::unique_ptr<Random> random_;
    MessageTable messages_;
    Registry registry_;
    std::optional<RegistryMember> member_;
    std::optional<HomeProtocol> homes_;
    std::optional<Prober> prober_;
  };

  struct Cluster {
    Node& operator[](size_t index) { return *members.at(index); }

    std::string name;
    uint64_t store_id = 0;
    uint64_t version = 0;
    std::vector<Node*> members{};
  };

  RelayWorld() {
    // Debian's Abseil checks the order of locks, which one thread does not need.
    absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  }

  // Adds a process that is in no view yet.
  Node& NewNode(const std::string& datacenter) {
    Node& node = *nodes_.emplace_back(std::make_unique<Node>(*this, datacenter, nodes_.size() + 1));
    by_address_[node.address().address] = &node;
    return node;
  }

  Cluster Start(const std::string& name, int nodes) {
    Cluster cluster{.name = name, .store_id = ++last_store_id_};
    for (int i = 0; i < nodes; ++i) cluster.members.push_back(&NewNode(name));
    Publish(cluster);
    return cluster;
  }

  // Gives all members the next view.
  static void Publish(Cluster& cluster) {
    const auto view = std::make_shared<cluster::ViewInfo>();
    view->version = ++cluster.version;
    view->store_id = cluster.store_id;
    for (const Node* node : cluster.members) {
      view->members.push_back({.node_id = node->identity().node_id,
                               .address = node->address(),
                               .active = true,
                               .kinds = {"account", "cart", "customer", "inventory", "invoice",
                                         "order", "payment", "session", "shipment", "warehouse"},
                               .knows_homes = true});
    }
    for (Node* node : cluster.members) {
      node->executor->Post([node, view, is_first = node == cluster.members.front()] {
        view->is_coordinator = is_first;
        node->OnView(*view);
      });
    }
  }

  static void Kill(Node& node) {
    node.killed = true;
    node.executor->Freeze();
  }

  testing::VirtualTime time;
  const std::unique_ptr<testing::VirtualExecutor> store_executor = time.NewExecutor();
  cluster::EmbeddedStore store{
      *store_executor,
      SeededRandom(1),
      {.latency_min = std::chrono::milliseconds(10), .latency_max = std::chrono::milliseconds(30)}};
  Duration round_trip = std::chrono::milliseconds(80);  // between datacenters
  std::set<std::pair<std::string, std::string>> cut;    // from, to
  bool with_homes = false;
  Duration join_timeout = Duration::max();

 private:
  uint64_t last_store_id_ = 0;
  std::map<std::string, Node*> by_address_;
  std::vector<std::unique_ptr<Node>> nodes_;
};

}  // namespace quern::datacenter

#endif  // QUERN_TESTS_DATACENTER_RELAY_RELAY_WORLD_H_
