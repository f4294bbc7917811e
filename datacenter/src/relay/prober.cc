#include "relay/prober.h"

#include <algorithm>
#include <utility>

#include "quern/runtime/check.h"
#include "registry/gateway_ping.h"

namespace quern::datacenter {
namespace {

using namespace std::chrono_literals;

constexpr Duration kTick = 200ms;

// The ticks between two pings.
constexpr int kWatchedEvery = 2;
constexpr int kLostEvery = 10;   // it is unreachable, and stale or not in use
constexpr int kIdleEvery = 300;  // it is not in use

// The ticks without an answer after which all gateways are pinged at once.
constexpr int kAlarmAfter = 3;
// The ticks after which a datacenter is unreachable. Pings overlap, so a long link does not make the pauses
// between answers longer. The first answer also has to wait for the handshakes.
constexpr int kVerdictAfter = 8;
constexpr int kFirstVerdictAfter = 10;
constexpr int kPatientVerdictAfter = 20;

// Two false alarms within this time make the prober patient for as long.
constexpr Duration kFalseAlarmMemory = 60s;
constexpr Duration kUseMemory = 30s;

// The round trip is the least of so many samples, because queues and handshakes only add to it.
constexpr int kSamples = 8;

// Each change is passed on to all members, so small ones are left out.
bool DiffersMuch(Duration known, Duration measured) {
  return std::chrono::abs(measured - known) > std::max<Duration>(known / 8, 200us);
}

}  // namespace

Prober::Prober(RegistryContext& context, remoting::Network& network, std::string own)
    : context_(context), network_(network), own_(std::move(own)) {
  context_.table.Observe([this] { FollowTable(); });
}

void Prober::SetScope(Scope scope) {
  QUERN_DCHECK(context_.executor->IsCallerSerialized());
  if (std::exchange(scope_, scope) == scope) return;
  links_.clear();
  ++run_;
  if (scope != Scope::kNone) context_.executor->Post([this, run = run_] { Tick(run); });
}

void Prober::Tick(uint64_t run) {
  if (run != run_) return;
  context_.executor->PostAfter(kTick, [this, run] { Tick(run); });
  for (auto& [id, link] : links_) {
    if (const RecordTable::Entry* entry = context_.table.EntryOf(id)) Step(*entry, link);
  }
  FollowTable();
  context_.table.Notify();
}

void Prober::FollowTable() {
  if (scope_ == Scope::kNone) return;
  RecordTable& table = context_.table;
  std::erase_if(links_, [&](const auto& link) { return table.EntryOf(link.first) == nullptr; });
  for (const auto& [id, entry] : table.entries()) {
    if (id == own_) {
      table.SetReach(id, {.round_trip = Duration::zero()});
    } else if (entry.info.state == DatacenterState::kInactive || entry.info.gateways.empty()) {
      links_.erase(id);
      table.SetReach(id, {.unreachable = entry.info.state != DatacenterState::kInactive});
    } else if (Link& link = links_[id]; link.gateways != entry.info.gateways) {
      OnGateways(entry, link);
    }
  }
}

// A verdict on former gateways says nothing about a datacenter that has restarted.
void Prober::OnGateways(const RecordTable::Entry& entry, Link& link) {
  const DatacenterInfo& info = entry.info;
  if (std::ranges::find_first_of(link.gateways, info.gateways) == link.gateways.end()) {
    if (!link.gateways.empty()) context_.table.SetReach(info.id, {.round_trip = info.round_trip});
    link = {};
    if (!info.round_trip.has_value()) link.samples_wanted = kSamples;
  }
  link.gateways = info.gateways;
  if (!link.watched) Step(entry, link);
}

void Prober::Step(const RecordTable::Entry& entry, Link& link) {
  const DatacenterInfo& info = entry.info;
  const Time now = context_.clock.Now();
  if (entry.used.exchange(false, std::memory_order_relaxed)) link.used_until = now + kUseMemory;
  const bool matters = scope_ == Scope::kAll || now < link.used_until;
  ++link.ticks_since_ping;
  if (info.unreachable ? matters && !context_.table.IsStale(entry)
                       : matters || link.samples_wanted > 0) {
    return Watch(info, link);
  }
  link.watched = false;
  if (link.ticks_since_ping >= (info.unreachable ? kLostEvery : kIdleEvery)) Ping(info.id, link, 1);
}

void Prober::Watch(const DatacenterInfo& info, Link& link) {
  if (!std::exchange(link.watched, true)) {
    link.ticks_since_answer = 1;
    return Ping(info.id, link, link.gateways.size());
  }
  if (!info.unreachable) ++link.ticks_since_answer;
  if (link.ticks_since_ping >= kWatchedEvery) {
    const bool is_alarmed = !info.unreachable && link.ticks_since_answer >= kAlarmAfter;
    Ping(info.id, link, is_alarmed ? link.gateways.size() : 1);
  }
  const Time now = context_.clock.Now();
  const int patience = now < link.patient_until ? kPatientVerdictAfter
                       : link.has_answered      ? kVerdictAfter
                                                : kFirstVerdictAfter;
  if (info.unreachable || link.ticks_since_answer < patience) return;
  link.verdict_at = now;
  context_.logger.Log(LogLevel::kWarn, "no gateway of a datacenter answers",
                      {{"datacenter", info.id}});
  context_.table.SetReach(info.id, {.round_trip = info.round_trip, .unreachable = true});
}

void Prober::Ping(const std::string& id, Link& link, size_t count) {
  link.ticks_since_ping = 0;
  const auto answered = context_.executor->Wrap<StatusOr<remoting::SystemBody>>(
      [this, id, sent = context_.clock.Now()](const StatusOr<remoting::SystemBody>& answer) {
        if (answer.ok()) OnAnswer(id, sent);
      });
  for (size_t i = 0; i < count; ++i) {
    network_.CallSystem(link.gateways[link.next++ % link.gateways.size()], GatewayPing(),
                        kPatientVerdictAfter * kTick, answered);
  }
}

void Prober::OnAnswer(const std::string& id, Time sent) {
  const auto found = links_.find(id);
  const RecordTable::Entry* entry = context_.table.EntryOf(id);
  if (found == links_.end() || entry == nullptr) return;
  Link& link = found->second;
  const DatacenterInfo& info = entry->info;
  const Time now = context_.clock.Now();
  const bool was_unreachable = info.unreachable;
  // The ping was slow, not lost: it has caused a verdict, or would have without the patience.
  const bool is_false_alarm =
      was_unreachable ? sent < link.verdict_at : link.ticks_since_answer >= kVerdictAfter;
  if (is_false_alarm && link.has_answered) {
    if (now < link.wary_until) link.patient_until = now + kFalseAlarmMemory;
    link.wary_until = now + kFalseAlarmMemory;
  }
  if (was_unreachable) {
    context_.logger.Log(LogLevel::kInfo, "a datacenter answers again", {{"datacenter", id}});
  }
  link.has_answered = true;
  link.ticks_since_answer = 0;
  link.samples_wanted = std::max(link.samples_wanted - 1, 0);
  link.samples.push_back(now - sent);
  if (link.samples.size() > kSamples) link.samples.pop_front();
  const Duration least = std::ranges::min(link.samples);
  const bool is_news = !info.round_trip.has_value() || DiffersMuch(*info.round_trip, least);
  context_.table.SetReach(id, {.round_trip = is_news ? least : info.round_trip});
  if (was_unreachable) context_.table.Notify();
}

}  // namespace quern::datacenter
