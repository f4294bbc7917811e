#include "home/lease_records.h"

#include <algorithm>
#include <utility>

#include "quern/cluster/control_plane_limits.h"

namespace quern::datacenter {
namespace {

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
  if (event.kind == WatchEvent::Kind::kPut)
    return Adopt(event.record.key, Records::State::Parse(event.record));
  if (event.kind != WatchEvent::Kind::kInitialDone) return;
  loaded_ = true;
  changed_();
}

void LeaseRecords::Adopt(const std::string& key, Records::State stored) {
  if (KeyOf(stored.value.datacenter()) != key) {
    return context_.logger.Log(LogLevel::kError, "ignored a lease of homes that cannot be parsed",
                               {{"key", key}});
  }
  SeenLease& seen = leases_[stored.value.datacenter()];
  if (stored.revision <= seen.revision) return;
  const Time now = context_.clock.Now();
  if (seen.revision == 0 || !seen.AliveAt(now)) seen.alive_since = now;
  seen.record = std::move(stored.value);
  seen.revision = stored.revision;
  seen.changed = now;
  context_.table.Merge(seen.record.tenures());
  changed_();
}

void LeaseRecords::Write(const v1::HomeLease& record, uint64_t revision, Done done) {
  const std::string key = KeyOf(record.datacenter());
  records_.Write(key, {record, revision},
                 [this, key, done = std::move(done)](bool applied, const auto& state) {
                   if (state.has_value() && state->revision != 0) Adopt(key, *state);
                   done(applied);
                 });
}

}  // namespace quern::datacenter
