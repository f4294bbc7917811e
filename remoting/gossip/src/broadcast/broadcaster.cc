#include "broadcast/broadcaster.h"

#include <algorithm>
#include <chrono>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/str_cat.h>

#include "broadcast/origin_log.h"
#include "broadcast/origin_tree.h"
#include "quern/gossip/limits.h"
#include "quern/gossip/v1/swim.pb.h"
#include "quern/support/alarm.h"

namespace quern::gossip {
namespace {

using Item = v1::BroadcastPacket::Item;
using Edge = OriginTree::Edge;
using OriginKey = std::pair<MemberId, uint64_t>;  // the id and the run

constexpr uint64_t kSequenceMax = uint64_t{1} << 62;
constexpr uint64_t kAgeUsMax = uint64_t{1} << 50;  // 35 years
constexpr size_t kItemBytesMax = 80;               // without a payload
constexpr int kAskIntervals = 3;  // gossip intervals until a silent neighbor is asked again
constexpr int kGraftIntervalsMax = 10;

struct Origin {
  OriginKey key;
  OriginLog log;
  OriginTree tree;
  uint64_t announced = 1;             // log.next() in the last KIND_HAVE
  Time announce_until = Time::min();  // then no member has the last message any more
  Time ask_due{};
  Time used{};
  // The present gap.
  uint64_t gap = 0;  // its first message
  Time give_up{};
  Time graft_due{};
  int grafts = 0;
};

Item& AddItem(v1::BroadcastPacket& packet, Item::Kind kind, const Origin& origin,
              uint64_t sequence) {
  Item& item = *packet.add_items();
  item.set_kind(kind);
  item.set_origin(std::string(origin.key.first.view()));
  item.set_run(origin.key.second);
  item.set_sequence(sequence);
  return item;
}

uint64_t AgeUs(Time born, Time now) {
  return born == Time::min() ? kAgeUsMax : (now - born) / std::chrono::microseconds(1);
}

Time BornOf(const Item& item, Time now) {
  return now - std::chrono::microseconds(static_cast<int64_t>(std::min(item.age_us(), kAgeUsMax)));
}

class Plumtree final : public Broadcaster, Receiver, Membership::Observer {
 public:
  Plumtree(Membership& membership, const Membership::Parts& parts, Deliver deliver)
      : membership_(membership),
        parts_(parts),
        deliver_(std::move(deliver)),
        own_key_(membership.self().id, membership.run()) {
    parts_.carrier.SetReceiver(Channel::kBroadcast, this);
    membership_.AddObserver(this);
  }

  ~Plumtree() override {
    membership_.RemoveObserver(this);
    parts_.carrier.SetReceiver(Channel::kBroadcast, nullptr);
  }

  Status Broadcast(std::string_view payload) override {
    if (payload.size() > payload_bytes_max()) {
      return absl::InvalidArgumentError(absl::StrCat("cannot broadcast ", payload.size(),
                                                     " bytes: the limit is ", payload_bytes_max()));
    }
    if (!membership_.self().live()) {
      return absl::FailedPreconditionError("cannot broadcast: this member has left");
    }
    const size_t bytes = payload.size() + limits::kBroadcastOverheadBytes;
    if (!Acknowledged() && has_window_ &&
        window_bytes_ + bytes > limits::kBroadcastWindowBytesMax) {
      return absl::ResourceExhaustedError(
          absl::StrCat("cannot broadcast: ", window_bytes_, " bytes are not yet acknowledged, and ",
                       "the limit is ", limits::kBroadcastWindowBytesMax, "; send more slowly"));
    }
    stats_.sent += 1;
    if (membership_.live_count() == 1) return absl::OkStatus();

    Origin& own = *FindOrAdd(own_key_);
    const uint64_t sequence = own.log.next();
    v1::BroadcastPacket packet;
    AddItem(packet, IsSmall() ? Item::KIND_DIRECT : Item::KIND_DATA, own, sequence)
        .set_payload(std::string(payload));
    if (IsSmall()) {
      const std::string encoded = packet.SerializeAsString();
      for (const Member* peer : membership_.LivePeers()) Push(PeerOf(*peer), encoded);
    } else {
      Forward(own, packet, nullptr);
    }
    Store(own, sequence, {std::move(*packet.mutable_items(0)->mutable_payload()), Now()});
    own.log.Advance(Time::min());
    window_.emplace_back(bytes, Now());
    window_bytes_ += bytes;
    return absl::OkStatus();
  }

