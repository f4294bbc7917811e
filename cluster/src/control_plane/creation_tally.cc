#include "creation_tally.h"

#include <algorithm>
#include <utility>

#include "quern/cluster/control_plane_limits.h"

namespace quern::cluster::internal {
namespace {

using Tally = v1::StateCensus::Tally;

// The older tally stays so long beside a new one, until all processes have reported what precedes that.
constexpr Duration kTallyOverlap = 8 * kCensusLag;
constexpr Duration kTallyDisputeTime = 4 * kCensusLag;
constexpr size_t kUnreportedCreationsMax = 1 << 16;

// A node that knows no tallies does not lower them for its deletions, but it begins another round.
bool HasTallies(const v1::StateCensus& census) {
  return census.tallied_round() == census.round() && !census.tallies().empty();
}

Tally TallyOf(const v1::StateCensus& census, const RecordCount& count) {
  Tally tally;
  tally.set_revision(count.revision);
  tally.set_records(static_cast<int64_t>(count.records) -
                    (count.includes_deleted ? 0 : census.deleting_size()));
  tally.set_includes_deleted(count.includes_deleted);
  return tally;
}

}  // namespace

void RestartTallies(v1::StateCensus& census, const std::optional<RecordCount>& count) {
  census.clear_tallies();
  census.set_tallied_round(census.round());
  if (count) *census.add_tallies() = TallyOf(census, *count);
}

void BeginRoundOfDeletion(v1::StateCensus& census, size_t deleted) {
  if (HasTallies(census)) census.set_tallied_round(census.round() + 1);
  census.set_round(census.round() + 1);
  census.set_records(census.records() - std::min<uint64_t>(census.records(), deleted));
  for (Tally& tally : *census.mutable_tallies()) {
    if (!tally.includes_deleted())
      tally.set_records(tally.records() - static_cast<int64_t>(deleted));
  }
}

void CreationTally::Add(uint64_t revision) {
  if (created_.size() < kUnreportedCreationsMax) created_.push_back(revision);
}

void CreationTally::Drop(size_t count) {
  created_.erase(created_.begin(),
                 created_.begin() + static_cast<ptrdiff_t>(std::min(count, created_.size())));
}

int64_t CreationTally::CreatedAfter(uint64_t revision) const {
  return std::ranges::count_if(created_, [revision](uint64_t at) { return at > revision; });
}

uint64_t CreationTally::Bound(const v1::StateCensus& census) const {
  if (!HasTallies(census)) return 0;
  int64_t bound = 0;
  for (const Tally& tally : census.tallies())
    bound = std::max(bound, tally.records() + CreatedAfter(tally.revision()));
  return static_cast<uint64_t>(bound);
}

void CreationTally::Observe(const v1::StateCensus& census, Time now) {
  if (!HasTallies(census)) return;
  const Tally& newest = *census.tallies().rbegin();
  if (newest.revision() != newest_revision_) {
    newest_revision_ = newest.revision();
    newest_seen_at_ = now;
    disputed_until_.reset();
  }
  if (!disputed_until_ && census.tallies(0).records() > newest.records())
    disputed_until_ = TimeAfter(now, kTallyDisputeTime);
}

bool CreationTally::Report(v1::StateCensus& census, const std::optional<RecordCount>& count,
                           Time now) const {
  const bool restarts = !HasTallies(census);
  if (restarts && !count) return false;
  if (restarts) RestartTallies(census, count);
  Tally best = census.tallies(0);
  for (Tally& tally : *census.mutable_tallies()) {
    tally.set_records(tally.records() + CreatedAfter(tally.revision()));
    if (tally.records() >= best.records()) best = tally;
  }
  bool has_changed = restarts || !created_.empty();
  // It is unknown which records of a running deletion a count still has.
  const bool is_exact = count && (count->includes_deleted || census.deleting().empty());
  if (is_exact && now - newest_seen_at_ >= kTallyOverlap) {
    Tally next = TallyOf(census, *count);
    next.set_records(next.records() + CreatedAfter(next.revision()));
    if (next.records() > best.records()) {
      census.clear_tallies();
      *census.add_tallies() = best;
      *census.add_tallies() = std::move(next);
      has_changed = true;
    }
  }
  if (best.records() > 0)
    census.set_records(std::max(census.records(), static_cast<uint64_t>(best.records())));
  return has_changed;
}

}  // namespace quern::cluster::internal
