#include "state_eraser.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "census.h"
#include "creation_tally.h"
#include "grain_state_record.h"
#include "quern/cluster/control_plane_limits.h"
#include "quern/support/backoff.h"

namespace quern::cluster {
namespace {

constexpr int kDeletionsAtOnce = 16;
constexpr size_t kBatchKeyBytesMax = 64 << 10;
constexpr Duration kTakeOverAfter = std::chrono::seconds(5);  // a batch of another process
constexpr support::Backoff kEraserPause(std::chrono::milliseconds(10), std::chrono::seconds(2));
constexpr int kEraserFailuresMax = 60;

bool HaveOneBatch(const v1::StateCensus& a, const v1::StateCensus& b) {
  return std::ranges::equal(a.deleting(), b.deleting(), [](const auto& left, const auto& right) {
    return left.key() == right.key() && left.revision() == right.revision();
  });
}

bool IsAnswer(const CasResult& result) {
  return result.outcome == CasOutcome::kApplied || result.outcome == CasOutcome::kRefused;
}

}  // namespace

StateEraser::StateEraser(ControlPlane& plane, Executor& executor, std::string_view cluster,
                         Clock& clock, Random& random)
    : plane_(plane),
      executor_(std::make_shared<support::ScopedExecutor>(executor)),
      key_(internal::CensusKey(cluster)),
      clock_(clock),
      random_(random) {}

template <typename Handler>
auto StateEraser::OnExecutor(Handler handler) {
  return [self = shared_from_this(), handler = std::move(handler)](auto result) {
    self->executor_->Post(self->Guarded(std::bind_front(handler, std::move(result))));
  };
}

StateEraser::Step StateEraser::Guarded(Step step) {
  return [self = shared_from_this(), step = std::move(step)] { self->gate_.Run(step); };
}

void StateEraser::Stop() {
  executor_->Stop();
  gate_.Close();
}

void StateEraser::Add(std::string key, uint64_t revision) {
  if (waiting_ >= kRetireQueueMax) return;
  ++waiting_;
  executor_->Post(Guarded([this, key = std::move(key), revision] {
    Deletion& deletion = queue_.emplace_back();
    deletion.set_key(key);
    deletion.set_revision(revision);
    Wake();
  }));
}

void StateEraser::Review() {
  executor_->Post(Guarded([this] { Wake(); }));
}

void StateEraser::Wake() {
  if (!std::exchange(is_busy_, true)) After(kRetireDelay, [this] { Look(); });
}

void StateEraser::Look() {
  if (failures_ < kEraserFailuresMax && !plane_.store_recreated()) {
    return ReadCensus([this](const Census& census) { OnCensus(census); });
  }
  Drop(queue_.size());
  failures_ = 0;
  is_busy_ = false;
}

void StateEraser::OnCensus(const Census& census) {
  const bool is_corrupt = census.revision != 0 && census.value.id() == 0;
  if (is_corrupt || !census.value.loss().empty()) {
    Drop(queue_.size());
  } else if (!census.value.deleting().empty()) {
    if (std::exchange(awaited_round_, census.value.round()) != census.value.round()) {
      awaited_since_ = clock_.Now();
    }
    return clock_.Now() - awaited_since_ < kTakeOverAfter ? LookLater(false) : DeleteAll(census);
  }
  is_busy_ = !queue_.empty();
  if (is_busy_) census.revision == 0 ? FoundCensus() : Announce(census);
}

// Only a store without a guard has none. Its probe comes first, as in an audit.
void StateEraser::FoundCensus() {
  Probe([this](uint64_t) {
    Census census;
    census.value.set_id(random_.Next() | 1);
    census.value.set_round(1);
    WriteCensus(census, [this](const Census& written) { Announce(written); });
  });
}

void StateEraser::Announce(Census census) {
  v1::StateCensus& value = census.value;
  size_t count = 0;
  for (size_t bytes = 0;
       count < std::min(queue_.size(), kRetireBatchMax) && bytes < kBatchKeyBytesMax; ++count) {
    const Deletion& deletion = *value.add_deleting() = queue_[count];
    bytes += deletion.key().size();
    value.set_deleted_revision(std::max(value.deleted_revision(), deletion.revision()));
  }
  internal::BeginRoundOfDeletion(value, count);
  WriteCensus(census, [this, count](const Census& written) {
    Drop(count);
    awaited_round_ = written.value.round();
    awaited_since_ = clock_.Now() - kTakeOverAfter;  // after a failure it continues at once
    DeleteAll(written);
  });
}

void StateEraser::DeleteAll(const Census& census) {
  batch_ = census;
  next_ = 0;
  is_complete_ = true;
  DeleteNext();
}

void StateEraser::DeleteNext() {
  while (is_complete_ && running_ < kDeletionsAtOnce && next_ < batch_.value.deleting_size()) {
    ++running_;
    Delete(batch_.value.deleting(next_++));
  }
  if (running_ > 0) return;
  is_complete_ ? Probe([this](uint64_t revision) { Settle(revision); }) : LookLater(true);
}

// A restored store may have another value at that revision, so the record is read first. A read that
// shows no later revision may be stale: only the compare-and-set proves that a late one cannot follow.
void StateEraser::Delete(const Deletion& deletion) {
  const auto took = [this, deletion](const StatusOr<Record>& read) {
    if (!read.ok() && !absl::IsNotFound(read.status())) return OnDeleted(false);
    if (read.ok() && read->revision > deletion.revision()) return OnDeleted(true);
    if (read.ok() && read->revision == deletion.revision()) {
      const auto record = GrainStateRecord::Parse(read->value, read->revision);
      if (!record.ok() || record->exists()) return OnDeleted(true);
    }
    plane_.Delete(Table::kState, deletion.key(), deletion.revision(), kStoreAttemptMax,
                  OnExecutor([this](const CasResult& result) { OnDeleted(IsAnswer(result)); }));
  };
  plane_.Get(Table::kState, deletion.key(), kStoreAttemptMax, OnExecutor(took));
}

void StateEraser::OnDeleted(bool is_gone) {
  --running_;
  is_complete_ &= is_gone;
  DeleteNext();
}

void StateEraser::Settle(uint64_t probed_at) {
  ReadCensus([this, probed_at](Census census) {
    if (!HaveOneBatch(census.value, batch_.value)) return LookLater(false);
    census.value.clear_deleting();
    census.value.set_settled_revision(probed_at);
    WriteCensus(census, [this](const Census&) {
      failures_ = pauses_ = 0;
      is_busy_ = false;
      if (queue_.size() >= kRetireBatchMax) {
        is_busy_ = true;
        return LookLater(false);  // the pause lets guards and other erasers write
      }
      if (!queue_.empty()) Wake();
    });
  });
}

void StateEraser::ReadCensus(std::function<void(const Census&)> then) {
  const auto took = [this, then = std::move(then)](const StatusOr<Record>& read) {
    if (!read.ok() && !absl::IsNotFound(read.status())) return LookLater(true);
    then(read.ok() ? Census::Parse(*read) : Census());
  };
  plane_.Get(Table::kControl, key_, kStoreAttemptMax, OnExecutor(took));
}

void StateEraser::WriteCensus(const Census& census, std::function<void(const Census&)> then) {
  const auto took = [this, value = census.value, then = std::move(then)](const CasResult& result) {
    if (result.outcome != CasOutcome::kApplied) return LookLater(!IsAnswer(result));
    then({value, result.revision});
  };
  internal::WriteRecord(plane_, Table::kControl, key_, census.value.SerializeAsString(),
                        census.revision, kStoreAttemptMax, OnExecutor(took));
}

void StateEraser::Probe(std::function<void(uint64_t)> then) {
  const auto wrote = [this, then = std::move(then)](const CasResult& result) {
    result.outcome == CasOutcome::kApplied ? then(result.revision) : LookLater(!IsAnswer(result));
  };
  const auto took = [this, wrote](const StatusOr<Record>& read) {
    // A probe that has vanished is a sign of a loss, which a guard has to see.
    const bool may_create = batch_.revision == 0 && absl::IsNotFound(read.status());
    if (!read.ok() && !may_create) return LookLater(true);
    internal::WriteRecord(plane_, Table::kState, key_, internal::kProbeValue,
                          read.ok() ? read->revision : 0, kStoreAttemptMax, OnExecutor(wrote));
  };
  plane_.Get(Table::kState, key_, kStoreAttemptMax, OnExecutor(took));
}

void StateEraser::LookLater(bool has_failed) {
  if (has_failed) ++failures_;
  After(support::Jittered(kEraserPause.At(pauses_++), random_), [this] { Look(); });
}

void StateEraser::Drop(size_t count) {
  queue_.erase(queue_.begin(), queue_.begin() + static_cast<ptrdiff_t>(count));
  waiting_ -= count;
}

}  // namespace quern::cluster