  size_t payload_bytes_max() const override {
    return std::min(limits::kBroadcastBytesMax, parts_.carrier.packet_bytes_max() - kItemBytesMax);
  }

  void IgnoreWindow() override { has_window_ = false; }

  bool Acknowledged() override {
    if (window_.empty()) return true;
    Origin& own = *FindOrAdd(own_key_);
    uint64_t reached = own.log.next();
    for (const Edge& edge : own.tree.edges()) {
      if (edge.neighbor) reached = std::min(reached, edge.next);
    }
    while (!window_.empty() && (own.log.next() - window_.size() < reached ||
                                Now() - window_.front().second > timing().broadcast_retention)) {
      window_bytes_ -= window_.front().first;
      window_.pop_front();
    }
    return window_.empty();
  }

  BroadcastStats stats() const override { return stats_; }

 private:
  struct Stored {
    Origin* origin;
    uint64_t sequence;
    Time arrived;
  };

  Time Now() const { return parts_.clock.Now(); }
  const Timing& timing() const { return membership_.timing(); }
  bool IsSmall() const { return membership_.live_count() <= limits::kDirectMembersMax; }

  // A packet that the carrier refuses is repaired like a lost one.
  void Push(const Peer& to, std::string_view bytes) {
    parts_.carrier.SendReliable(to, Channel::kBroadcast, bytes).IgnoreError();
  }

  void OnMemberChange(MemberChange change, const Member& /*member*/) override {
    if (change == MemberChange::kJoined) joined_ = std::min(joined_, Now());
    neighbors_stale_ = true;
    if (!origins_.empty()) tick_.SetIfIdle(timing().gossip_interval);
  }

  void RefreshNeighbors() {
    if (!std::exchange(neighbors_stale_, false) && !neighbors_.empty()) return;
    std::vector<Peer> neighbors;
    for (const Member* member : membership_.Neighbors()) neighbors.push_back(PeerOf(*member));
    if (neighbors == neighbors_) return;
    neighbors_ = std::move(neighbors);
    for (auto& [key, origin] : origins_) {
      origin.tree.SetNeighbors(neighbors_);
      if (Now() < origin.announce_until) MarkBusy(origin);
    }
  }

  Origin* FindOrAdd(const OriginKey& key) {
    RefreshNeighbors();
    if (origins_.size() >= limits::kBroadcastOriginsMax && key != own_key_ &&
        !origins_.contains(key)) {
      return nullptr;
    }
    const auto [place, is_new] = origins_.try_emplace(key);
    Origin& origin = place->second;
    origin.used = Now();
    if (is_new) {
      origin.key = key;
      origin.tree.SetNeighbors(neighbors_);
      sweep_.SetIfIdle(timing().broadcast_retention / 8);
    }
    return &origin;
  }

  void MarkBusy(const Origin& origin) {
    busy_.insert(origin.key);
    tick_.SetIfIdle(timing().gossip_interval);
  }

  void Store(Origin& origin, uint64_t sequence, OriginLog::Message message) {
    stats_.stored_bytes += message.payload.size() + limits::kBroadcastOverheadBytes;
    origin.log.Add(sequence, std::move(message));
    stored_.push_back({&origin, sequence, Now()});
    while (stats_.stored_bytes > limits::kBroadcastStoreBytesMax) EvictOldest();
    MarkBusy(origin);
  }

  void EvictOldest() {
    const Stored& oldest = stored_.front();
    stats_.stored_bytes -= oldest.origin->log.Evict(oldest.sequence);
    stats_.stored_bytes -= limits::kBroadcastOverheadBytes;
    stored_.pop_front();
  }

