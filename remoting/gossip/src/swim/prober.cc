#include "swim/prober.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

namespace quern::gossip {
namespace {

using Report = v1::SwimPacket::Report;
using remoting::ProbeResult;

// One member may be refused by a firewall that refuses only it.
constexpr size_t kWitnesses = 2;

}  // namespace

Prober::Prober(SwimContext& context, View& view, Disseminator& disseminator,
               OnFallbackAck on_fallback_ack)
    : context_(context),
      view_(view),
      disseminator_(disseminator),
      on_fallback_ack_(std::move(on_fallback_ack)),
      tick_(context.executor, [this] { Tick(); }),
      knock_(context.executor, [this] { Knock(); }) {}

void Prober::Retime() {
  const Duration pause(context_.random.Below(context_.timing.probe_interval.count()));
  tick_due_ = TimeAfter(context_.clock.Now(), pause);
  tick_.Set(pause);
  knock_.Set(pause);
}

void Prober::Stop() {
  probes_.clear();
  tick_.Cancel();
  knock_.Cancel();
}

void Prober::Tick() {
  const Time now = context_.clock.Now();
  context_.health.CheckLag(tick_due_, now);
  const Duration pause = context_.health.Stretch(context_.timing.probe_interval);
  tick_due_ = TimeAfter(now, pause);
  tick_.Set(pause);

  MemberTable& table = view_.table();
  if (table.peers().empty()) return context_.health.Add(-1);
  if (cursor_ >= table.peers().size()) {
    cursor_ = 0;
    table.ShufflePeers();
  }
  const MemberEntry& entry = *table.peers()[cursor_++];
  v1::SwimPacket packet;
  if (context_.timing.lifeguard) view_.WriteAccusation(entry.member.id, packet);
  Ping(entry, std::move(packet));
}

// Random probes may miss a member for seconds. A knock at the successor bounds the time until some
// member's packet is refused by the host of a crashed process.
void Prober::Knock() {
  if (!context_.timing.crash_detection) return;
  knock_.Set(context_.timing.probe_interval * 3 / 2);
  const auto& neighbors = view_.table().Neighbors();
  if (neighbors.empty()) return;
  v1::SwimPacket packet;
  packet.mutable_knock();
  disseminator_.Send(PeerOf(neighbors.front()->member), packet);
}

Prober::Probe* Prober::Begin(Kind kind, const Peer& target, Duration timeout) {
  if (!view_.active()) return nullptr;
  // Half of the places are kept for this member's own probes.
  if (probes_.size() >= (kind == Kind::kRelay ? limits::kProbesMax / 2 : limits::kProbesMax)) {
    context_.stats.problems["too_many_probes"] += 1;  // normal after a partition, so not logged
    return nullptr;
  }
  const uint32_t sequence = ++sequence_;
  const auto on_timeout = [this, sequence] { OnTimeout(sequence); };
  Probe& probe = probes_.try_emplace(sequence, context_.executor, on_timeout).first->second;
  probe.kind = kind;
  probe.target = target;
  probe.due = TimeAfter(context_.clock.Now(), timeout);
  probe.alarm.Set(timeout);
  return &probe;
}

void Prober::Ping(const MemberEntry& entry, v1::SwimPacket packet) {
  const Peer target = PeerOf(entry.member);
  const Duration timeout = context_.health.Stretch(context_.timing.probe_timeout);
  if (Probe* probe = Begin(Kind::kOwn, target, timeout)) {
    probe->incarnation = entry.member.incarnation;
    packet.mutable_ping()->set_sequence(sequence_);
    context_.stats.probes += 1;
  }
  disseminator_.Send(target, packet);
}

void Prober::Confront(const MemberEntry& entry, const v1::MemberRecord& record) {
  v1::SwimPacket packet;
  *packet.add_records() = record;
  Ping(entry, std::move(packet));
}

void Prober::Notify(const MemberEntry& suspect) {
  v1::SwimPacket notice;
  view_.WriteAccusation(suspect.member.id, notice);
  context_.carrier.Send(PeerOf(suspect.member), Channel::kSwim, notice.SerializeAsString());
}

v1::SwimPacket Prober::AckFor(const Peer& from, const v1::SwimPacket::Ping& ping) const {
  v1::SwimPacket packet;
  packet.mutable_ack()->set_sequence(ping.sequence());
  packet.mutable_ack()->set_view_hash(view_.table().hash());
  packet.mutable_ack()->set_live_count(static_cast<uint32_t>(view_.table().live_count()));
  view_.WriteAccusation(IdOf(from), packet);
  if (!view_.active()) view_.Write(view_.self(), packet);
  return packet;
}

void Prober::OnAck(const MemberId& from, uint32_t sequence) {
  const auto found = probes_.find(sequence);
  if (found == probes_.end() || IdOf(found->second.target) != from) return;
  if (found->second.kind == Kind::kRelay) return EndRelay(sequence, Report::OUTCOME_ALIVE);
  context_.health.Add(-1);
  probes_.erase(found);
}

MemberEntry* Prober::TargetOf(const Probe& probe) {
  MemberEntry* entry = view_.table().Find(IdOf(probe.target));
  const bool same = entry && entry->usable() && entry->member.incarnation == probe.incarnation;
  return same ? entry : nullptr;
}

void Prober::OnTimeout(uint32_t sequence) {
  Probe& probe = probes_.at(sequence);
  if (probe.kind == Kind::kRelay) return EndRelay(sequence, Report::OUTCOME_SILENT);
  MemberEntry* entry = TargetOf(probe);
  // After a stall, the answer may be waiting behind this timer.
  const bool stalled = context_.health.CheckLag(probe.due, context_.clock.Now());
  if (entry != nullptr && !stalled) {
    if (probe.kind == Kind::kOwn && !probe.indirect) return GoIndirect(sequence, probe, *entry);
    if (probe.indirect) {
      // A helper that has not even sent a nack points to a fault on this side.
      if (!probe.helpers.empty()) context_.health.Add(1);
      view_.Suspect(*entry);
      if (context_.timing.lifeguard) Notify(*entry);
    }
  }
  probes_.erase(sequence);
}

void Prober::GoIndirect(uint32_t sequence, Probe& probe, const MemberEntry& entry) {
  const Timing& timing = context_.timing;
  const Duration rest = context_.health.Stretch(timing.probe_interval - timing.probe_timeout);
  probe.due = TimeAfter(context_.clock.Now(), rest);
  probe.alarm.Set(rest);
  context_.stats.indirect_probes += 1;
  AskHelpers(sequence, probe, entry);
  v1::SwimPacket packet;
  packet.mutable_ping()->set_sequence(sequence);
  // Under random loss, a second ping is more likely to be answered than any one helper's.
  disseminator_.Send(probe.target, packet);
  if (!timing.reliable_probes) return;

  const auto on_reply = [this, target = probe.target](const StatusOr<std::string>& bytes) {
    v1::SwimPacket reply;
    if (!bytes.ok() || !reply.ParseFromString(*bytes) || !reply.has_ack()) return;
    for (const auto& record : reply.records()) view_.Apply(record, target, View::Source::kRumor);
    on_fallback_ack_(target, reply.ack());
  };
  context_.carrier.Call(probe.target, Channel::kSwim, packet.SerializeAsString(), rest,
                        context_.lifetime.Guard(on_reply));
}

void Prober::AskHelpers(uint32_t sequence, Probe& probe, const MemberEntry& entry) {
  v1::SwimPacket packet;
  v1::SwimPacket::ProbeRequest& request = *packet.mutable_probe_request();
  request.set_sequence(sequence);
  request.set_id(std::string(entry.member.id.view()));
  request.set_address(entry.member.address);
  request.set_dial(probe.kind == Kind::kExit);
  size_t count = context_.timing.indirect_probes;
  if (request.dial()) count = std::max(count, 2 * kWitnesses);
  probe.indirect = true;
  for (const MemberEntry* helper : view_.table().Sample(count, &entry)) {
    probe.helpers.push_back(helper->member.id);
    disseminator_.Send(PeerOf(helper->member), packet);
  }
}

void Prober::OnProbeRequest(const Peer& from, const v1::SwimPacket::ProbeRequest& request) {
  const std::optional<MemberId> id = MemberId::FromBytes(request.id());
  if (!id || request.address().size() > limits::kAddressBytesMax) {
    return context_.Report("malformed", "dropped a packet; check the peer's version", from.address);
  }
  // The nack has to arrive before the client gives up.
  const Timing& timing = context_.timing;
  const Duration timeout = (timing.probe_interval - timing.probe_timeout) * 4 / 5;
  Probe* probe = Begin(Kind::kRelay, {request.address(), id->bytes}, timeout);
  if (probe == nullptr) return;
  probe->client = from;
  probe->client_sequence = request.sequence();
  MemberEntry* entry = view_.table().Find(*id);
  if (entry &&
      (entry->member.state == MemberState::kLeft || entry->shun != MemberEntry::Shun::kNo)) {
    return EndRelay(sequence_, Report::OUTCOME_SILENT);
  }
  if (request.dial()) {
    if (entry) entry->next_exit_check = probe->due;  // the refusal must not start another check
    context_.carrier.Probe(
        probe->target, timeout,
        context_.lifetime.Guard(
            [this, sequence = sequence_](ProbeResult result) { OnDialled(sequence, result); }));
    return;
  }
  v1::SwimPacket packet;
  packet.mutable_ping()->set_sequence(sequence_);
  disseminator_.Send(probe->target, packet);
}

void Prober::EndRelay(uint32_t sequence, Outcome outcome) {
  const Probe& probe = probes_.at(sequence);
  v1::SwimPacket packet;
  packet.mutable_report()->set_sequence(probe.client_sequence);
  packet.mutable_report()->set_outcome(outcome);
  // The client may have missed that the member has left or failed.
  const MemberEntry* entry = view_.table().Find(IdOf(probe.target));
  if (outcome != Report::OUTCOME_ALIVE && entry != nullptr && !entry->member.live()) {
    view_.Write(*entry, packet);
  }
  disseminator_.Send(probe.client, packet);
  probes_.erase(sequence);
}

void Prober::OnReport(const MemberId& from, const Report& report) {
  const auto found = probes_.find(report.sequence());
  if (found == probes_.end() || std::erase(found->second.helpers, from) == 0) return;
  Probe& probe = found->second;
  if (report.outcome() == Report::OUTCOME_ALIVE) {
    context_.health.Add(-1);
    probes_.erase(found);
  } else if (report.outcome() == Report::OUTCOME_EXITED && probe.kind == Kind::kExit &&
             --probe.witnesses_needed == 0) {
    if (MemberEntry* entry = TargetOf(probe)) view_.Declare(*entry, MemberState::kFailed);
    probes_.erase(found);
  }
}

void Prober::CheckExit(MemberEntry& entry) {
  const Timing& timing = context_.timing;
  const Time now = context_.clock.Now();
  if (!timing.crash_detection || !entry.usable() || now < entry.next_exit_check) return;
  Probe* probe = Begin(Kind::kExit, PeerOf(entry.member), timing.probe_interval);
  if (probe == nullptr) return;
  entry.next_exit_check = TimeAfter(now, timing.probe_timeout);
  probe->incarnation = entry.member.incarnation;
  context_.carrier.Probe(probe->target, timing.probe_timeout,
                         context_.lifetime.Guard([this, sequence = sequence_](ProbeResult result) {
                           OnDialled(sequence, result);
                         }));
}

void Prober::OnDialled(uint32_t sequence, ProbeResult result) {
  const auto found = probes_.find(sequence);
  if (found == probes_.end()) return;
  Probe& probe = found->second;
  const bool exited = result == ProbeResult::kRefused || result == ProbeResult::kOtherProcess;
  if (probe.kind == Kind::kRelay) {
    if (result == ProbeResult::kInconclusive) return EndRelay(sequence, Report::OUTCOME_SILENT);
    return EndRelay(sequence, exited ? Report::OUTCOME_EXITED : Report::OUTCOME_ALIVE);
  }
  if (MemberEntry* entry = TargetOf(probe); entry != nullptr && exited) {
    AskHelpers(sequence, probe, *entry);
    probe.witnesses_needed = std::min(kWitnesses, probe.helpers.size());
    if (probe.witnesses_needed > 0) return;
    view_.Declare(*entry, MemberState::kFailed);
  }
  probes_.erase(found);
}

}  // namespace quern::gossip
