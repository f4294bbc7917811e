#include "swim/disseminator.h"

#include <algorithm>
#include <bit>
#include <utility>
#include <vector>

namespace quern::gossip {
namespace {

// Leaves come first, then failures, suspicions and all others.
int Urgency(MemberState state) { return -static_cast<int>(state); }

}  // namespace

void Disseminator::Spread(const MemberEntry& entry, uint64_t since) {
  if (!view_.active()) return;
  const MemberId& id = entry.member.id;
  // The new rumor also has to serve the members that the replaced one has not reached.
  uint64_t oldest = since;
  if (const auto found = ranks_.find(id); found != ranks_.end()) {
    oldest = std::min(since, queue_.extract(found->second).mapped().since);
  }
  v1::SwimPacket packet;
  if (!view_.Write(entry, packet, oldest) && oldest != since) {
    packet.Clear();
    view_.Write(entry, packet, since);
    oldest = since;
  }
  const Rank rank(0, Urgency(entry.member.state), --arrivals_);
  ranks_[id] = rank;
  queue_[rank] = {id, oldest, packet.SerializeAsString()};

  const Time now = context_.clock.Now();
  alarm_.SetIfIdle(std::max(now, TimeAfter(last_round_, context_.timing.gossip_interval)) - now);
}

void Disseminator::Send(const Peer& to, const v1::SwimPacket& packet) {
  std::string bytes = packet.SerializeAsString();
  Fill(bytes);
  context_.carrier.Send(to, Channel::kSwim, bytes);
}

size_t Disseminator::TransmissionsMax() const {
  const size_t members = view_.table().live_count();
  const size_t base = std::max<size_t>(std::bit_width(members), IsSmall() ? members - 1 : 0);
  return context_.timing.retransmit_factor * base;
}

void Disseminator::Fill(std::string& bytes) {
  constexpr int kMissesMax = 4;  // bounds the search for a rumor that still fits
  const size_t room = context_.carrier.datagram_bytes_max();
  std::vector<decltype(queue_)::node_type> sent;
  int misses = 0;
  for (auto next = queue_.begin(); next != queue_.end() && misses < kMissesMax;) {
    // A record that exceeds a datagram travels alone, on a connection.
    if (bytes.empty() || bytes.size() + next->second.bytes.size() <= room) {
      bytes += next->second.bytes;
      sent.push_back(queue_.extract(next++));
    } else {
      ++misses;
      ++next;
    }
  }
  for (auto& rumor : sent) {
    if (++std::get<0>(rumor.key()) >= TransmissionsMax()) {
      ranks_.erase(rumor.mapped().id);
    } else {
      ranks_[rumor.mapped().id] = rumor.key();
      queue_.insert(std::move(rumor));
    }
  }
}

void Disseminator::Gossip() {
  const auto peers = view_.table().peers();
  if (peers.empty()) return Stop();  // a member that joins later gets the whole view
  last_round_ = context_.clock.Now();
  const size_t fanout =
      IsSmall() ? peers.size() : std::min<size_t>(context_.timing.gossip_fanout, peers.size());
  for (size_t i = 0; i < fanout && !queue_.empty(); ++i) {
    cursor_ = (cursor_ + 1) % peers.size();
    std::string bytes;
    Fill(bytes);
    context_.carrier.Send(PeerOf(peers[cursor_]->member), Channel::kSwim, bytes);
  }
  Retime();
}

void Disseminator::DropKnown() {
  std::erase_if(queue_, [this](const auto& rumor) {
    // A suspicion does not change the hash.
    if (std::get<1>(rumor.first) == Urgency(MemberState::kSuspect)) return false;
    ranks_.erase(rumor.second.id);
    return true;
  });
}

void Disseminator::Retime() {
  if (!queue_.empty()) alarm_.Set(context_.timing.gossip_interval);
}

void Disseminator::Stop() {
  queue_.clear();
  ranks_.clear();
  alarm_.Cancel();
}

}  // namespace quern::gossip