  // Drops old messages, and the cursors of origins of which no duplicate can arrive any more.
  void Sweep() {
    const Duration retention = timing().broadcast_retention;
    while (!stored_.empty() && Now() - stored_.front().arrived >= retention) EvictOldest();
    for (auto next = origins_.begin(); next != origins_.end();) {
      const auto place = next++;
      const auto& [key, origin] = *place;
      const bool restarted = next != origins_.end() && next->first.first == key.first;
      if (key != own_key_ && origin.log.messages().empty() && !busy_.contains(key) &&
          Now() - origin.used > 2 * retention && (restarted || !membership_.Find(key.first))) {
        origins_.erase(place);
      }
    }
    if (!origins_.empty()) sweep_.Set(retention / 8);
  }

  void OnCall(const Packet& /*packet*/, Respond respond) override {
    respond(absl::UnimplementedError("broadcast has no calls"));
  }

  void OnPacket(const Packet& packet) override {
    v1::BroadcastPacket parsed;
    if (!parsed.ParseFromArray(packet.bytes.data(), static_cast<int>(packet.bytes.size()))) {
      return Reject(packet.from);
    }
    joined_ = std::min(joined_, Now());  // the sender lists this member already
    v1::BroadcastPacket answers;
    for (Item& item : *parsed.mutable_items()) {
      const std::optional<MemberId> id = MemberId::FromBytes(item.origin());
      const bool valid = id && item.sequence() > 0 && item.sequence() < kSequenceMax &&
                         item.payload().size() <= payload_bytes_max();
      Origin* origin = valid ? FindOrAdd({*id, item.run()}) : nullptr;
      if (origin == nullptr) return Reject(packet.from);
      OnItem(*origin, packet.from, item);
      DeliverReady(*origin);
      if (item.kind() == Item::KIND_ASK) {
        AddItem(answers, Item::KIND_HAVE, *origin, origin->log.next());
      }
    }
    if (answers.items().empty()) return;
    parts_.carrier.Send(packet.from, Channel::kBroadcast, answers.SerializeAsString());
  }

  void Reject(const Peer& from) {
    if (++stats_.malformed > 1) return;
    parts_.logger.Log(LogLevel::kWarn, "dropped a malformed broadcast; check the peer's version",
                      {{"peer", from.address}});
  }

  void OnItem(Origin& origin, const Peer& from, Item& item) {
    const bool own = origin.key == own_key_;
    switch (item.kind()) {
      case Item::KIND_DATA:
      case Item::KIND_DIRECT:
      case Item::KIND_REPAIR:
        return OnMessage(origin, from, item);
      case Item::KIND_HAVE:
      case Item::KIND_ASK: {
        Edge& edge = origin.tree.To(from);
        edge.next = std::max(edge.next, item.sequence());
        if (!own) origin.log.NoteEnd(item.sequence());
        if (origin.log.HasGap()) MarkBusy(origin);
        return;
      }
      case Item::KIND_GRAFT:
        origin.tree.To(from).lazy = false;
        return Repair(origin, from, item);
      case Item::KIND_PRUNE:
        origin.tree.To(from).lazy = true;
        return;
      case Item::KIND_FLOOR:
        if (!own) OnFloor(origin, from, item);
        return;
      default:
        return;
    }
  }

  void OnFloor(Origin& origin, const Peer& from, const Item& item) {
    if (item.sequence() <= origin.log.next()) return;
    const Time born = BornOf(item, Now());
    origin.log.NoteFloor(item.sequence(), born, joined_);
    // A peer that has joined late lacks messages that other members still have. A peer that was
    // stalled takes a graft for more recent than it is, and withholds messages that it has.
    const bool origin_lacks = IdOf(from) == origin.key.first && item.end() > origin.log.next();
    if (origin_lacks || Now() - born >= timing().broadcast_retention) {
      origin.give_up = std::min(origin.give_up, TimeAfter(Now(), timing().call_timeout));
    }
    MarkBusy(origin);
  }

