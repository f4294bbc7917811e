#include "home/lease_records.h"

#include <algorithm>
#include <utility>

#include "quern/cluster/control_plane_limits.h"

namespace quern::datacenter {
namespace {

using cluster::CasResult;
using cluster::Table;
using cluster::WatchEvent;

std::string LeasePrefix(std::string_view cluster) {
  return cluster::EscapeKeyToken(cluster) + ".homes";
}

}  // namespace

std::string LeaseKey(std::string_view cluster, std::string_view datacenter) {
  return LeasePrefix(cluster) + "." + cluster::EscapeKeyToken(datacenter);
}

uint64_t ToMicroseconds(Duration duration) {
  return std::clamp(duration, Duration::zero(), cluster::kLeaseLengthMax) /
         std::chrono::microseconds(1);
}

Duration FromMicroseconds(uint64_t microseconds) {
  return std::chrono::microseconds(
      std::min(microseconds, ToMicroseconds(cluster::kLeaseLengthMax)));
}

Duration SeenLease::length() const { return FromMicroseconds(record.lease_us()); }

LeaseRecords::LeaseRecords(HomeContext& context, std::function<void()> changed)
    : context_(context),
      changed_(std::move(changed)),
      watch_(context.global.Watch(Table::kControl, LeasePrefix(context.cluster),
                                  context.executor->Wrap<WatchEvent>(
                                      [this](const WatchEvent& event) { OnEvent(event); }))) {}

const SeenLease* LeaseRecords::Find(std::string_view datacenter) const {
  const auto found = leases_.find(datacenter);
  return found == leases_.end() ? nullptr : &found->second;
}

// No node deletes a record. If another program does, writes at the known revision keep failing, which
// is safe: a new record would begin with terms that were used before.
void LeaseRecords::OnEvent(const WatchEvent& event) {
  if (event.kind == WatchEvent::Kind::kPut) return Adopt(event.record);
  if (event.kind != WatchEvent::Kind::kInitialDone) return;
  loaded_ = true;
  changed_();
}

void LeaseRecords::Adopt(const cluster::Record& stored) {
  v1::HomeLease record;
  if (!record.ParseFromString(stored.value) || KeyOf(record.datacenter()) != stored.key) {
    return context_.logger.Log(LogLevel::kError, "ignored a lease of homes that cannot be parsed",
                               {{"key", stored.key}});
  }
  SeenLease& seen = leases_[record.datacenter()];
  if (stored.revision <= seen.revision) return;
  const Time now = context_.clock.Now();
  if (seen.revision == 0 || !seen.AliveAt(now)) seen.alive_since = now;
  seen.record = std::move(record);
  seen.revision = stored.revision;
  seen.changed = now;
  context_.table.Merge(seen.record.tenures());
  changed_();
}

void LeaseRecords::Write(const v1::HomeLease& record, uint64_t revision, Done done) {
  const cluster::Record written{KeyOf(record.datacenter()), record.SerializeAsString()};
  const Duration timeout = context_.lease.renew_every;
  auto reread = context_.executor->Wrap<StatusOr<cluster::Record>>(
      [this, done](const StatusOr<cluster::Record>& read) {
        if (read.ok()) Adopt(*read);
        done(false);
      });
  auto answered = context_.executor->Wrap<CasResult>(
      [this, written, timeout, reread = std::move(reread), done](const CasResult& result) {
        if (result.outcome != cluster::CasOutcome::kApplied) {
          return context_.global.Get(Table::kControl, written.key, timeout, reread);
        }
        Adopt({written.key, written.value, result.revision});
        done(true);
      });
  if (revision == 0) {
    context_.global.Create(Table::kControl, written.key, written.value, timeout, answered);
  } else {
    context_.global.Update(Table::kControl, written.key, written.value, revision, timeout,
                           answered);
  }
}

}  // namespace quern::datacenter
