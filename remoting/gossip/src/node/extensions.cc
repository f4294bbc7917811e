#include "node/extensions.h"

#include <algorithm>
#include <string>
#include <vector>

#include "quern/support/lifetime.h"

namespace quern::gossip {
namespace {

// A broadcast of an extension begins with this byte and its id. No protobuf message begins with it.
constexpr char kBroadcastMark = 0;
constexpr size_t kBroadcastHeadBytes = 2;

}  // namespace

class Extensions::Port final : public ExtensionPort,
                               public Executor,
                               public Receiver,
                               public Membership::Observer {
 public:
  Port(const Parts& parts, ExtensionId id, std::shared_ptr<Extension> extension)
      : parts_(parts),
        id_(id),
        extension_(std::move(extension)),
        random_(parts.member.random.Fork(MetadataPrefixOf(id))) {}

  Extension& extension() { return *extension_; }

  void Start() {
    parts_.membership.Settle();
    parts_.membership.AddObserver(this);
    parts_.member.carrier.SetReceiver(channel(), this);
    extension_->OnStart(*this);
  }

  void Stop(const Status& why) {
    parts_.membership.RemoveObserver(this);
    parts_.member.carrier.SetReceiver(channel(), nullptr);
    extension_->OnStop(why);
  }

  void EraseAllMetadata() {
    const Metadata metadata = self().metadata;
    for (const Metadata::Entry& entry : metadata.entries()) {
      if (entry.key.starts_with(MetadataPrefixOf(id_))) parts_.membership.EraseMetadata(entry.key);
    }
    FlushMetadata();
  }

  // ---- Executor

  void Post(Closure closure) override {
    parts_.member.executor.Post(lifetime_.Guard(std::move(closure)));
  }
  TimerId PostAfter(Duration delay, Closure closure) override {
    return parts_.member.executor.PostAfter(delay, lifetime_.Guard(std::move(closure)));
  }
  bool Cancel(TimerId id) override { return parts_.member.executor.Cancel(id); }
  bool IsCallerSerialized() const override { return parts_.member.executor.IsCallerSerialized(); }

  // ---- ExtensionPort

  Executor& executor() override { return *this; }
  const Clock& clock() const override { return parts_.member.clock; }
  Random& random() override { return *random_; }
  const Member& self() const override { return parts_.membership.self(); }
  const Member* Find(const MemberId& id) const override { return parts_.membership.Find(id); }
  std::vector<const Member*> LivePeers() const override { return parts_.membership.LivePeers(); }
  size_t packet_bytes_max() const override {
    return std::min(parts_.member.carrier.packet_bytes_max(),
                    parts_.broadcaster.payload_bytes_max() - kBroadcastHeadBytes);
  }

  Status Send(const MemberId& to, std::string_view bytes) override {
    const StatusOr<Peer> peer = LivePeer(to);
    return peer.ok() ? parts_.member.carrier.SendReliable(*peer, channel(), bytes) : peer.status();
  }

  void Call(const MemberId& to, std::string_view bytes, Duration timeout, OnReply done) override {
    const StatusOr<Peer> peer = LivePeer(to);
    if (!peer.ok()) return Post([done = std::move(done), why = peer.status()] { done(why); });
    parts_.member.carrier.Call(*peer, channel(), bytes, timeout, lifetime_.Guard(std::move(done)));
  }

  Status Broadcast(std::string_view bytes) override {
    std::string marked = {kBroadcastMark, static_cast<char>(id_)};
    return parts_.broadcaster.Broadcast(marked.append(bytes));
  }

  Status SetMetadata(std::string_view key, MetadataValue value) override {
    return parts_.membership.SetMetadata(KeyOf(key), std::move(value));
  }
  void EraseMetadata(std::string_view key) override { parts_.membership.EraseMetadata(KeyOf(key)); }
  void FlushMetadata() override { parts_.membership.FlushMetadata(); }

  void Report(std::string_view kind, std::string_view advice, std::string_view detail) override {
    parts_.bridge.Report(kind, advice, detail);
  }

  // ---- Receiver and Observer

  void OnPacket(const Packet& packet) override {
    extension_->OnPacket(IdOf(packet.from), packet.bytes);
  }
  void OnCall(const Packet& packet, Respond respond) override {
    extension_->OnCall(IdOf(packet.from), packet.bytes, std::move(respond));
  }
  void OnPeerReset(const Peer& peer) override {
    if (!IdOf(peer).empty()) extension_->OnPeerReset(IdOf(peer));
  }
  void OnMemberChange(MemberChange change, const Member& member) override {
    extension_->OnMemberChange(change, member);
  }

 private:
  Channel channel() const { return static_cast<Channel>(id_); }
  std::string KeyOf(std::string_view key) const {
    return std::string(MetadataPrefixOf(id_)).append(key);
  }

  StatusOr<Peer> LivePeer(const MemberId& id) const {
    const Member* member = Find(id);
    if (member != nullptr && member->live() && id != self().id) return PeerOf(*member);
    return absl::UnavailableError("cannot send to " + id.ToString() + ": it is not a live peer");
  }

  const support::Lifetime lifetime_;  // first, because the extension may post while it is destroyed
  const Parts& parts_;
  const ExtensionId id_;
  const std::shared_ptr<Extension> extension_;
  const std::unique_ptr<Random> random_;
};

class Extensions::Link final : public ExtensionLink, public std::enable_shared_from_this<Link> {
 public:
  Link(std::shared_ptr<Bridge> bridge, ExtensionId id) : bridge_(std::move(bridge)), id_(id) {}

