#include "state/recent_writes.h"

#include <cstddef>

namespace quern::internal {
namespace {

// This is more than a node writes between two pulses.
constexpr size_t kRecentWritesMax = 1 << 16;
// A server that keeps running goes back only by a restore, which takes the last writes, too.
constexpr uint64_t kWritesCheckedOnOneServer = 4;

}  // namespace

void RecentWrites::Add(const StateClaim& written) {
  if (probe_ == nullptr) return;
  const uint64_t hash = StableHash(written.id, 0);
  const absl::MutexLock lock(&mutex_);
  if (writes_.size() >= kRecentWritesMax) return;
  Write& write = writes_[hash];
  write.claim = written;
  write.number = ++last_number_;
}

void RecentWrites::Forget(const GrainId& id) {
  if (probe_ == nullptr) return;
  const absl::MutexLock lock(&mutex_);
  writes_.erase(StableHash(id, 0));
}

bool RecentWrites::Contains(const GrainId& id) const {
  if (probe_ == nullptr) return false;
  const absl::MutexLock lock(&mutex_);
  return writes_.contains(StableHash(id, 0));
}

uint64_t RecentWrites::last_number() const {
  const absl::MutexLock lock(&mutex_);
  return last_number_;
}

void RecentWrites::ForgetUpTo(uint64_t number) {
  if (number >= doubted_up_to_) doubted_up_to_ = 0;
  const absl::MutexLock lock(&mutex_);
  std::erase_if(writes_, [number](const auto& entry) { return entry.second.number <= number; });
}

StatusOr<std::string> RecentWrites::Check(const AuditCalls& calls, bool reads_standbys) {
  if (probe_ == nullptr) return std::string();
  StatusOr<std::string> loss = CheckLast(kWritesCheckedOnOneServer, calls, reads_standbys);
  if (!loss.ok() || !loss->empty() || doubted_up_to_ == 0) return loss;
  return CheckLast(UINT64_MAX, calls, /*reads_standbys=*/false);
}

StatusOr<std::string> RecentWrites::CheckLast(uint64_t count, const AuditCalls& calls,
                                              bool reads_standbys) {
  const std::vector<Write> writes = Last(count);
  std::vector<GrainId> ids;
  for (const Write& write : writes) ids.push_back(write.claim.id);
  const auto sight = calls.Await<StoreProbe::Sight>(
      [&](auto done) { probe_->Probe(ids, reads_standbys, calls.timeout, done); });
  if (!sight.ok()) return sight.status();
  if (reads_standbys) has_only_async_standbys_ = sight->has_only_async_standbys;
  if (server_ != 0 && server_ != sight->server) doubted_up_to_ = last_number();
  server_ = sight->server;
  for (size_t i = 0; i < writes.size(); ++i) {
    if (IsLost(writes[i], sight->records[i])) {
      return "it lacks an acknowledged save of " + ids[i].ToString();
    }
  }
  return std::string();
}

std::vector<RecentWrites::Write> RecentWrites::Last(uint64_t count) const {
  std::vector<Write> last;
  const absl::MutexLock lock(&mutex_);
  for (const auto& [hash, write] : writes_) {
    if (last_number_ - write.number < count) last.push_back(write);
  }
  return last;
}

// A later owner may have cleared and retired the record, and a new record begins at any revision.
bool RecentWrites::IsLost(const Write& write, const StateClaim& stored) const {
  if (stored.revision >= write.claim.revision || write.claim.epoch < stored.epoch) return false;
  if (stored.revision == 0 && write.number > doubted_up_to_) return false;
  const absl::MutexLock lock(&mutex_);
  const auto found = writes_.find(StableHash(write.claim.id, 0));
  return found != writes_.end() && found->second.number == write.number;
}

}  // namespace quern::internal
