#include "swim/membership.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "swim/admission.h"
#include "swim/departure.h"
#include "swim/disseminator.h"
#include "swim/hearing.h"
#include "swim/metadata_fetcher.h"
#include "swim/prober.h"
#include "swim/reconnector.h"
#include "swim/synchronizer.h"
#include "swim/view.h"

namespace quern::gossip {
namespace {

using Shun = MemberEntry::Shun;

template <typename Entries>
std::vector<const Member*> MembersOf(const Entries& entries) {
  std::vector<const Member*> members;
  members.reserve(entries.size());
  for (const MemberEntry* entry : entries) members.push_back(&entry->member);
  return members;
}

// Owns the parts, and routes packets and news between them.
class Swim final : public Membership, Receiver, View::Listener {
 public:
  Swim(MembershipOptions options, const Parts& parts)
      : context_(parts, options.timing), view_(context_, std::move(options), events_, *this) {
    announced_version_ = self().metadata.version();
    context_.carrier.SetReceiver(Channel::kSwim, this);
    prober_.Retime();
  }
  ~Swim() override { context_.carrier.SetReceiver(Channel::kSwim, nullptr); }

  void AddObserver(Observer* observer) override { events_.Add(observer); }
  void RemoveObserver(Observer* observer) override { events_.Remove(observer); }
  void Settle() override { events_.Flush(); }

  void Join(const std::string& address, bool reconnect, Done done) override {
    admission_.Join(address, reconnect, std::move(done));
  }

  void Leave(Done done) override {
    departure_.Leave(std::move(done));
    StopSending();
  }

  Status Disconnect(const MemberId& id) override {
    MemberEntry* entry = view_.table().Find(id);
    if (entry == nullptr || entry == &view_.self() || !entry->usable()) {
      return absl::NotFoundError("cannot disconnect " + id.ToString() + ": it is not a live peer");
    }
    view_.Disconnect(*entry);
    SendDisconnect(PeerOf(entry->member));
    return absl::OkStatus();
  }

  Status Forget(const MemberId& id) override {
    MemberEntry* entry = view_.table().Find(id);
    if (entry == nullptr || !entry->listed) {
      return absl::NotFoundError("cannot forget " + id.ToString() + ": there is no such member");
    }
    if (entry->member.live() || entry == &view_.self()) {
      return absl::FailedPreconditionError("cannot forget " + entry->member.ToString() +
                                           ": it has not failed; stop it, or disconnect it");
    }
    if (entry->member.state == MemberState::kFailed) view_.Declare(*entry, MemberState::kLeft);
    view_.Unlist(*entry);
    return absl::OkStatus();
  }

  void Ban(const MemberId& id, MemberState end) override {
    MemberEntry* entry = view_.table().Find(id);
    if (entry != nullptr && entry != &view_.self()) view_.Ban(*entry, end);
  }

  Status SetMetadata(std::string_view key, MetadataValue value) override {
    Metadata metadata = self().metadata;
    Status result = metadata.Set(key, std::move(value), context_.stamps.Next());
    Publish(std::move(metadata));
    return result;
  }

  bool EraseMetadata(std::string_view key) override {
    Metadata metadata = self().metadata;
    const bool erased = metadata.Erase(key, context_.stamps.Next());
    Publish(std::move(metadata));
    return erased;
  }

  void FlushMetadata() override {
    const uint64_t since = std::exchange(announced_version_, self().metadata.version());
    if (since != announced_version_) disseminator_.Spread(view_.self(), since);
  }

  Status SetTiming(const Timing& timing) override {
    if (Status valid = timing.Validate(); !valid.ok()) return valid;
    context_.timing = timing;
    if (!view_.active()) return absl::OkStatus();
    view_.Retime();
    disseminator_.Retime();
    prober_.Retime();
    reconnector_.Retime();
    return absl::OkStatus();
  }

  const Timing& timing() const override { return context_.timing; }
  const Member& self() const override { return view_.self().member; }

  const Member* Find(const MemberId& id) const override {
    const MemberEntry* entry = view_.table().Find(id);
    return entry != nullptr && entry->listed ? &entry->member : nullptr;
  }

  std::vector<Member> Members() const override {
    std::vector<Member> members;
    for (const MemberTable::Bucket& bucket : view_.table().buckets()) {
      for (const auto& entry : bucket) {
        if (entry->listed) members.push_back(entry->member);
      }
    }
    std::ranges::sort(members, {}, &Member::id);
    return members;
  }

