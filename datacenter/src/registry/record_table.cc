#include "registry/record_table.h"

#include <algorithm>
#include <utility>

#include <absl/strings/escaping.h>
#include <absl/strings/str_cat.h>

#include "registry/record_format.h"

namespace quern::datacenter {
namespace {

// A message names at most so many datacenters.
constexpr size_t kNamesShownMax = 16;

Status Refusal(const DatacenterInfo& info, Reason reason, const std::string& text) {
  return WithReason(absl::UnavailableError("datacenter " + info.id + text), reason);
}

Status Unreachable(const DatacenterInfo& info) {
  std::string text = info.gateways.empty() ? ": its record names no valid gateway"
                                           : ": none of its gateways answers; tried";
  for (const remoting::PeerAddress& gateway : info.gateways) text += " " + gateway.address;
  return Refusal(info, Reason::kDcUnreachable, text);
}

}  // namespace

Status RecordTable::Unknown(std::string_view id) const {
  std::string names;
  size_t count = 0;
  for (const auto& [name, entry] : entries_) {
    if (++count > kNamesShownMax) break;
    absl::StrAppend(&names, names.empty() ? "; there are " : ", ", name);
  }
  if (count > kNamesShownMax) {
    absl::StrAppend(&names, " and ", entries_.size() - kNamesShownMax, " more");
  }
  return absl::NotFoundError(absl::StrCat("datacenter ", absl::Utf8SafeCHexEscape(std::string(id)),
                                          ": no such record in the global control plane", names));
}

void RecordTable::SetOwn(std::string id) {
  absl::MutexLock lock(&mutex_);
  own_ = std::move(id);
}

Status RecordTable::Missing(std::string_view id) const {
  if (own_.empty() || entries_.contains(own_)) return Unknown(id);
  return absl::UnavailableError(
      absl::StrCat("datacenter ", absl::Utf8SafeCHexEscape(std::string(id)),
                   ": this node has not read the records of the global control plane yet"));
}

Status RecordTable::CheckEntry(const Entry* entry, std::string_view id,
                               Registry::Purpose purpose) const {
  if (entry == nullptr) return Missing(id);
  // The load keeps the cache line shared between the workers.
  if (!entry->used.load(std::memory_order_relaxed)) {
    entry->used.store(true, std::memory_order_relaxed);
  }
  const DatacenterInfo& info = entry->info;
  if (info.state == DatacenterState::kInactive ||
      (info.state == DatacenterState::kDraining && purpose != Registry::Purpose::kHeldHome)) {
    return Refusal(info, Reason::kDcDraining,
                   " is " + std::string(DatacenterStateName(info.state)));
  }
  if (IsStale(*entry)) {
    return Refusal(info, Reason::kDcStale,
                   absl::StrCat(": its record has not been renewed for ",
                                (clock_.Now() - entry->renewal.at) / std::chrono::seconds(1),
                                " s; check its nodes and the global control plane"));
  }
  return info.unreachable ? Unreachable(info) : absl::OkStatus();
}

Status RecordTable::Check(std::string_view id, Registry::Purpose purpose) const {
  absl::ReaderMutexLock lock(&mutex_);
  return CheckEntry(EntryOf(id), id, purpose);
}

StatusOr<DatacenterInfo> RecordTable::Find(std::string_view id, Registry::Purpose purpose) const {
  absl::ReaderMutexLock lock(&mutex_);
  const Entry* entry = EntryOf(id);
  if (entry == nullptr) return Missing(id);
  if (Status usable = CheckEntry(entry, id, purpose); !usable.ok()) return usable;
  return entry->info;
}

std::vector<DatacenterInfo> RecordTable::All() const {
  absl::ReaderMutexLock lock(&mutex_);
  std::vector<DatacenterInfo> all;
  all.reserve(entries_.size());
  for (const auto& [id, entry] : entries_) all.emplace_back(entry.info).stale = IsStale(entry);
  return all;
}

const RecordTable::Entry* RecordTable::EntryOf(std::string_view id) const {
  const auto found = entries_.find(id);
  return found == entries_.end() ? nullptr : &found->second;
}

RecordTable::Entry* RecordTable::Mutable(std::string_view id) {
  const auto found = entries_.find(id);
  return found == entries_.end() ? nullptr : &found->second;
}

void RecordTable::SetOrigin(uint64_t id) {
  if (std::exchange(origin_, id) != id) ForgetRevisions();
}

void RecordTable::ForgetRevisions() {
  ++resets_;
  for (auto& [name, entry] : entries_) entry.revision = entry.figures_revision = 0;
  ForgetCounters();
}

void RecordTable::Adopt(const v1::Datacenter& record, uint64_t revision) {
  const Entry* known = EntryOf(record.id());
  if (known != nullptr && revision <= known->revision) return;
  DatacenterInfo info = InfoFromProto(record);
  {
    absl::MutexLock lock(&mutex_);
    Entry& entry = entries_[record.id()];
    if (known == nullptr) {
      entry.number = ++last_number_;
      entry.renewal = {.at = clock_.Now(), .seen = false};
    }
    info.nodes = entry.info.nodes;
    info.load = entry.info.load;
    info.round_trip = entry.info.round_trip;
    info.unreachable = entry.info.unreachable;
    // Followers ignore a record that a relay has sent without a revision, so it is sent again.
    if (entry.revision == 0 || info != entry.info || record.store_id() != entry.store_id) {
      entry.info = std::move(info);
      entry.store_id = record.store_id();
      entry.record_changed = ++version_;
      changed_ = true;
    }
    entry.value = record.SerializeAsString();
    entry.revision = revision;
  }
  SetFigures(record.id(), revision, record.nodes(), record.load());
}

void RecordTable::Count(const v1::Datacenter& record, uint64_t revision) {
  Entry* entry = Mutable(record.id());
  if (entry == nullptr || revision <= entry->counter_revision) return;
  if (entry->counter_revision != 0 && entry->counter != record.lease_counter()) {
    MergeRenewal(record.id(), {.at = clock_.Now(), .seen = true});
  }
  entry->counter = record.lease_counter();
  entry->counter_revision = revision;
}

void RecordTable::ForgetCounters() {
  for (auto& [id, entry] : entries_) entry.counter_revision = 0;
}

// A renewal that was seen is a lower bound of the true time, and a first sight is an upper bound. So a
// process that has just started cannot make a stale record fresh for others.
void RecordTable::MergeRenewal(std::string_view id, Renewal renewal) {
  Entry* entry = Mutable(id);
  if (entry == nullptr || (entry->renewal.seen && !renewal.seen)) return;
  if (entry->renewal.seen == renewal.seen) {
    renewal.at = renewal.seen ? std::max(renewal.at, entry->renewal.at)
                              : std::min(renewal.at, entry->renewal.at);
  }
  absl::MutexLock lock(&mutex_);
  entry->renewal = renewal;
}

void RecordTable::SetFigures(std::string_view id, uint64_t revision, uint32_t nodes,
                             uint32_t load) {
  Entry* entry = Mutable(id);
  if (entry == nullptr || revision <= entry->figures_revision) return;
  entry->figures_revision = revision;
  if (entry->info.nodes == nodes && entry->info.load == load) return;
  changed_ = changed_ || entry->info.nodes != nodes;
  entry->condition_changed = ++version_;
  absl::MutexLock lock(&mutex_);
  entry->info.nodes = nodes;
  entry->info.load = load;
}

void RecordTable::SetReach(std::string_view id, Reach reach) {
  Entry* entry = Mutable(id);
  if (entry == nullptr || reach == Reach{entry->info.round_trip, entry->info.unreachable}) return;
  changed_ = changed_ || entry->info.unreachable != reach.unreachable;
  entry->condition_changed = ++version_;
  absl::MutexLock lock(&mutex_);
  entry->info.round_trip = reach.round_trip;
  entry->info.unreachable = reach.unreachable;
}

void RecordTable::Remove(std::string_view id) {
  const auto found = entries_.find(id);
  if (found == entries_.end()) return;
  removed_at_ = ++version_;
  changed_ = true;
  absl::MutexLock lock(&mutex_);
  entries_.erase(found);
}

void RecordTable::Observe(std::function<void()> changed) {
  changed();
  observers_.push_back(std::move(changed));
}

void RecordTable::Notify() {
  for (auto& [id, entry] : entries_) {
    const bool stale = IsStale(entry);
    if (std::exchange(entry.notified_stale, stale) != stale) changed_ = true;
  }
  if (!std::exchange(changed_, false)) return;
  for (const auto& observer : observers_) observer();
}

}  // namespace quern::datacenter
