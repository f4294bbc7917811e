#include "state/memory_records.h"

#include <algorithm>
#include <string>
#include <utility>

namespace quern::internal {
namespace {

constexpr size_t kRetiredKept = 64;

Status Refusal(const char* operation, const GrainId& id, const Epoch& epoch, const Epoch& stored) {
  return WithReason(
      absl::AbortedError(std::string(operation) + " " + id.ToString() + " at epoch " +
                         epoch.ToString() + ": claimed by epoch " + stored.ToString()),
      Reason::kStaleEpoch);
}

}  // namespace

StatusOr<ClaimedState> MemoryRecords::Claim(const GrainId& id, const Epoch& epoch) {
  absl::MutexLock lock(&mutex_);
  Record& record = by_id_[id];
  if (epoch < record.epoch) {
    ++refused_;
    return Refusal("claim", id, epoch, record.epoch);
  }
  record.epoch = epoch;
  record.revision = ++last_revision_;
  return ClaimedState{{id, epoch, record.revision}, record.exists, record.snapshot};
}

StatusOr<StateClaim> MemoryRecords::Write(const StateClaim& claim, StateSnapshot* snapshot) {
  absl::MutexLock lock(&mutex_);
  const auto found = by_id_.find(claim.id);
  if (found == by_id_.end() || found->second.revision != claim.revision) {
    ++refused_;
    const Epoch stored = found == by_id_.end() ? Epoch{} : found->second.epoch;
    return Refusal(snapshot != nullptr ? "save" : "clear", claim.id, claim.epoch, stored);
  }
  Record& record = found->second;
  record.exists = snapshot != nullptr;
  record.snapshot = snapshot != nullptr ? std::move(*snapshot) : StateSnapshot{};
  record.revision = ++last_revision_;
  return StateClaim{claim.id, claim.epoch, record.revision};
}

void MemoryRecords::Retire(const StateClaim& claim) {
  absl::MutexLock lock(&mutex_);
  retired_.push_back(claim);
  if (retired_.size() <= kRetiredKept) return;
  const auto found = by_id_.find(retired_.front().id);
  if (found != by_id_.end() && found->second.revision == retired_.front().revision &&
      !found->second.exists) {
    by_id_.erase(found);
  }
  retired_.pop_front();
}

uint64_t MemoryRecords::NextRun() {
  absl::MutexLock lock(&mutex_);
  return ++last_run_;
}

StoredState MemoryRecords::Find(const GrainId& id) const {
  absl::MutexLock lock(&mutex_);
  const auto found = by_id_.find(id);
  if (found == by_id_.end()) return {.id = id};
  return {id, found->second.epoch, found->second.exists, found->second.snapshot};
}

std::vector<GrainId> MemoryRecords::Ids(std::string_view kind) const {
  std::vector<GrainId> ids;
  {
    absl::MutexLock lock(&mutex_);
    for (const auto& [id, record] : by_id_) {
      if (kind.empty() || id.kind == kind) ids.push_back(id);
    }
  }
  std::ranges::sort(ids);
  return ids;
}

uint64_t MemoryRecords::refused() const {
  absl::MutexLock lock(&mutex_);
  return refused_;
}

size_t MemoryRecords::size() const {
  absl::MutexLock lock(&mutex_);
  return by_id_.size();
}

}  // namespace quern::internal