  size_t live_count() const override { return view_.table().live_count(); }
  std::vector<const Member*> LivePeers() const override { return MembersOf(view_.table().peers()); }
  std::vector<const Member*> RandomPeers(size_t count) override {
    return MembersOf(view_.table().Sample(count));
  }
  std::vector<const Member*> Neighbors() override { return MembersOf(view_.table().Neighbors()); }

  bool IsSettledAddress(std::string_view address) const override {
    const auto settles = [&](const std::unique_ptr<MemberEntry>& entry) {
      return entry->member.address == address && entry.get() != &view_.self() &&
             entry->member.live();
    };
    return std::ranges::any_of(view_.table().buckets(), [&](const MemberTable::Bucket& bucket) {
      return std::ranges::any_of(bucket, settles);
    });
  }

  uint64_t run() const override { return view_.self().run; }
  uint64_t view_hash() const override { return view_.table().hash(); }

  MembershipStats stats() const override {
    MembershipStats stats = context_.stats;
    stats.rumors = disseminator_.size();
    stats.health = context_.health.score();
    return stats;
  }

  Status CheckOwnRecord() const {
    v1::SwimPacket packet;
    view_.Write(view_.self(), packet);
    return CheckRecord(packet.records(0));
  }

 private:
  void OnPacket(const Packet& packet) override {
    if (!Parse(packet, incoming_) || incoming_.has_hello()) return;
    if (incoming_.has_sync()) return synchronizer_.Apply(packet.from, incoming_);
    bool accused = false;
    for (const v1::MemberRecord& record : incoming_.records()) {
      view_.Apply(record, packet.from, View::Source::kRumor);
      accused |= record.state() != v1::MemberRecord::STATE_ALIVE && record.id() == self().id.view();
    }
    if (expelled_) return;
    if (accused && view_.active()) {
      v1::SwimPacket refutation;
      view_.Write(view_.self(), refutation);
      context_.carrier.Send(packet.from, Channel::kSwim, refutation.SerializeAsString());
    }
    Dispatch(packet.from, incoming_);
  }

  void Dispatch(const Peer& from, const v1::SwimPacket& packet) {
    MemberEntry* sender = view_.table().Find(IdOf(from));
    if (packet.has_ping()) {
      disseminator_.Send(from, prober_.AckFor(from, packet.ping()));
      if (sender != nullptr && sender->shun == Shun::kDisconnected) SendDisconnect(from);
    } else if (packet.has_ack()) {
      OnAck(from, packet.ack(), /*to_the_fallback=*/false);
    } else if (packet.has_probe_request()) {
      prober_.OnProbeRequest(from, packet.probe_request());
    } else if (packet.has_report()) {
      prober_.OnReport(IdOf(from), packet.report());
    } else if (packet.has_leave()) {
      v1::SwimPacket ack;
      ack.mutable_leave_ack();
      context_.carrier.Send(from, Channel::kSwim, ack.SerializeAsString());
    } else if (packet.has_leave_ack()) {
      departure_.OnAck(IdOf(from));
    } else if (packet.has_disconnect() && sender != nullptr && sender->usable()) {
      view_.Disconnect(*sender);
    }
  }

  void OnAck(const Peer& from, const v1::SwimPacket::Ack& ack, bool to_the_fallback) {
    hearing_.OnHeard();
    hearing_.OnAck(from, to_the_fallback);
    prober_.OnAck(IdOf(from), ack.sequence());
    synchronizer_.OnAck(from, ack);
    if (synchronizer_.Agreed()) disseminator_.DropKnown();
  }

  void OnCall(const Packet& packet, Respond respond) override {
    v1::SwimPacket call;
    if (expelled_) return respond(absl::FailedPreconditionError("the member has stopped"));
    if (!Parse(packet, call))
      return respond(absl::DataLossError("the call is malformed, or its sender is banned"));
    if (call.has_ping()) {
      respond(prober_.AckFor(packet.from, call.ping()).SerializeAsString());
    } else if (call.has_hello()) {
      admission_.OnHello(packet.from, call, std::move(respond));
    } else if (call.has_sync()) {
      synchronizer_.Apply(packet.from, call);
      events_.Flush();  // the answer completes a join, so observers must already know the joiner
      respond(synchronizer_.Answer(packet.from, call.sync()));
    } else if (call.has_fetch()) {
      respond(fetcher_.Answer(call.fetch()));
    } else {
      respond(absl::UnimplementedError("the member does not know this call; upgrade it"));
    }
  }

