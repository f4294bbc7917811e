#include "quern/runtime/state.h"

#include "grain/activation.h"
#include "grain/store_call.h"
#include "quern/runtime/grain.h"

namespace quern::internal {
namespace {

// A home moves without waiting for a handler that outlasts its lease, and takes along the mirrored
// state as it is by then. A write is part of that for certain only if the lease is still valid after it.
Status CheckMirroredInTime(const Activation& activation, const StateClaim& written) {
  const bool mirrored = written.epoch.home_term != 0 &&
                        activation.kind().options.placement.home_state == HomeState::kMirrored;
  if (!mirrored || activation.MayServe()) return absl::OkStatus();
  return absl::DeadlineExceededError(
      "save " + written.id.ToString() +
      ": the lease has ended, so its home may have moved without this write");
}

}  // namespace

StateBase::StateBase(GrainBase* grain, uint32_t schema_version)
    : schema_version_(schema_version), in_system_(grain->activation_ != nullptr) {
  if (grain->state_ != nullptr) {
    grain->second_state_ = true;
  } else {
    grain->state_ = this;
  }
}

uint64_t StateBase::mark(std::string_view source) const {
  const auto found = marks_.find(source);
  return found == marks_.end() ? 0 : found->second;
}

void StateBase::set_mark(std::string_view source, uint64_t sequence) {
  const auto found = marks_.find(source);
  if (found != marks_.end()) {
    found->second = sequence;
  } else {
    marks_.emplace(source, sequence);
  }
}

Status StateBase::Load(Activation* activation, ClaimedState claimed) {
  activation_ = activation;
  claim_ = std::move(claimed.claim);
  exists_ = claimed.exists;
  if (!exists_) return absl::OkStatus();
  stored_schema_version_ = claimed.snapshot.schema_version;
  if (stored_schema_version_ > schema_version_) {
    return absl::FailedPreconditionError(
        "its state has schema version " + std::to_string(stored_schema_version_) +
        " and this program supports up to " + std::to_string(schema_version_) +
        ": host the grain where the newer program runs; the stored record is unchanged");
  }
  marks_.insert(claimed.snapshot.marks.begin(), claimed.snapshot.marks.end());
  const Status decoded = DecodeValue(stored_schema_version_, claimed.snapshot.data);
  if (decoded.ok()) return decoded;
  return Status(decoded.code(), "its state of schema version " +
                                    std::to_string(stored_schema_version_) +
                                    " (this program: " + std::to_string(schema_version_) +
                                    ") does not parse: " + std::string(decoded.message()));
}

Status StateBase::Save() { return Write(Operation::kSave); }

Status StateBase::Clear() { return Write(Operation::kClear); }

Status StateBase::Write(Operation operation) {
  if (!in_system_) {
    Settle(operation);
    return absl::OkStatus();
  }
  if (activation_ == nullptr) {
    return absl::FailedPreconditionError(
        "the state cannot be written before OnActivate, because it has not been claimed yet");
  }
  // A handler may save from several fibers. Each write needs the revision that the previous one
  // returned.
  FiberMutexLock lock(writing_);
  GrainObject& object = activation_->object();
  if (const Status& lost = object.state_lost(); !lost.ok()) {
    object.LoseState(lost);  // also fails the ask being handled
    return lost;
  }
  StatusOr<StateClaim> written = Store(operation);
  const Status status =
      written.ok() ? CheckMirroredInTime(*activation_, *written) : written.status();
  if (!status.ok()) {
    object.LoseState(status);
    return status;
  }
  claim_ = *std::move(written);
  Settle(operation);
  return absl::OkStatus();
}

StatusOr<StateClaim> StateBase::Store(Operation operation) {
  const GrainKind& kind = activation_->kind();
  const Duration timeout = kind.options.state_timeout;
  if (operation == Operation::kClear) {
    return AwaitStore<StateClaim>(*activation_, timeout, [&](auto done) {
      kind.state_store->Clear(claim_, timeout, std::move(done));
    });
  }
  StateSnapshot snapshot;
  if (!EncodeValue(&snapshot.data)) {
    return absl::InvalidArgumentError("its state is nested deeper than " +
                                      std::to_string(kCodecDepthMax) + " levels");
  }
  snapshot.schema_version = schema_version_;
  snapshot.marks.insert(marks_.begin(), marks_.end());
  return AwaitStore<StateClaim>(*activation_, timeout, [&](auto done) {
    kind.state_store->Save(claim_, std::move(snapshot), timeout, std::move(done));
  });
}

void StateBase::Settle(Operation operation) {
  exists_ = operation == Operation::kSave;
  stored_schema_version_ = exists_ ? schema_version_ : 0;
  if (exists_) return;
  ResetValue();
  marks_.clear();
}

}  // namespace quern::internal