  void OnMessage(Origin& origin, const Peer& from, Item& item) {
    stats_.copies += 1;
    const bool is_new = origin.key != own_key_ && !origin.log.Has(item.sequence());
    if (item.kind() == Item::KIND_DATA) {
      if (is_new && !origin.tree.HasParent()) origin.tree.SetParent(from);
      Edge& edge = origin.tree.To(from);
      if (!origin.tree.IsParent(edge) && TimeAfter(edge.pruned, timing().gossip_interval) < Now()) {
        edge.pruned = Now();
        v1::BroadcastPacket prune;
        AddItem(prune, Item::KIND_PRUNE, origin, item.sequence());
        Push(from, prune.SerializeAsString());
      }
    }
    if (!is_new) return;

    const Time born = BornOf(item, Now());
    v1::BroadcastPacket packet;
    Item& kept = *packet.add_items() = std::move(item);
    if (kept.kind() == Item::KIND_DATA ||
        (kept.kind() == Item::KIND_REPAIR && !IsSmall() && born >= joined_)) {
      Forward(origin, packet, &from);
    }
    Store(origin, kept.sequence(), {std::move(*kept.mutable_payload()), born});
  }

  void Forward(Origin& origin, const v1::BroadcastPacket& packet, const Peer* from) {
    std::string bytes;
    for (const Edge& edge : origin.tree.edges()) {
      if (!edge.neighbor || edge.lazy || edge.next > packet.items(0).sequence()) continue;
      if (from != nullptr && edge.peer.process_id == from->process_id) continue;
      if (bytes.empty()) bytes = packet.SerializeAsString();
      Push(edge.peer, bytes);
    }
  }

  void DeliverReady(Origin& origin) {
    while (const OriginLog::Message* message = origin.log.Peek()) {
      const Member* member = membership_.Find(origin.key.first);
      // A message can overtake the news that its origin has joined.
      const Duration patience = std::min(timing().sync_interval, timing().broadcast_retention / 2);
      if (member == nullptr && Now() - message->born < patience) return;
      if (!origin.log.Advance(joined_) || member == nullptr || member == &membership_.self()) {
        continue;
      }
      stats_.delivered += 1;
      const std::string payload = message->payload;  // the receiver may broadcast, which evicts
      deliver_(*member, payload);
    }
  }

  // Answers a graft. Messages from well before the peer joined are left out; it decides on the rest.
  void Repair(const Origin& origin, const Peer& to, const Item& graft) {
    const Time too_old = BornOf(graft, Now()) - timing().call_timeout;
    const auto& messages = origin.log.messages();
    auto next = messages.lower_bound(graft.sequence());
    const uint64_t held = next == messages.end() ? origin.log.next() : next->first;
    Time dropped_born = origin.log.dropped_born();
    for (; next != messages.end() && next->first < origin.log.next() && next->second.born < too_old;
         ++next) {
      dropped_born = std::max(dropped_born, next->second.born);
    }
    const uint64_t floor =
        std::min(origin.log.next(), next == messages.end() ? OriginLog::kNone : next->first);
    v1::BroadcastPacket packet;
    if (floor > graft.sequence()) {
      Item& item = AddItem(packet, Item::KIND_FLOOR, origin, floor);
      item.set_end(held);
      item.set_age_us(AgeUs(dropped_born, Now()));
    }
    const size_t budget = std::min(limits::kBroadcastRepairBytesMax, payload_bytes_max());
    for (size_t bytes = 0; next != messages.end() && next->first < graft.end(); ++next) {
      bytes += next->second.payload.size() + kItemBytesMax;
      if (bytes > budget && !packet.items().empty()) break;
      Item& item = AddItem(packet, Item::KIND_REPAIR, origin, next->first);
      item.set_age_us(AgeUs(next->second.born, Now()));
      item.set_payload(next->second.payload);
    }
    if (!packet.items().empty()) Push(to, packet.SerializeAsString());
  }

  void Tick() {
    RefreshNeighbors();
    std::map<Peer, v1::BroadcastPacket> announcements;
    for (const OriginKey& key : std::exchange(busy_, {})) {
      Origin& origin = origins_.at(key);
      if (origin.log.HasGap()) CloseGap(origin);
      DeliverReady(origin);
      const bool waiting = Announce(origin, announcements);
      if (waiting || origin.log.HasGap() || origin.log.Peek() != nullptr) MarkBusy(origin);
    }
    for (const auto& [peer, packet] : announcements) {
      parts_.carrier.Send(peer, Channel::kBroadcast, packet.SerializeAsString());
    }
  }