  void OnPeerReset(const Peer& peer) override {
    if (!IdOf(peer).empty()) {
      MemberEntry* entry = view_.table().Find(IdOf(peer));
      if (entry != nullptr && entry != &view_.self()) prober_.CheckExit(*entry);
      return;
    }
    for (MemberEntry* entry : view_.table().peers()) {
      if (entry->member.address == peer.address) prober_.CheckExit(*entry);
    }
  }

  bool Parse(const Packet& packet, v1::SwimPacket& parsed) {
    if (expelled_) return false;
    if (!parsed.ParseFromArray(packet.bytes.data(), static_cast<int>(packet.bytes.size()))) {
      context_.Report("malformed", "dropped a packet; check the peer's version",
                      packet.from.address);
      return false;
    }
    // A joiner with this member's id is refused with a reason.
    const MemberId sender = IdOf(packet.from);
    const MemberEntry* entry = view_.table().Find(sender);
    if (entry != nullptr && entry->shun == Shun::kBanned) return false;
    if (!sender.empty() && (sender != self().id || parsed.has_hello())) {
      hearing_.OnHeard();
      return true;
    }
    context_.Report("bad_sender",
                    "dropped a packet without an id or with this member's; give each its own",
                    packet.from.address);
    return false;
  }

  void OnNews(const MemberEntry& entry, uint64_t since) override {
    disseminator_.Spread(entry, since);
  }
  void OnDoubt(const MemberEntry& entry, const v1::MemberRecord& record) override {
    prober_.Confront(entry, record);
  }
  void OnStaleMetadata(const MemberEntry& entry, uint64_t version, const Peer& holder,
                       View::Source source) override {
    fetcher_.Want(entry, version, holder, source);
  }
  void OnUnconfirmed(const MemberEntry& suspect) override { prober_.Notify(suspect); }
  void OnTombstone(MemberEntry& entry) override { reconnector_.OnTombstone(entry); }
  void OnExpelled() override {
    expelled_ = true;
    StopSending();
  }

  void StopSending() {
    prober_.Stop();
    disseminator_.Stop();
  }

  // If it is lost, the peer keeps probing, and each probe is answered with another one.
  void SendDisconnect(const Peer& to) {
    v1::SwimPacket packet;
    packet.mutable_disconnect();
    context_.carrier.SendReliable(to, Channel::kSwim, packet.SerializeAsString()).IgnoreError();
  }

  void Publish(Metadata metadata) {
    if (metadata.version() == self().metadata.version()) return;
    view_.SetOwnMetadata(std::move(metadata));
    flush_.SetIfIdle(context_.timing.metadata_delay);
  }

  SwimContext context_;
  MemberEvents events_{context_.executor};
  View view_;
  Disseminator disseminator_{context_, view_};
  Hearing hearing_{context_, view_, events_};
  Prober prober_{context_, view_, disseminator_,
                 [this](const Peer& from, const auto& ack) { OnAck(from, ack, true); }};
  Synchronizer synchronizer_{context_, view_};
  MetadataFetcher fetcher_{context_, view_};
  Admission admission_{context_, view_, prober_, synchronizer_};
  Reconnector reconnector_{context_, view_, admission_};
  Departure departure_{context_, view_};
  v1::SwimPacket incoming_;  // kept for its allocations
  uint64_t announced_version_ = 0;
  bool expelled_ = false;
  support::Alarm flush_{context_.executor, [this] { FlushMetadata(); }};
};

}  // namespace

StatusOr<std::unique_ptr<Membership>> Membership::Start(MembershipOptions options,
                                                        const Parts& parts) {
  if (Status valid = options.timing.Validate(); !valid.ok()) return valid;
  std::ranges::sort(options.tags);
  options.tags.erase(std::unique(options.tags.begin(), options.tags.end()), options.tags.end());
  auto swim = std::make_unique<Swim>(std::move(options), parts);
  if (Status valid = swim->CheckOwnRecord(); !valid.ok()) return valid;
  return swim;
}

}  // namespace quern::gossip