  void Start(Extensions& owner, std::shared_ptr<Extension> extension) {
    owner.Stop(id_, absl::AbortedError("another user of this Gossip has taken its place"));
    const auto port = std::make_shared<Port>(owner.parts_, id_, std::move(extension));
    owner.ports_[id_] = port;
    owner_ = &owner;
    port_ = port;
    port->Start();
  }

  void Post(Executor::Closure closure) override {
    bridge_->Post([self = shared_from_this(), closure = std::move(closure)] {
      if (!self->port_.expired()) closure();
    });
  }

  void Remove() override {
    Post([this] { owner_->Stop(id_, absl::CancelledError("it was detached from its Gossip")); });
  }

 private:
  const std::shared_ptr<Bridge> bridge_;
  const ExtensionId id_;
  // Executor only.
  Extensions* owner_ = nullptr;  // valid while the port is
  std::weak_ptr<Port> port_;
};

Extensions::Extensions(const Parts& parts) : parts_(parts) {}

Extensions::~Extensions() {
  Status why = parts_.bridge.stopped();
  why.Update(absl::UnavailableError("this member has stopped"));
  for (const auto& [id, port] : std::exchange(ports_, {})) port->Stop(why);
}

std::shared_ptr<ExtensionLink> Extensions::Install(std::shared_ptr<Bridge> bridge, Locate locate,
                                                   ExtensionId id,
                                                   std::shared_ptr<Extension> extension) {
  // Notifies an extension that was not started. A stopped executor destroys the closure unrun.
  struct Pending {
    ~Pending() {
      if (extension) extension->OnStop(absl::UnavailableError("this member has stopped"));
    }
    std::shared_ptr<Extension> extension;
  };
  const auto pending = std::make_shared<Pending>();
  pending->extension = std::move(extension);
  const auto link = std::make_shared<Link>(bridge, id);
  bridge->Post([link, pending, locate = std::move(locate)] {
    if (Extensions* owner = locate()) link->Start(*owner, std::move(pending->extension));
  });
  return link;
}

Status Extensions::CheckUserKey(std::string_view key) {
  for (const ExtensionId id : {ExtensionId::kChannels, ExtensionId::kTopics}) {
    if (!key.starts_with(MetadataPrefixOf(id))) continue;
    return absl::InvalidArgumentError("metadata keys that begin with \"" +
                                      std::string(MetadataPrefixOf(id)) +
                                      "\" belong to channels and topics; choose another key");
  }
  return absl::OkStatus();
}

bool Extensions::OnBroadcast(const Member& origin, std::string_view bytes) {
  if (bytes.size() < kBroadcastHeadBytes || bytes[0] != kBroadcastMark) return false;
  const auto found = ports_.find(static_cast<ExtensionId>(bytes[1]));
  if (found == ports_.end()) return true;
  found->second->extension().OnBroadcast(origin, bytes.substr(kBroadcastHeadBytes));
  return true;
}

bool Extensions::Drain() {
  bool drained = true;
  for (const auto& [id, port] : ports_) drained = port->extension().Drain() && drained;
  return drained;
}

void Extensions::Stop(ExtensionId id, const Status& why) {
  const auto entry = ports_.extract(id);
  if (entry.empty()) return;
  entry.mapped()->Stop(why);
  entry.mapped()->EraseAllMetadata();
}

}  // namespace quern::gossip