  // Tells the neighbors how far this member is. Returns true while one of them seems to be behind.
  bool Announce(Origin& origin, std::map<Peer, v1::BroadcastPacket>& announcements) {
    const uint64_t next = origin.log.next();
    const bool advanced = std::exchange(origin.announced, next) != next;
    // A late joiner has no messages, but may be a neighbor's only way to learn that they exist.
    if (advanced) origin.announce_until = TimeAfter(Now(), timing().broadcast_retention);
    const bool ask = !advanced && Now() >= origin.ask_due;
    if (advanced || ask)
      origin.ask_due = TimeAfter(Now(), kAskIntervals * timing().gossip_interval);
    bool waiting = false;
    for (const Edge& edge : origin.tree.edges()) {
      const bool behind = edge.neighbor && edge.next < next && Now() < origin.announce_until;
      waiting |= behind;
      if (edge.neighbor && (advanced || (ask && behind))) {
        AddItem(announcements[edge.peer], ask ? Item::KIND_ASK : Item::KIND_HAVE, origin, next);
      }
    }
    return waiting;
  }

  // Waits one interval for the tree, then grafts to one source after the other, and gives up at last.
  void CloseGap(Origin& origin) {
    if (std::exchange(origin.gap, origin.log.next()) != origin.log.next()) {
      origin.give_up = TimeAfter(Now(), timing().broadcast_retention);
      origin.graft_due = Now();
      origin.grafts = 0;
      return;
    }
    if (Now() < origin.graft_due) return;
    if (Now() >= origin.give_up) return GiveUp(origin);

    std::vector<Peer> sources;
    for (const Edge& edge : origin.tree.edges()) {
      if (edge.next > origin.log.next()) sources.push_back(edge.peer);
    }
    if (origin.grafts >= std::max<int>(2, static_cast<int>(sources.size()))) {
      const Member* member = membership_.Find(origin.key.first);
      if (member != nullptr && member->live() && member != &membership_.self()) {
        sources.push_back(PeerOf(*member));
      } else {
        for (const Member* other : membership_.RandomPeers(1)) sources.push_back(PeerOf(*other));
      }
    }
    origin.grafts += 1;
    const int intervals = std::min(origin.grafts, kGraftIntervalsMax);
    origin.graft_due = TimeAfter(Now(), intervals * timing().gossip_interval);
    if (sources.empty()) return;
    const Peer& source = sources[(origin.gap + origin.grafts) % sources.size()];
    origin.tree.SetParent(source);
    v1::BroadcastPacket packet;
    Item& graft = AddItem(packet, Item::KIND_GRAFT, origin, origin.log.next());
    graft.set_end(origin.log.GapEnd());
    graft.set_age_us(AgeUs(joined_, Now()));
    stats_.repairs += 1;
    Push(source, packet.SerializeAsString());
  }

  void GiveUp(Origin& origin) {
    if (stats_.lost == 0) {
      parts_.logger.Log(LogLevel::kWarn,
                        "skipped broadcasts that no neighbor has any more; raise "
                        "timing.broadcast_retention, or send more slowly",
                        {{"origin", origin.key.first}});
    }
    stats_.lost += origin.log.GiveUp(Now());
  }

  Membership& membership_;
  const Membership::Parts parts_;
  const Deliver deliver_;
  const OriginKey own_key_;
  Time joined_ = kNever;
  std::vector<Peer> neighbors_;
  bool neighbors_stale_ = true;
  std::map<OriginKey, Origin> origins_;
  std::set<OriginKey> busy_;                    // origins that need the next tick
  std::deque<Stored> stored_;                   // in the order of arrival
  std::deque<std::pair<size_t, Time>> window_;  // size and time of own unacknowledged messages
  size_t window_bytes_ = 0;
  bool has_window_ = true;
  BroadcastStats stats_;
  support::Alarm tick_{parts_.executor, [this] { Tick(); }};
  support::Alarm sweep_{parts_.executor, [this] { Sweep(); }};
};

}  // namespace

std::unique_ptr<Broadcaster> Broadcaster::Start(Membership& membership,
                                                const Membership::Parts& parts, Deliver deliver) {
  return std::make_unique<Plumtree>(membership, parts, std::move(deliver));
}

}  // namespace quern::gossip
