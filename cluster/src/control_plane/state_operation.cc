#include "state_operation.h"

#include <algorithm>
#include <climits>
#include <utility>

#include "census.h"
#include "quern/cluster/internal/typed_records.h"
#include "quern/cluster/keys.h"

namespace quern::cluster {
namespace {

// The text is for the caller of a grain, which knows nothing about epochs.
constexpr char kTakenOver[] = ": a newer activation has taken the grain over; ask again";
constexpr char kChanged[] =
    ": another write, such as an import or a deletion, has changed the state; ask again";

}  // namespace

std::optional<GrainStateRecord> ControlPlaneStateStore::Core::Base(const GrainId& id,
                                                                   uint64_t revision) {
  absl::MutexLock lock(&mutex);
  const auto found = bases.find(id);
  if (found == bases.end() || found->second.revision() != revision) return std::nullopt;
  return found->second;
}

void ControlPlaneStateStore::Core::Remember(const GrainId& id, const GrainStateRecord& written) {
  absl::MutexLock lock(&mutex);
  if (bases.size() >= kStateBasesMax && !bases.contains(id)) bases.erase(bases.begin());
  bases[id] = written.WithoutData();
}

void ControlPlaneStateStore::Core::Forget(const GrainId& id) {
  absl::MutexLock lock(&mutex);
  bases.erase(id);
}

// The next claim adds to the record, and must fit as well.
std::string ControlPlaneStateStore::Core::ExcessOf(const StateSnapshot& snapshot) const {
  constexpr size_t kProtobufBytesMax = INT_MAX;  // a larger record would be encoded as no bytes
  constexpr size_t kMarkBytes = 16;              // encoded size of a mark, without its source
  const size_t limit = std::min(plane.value_bytes_max(), kProtobufBytesMax);
  size_t bytes = snapshot.data.size();
  for (const auto& [source, sequence] : snapshot.marks) bytes += source.size() + kMarkBytes;
  if (limit <= kStateClaimBytes || bytes <= limit - kStateClaimBytes) return "";
  return "the state has " + std::to_string(bytes) + " bytes, the store takes " +
         std::to_string(limit - kStateClaimBytes) +
         ": keep less in one grain, or raise the limit of the store (max_payload of NATS, up to 32 "
         "MiB; --max-request-bytes of etcd, and max_request_bytes in its URL) and restart the node";
}

StateOperation::StateOperation(std::shared_ptr<Core> core, const char* verb, GrainId id,
                               Epoch epoch, Duration timeout)
    : core_(std::move(core)),
      verb_(verb),
      id_(std::move(id)),
      epoch_(epoch),
      key_(StateKey(core_->options.cluster, id_)),
      nonce_(core_->options.random->Next()),
      deadline_(TimeAfter(core_->options.clock->Now(), timeout)) {}

Duration StateOperation::Left() const { return deadline_ - core_->options.clock->Now(); }

std::string StateOperation::Tried() const {
  return std::string(verb_) + " " + id_.ToString() + " at epoch " + epoch_.ToString();
}

Status StateOperation::OutOfTime() const {
  if (refused_ && !in_doubt_) {
    return WithReason(absl::AbortedError(Tried() + kTakenOver + " (stored epoch unknown)"),
                      Reason::kStaleEpoch);
  }
  if (in_doubt_) {
    return absl::DeadlineExceededError(Tried() + ": outcome unknown: " + last_error_);
  }
  return WithReason(absl::UnavailableError(Tried() + ": not written: " + last_error_),
                    Reason::kStorageUnavailable);
}

Status StateOperation::Refused(const Epoch& stored) {
  core_->refused.fetch_add(1, std::memory_order_relaxed);
  core_->Forget(id_);
  const char* const why = stored == epoch_ ? kChanged : kTakenOver;
  return WithReason(absl::AbortedError(Tried() + why + " (stored epoch " + stored.ToString() + ")"),
                    Reason::kStaleEpoch);
}

void StateOperation::Later(std::function<void()> step) {
  const Duration delay = support::Jittered(backoff_.Next(), *core_->options.random);
  core_->executor.PostAfter(delay, [self = shared_from_this(), step = std::move(step)] {
    if (self->core_->closed) return self->Fail(self->Closed());
    step();
  });
}

void StateOperation::AskGuard(Duration timeout, std::function<void(const Status&)> then,
                              Question question) {
  if (core_->options.guard == nullptr) return then(absl::OkStatus());
  (*core_->options.guard.*question)(
      timeout, [self = shared_from_this(), then = std::move(then)](const Status& verdict) {
        if (self->core_->closed || absl::IsCancelled(verdict)) return self->Fail(self->Closed());
        then(verdict);
      });
}

// If a loss and a deletion are both possible, the state is kept. A census that names no such deletion may
// be stale, so it is written again to prove it.
void StateOperation::AskCensus(uint64_t revision, std::function<void(bool)> then) {
  if (Left() <= Duration::zero()) return Fail(OutOfTime());
  const auto self = shared_from_this();
  const auto again = [self, revision, then](const std::string& why) {
    if (self->core_->closed) return self->Fail(self->Closed());
    self->last_error_ = why;
    self->Later([self, revision, then] { self->AskCensus(revision, then); });
  };
  const auto took = [self, revision, then, again](const StatusOr<Record>& read) {
    if (self->core_->closed) return self->Fail(self->Closed());
    if (absl::IsNotFound(read.status())) return then(false);
    if (!read.ok()) return again(std::string(read.status().message()));
    const v1::StateCensus census = internal::TypedRecord<v1::StateCensus>::Parse(*read).value;
    if (!census.loss().empty() || revision <= census.accepted_revision()) return then(false);
    if (revision <= census.deleted_revision()) return then(true);
    self->core_->plane.Update(Table::kControl, read->key, read->value, read->revision,
                              kStoreAttemptMax, [self, then, again](const CasResult& result) {
                                const bool proves = result.outcome == CasOutcome::kApplied;
                                proves && !self->core_->closed ? then(false) : again(result.detail);
                              });
  };
  core_->plane.Get(Table::kControl, internal::CensusKey(core_->options.cluster),
                   std::min(Left(), kStoreAttemptMax), took);
}

// A read that times out may be one of a large record on a slow link, so later ones get more time.
Duration StateOperation::ReadTimeout() const { return std::max(kStoreAttemptMax, unanswered_for_); }

void StateOperation::Read() {
  if (Left() <= Duration::zero()) return Fail(OutOfTime());
  core_->plane.Get(
      Table::kState, key_, std::min(Left(), ReadTimeout()),
      [self = shared_from_this()](StatusOr<Record> record) { self->TookRead(std::move(record)); });
}

void StateOperation::TookRead(StatusOr<Record> record) {
  if (core_->closed || absl::IsCancelled(record.status())) return Fail(Closed());
  if (absl::IsDataLoss(record.status()) && core_->options.guard != nullptr)
    core_->options.guard->NoteDamaged(id_.ToString(), key_);
  if (absl::IsDataLoss(record.status()) && !in_doubt_)
    return Fail(absl::DataLossError(Tried() + ": " + std::string(record.status().message())));
  if (!record.ok() && !absl::IsNotFound(record.status())) {
    if (absl::IsDeadlineExceeded(record.status())) unanswered_for_ += ReadTimeout();
    last_error_ = std::string(record.status().message());
    return Later([this] { Read(); });
  }
  core_->claims.NoteRead(record.ok() ? record->value.size() : 0);
  if (!record.ok()) return OnRead(GrainStateRecord());
  StatusOr<GrainStateRecord> parsed = GrainStateRecord::Parse(record->value, record->revision);
  if (!parsed.ok())
    return Fail(absl::DataLossError(Tried() + ": the record " + key_ + " is not a state"));
  OnRead(*std::move(parsed));
}

void StateOperation::Offer(GrainStateRecord& next, uint64_t expected) {
  if (Left() <= Duration::zero()) return Fail(OutOfTime());
  next.Stamp(epoch_, nonce_, core_->options.writer);
  std::string value = next.Encode();
  // All writes share one link, and one that times out has to be sent again from its beginning.
  const size_t writing = core_->writing_bytes += value.size();
  const auto attempts = static_cast<int64_t>(1 + writing / kStoreBytesPerAttempt);
  const Duration timeout = std::min(Left(), attempts * kStoreAttemptMax);
  auto took = [self = shared_from_this(), bytes = value.size(), expected](const CasResult& result) {
    self->core_->writing_bytes -= bytes;
    const std::shared_ptr<StoreGuard>& guard = self->core_->options.guard;
    if (guard != nullptr && !result.permanent) guard->NoteWrite(result.outcome, expected == 0);
    if (guard != nullptr && result.adds_record) guard->NoteCreated(result.revision);
    self->TookCas(result);
  };
  internal::WriteRecord(core_->plane, Table::kState, key_, std::move(value), expected, timeout,
                        std::move(took));
}

void StateOperation::TookCas(const CasResult& result) {
  const bool first_doubt = result.outcome == CasOutcome::kUnknown && !in_doubt_;
  const bool refused = result.outcome == CasOutcome::kRefused;
  // After a pause of the process the deadline has passed, but the store can still tell what became
  // of the write. After a refusal, one more read gives the stored epoch for the error message.
  const Time grace = TimeAfter(core_->options.clock->Now(), kStoreSettleGrace);
  if (grace > deadline_ && (first_doubt || (refused && graces_left_-- > 0))) deadline_ = grace;
  in_doubt_ |= first_doubt;
  refused_ |= refused;
  if (result.outcome == CasOutcome::kUnsent || result.outcome == CasOutcome::kUnknown) {
    last_error_ = result.detail;
  }
  if (core_->closed && result.outcome != CasOutcome::kApplied) return Fail(Closed());
  if (result.permanent) return Fail(absl::InvalidArgumentError(Tried() + ": " + result.detail));
  OnOffered(result);
}

}  // namespace quern::cluster
