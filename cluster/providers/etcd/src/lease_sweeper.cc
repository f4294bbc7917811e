#include "lease_sweeper.h"

#include <utility>

#include "etcd_limits.h"
#include "quern/runtime/check.h"

namespace quern::cluster {
namespace {

Time Deadline() { return TimeAfter(SystemClock().Now(), kEtcdOwnListTimeout); }

}  // namespace

void LeaseSweeper::Start() {
  QUERN_DCHECK(executor_.IsCallerSerialized());
  if (!std::exchange(started_, true) && !stopped_) Sweep();
}

void LeaseSweeper::Stop() {
  QUERN_DCHECK(executor_.IsCallerSerialized());
  stopped_ = true;
  executor_.Cancel(timer_);
}

void LeaseSweeper::Sweep() {
  records_.List(Table::kLease, "", Deadline(),
                [this](const StatusOr<std::vector<Record>>& listed) { OnListed(listed); });
}

void LeaseSweeper::OnListed(const StatusOr<std::vector<Record>>& listed) {
  if (stopped_) return;
  timer_ = executor_.PostAfter(interval_, [this] { Sweep(); });
  std::map<std::string, uint64_t> before = std::exchange(revisions_, {});
  // During an outage no lease can change, so an interval with one proves nothing.
  if (std::exchange(connection_, link_.connections()) != link_.connections()) before.clear();
  if (!listed.ok()) return;
  size_t deletes = 0;
  for (const Record& record : *listed) {
    revisions_[record.key] = record.revision;
    if (before[record.key] != record.revision || ++deletes > kEtcdSweepDeletesMax) continue;
    records_.Write({Table::kLease, record.key, std::nullopt, record.revision}, Deadline(),
                   [](const CasResult&) {});
  }
}

}  // namespace quern::cluster
