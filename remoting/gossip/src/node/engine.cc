#include "node/engine.h"

#include <algorithm>
#include <utility>

#include "quern/runtime/check.h"

namespace quern::gossip {
namespace {

constexpr Duration kFlushPause = std::chrono::milliseconds(1);

}  // namespace

Engine::Engine(GossipParts parts, Front front)
    : parts_(std::move(parts)),
      front_(std::move(front)),
      random_(parts_.random.Fork(IdOf(parts_.carrier.self()).ToString())),
      stamps_(parts_.clock),
      flush_(parts_.executor, [this] { ContinueLeave(); }),
      finish_(parts_.executor, [this] { FinishLeave(); }) {}

Engine::~Engine() {
  extensions_.reset();
  parts_.carrier.SetReceiver(Channel::kMessaging, nullptr);
  parts_.carrier.Stop();
}

Status Engine::Start(const GossipOptions& options) {
  const Membership::Parts parts{parts_.carrier, parts_.executor, parts_.clock,
                                stamps_,        *random_,        front_.logger};
  auto membership = Membership::Start({.name = options.name,
                                       .tags = options.tags,
                                       .metadata = options.metadata,
                                       .application_version = options.application_version,
                                       .accept_version = options.accept_version,
                                       .timing = options.timing},
                                      parts);
  if (!membership.ok()) return membership.status();
  membership_ = *std::move(membership);
  front_.roster.SetSelf(membership_->self());
  membership_->AddObserver(this);
  StartMessaging(parts);

  const std::string& address = parts_.carrier.self().address;
  auto seeker = Seeker::Start(
      options.discovery,
      {.context = {options.cluster, address, parts_.executor, front_.logger, parts_.datagrams},
       .bound_address = parts_.bound_address.empty() ? address : parts_.bound_address,
       .resolver = parts_.resolver,
       .random = *random_,
       .owner = *this});
  if (!seeker.ok()) return seeker.status();
  seeker_ = *std::move(seeker);
  return absl::OkStatus();
}

void Engine::StartMessaging(const Membership::Parts& parts) {
  reception_ = std::make_shared<Reception>(Reception::Parts{
      front_.bridge, parts_.executor, front_.roster, front_.dispatcher, parts_.carrier,
      front_.sender.holds(), [this](const MemberId& to) { transmitter_->NoteUnconfirmed(to); }});
  broadcaster_ =
      Broadcaster::Start(*membership_, parts, [this](const Member& origin, std::string_view bytes) {
        if (!extensions_->OnBroadcast(origin, bytes)) reception_->OnBroadcast(origin, bytes);
      });
  extensions_ = std::make_unique<Extensions>(
      Extensions::Parts{parts, *membership_, *broadcaster_, *front_.bridge});
  transmitter_ = std::make_shared<Transmitter>(Transmitter::Parts{
      front_.bridge, parts_.executor, front_.sender, parts_.carrier, *broadcaster_, *reception_});
  transmitter_->Open();
  parts_.carrier.SetReceiver(Channel::kMessaging, reception_.get());
}

void Engine::OnMemberChange(MemberChange change, const Member& member) {
  front_.roster.Apply(change, member);
  if (parts_.host != nullptr) parts_.host->OnMemberChange(change, member);
  if (member.live()) return;
  transmitter_->OnMemberLost(member);
  if (change == MemberChange::kFailed && membership_->live_count() == 1) Rediscover();
}

bool Engine::LacksPeers() const {
  return membership_->live_count() < std::max<size_t>(2, front_.roster.expected());
}

bool Engine::HasMemberAt(const std::string& address) const {
  return membership_->IsSettledAddress(address);
}

void Engine::JoinAddress(const std::string& address, std::function<void(Status)> done) {
  membership_->Join(address, /*reconnect=*/explicit_joins_ > 0, std::move(done));
}

void Engine::Join(std::vector<std::string> seeds, std::function<void(StatusOr<size_t>)> done) {
  if (seeker_ == nullptr) return done(front_.bridge->stopped());
  ++explicit_joins_;
  seeker_->Join(std::move(seeds), [this, done = std::move(done)](StatusOr<size_t> joined) {
    --explicit_joins_;
    membership_->Settle();
    done(std::move(joined));
  });
}

void Engine::Rediscover() {
  if (seeker_ != nullptr) seeker_->Refresh();
}

Status Engine::Change(const std::function<Status(Membership&)>& change) {
  QUERN_DCHECK(parts_.executor.IsCallerSerialized());
  Status changed = change(*membership_);
  membership_->Settle();
  front_.roster.SetSelf(membership_->self());
  return changed;
}

void Engine::Leave(Membership::Done done) {
  seeker_.reset();
  broadcaster_->IgnoreWindow();
  left_ = std::move(done);
  flush_ends_ = front_.bridge->DeadlineAfter(membership_->timing().leave_timeout);
  ContinueLeave();
}

void Engine::ContinueLeave() {
  const bool drained = extensions_->Drain();
  const bool delivered = transmitter_->Flush() && drained;
  if (!(delivered && reception_->unanswered() == 0) && parts_.clock.Now() < flush_ends_) {
    return flush_.Set(kFlushPause);
  }
  membership_->Leave([this, delivered](const Status& result) {
    leave_result_ = result;
    if (!delivered) {
      leave_result_.Update(
          absl::DeadlineExceededError("this member has left, but a peer has not confirmed its last "
                                      "messages within leave_timeout"));
    }
    flush_ends_ = front_.bridge->DeadlineAfter(membership_->timing().leave_timeout);
    FinishLeave();
  });
}

// Peers accept no further message for this member, so its handlers can finish those that are here.
void Engine::FinishLeave() {
  if (!front_.dispatcher.IsDrained()) {
    if (parts_.clock.Now() < flush_ends_) return finish_.Set(kFlushPause);
    leave_result_.Update(absl::DeadlineExceededError(
        "this member has left, but has not handled its last messages within leave_timeout"));
  }
  std::exchange(left_, nullptr)(leave_result_);
}

GossipStats Engine::stats() const {
  const MembershipStats membership = membership_->stats();
  const BroadcastStats broadcast = broadcaster_->stats();
  GossipStats stats{.messages_sent = transmitter_->sent(),
                    .messages_received = reception_->received(),
                    .broadcast_repairs = broadcast.repairs,
                    .broadcasts_lost = broadcast.lost,
                    .probes = membership.probes,
                    .suspicions = membership.suspicions,
                    .refutations = membership.refutations,
                    .health = membership.health,
                    .problems = front_.bridge->problems()};
  if (parts_.transport_stats) stats.transport = parts_.transport_stats();
  if (broadcast.malformed > 0) stats.problems["malformed_broadcast"] = broadcast.malformed;
  for (const auto& [kind, count] : membership.problems) stats.problems[kind] += count;
  if (seeker_ == nullptr) return stats;
  for (const auto& [kind, count] : seeker_->problems()) stats.problems[kind] += count;
  return stats;
}

}  // namespace quern::gossip
