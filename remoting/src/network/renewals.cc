#include "network/renewals.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "network/channels.h"
#include "quern/remoting/limits.h"

namespace quern::remoting {
namespace {

// The manual promises that a revoked connection ends within 20 s.
constexpr Duration kReviewPeriod = std::chrono::seconds(2);
constexpr Duration kRevokedGrace = std::chrono::seconds(10);

// The identities are compared because any client can claim the id of another process.
bool Replaces(const Channel& fresh, const Channel& old) {
  const NodeIdentity& now = fresh.connection().peer().identity;
  const NodeIdentity& before = old.connection().peer().identity;
  return fresh.id > old.id && fresh.connection().lane() == old.connection().lane() &&
         fresh.dialled.address.empty() == old.dialled.address.empty() &&
         fresh.proof->id() != old.proof->id() && now.node_id == before.node_id &&
         now.client_role == before.client_role;
}

}  // namespace

void Renewals::Tick(Time now, std::span<Channel* const> channels) {
  if (now < next_review_) return;
  next_review_ = now + kReviewPeriod;
  for (Channel* channel : channels) {
    if (!channel->ended && channel->proof != nullptr) Review(*channel, now);
  }
}

void Renewals::Review(Channel& channel, Time now) {
  const Proof::Standing standing = channel.proof->Check();
  const bool is_revoked = standing == Proof::Standing::kRevoked;
  channel.revoked_at = is_revoked ? std::min(channel.revoked_at, now) : kNever;
  if (standing == Proof::Standing::kCurrent) return;

  const uint16_t lane = channel.connection().lane();
  if (is_revoked && now - channel.revoked_at >= kRevokedGrace) {
    // The transfers of a large lane begin again on another one.
    const bool is_spare = channel.superseded || lane == kLargeLane;
    const CloseReason refusal =
        channel.proof->is_key() ? CloseReason::kUnknownKey : CloseReason::kUntrustedCertificate;
    return channels_.CloseInOrder(channel, is_spare ? CloseReason::kIdle : refusal);
  }
  if (channel.process == nullptr || lane >= kLanes || channel.dialled.address.empty()) return;
  if (channel.superseded || channels_.Find(channel.replacement) != nullptr) return;
  const PeerAddress peer{channel.dialled.address, channel.process->identity.process_id};
  channel.replacement = channels_.Connect(peer, lane).id;
}

void Renewals::OnOpen(Channel& fresh) {
  if (fresh.proof == nullptr || fresh.connection().lane() >= kLanes) return;
  for (Channel* old : fresh.process->channels) {
    if (!old->superseded && Replaces(fresh, *old)) Supersede(*old);
  }
}

void Renewals::Supersede(Channel& old) {
  old.superseded = true;
  if (old.process->lanes[old.connection().lane()].sending != &old) return;
  {
    const HolderIfAny lock(old.env().lock);
    if (old.sender() != nullptr) old.sender()->window().Shut();
    old.connection().SendBarrier();
  }
  HandOverSoon(old.id);
}

void Renewals::HandOverSoon(uint64_t id) {
  env_.executor.PostAfter(limits::kReportPeriod, lifetime_.Guard([this, id] {
    Channel* const old = channels_.Find(id);
    if (old != nullptr && !TryHandOver(*old)) HandOverSoon(id);
  }));
}

bool Renewals::TryHandOver(Channel& old) {
  {
    const HolderIfAny lock(old.env().lock);
    if (old.connection().awaits_barrier()) return false;
    if (LaneSender* const sender = old.sender()) {
      if (!sender->idle()) return false;
      // Returns all credits now, because the reader of `old` must not touch queues that have left it.
      sender->End("the connection was replaced");
      for (LaneQueue* bound : std::exchange(old.bound, {})) bound->Unbind(env_);
    }
  }
  old.process->lanes[old.connection().lane()].sending = nullptr;
  channels_.OnWritable(old);
  return true;
}

}  // namespace quern::remoting
