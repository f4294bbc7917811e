#include "coordination/lock_eraser.h"

#include <algorithm>
#include <utility>

#include "control_plane/posted.h"
#include "coordination/lock_rules.h"
#include "quern/cluster/control_plane_limits.h"
#include "quern/cluster/lock_limits.h"

namespace quern::cluster {
namespace {

constexpr int kLockVisitsMax = 8;

}  // namespace

std::string LockEraser::KeyOf(const LockName& name, const char* part) const {
  return keys_.Key(name.type() + part, name.text);
}

void LockEraser::Add(const LockName& name) {
  if (enabled_) Enqueue({name});
}

void LockEraser::AddOwnerOf(const std::string& key) {
  for (const bool is_election : {false, true}) {
    for (const char* const part : {"", "_queue"}) {
      LockName name;
      name.is_election = is_election;
      StatusOr<std::string> text = keys_.IdOf(name.type() + part, key);
      if (!text.ok()) continue;
      name.text = *std::move(text);
      return Add(name);
    }
  }
}

void LockEraser::Enqueue(Candidate candidate) {
  if (queue_.size() >= kRetireQueueMax || !queued_.insert(KeyOf(candidate.name, "")).second) return;
  candidate.due = TimeAfter(context_.node.clock.Now(), kLockRetireAfter);
  queue_.push_back(std::move(candidate));
  Advance();
}

void LockEraser::Advance() {
  if (!enabled_) {
    queue_.clear();
    queued_.clear();
  }
  const Time now = context_.node.clock.Now();
  while (visits_ < kLockVisitsMax && !queue_.empty() && queue_.front().due <= now) {
    const auto visit = std::make_shared<Visit>(Visit{std::move(queue_.front())});
    queue_.pop_front();
    const LockName& name = visit->candidate.name;
    queued_.erase(KeyOf(name, ""));
    if (context_.is_global()) visit->records.push_back({KeyOf(name, "_lobby"), ""});
    visit->records.push_back({KeyOf(name, "_queue"), ""});
    visit->records.push_back({KeyOf(name, ""), ""});
    ++visits_;
    Read(visit, 0);
  }
  if (queue_.empty() || visits_ >= kLockVisitsMax || std::exchange(has_timer_, true)) return;
  context_.node.executor.PostAfter(queue_.front().due - now, lifetime_.Guard([this] {
    has_timer_ = false;
    Advance();
  }));
}

void LockEraser::Read(const VisitPtr& visit, size_t index) {
  if (index == visit->records.size()) return Judge(visit);
  const auto took = [this, visit, index](const StatusOr<Record>& read) {
    if (!read.ok() && !absl::IsNotFound(read.status())) return End(visit, /*looks_again=*/true);
    if (read.ok()) visit->records[index] = *read;
    Read(visit, index + 1);
  };
  context_.node.plane.Get(Table::kControl, visit->records[index].key, kStoreAttemptMax,
                          internal::Posted(context_.node.executor, lifetime_, took));
}

// The last user of a lock that is in use adds it again.
void LockEraser::Judge(const VisitPtr& visit) {
  std::vector<uint64_t> revisions(visit->records.size());
  std::ranges::transform(visit->records, revisions.begin(), &Record::revision);
  if (std::ranges::max(revisions) == 0 || !IsUnused(visit->records)) {
    return End(visit, /*looks_again=*/false);
  }
  const bool is_unchanged = std::exchange(visit->candidate.revisions, revisions) == revisions;
  // A node without its lease may be wrong about the holders that are gone.
  is_unchanged&& context_.impediment().ok() ? Delete(visit, 0) : End(visit, /*looks_again=*/true);
}

bool LockEraser::IsUnused(const std::vector<Record>& records) const {
  v1::LockRecord lock;
  v1::LockQueue queue;
  v1::LockQueue lobby;
  return lock.ParseFromString(records.back().value) &&
         queue.ParseFromString(records[records.size() - 2].value) &&
         (!context_.is_global() || lobby.ParseFromString(records.front().value)) &&
         IsFree(lock, queue, lobby, [this](const auto& claim) { return context_.IsGone(claim); });
}

void LockEraser::Delete(const VisitPtr& visit, size_t index) {
  if (index == visit->records.size()) return End(visit, /*looks_again=*/false);
  const Record& record = visit->records[index];
  if (record.revision == 0) return Delete(visit, index + 1);
  const auto took = [this, visit, index](const CasResult& result) {
    result.outcome == CasOutcome::kApplied ? Delete(visit, index + 1)
                                           : End(visit, /*looks_again=*/true);
  };
  context_.node.plane.Delete(Table::kControl, record.key, record.revision, kStoreAttemptMax,
                             internal::Posted(context_.node.executor, lifetime_, took));
}

void LockEraser::End(const VisitPtr& visit, bool looks_again) {
  --visits_;
  if (looks_again) Enqueue(std::move(visit->candidate));
  Advance();
}

}  // namespace quern::cluster
