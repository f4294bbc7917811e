#include "census_audit.h"

#include <algorithm>
#include <utility>

#include "quern/cluster/control_plane_limits.h"
#include "quern/cluster/internal/full_store.h"
#include "quern/cluster/internal/typed_records.h"
#include "quern/cluster/keys.h"
#include "quern/runtime/internal/loss_id.h"
#include "quern/support/backoff.h"

namespace quern::cluster::internal {
namespace {

// An audit that founds a census, proves a loss and accepts it needs about ten.
constexpr int kLooksMax = 16;
// A replica that catches up skips the records that later writes replace, so its count may be low
// although it includes the probe. It has caught up when it also includes a second one.
constexpr int kLowCountsOfALoss = 2;
// The time of the first count is unknown, and may grow with the store.
constexpr support::Backoff kFirstCountTimeout(kStoreAttemptMax, 16 * kStoreAttemptMax);

}  // namespace

CensusAudit::CensusAudit(ControlPlane& plane, std::shared_ptr<support::ScopedExecutor> executor,
                         const StoreGuardOptions& options, std::function<void()> on_sign)
    : plane_(plane),
      executor_(std::move(executor)),
      options_(options),
      on_sign_(std::move(on_sign)),
      key_(CensusKey(options.cluster)) {
  known_.set_id(options.known.id);
  known_.set_round(options.known.round);
  known_.set_records(options.known.records);
}

void CensusAudit::Run(const Request& request, std::function<void(const Result&)> done) {
  request_ = request;
  result_ = {};
  done_ = std::move(done);
  looks_ = 0;
  probed_at_ = 0;
  low_counts_ = 0;
  Look();
}

void CensusAudit::NoteLoss(const std::string& sign) {
  if (known_.id() == 0 || !known_.loss().empty()) return;
  known_.set_loss(quern::internal::LacksLossId(sign)
                      ? quern::internal::WithLossId(sign, options_.random->Next())
                      : sign);
  on_sign_();
}

void CensusAudit::Look() {
  if (++looks_ > kLooksMax) {
    return End(absl::AbortedError("its answers are outdated, or its census keeps changing"));
  }
  const bool is_recreated = plane_.store_recreated();
  if (!std::exchange(was_recreated_, is_recreated) && is_recreated) NoteLoss(kLostWrites);
  known_.set_records(std::max(known_.records(), creations_.Bound(known_)));
  before_ = {known_.id(), known_.round(), known_.records()};
  failure_ = absl::OkStatus();
  count_.reset();
  unanswered_ = 1;
  if (ReadsCensus()) {
    Read(key_, [this](const Record& record) {
      sight_.revision = record.revision;
      if (!sight_.census.ParseFromString(record.value)) sight_.census.Clear();
    });
    Read(StoreIncarnationKey(options_.cluster), [this](const Record& record) {
      if (!sight_.identity.ParseFromString(record.value)) sight_.identity.Clear();
    });
  }
  if (request_.counts_anew || looks_ > 1 || options_.clock->Now() >= count_lasts_until_) Count();
  OnAnswer(absl::OkStatus());
}

// A missing record is taken with revision 0.
void CensusAudit::Read(const std::string& key, std::function<void(const Record&)> take) {
  ++unanswered_;
  const auto answered = [this, take = std::move(take)](const StatusOr<Record>& read) {
    if (!read.ok() && !absl::IsNotFound(read.status())) return OnAnswer(read.status());
    take(read.value_or(Record()));
    OnAnswer(absl::OkStatus());
  };
  plane_.Get(Table::kControl, key, kStoreAttemptMax, executor_->Wrap<StatusOr<Record>>(answered));
}

void CensusAudit::Count() {
  ++unanswered_;
  const auto answered = [this, asked = options_.clock->Now()](const StatusOr<RecordCount>& count) {
    if (absl::IsUnimplemented(count.status())) return OnAnswer(absl::OkStatus());
    if (absl::IsDeadlineExceeded(count.status()) && !count_timeout_) ++late_counts_;
    if (count.ok()) {
      count_ = *count;
      count_lasts_until_ = TimeAfter(asked, count->reuse_for);
      count_timeout_ = kStoreAttemptMax + count->reuse_for;
    }
    OnAnswer(count.status());
  };
  plane_.CountRecords(Table::kState, count_timeout_.value_or(kFirstCountTimeout.At(late_counts_)),
                      executor_->Wrap<StatusOr<RecordCount>>(answered));
}

void CensusAudit::OnAnswer(const Status& status) {
  failure_.Update(status);
  if (--unanswered_ > 0) return;
  failure_.ok() ? Judge() : End(absl::UnavailableError(failure_.message()));
}

// The revisions of a store may begin again with an acceptance. A data folder cannot tell that from a deletion.
void CensusAudit::Adopt(const v1::StateCensus& census) {
  const bool is_accepted = census.accepted_revision() != known_.accepted_revision() ||
                           census.incarnation() != known_.incarnation() || !known_.loss().empty();
  const bool is_new_round = census.round() != known_.round();
  if (census.id() != known_.id() || (is_new_round && (is_accepted || !has_adopted_)))
    saved_revision_ = 0;
  if (census.id() != known_.id() || is_accepted) creations_.Drop(creations_.size());
  creations_.Observe(census, options_.clock->Now());
  has_adopted_ = true;
  known_ = census;
  if (!known_.loss().empty()) on_sign_();
}

void CensusAudit::Judge() {
  const v1::StateCensus expected =
      ExpectedCensus(sight_, known_, options_.pinned_id, *options_.random);
  const bool is_stored = AgreesButForCount(expected, sight_.census);
  if (is_stored) Adopt(expected);
  // The probe is created before the first census, so that it is missing later only after a loss.
  const bool needs_probe = !has_seen_probe_ || (request_.tests_writes && probed_at_ == 0);
  if (needs_probe && (is_stored || sight_.revision == 0)) return Probe();
  if (!is_stored) return Write(expected, [this](const CasResult& write) { LookAfter(write); });

  const bool is_lost = !known_.loss().empty();
  if (!is_lost && count_ && count_->records < known_.records()) return OnFewRecords();
  if (!is_lost && count_ && count_->revision < ReachedRevision() && probed_at_ == 0) return Probe();
  const bool accepts_loss = request_.accepts == Accepts::kLoss ||
                            quern::internal::IsLossAmong(known_.loss(), request_.accepted_ids);
  if (request_.accepts == Accepts::kRestore || (accepts_loss && is_lost)) return Accept();
  if (is_lost) {
    result_.has_stored_count = true;  // the acceptance will count again
    return End(absl::OkStatus());
  }
  // A count from before an acceptance may include the lost records.
  if (count_ && before_.round != known_.round()) return Look();
  if (count_ && count_->revision < known_.settled_revision()) count_.reset();
  if (count_) known_.set_records(std::max(known_.records(), CountThatStays()));
  StoreCount();
}

uint64_t CensusAudit::CountThatStays() const {
  const uint64_t records = count_ ? count_->records : 0;
  return records - std::min(records, static_cast<uint64_t>(known_.deleting_size()));
}

void CensusAudit::OnFewRecords() {
  // Another process may have written a later count into the census, or begun a deletion.
  if (!ReadsCensus() || before_.round != known_.round() || count_->records >= before_.records)
    return Look();
  if (probed_at_ == 0) return Probe();
  if (count_->revision < probed_at_) return Look();
  if (++low_counts_ < kLowCountsOfALoss) return Probe();
  v1::StateCensus census = known_;
  census.set_loss(quern::internal::WithLossId(
      "at least " + std::to_string(known_.records() - count_->records) + " of its " +
          std::to_string(known_.records()) + " records have vanished",
      options_.random->Next()));
  // A refusal shows that the census was stale, and a later one may name a deletion.
  Write(census, [this, sign = census.loss()](const CasResult& write) {
    if (write.outcome != CasOutcome::kRefused) NoteLoss(sign);
    LookAfter(write);
  });
}

void CensusAudit::Accept() {
  if (probed_at_ == 0) return Probe();
  if (count_ && count_->revision < probed_at_) return Look();
  v1::StateCensus census = known_;
  census.set_round(census.round() + 1);
  census.set_records(CountThatStays());
  RestartTallies(census, count_);
  // The revisions of a rebuilt store begin again.
  census.set_deleted_revision(std::min(census.deleted_revision(), probed_at_));
  census.set_settled_revision(std::min(census.settled_revision(), probed_at_));
  census.set_incarnation(sight_.identity.number());
  census.set_accepted_revision(probed_at_);
  census.set_restored(request_.accepts == Accepts::kRestore);
  census.clear_loss();
  Write(census, [this, sign = known_.loss()](const CasResult& write) {
    if (write.outcome != CasOutcome::kApplied) return LookAfter(write);
    result_.accepted = sign;
    result_.has_stored_count = true;
    End(absl::OkStatus());
  });
}

// The verdict does not depend on this write, and a later audit repeats it.
void CensusAudit::StoreCount() {
  const bool is_new = count_.has_value() || !count_timeout_;
  const bool has_count = known_.records() <= sight_.census.records();
  const size_t reported = creations_.size();
  v1::StateCensus census = known_;
  const bool tallies =
      request_.stores_count && creations_.Report(census, count_, options_.clock->Now());
  if (!request_.stores_count || (has_count && !tallies && !has_unstored_revision())) {
    if (request_.stores_count) creations_.Drop(reported);  // there is no tally for them
    result_.has_stored_count = is_new && has_count && creations_.size() == 0;
    return EndUnlessDisputed();
  }
  census.set_settled_revision(ReachedRevision());
  // If the tallies exceed the count, another one has to follow soon.
  const bool is_last = is_new && census.records() == known_.records();
  Write(census, [this, is_last, reported, had_all = has_count && !tallies](const CasResult& write) {
    const bool is_applied = write.outcome == CasOutcome::kApplied;
    // A creation that is reported twice would look like a loss.
    if (is_applied || write.outcome == CasOutcome::kUnknown) creations_.Drop(reported);
    result_.has_stored_count = is_last && (had_all || is_applied);
    EndUnlessDisputed();
  });
}

void CensusAudit::EndUnlessDisputed() {
  const bool is_disputed = creations_.IsDisputed(options_.clock->Now());
  End(is_disputed ? absl::AbortedError("its records are being counted again") : Status());
}

void CensusAudit::Probe() {
  const auto answered = [this](const StatusOr<Record>& read) {
    if (!read.ok() && !absl::IsNotFound(read.status())) {
      return End(absl::UnavailableError(read.status().message()));
    }
    if (read.ok() && !std::exchange(has_seen_probe_, true)) return Look();
    const uint64_t reached = sight_.revision == 0 ? 0 : ReachedRevision();
    WriteRecord(plane_, Table::kState, key_, kProbeValue, read.ok() ? read->revision : 0,
                kStoreAttemptMax,
                executor_->Wrap<CasResult>(
                    std::bind_front(&CensusAudit::OnProbed, this, !read.ok(), reached)));
  };
  plane_.Get(Table::kState, key_, kStoreAttemptMax, executor_->Wrap<StatusOr<Record>>(answered));
}

void CensusAudit::OnProbed(bool created, uint64_t reached, const CasResult& result) {
  if (result.outcome == CasOutcome::kApplied) {
    has_seen_probe_ = true;
    probed_at_ = result.revision;
    result_.has_written = true;
    if (created && sight_.revision != 0) NoteLoss("its oldest records have vanished, or all");
    if (result.revision <= reached) NoteLoss("its last saves have vanished");
  }
  LookAfter(result);
}

void CensusAudit::Write(const v1::StateCensus& census, std::function<void(const CasResult&)> then) {
  if (!census.loss().empty()) on_sign_();
  const auto answered = [this, census, then = std::move(then)](const CasResult& result) {
    if (result.outcome == CasOutcome::kApplied) {
      const v1::StateCensus former = known_;
      Adopt(census);
      sight_.census = census;
      sight_.revision = result.revision;
      if (former.round() == census.round()) NoteLoss(former.loss());  // it may be newer
    }
    then(result);
  };
  WriteRecord(plane_, Table::kControl, key_, census.SerializeAsString(), sight_.revision,
              kStoreAttemptMax, executor_->Wrap<CasResult>(answered));
}

void CensusAudit::LookAfter(const CasResult& write) {
  if (IsStoreFull(write)) return End(absl::ResourceExhaustedError(write.detail));
  const bool is_answered =
      write.outcome == CasOutcome::kApplied || write.outcome == CasOutcome::kRefused;
  is_answered ? Look() : End(absl::UnavailableError(write.detail));
}

void CensusAudit::End(Status status) {
  if (!status.ok()) count_lasts_until_ = Time::min();
  result_.status = std::move(status);
  std::exchange(done_, nullptr)(Result(result_));
}

}  // namespace quern::cluster::internal
