#include "schedule/wake_up_poller.h"

#include <algorithm>
#include <string>

#include "delivery/retry.h"
#include "quern/runtime/future.h"
#include "quern/runtime/internal/event_log.h"
#include "quern/runtime/internal/grain_access.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/network_port.h"
#include "quern/schedule/internal/wake_ups.h"
#include "schedule/schedule_table.h"

namespace quern::schedule {

WakeUpPoller::WakeUpPoller(System& system)
    : system_(system),
      shard_(ShardAt(system, kWakingShard)),
      failing_(system.Service<Counters>().schedules_failing) {}

WakeUpPoller::WakeUpPoller(System& system, Ref<PolledApi> owner)
    : system_(system),
      shard_(ShardAt(system, kWakingShard)),
      answers_(std::move(owner)),
      find_stores_at_(kNever),
      failing_(system.Service<Counters>().schedules_failing) {}

void WakeUpPoller::Add(StateStore& store) {
  if (store.row_store() == nullptr) return;
  if (std::ranges::none_of(scans_, [&store](const auto& scan) { return scan.first == &store; })) {
    scans_.emplace_back(&store, Now());
  }
}

void WakeUpPoller::Sweep() {
  FindStores();
  for (auto& [store, scan] : scans_) scan.BeginSweep(Now());
}

Time WakeUpPoller::Advance() {
  answers_.Run();
  FindStores();
  Time next = kNever;
  size_t failing = 0;
  for (auto& [store, scan] : scans_) {
    while (const auto ask = scan.NextAsk(Now().steady)) Wake(*store, scan, *ask);
    while (const auto read = scan.NextRead(Now())) Read(*store, scan, *read);
    next = std::min(next, scan.NextEvent());
    failing += scan.CountFailing(kFailuresBeforeWarning);
  }
  failing_.Set(failing);
  return next;
}

// A System without a node may host further kinds at any time.
void WakeUpPoller::FindStores() {
  if (Now().steady < find_stores_at_) return;
  find_stores_at_ = TimeAfter(Now().steady, kOutboxWakeEvery);
  WatchOwnStores(system_, internal::HasRouter(system_));
  for (const std::string& kind : system_.network_port().HostedKinds()) {
    StateStore* const store = internal::HostedStoreOf(*shard_.cell(), kind);
    if (store != nullptr) Add(*store);
  }
}

void WakeUpPoller::Read(StateStore& store, WakeUpScan& scan, const WakeUpScan::Read& read) {
  const auto take = [this, &scan, pass = read.pass](WakeUpScan::Found found) {
    if (!found.ok() && !delivery::MayPass(found.status()) && MayWarn()) {
      system_.logger().Log(LogLevel::kWarn,
                           "the wake-ups of a store cannot be read, so inactive outboxes wait",
                           {{"why", found.status().ToString()}});
    }
    scan.OnRead(pass, std::move(found), Now());
  };
  store.row_store()->ReadWakeUps(read.range, kWakeUpReadEvery,
                                 answers_.Then<WakeUpScan::Found>(take));
}

void WakeUpPoller::Wake(const StateStore& store, WakeUpScan& scan, const WakeUpScan::Ask& ask) {
  // A kind that has moved to another store would never end a wake-up in this one.
  const StateStore* const used = internal::HostedStoreOf(*shard_.cell(), ask.grain.kind);
  if (used != nullptr && used != &store) {
    scan.OnAnswer(ask, absl::OkStatus());
    return;
  }
  const auto take = [this, &scan, ask](const StatusOr<bool>& answer) {
    const uint32_t failures = scan.OnAnswer(ask, answer.status());
    const bool lasting =
        failures >= (delivery::MayPass(answer.status()) ? kFailuresBeforeWarning : 1);
    if (!lasting || !MayWarn()) return;
    system_.logger().Log(
        LogLevel::kWarn, "a tick has failed, and is sent again",
        {{"receiver", ask.grain}, {"schedule", "(outbox)"}, {"why", answer.status().ToString()}});
  };
  AskThen(system_.Grain<internal::WakeStateApi>(ask.grain.key, ask.grain.kind),
          internal::WakeState{.may_end = true}, kOutboxWakeEvery,
          answers_.Then<StatusOr<bool>>(take));
}

bool WakeUpPoller::MayWarn() {
  if (Now().steady < quiet_until_) return false;
  quiet_until_ = TimeAfter(Now().steady, kOutboxWakeEvery);
  return true;
}

}  // namespace quern::schedule
