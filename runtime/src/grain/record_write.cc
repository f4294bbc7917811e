#include "grain/record_write.h"

#include <cstddef>
#include <utility>

#include <absl/strings/str_cat.h>

#include "grain/store_call.h"
#include "quern/runtime/check.h"
#include "quern/runtime/internal/cause.h"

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

constexpr size_t kEncodedMarkBytes = 16;  // without its source
constexpr size_t kNotableMarksBytes = 1024;

}  // namespace

RecordWrite::RecordWrite(Activation& activation, const StateClaim& claim, StateSnapshot* snapshot,
                         bool joins)
    : activation_(activation) {
  if (activation.abandoned()) {
    refused_ = activation.FencedError("save " + claim.id.ToString());
    return;
  }
  StateStore& store = *activation.kind().state_store;
  const Duration timeout = activation.kind().options.state_timeout;
  const auto start = [&](auto done) {
    // It may have been abandoned while it waited for room.
    if (activation.abandoned()) return done(activation.FencedError("save " + claim.id.ToString()));
    if (snapshot == nullptr) return store.Clear(claim, timeout, std::move(done));
    marks_ = snapshot->marks.size();
    for (const auto& mark : snapshot->marks) marks_bytes_ += mark.first.size() + kEncodedMarkBytes;
    store.Save(claim, std::move(*snapshot), timeout, std::move(done));
  };
  QUERN_CHECK(!call_.has_value());  // g++ 14 warns of the destructor otherwise
  call_.emplace(activation, timeout, start, joins);
}

StatusOr<StateClaim> RecordWrite::Await() {
  StatusOr<StateClaim> written = call_.has_value() ? call_->Await() : refused_;
  if (written.ok()) {
    if (Status in_time = CheckMirroredInTime(activation_, *written); !in_time.ok())
      written = std::move(in_time);
  } else if (const Status& error = written.status();
             absl::IsInvalidArgument(error) && marks_bytes_ >= kNotableMarksBytes) {
    written =
        Reworded(error, absl::StrCat(error.message(), "; its ", marks_, " marks take about ",
                                     marks_bytes_, " bytes, and set_mark(source, 0) removes one"));
  }
  return written;
}

}  // namespace quern::internal
