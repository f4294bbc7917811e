#include "quern/gossip/internal/hosted_gossip.h"

#include <utility>

#include "discovery/dns_resolver.h"
#include "node/lifecycle.h"
#include "quern/gossip/gossip.h"
#include "quern/runtime/check.h"

namespace quern::gossip {
namespace {

// A Gossip, with the things that it uses after its node is gone.
struct SharedGossip {
  std::shared_ptr<remoting::Streams> streams;
  std::unique_ptr<Gossip> gossip;
};

class HostedGossipImpl final : public HostedGossip, private Host {
 public:
  explicit HostedGossipImpl(Parts parts) : parts_(std::move(parts)) {}
  ~HostedGossipImpl() override;

  Status Start(GossipOptions options);

  std::shared_ptr<Gossip> gossip() const override { return gossip_; }

  void Join(const std::string& address, std::function<void(Status)> done) override {
    Change([&](Membership& members) {
      members.Join(address, /*reconnect=*/false, [&members, done](const Status& joined) {
        members.Settle();
        done(joined);
      });
    });
  }
  void Ban(const MemberId& id, MemberState end) override {
    Change([&](Membership& members) { members.Ban(id, end); });
  }
  void Leave(const Status& why) override { lifecycle_->StopSoon(/*announce=*/true, why); }
  void Halt(const Status& why) override { lifecycle_->StopSoon(/*announce=*/false, why); }
  bool stopped() const override { return !attached_; }

 private:
  void OnStart(std::shared_ptr<Lifecycle> lifecycle) override { lifecycle_ = std::move(lifecycle); }
  void OnMemberChange(MemberChange change, const Member& member) override {
    parts_.on_change(change, member);
  }
  void OnStop() override {
    if (std::exchange(attached_, false)) parts_.streams->Detach();
  }

  StatusOr<GossipParts> Open(const GossipOptions& options);

  void Change(absl::FunctionRef<void(Membership&)> change) {
    Engine* const engine = lifecycle_->engine();
    if (engine == nullptr) return;
    const auto apply = [&](Membership& members) {
      change(members);
      return absl::OkStatus();
    };
    engine->Change(apply).IgnoreError();
  }

  const Parts parts_;
  std::shared_ptr<Gossip> gossip_;
  // Executor only.
  std::unique_ptr<Resolver> resolver_;
  std::unique_ptr<NetworkCarrier> carrier_;
  std::shared_ptr<Lifecycle> lifecycle_;
  bool attached_ = false;
};

StatusOr<GossipParts> HostedGossipImpl::Open(const GossipOptions& options) {
  remoting::AsioIo& io = parts_.io;
  resolver_ = NewDnsResolver({}, io);
  NetworkCarrier::Parts parts{io,         *parts_.clock, *parts_.random, *options.logger,
                              *resolver_, io.datagrams()};
  auto carrier = NetworkCarrier::Attach(options.transport, parts_.network, parts);
  if (!carrier.ok()) {
    const std::string why(carrier.status().message());
    parts.datagrams = nullptr;
    carrier = NetworkCarrier::Attach(options.transport, parts_.network, parts);
    if (!carrier.ok()) return carrier.status();
    options.logger->Log(LogLevel::kWarn, "gossip cannot use UDP, and uses connections instead",
                        {{"why", why}});
  }
  carrier_ = *std::move(carrier);
  parts_.streams->Attach({carrier_->links(), parts_.network.identity(), io, io.transport()});
  attached_ = true;
  return GossipParts{.executor = io,
                     .carrier = *carrier_,
                     .resolver = *resolver_,
                     .clock = *parts_.clock,
                     .random = *parts_.random,
                     .streams = parts_.streams.get(),
                     .bound_address = carrier_->bound_address(),
                     .secure = options.transport.security.on(),
                     .transport_stats = [this] { return carrier_->stats(); },
                     .simulated_wait = parts_.simulated_wait,
                     .host = this};
}

Status HostedGossipImpl::Start(GossipOptions options) {
  std::optional<StatusOr<GossipParts>> parts;
  parts_.io.Run([&] { parts.emplace(Open(options)); });
  if (!parts->ok()) return parts->status();
  auto started = Gossip::StartOn(**parts, std::move(options));
  if (!started.ok()) return started.status();
  const auto shared = std::make_shared<SharedGossip>(
      SharedGossip{.streams = parts_.streams, .gossip = *std::move(started)});
  gossip_ = std::shared_ptr<Gossip>(shared, shared->gossip.get());
  return absl::OkStatus();
}

HostedGossipImpl::~HostedGossipImpl() {
  if (gossip_ != nullptr) {
    parts_.io.Run([this] { Halt(absl::UnavailableError("the node of this member has stopped")); });
    gossip_->Halt();
    const SharedParts& shared = lifecycle_->shared();
    QUERN_CHECK(shared.bridge->handlers().finished());  // else one of them destroys its node
    shared.bridge->Close();
    shared.dispatcher->RemoveHandlers();  // they may own the Gossip
  }
  parts_.io.Run([this] {
    OnStop();
    carrier_.reset();
    resolver_.reset();
  });
}

}  // namespace

StatusOr<std::unique_ptr<HostedGossip>> HostedGossip::Start(Parts parts, GossipOptions options) {
  auto hosted = std::make_unique<HostedGossipImpl>(std::move(parts));
  if (Status started = hosted->Start(std::move(options)); !started.ok()) return started;
  return hosted;
}

}  // namespace quern::gossip
