#include "schedule/cold_pages.h"

#include <algorithm>

#include "quern/runtime/check.h"

namespace quern::schedule {
namespace {

// Fingerprints are stored, so their bits and their seed must never change.
constexpr int kReceiverBits = 28;
constexpr int kNameBits = 24;
constexpr int kPageBits = 12;
constexpr uint64_t kFingerprintSeed = 2;
static_assert(kPagesMax <= 1U << kPageBits);

uint64_t LowBits(uint64_t value, int bits) { return value & ((uint64_t{1} << bits) - 1); }

uint64_t FingerprintOf(const ScheduleId& id) {
  return LowBits(StableHash(id.receiver(), kFingerprintSeed), kReceiverBits) << kNameBits |
         LowBits(StableHash(GrainId(id.kind, id.name), kFingerprintSeed), kNameBits);
}

}  // namespace

PageSummary SummaryOf(const Page& page) {
  PageSummary summary{.due = Nanoseconds(WallTime::max())};
  for (const Entry& entry : page.entries) {
    const int64_t due = entry.owed.empty() ? entry.next : entry.owed.front().first;
    if (!entry.paused) summary.due = std::min(summary.due, due);
    summary.fingerprints.push_back(FingerprintOf(entry.id));
    if (std::ranges::count(summary.kinds, entry.id.kind, &ScheduleId::kind) == 0) {
      summary.kinds.push_back({entry.id.kind, entry.id.key});
    }
    const Timing& timing = entry.definition.timing;
    if (!timing.zone.empty() &&
        std::ranges::count(summary.zones, timing.zone, &Timing::zone) == 0) {
      summary.zones.push_back(timing);
    }
  }
  return summary;
}

void ColdPages::Add(uint32_t page, PageSummary summary) {
  QUERN_DCHECK(page < kPagesMax && !contains(page));
  for (const uint64_t print : summary.fingerprints) places_.insert(print << kPageBits | page);
  by_due_.emplace(summary.due, page);
  by_made_.emplace(summary.made.value_or(0), page);
  summaries_.emplace(page, std::move(summary));
}

void ColdPages::Remove(uint32_t page) {
  const auto found = summaries_.find(page);
  if (found == summaries_.end()) return;
  for (const uint64_t print : found->second.fingerprints) places_.erase(print << kPageBits | page);
  by_due_.erase({found->second.due, page});
  by_made_.erase({found->second.made.value_or(0), page});
  summaries_.erase(found);
}

PageNumbers ColdPages::With(const ScheduleId& id) const {
  if (places_.empty()) return {};
  return Near(FingerprintOf(id) << kPageBits, kPageBits, SIZE_MAX);
}

PageNumbers ColdPages::WithReceiver(const GrainId& receiver, size_t count_max) const {
  if (places_.empty()) return {};
  return Near(FingerprintOf({receiver.kind, receiver.key}) << kPageBits, kNameBits + kPageBits,
              count_max);
}

PageNumbers ColdPages::Near(uint64_t place, int bits, size_t count_max) const {
  PageNumbers pages;
  for (auto it = places_.lower_bound(place >> bits << bits);
       it != places_.end() && *it >> bits == place >> bits && pages.size() < count_max; ++it) {
    pages.push_back(static_cast<uint32_t>(LowBits(*it, kPageBits)));
  }
  return pages;
}

PageNumbers ColdPages::DueBy(WallTime time, size_t count_max) const {
  PageNumbers pages;
  for (const auto& [due, page] : by_due_) {
    if (due > Nanoseconds(time) || pages.size() == count_max) break;
    pages.push_back(page);
  }
  for (const auto& [made, page] : by_made_) {
    if (made <= Nanoseconds(time) || pages.size() == count_max) break;
    pages.push_back(page);
  }
  return pages;
}

}  // namespace quern::schedule
