#include "wire/wire.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/container/flat_hash_set.h>
#include <absl/strings/str_cat.h>
#include <absl/synchronization/mutex.h>

#include "quern/channel/wire_limits.h"
#include "quern/gossip/gossip.h"
#include "wire/switchboard.h"

namespace quern::channel {
namespace {

size_t ListingBytes(const Inlet& inlet) { return limits::kListingBytes + inlet.type_name().size(); }

// The Gossip holds it until OnStop(), and runs no closure after that. So closures may refer to it.
class GossipWire final : public Wire, public gossip::Extension, private Switchboard::Front {
 public:
  GossipWire(const gossip::Gossip& gossip, std::function<void()> stopped)
      : self_(gossip.self().id), node_(NameOf(gossip.self())), on_stopped_(std::move(stopped)) {
    const absl::MutexLock lock(&mutex_);
    for (const gossip::Member& peer : gossip.Peers()) registry_.Update(peer);
  }

  void SetLink(std::shared_ptr<gossip::ExtensionLink> link) { link_ = std::move(link); }

  // ---- Wire

  Status AddOutlet(std::shared_ptr<Outlet> outlet) override {
    if (Status fits = CheckType(*outlet); !fits.ok()) return fits;
    AnnounceReceivers(*outlet);
    link_->Post([this, outlet = std::move(outlet)] {
      Bind(*outlet);
      board_->AddOutlet(outlet);
    });
    return absl::OkStatus();
  }

  Status AddInlet(std::shared_ptr<Inlet> inlet) override {
    if (Status fits = CheckType(*inlet); !fits.ok()) return fits;
    if (Status reserved = ReserveListing(*inlet); !reserved.ok()) return reserved;
    link_->Post([this, inlet = std::move(inlet)] {
      Bind(*inlet);
      board_->AddInlet(inlet);
    });
    return absl::OkStatus();
  }

  void Detach() override { link_->Remove(); }

  WireSnapshot Snapshot() const override {
    const absl::MutexLock lock(&mutex_);
    return snapshot_;
  }

  NodeName node() const override { return node_; }

  // ---- Extension

  void OnStart(gossip::ExtensionPort& port) override {
    {
      const absl::MutexLock lock(&mutex_);
      registry_ = {};
    }
    board_.emplace(port, static_cast<Front&>(*this));
  }
  void OnPacket(const MemberId& from, std::string_view bytes) override {
    board_->OnPacket(from, bytes);
  }
  void OnMemberChange(gossip::MemberChange, const gossip::Member& member) override {
    board_->OnMemberChange(member);
  }
  void OnPeerReset(const MemberId& peer) override { board_->OnPeerReset(peer); }
  bool Drain() override { return board_->Drain(); }

  void OnStop(const Status& why) override {
    // UNAVAILABLE means that the Gossip has stopped, and must send nothing more.
    if (board_) board_->Stop(why, /*farewell=*/!absl::IsUnavailable(why));
    board_.reset();
    {
      const absl::MutexLock lock(&mutex_);
      registry_ = {};
      snapshot_.ends.clear();
      stopped_ = true;
    }
    if (on_stopped_) std::exchange(on_stopped_, nullptr)();
  }

 private:
  void Bind(NetworkEnd& end) {
    end.Bind([this, link = link_, id = end.id()] { link->Post([this, id] { board_->Wake(id); }); });
  }

  Status CheckType(const NetworkEnd& end) const {
    const absl::MutexLock lock(&mutex_);
    const std::span<const Listing> listings = registry_.Find(Registry::HashOf(end.name()));
    const auto fits = [&](const Listing& listing) { return listing.type == end.type_name(); };
    if (listings.empty() || std::ranges::any_of(listings, fits)) return absl::OkStatus();
    return OtherType(end, *listings.front().node, listings.front().type);
  }

  // Keeps the first values from going to this process alone, before the executor knows the outlet.
  void AnnounceReceivers(Outlet& outlet) {
    const absl::MutexLock lock(&mutex_);
    const size_t count = std::ranges::count(registry_.Find(Registry::HashOf(outlet.name())),
                                            outlet.type_name(), &Listing::type);
    if (count > 0) outlet.SetReceivers(count, std::nullopt);
  }

  Status ReserveListing(const Inlet& inlet) {
    const absl::MutexLock lock(&mutex_);
    if (stopped_) return absl::OkStatus();
    if (listed_.size() >= limits::kListedReceiversMax ||
        listed_bytes_ + ListingBytes(inlet) > limits::kListedBytesMax) {
      return absl::ResourceExhaustedError(absl::StrCat(
          "this process has ", listed_.size(), " receivers in the cluster, which take ",
          listed_bytes_, " bytes of its metadata; the limits are ", limits::kListedReceiversMax,
          " and ", limits::kListedBytesMax, ", so close some or let them share a channel"));
    }
    listed_.insert(inlet.id());
    listed_bytes_ += ListingBytes(inlet);
    return absl::OkStatus();
  }

  // ---- Front

  void OnMember(const gossip::Member& member) override {
    const absl::MutexLock lock(&mutex_);
    if (member.id != self_) registry_.Update(member);
  }
  void OnUnlisted(const Inlet& inlet) override {
    const absl::MutexLock lock(&mutex_);
    if (listed_.erase(inlet.id()) > 0) listed_bytes_ -= ListingBytes(inlet);
  }
  void OnSnapshot(WireSnapshot snapshot) override {
    const absl::MutexLock lock(&mutex_);
    snapshot_ = std::move(snapshot);
  }

  const MemberId self_;
  const NodeName node_;
  std::shared_ptr<gossip::ExtensionLink> link_;  // set before the Wire is returned
  std::function<void()> on_stopped_;
  std::optional<Switchboard> board_;  // executor only

  mutable absl::Mutex mutex_;
  Registry registry_ ABSL_GUARDED_BY(mutex_);  // of the other members
  absl::flat_hash_set<uint64_t> listed_ ABSL_GUARDED_BY(mutex_);
  size_t listed_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  WireSnapshot snapshot_ ABSL_GUARDED_BY(mutex_);
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace

std::shared_ptr<Wire> Wire::Attach(gossip::Gossip& gossip, std::function<void()> stopped) {
  auto wire = std::make_shared<GossipWire>(gossip, std::move(stopped));
  wire->SetLink(gossip.Extend(gossip::ExtensionId::kChannels, wire));
  return wire;
}

}  // namespace quern::channel
