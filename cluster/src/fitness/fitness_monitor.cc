#include "fitness/fitness_monitor.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "quern/cluster/protocol_message.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/cluster/v1/fitness.pb.h"

namespace quern::cluster {
namespace {

// A pause is measured too short by at most one tick.
constexpr int kFitnessTicksPerLease = 40;
constexpr Duration kFitnessTickMin = std::chrono::milliseconds(100);

}  // namespace

FitnessMonitor::FitnessMonitor(NodeContext& node, System& system)
    : node_(node),
      stores_(system.Service<internal::StoreGuards>()),
      report_(system.Service<internal::FitnessReport>()) {
  fitness_.Begin(node_.process_id, node_.options.lease.length);
}

void FitnessMonitor::Start(Membership& membership, const GrainDirectory& directory) {
  directory_ = &directory;
  membership_ = &membership;
  has_drained_ = joins_drained();
  if (has_drained_) LogChange(fitness_.drained_for());
  Tick();
}

const Member* FitnessMonitor::ServingSelf() const {
  if (node_.view == nullptr || node_.fence.evicted()) return nullptr;
  const Member* const self = node_.view->Find(node_.process_id);
  return self != nullptr && (self->state == MemberState::kActive || self->drained) ? self : nullptr;
}

// The tick after an eviction still counts, because it measures the pause that has caused the eviction.
void FitnessMonitor::Tick() {
  if (has_served_ && node_.view->Find(node_.process_id) == nullptr && !node_.fence.evicted())
    return;  // the node has left, and the System may have another one
  Measure();
  Decide();
  if (node_.fence.evicted()) return;
  if (ServingSelf() != nullptr) {
    has_served_ = true;
    for (const Member* member : fitness_.NextToAsk(*node_.view)) Ask(*member);
    AnnounceMoves();
  }
  const Duration tick =
      std::max(node_.options.lease.length / kFitnessTicksPerLease, kFitnessTickMin);
  tick_at_ = TimeAfter(measured_at_, tick);
  node_.io->PostAfter(tick, lifetime_.Guard([this] { Tick(); }));
}

void FitnessMonitor::Measure() {
  const auto fails = [this](const char* store) { return !stores_.HealthOf(store).failure.empty(); };
  internal::Impairments found = lacks_global_plane_ ? internal::kLacksGlobalPlane : 0;
  if (fails(internal::kOwnDatabase)) found |= internal::kLacksOwnDatabase;
  if (fails(internal::kGlobalDatabase)) found |= internal::kLacksGlobalDatabase;
  const Time now = node_.options.clock->Now();
  const Time before = std::exchange(measured_at_, now);
  const Time due = std::min(std::max(tick_at_, before), now);
  fitness_.Advance(due - before, now - due, found);
}

void FitnessMonitor::Ask(const Member& member) {
  const auto answered = [this, process = member.process_id,
                         about = fitness_.Lasting()](const StatusOr<remoting::SystemBody>& body) {
    const auto reply = Unpack<v1::FitnessReply>(body);
    if (!reply.ok()) return;
    fitness_.OnAnswer(process, {reply->impairments(), reply->free_of(), reply->lasting(), about});
    Decide();  // the next pause may come before the next tick
  };
  v1::FitnessRequest request;
  request.set_impairments(fitness_.present());
  node_.network->CallSystem(member.peer(), Pack(request), node_.options.lease.length / 4,
                            lifetime_.Guard(answered));
}

bool FitnessMonitor::OnMessage(const remoting::NodeIdentity& from, const remoting::SystemBody& body,
                               const remoting::NetworkHandler::ReplySystem& reply) {
  if (!reply || body.type != v1::FitnessRequest::descriptor()->full_name()) return false;
  const auto request = Unpack<v1::FitnessRequest>(body);
  if (!request.ok()) {
    reply(request.status());
    return true;
  }
  Measure();  // this node may have had the same pause, and no tick since
  fitness_.OnRequest(from.process_id, request->impairments());
  v1::FitnessReply answer;
  answer.set_impairments(fitness_.present());
  answer.set_free_of(fitness_.FreeOf());
  answer.set_lasting(fitness_.Lasting());
  reply(Pack(answer));
  return true;
}

void FitnessMonitor::Decide() {
  const Member* const self = ServingSelf();
  const bool drained_before = fitness_.drained_for() != 0;
  if (self != nullptr) fitness_.Decide(*node_.view);
  report_.Set(fitness_);
  if (self == nullptr || drained_on_request_) return;
  const bool drains = fitness_.drained_for() != 0;
  if (drains != drained_before) LogChange(fitness_.drained_for());
  has_drained_ = has_drained_ || drains;
  if (!has_drained_ || drains == self->drained || std::exchange(is_writing_, true)) return;
  membership_->SetDrained(drains, lifetime_.Guard([this](const Status&) { is_writing_ = false; }));
}

// Callers would otherwise learn of each move from their next call here, which a pause holds up.
void FitnessMonitor::AnnounceMoves() {
  if ((fitness_.drained_for() & internal::kStandsStill) == 0) return announced_hosted_.reset();
  const size_t hosted = directory_->stats().hosted;
  if (std::exchange(announced_hosted_, hosted) != hosted) notified_.clear();
  std::set<remoting::ProcessId> notified;
  const auto notify = [&](const remoting::PeerAddress& peer) {
    notified.insert(peer.process_id);
    if (peer.process_id == node_.process_id || notified_.contains(peer.process_id)) return;
    node_.network->CallSystem(
        peer, Pack(v1::GrainsGone()), node_.options.lease.length / 4,
        lifetime_.Guard([this, process = peer.process_id](const auto& answer) {
          const Status& sent = answer.status();
          if (absl::IsUnavailable(sent) || absl::IsDeadlineExceeded(sent)) notified_.erase(process);
        }));
  };
  std::ranges::for_each(node_.outsiders, notify);
  for (const Member& member : node_.view->members) notify(member.peer());
  notified_ = std::move(notified);
}

void FitnessMonitor::LogChange(internal::Impairments drained_for) const {
  Logger& logger = *node_.options.logger;
  if (drained_for == 0) return logger.Log(LogLevel::kInfo, "this node takes grains again");
  logger.Log(LogLevel::kWarn, "this node drains itself until it has recovered",
             {{"why", internal::DescribeImpairments(drained_for)}});
}

}  // namespace quern::cluster
