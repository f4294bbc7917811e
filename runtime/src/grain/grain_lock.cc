#include "grain/grain_lock.h"

#include <utility>

#include "base/describe_exception.h"
#include "grain/activation.h"
#include "grain/locked_call.h"
#include "messaging/envelope_extra.h"
#include "quern/runtime/context.h"
#include "scheduler/worker.h"

namespace quern::internal {
namespace {

// So many waiting messages return their credit, because the transaction may need it for its own.
constexpr size_t kAsideWithoutCreditMax = 1 << 16;

// A larger snapshot travels in parts of this size.
constexpr size_t kSnapshotPartBytes = 1 << 20;
constexpr size_t kEntryOverheadBytes = 32;

size_t RoughSizeOf(const StateSnapshot& snapshot) {
  size_t bytes = snapshot.data.size() + snapshot.json.size();
  for (const auto& mark : snapshot.marks) bytes += kEntryOverheadBytes + mark.first.size();
  for (const StoredEvent& event : snapshot.events)
    bytes += kEntryOverheadBytes + event.type.size() + event.data.size() + event.json.size();
  if (!snapshot.rows.has_value()) return bytes;
  for (const StoredRow& row : snapshot.rows->changes)
    bytes +=
        kEntryOverheadBytes + row.part.size() + row.key.size() + (row.data ? row.data->size() : 0);
  return bytes;
}

}  // namespace

template <typename Reply, typename Message>
void GrainLock::Run(void* /*record*/, Envelope* envelope, Context& context) {
  auto& activation = static_cast<Activation&>(*context.turn().cell);
  GrainLock* const lock = activation.lock();
  ReplySlot<Reply> reply =
      lock != nullptr && activation.object().record() != nullptr
          ? lock->On(*static_cast<const Message*>(envelope->message()), context)
          : absl::FailedPreconditionError("on the node of " + activation.Path() +
                                          ", its kind is not transactional or has no State");
  const PastTransaction past;
  if (envelope->is_ask()) AnswerWith<Reply>(envelope, std::move(reply));
}

Thunk GrainLock::HandlerOf(const Envelope& envelope) {
  namespace tx = transaction;
  if (IsLockRequest(envelope)) return envelope.is_ask() ? &Run<tx::Locked, tx::Lock> : nullptr;
  if (envelope.signature == &kSignature<tx::Called(tx::Call)>) return &Run<tx::Called, tx::Call>;
  if (envelope.signature == &kSignature<tx::Prepared(tx::Prepare)>)
    return &Run<tx::Prepared, tx::Prepare>;
  return envelope.signature == &kSignature<void(tx::Release)> ? &Run<void, tx::Release> : nullptr;
}

bool GrainLock::SetsAside(Turn& turn, Envelope* envelope) {
  const bool is_request = IsLockRequest(*envelope);
  if (!is_request && HandlerOf(*envelope) != nullptr) return false;
  if (Status fits = envelope->is_ask() ? aside_.Admit(*envelope, turn.worker->now()) : Status();
      !fits.ok()) {
    DropEnvelope(envelope, std::move(fits));
    activation_.acceptance().NoteHandled();
    return true;
  }
  EnvelopeExtra* const extra = FindExtra(*envelope);
  if (extra != nullptr && aside_.size() < kAsideWithoutCreditMax) extra->credit = {};
  aside_.Add(activation_.Detach(turn, envelope));
  return true;
}

StatusOr<transaction::Locked> GrainLock::On(const transaction::Lock& lock, Context& context) {
  Record& record = *activation_.object().record();
  if (Status saved = activation_.object().AwaitHeldSaves(); !saved.ok()) return saved;
  const StateClaim& claim = record.queue().claim();
  StatusOr<std::string> scope = activation_.kind().state_store->CommitScopeOf(claim);
  if (!scope.ok()) return absl::FailedPreconditionError(scope.status().message());
  Status begun;
  const std::exception_ptr thrown = Caught([&] { begun = transaction_.emplace(record).Begin(); });
  begun.Update(DescribeException(thrown, "the Codec of its state"));
  if (!begun.ok()) {
    transaction_.reset();
    return begun;
  }
  id_ = lock.id;
  ticket_ = lock.Ticket();
  since_ = context.turn().worker->ReadClock();
  aside_.NoteGranted(since_);
  until_ = TimeAfter(context.turn().deadline, lock.beyond);
  timer_.reset(CellTimer::Arm(*context.turn().worker, until_,
                              CellPtr<Runnable>::Share(&activation_), signal_));
  return transaction::Locked{claim.epoch, claim.revision, *std::move(scope)};
}

StatusOr<transaction::Called> GrainLock::On(const transaction::Call& call, Context& context) {
  if (!IsHeldBy(call.id)) return Lost();
  StatusOr<transaction::Called> called = RunLockedCall(activation_, call, context);
  if (!called.ok()) return called;
  called->has_saved = transaction_->has_saved();
  called->has_sent = transaction_->has_sent();
  return called;
}

StatusOr<transaction::Prepared> GrainLock::On(const transaction::Prepare& prepare, Context&) {
  if (!IsHeldBy(prepare.id)) return Lost();
  if (parts_.empty()) {
    StatusOr<StateSnapshot> snapshot = transaction_->Prepare();
    if (!snapshot.ok()) return snapshot.status();
    if (!prepare.takes_parts || RoughSizeOf(*snapshot) <= kSnapshotPartBytes)
      return transaction::Prepared{*std::move(snapshot), transaction_->must_wait()};
    Codec<StateSnapshot>::Encode(*snapshot, &parts_);
  }
  if (prepare.offset >= parts_.size()) return absl::InvalidArgumentError("there is no such part");
  return transaction::Prepared{.must_wait = transaction_->must_wait(),
                               .part = parts_.substr(prepare.offset, kSnapshotPartBytes),
                               .size = parts_.size()};
}

Status GrainLock::On(const transaction::Release& release, Context& context) {
  if (!IsHeldBy(release.id)) {
    aside_.Withdraw(release.id, Lost());
    return absl::OkStatus();
  }
  const Time now = context.turn().worker->ReadClock();
  // A hold that its deadline has cut short would lower the estimate, and so admit more that are late.
  const bool is_cut_short =
      release.outcome != transaction::Outcome::kCommitted && until_ - now < (now - since_) / 8;
  aside_.NoteHeld(ticket_, is_cut_short ? std::nullopt : std::optional(now - since_),
                  release.begins_again);
  if (release.outcome == transaction::Outcome::kCommitted) {
    transaction_->Confirm(release.revision);
    Unlock();
  } else if (release.outcome == transaction::Outcome::kAborted) {
    transaction_->Abort();
    Unlock();
  } else {
    Break();
  }
  return absl::OkStatus();
}

void GrainLock::OnSignal(Time now) {
  if (now >= until_) Break();
}

void GrainLock::Break() {
  if (!is_held()) return;
  Status why = activation_.object().state_lost();
  why.Update(
      absl::AbortedError(activation_.Path() + " has not learnt how a transaction has ended"));
  transaction_->Abandon(why);
  Unlock();
}

Status GrainLock::Lost() {
  return absl::UnavailableError("its lock has expired, or its activation has ended");
}

void GrainLock::Unlock() {
  transaction_.reset();
  timer_.reset();
  std::string().swap(parts_);
  activation_.TakeBack(aside_.Take(activation_.services().clock().Now()));
  if (deferred_ != 0) activation_.Signal(std::exchange(deferred_, 0));
}

}  // namespace quern::internal
