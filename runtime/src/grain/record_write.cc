#include "grain/record_write.h"

#include <cstddef>
#include <utility>

#include <absl/strings/str_cat.h>

#include "grain/store_call.h"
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

// The part of a snapshot that its marks take. The value does not show it, so the error of a state
// that is too large names it.
class MarksShare {
 public:
  explicit MarksShare(const std::optional<StateSnapshot>& snapshot) {
    if (!snapshot.has_value()) return;
    count_ = snapshot->marks.size();
    for (const auto& [source, sequence] : snapshot->marks) bytes_ += source.size() + kMarkBytes;
  }

  // Returns the error of a store, with this share if it may be the cause.
  Status AddTo(const Status& error) const {
    if (!absl::IsInvalidArgument(error) || bytes_ < kNotableBytes) return error;
    return Reworded(error, absl::StrCat(error.message(), "; its ", count_, " marks take about ",
                                        bytes_, " bytes, and set_mark(source, 0) removes one"));
  }

 private:
  static constexpr size_t kMarkBytes = 16;  // of an encoded mark, without its source
  static constexpr size_t kNotableBytes = 1024;

  size_t count_ = 0;
  size_t bytes_ = 0;
};

}  // namespace

StatusOr<StateClaim> WriteRecord(Activation& activation, const StateClaim& claim,
                                 std::optional<StateSnapshot> snapshot) {
  if (activation.abandoned()) return activation.FencedError("save " + claim.id.ToString());
  StateStore& store = *activation.kind().state_store;
  const Duration timeout = activation.kind().options.state_timeout;
  const MarksShare marks(snapshot);
  StatusOr<StateClaim> written = AwaitStore<StateClaim>(activation, timeout, [&](auto done) {
    if (snapshot.has_value()) {
      store.Save(claim, *std::move(snapshot), timeout, std::move(done));
    } else {
      store.Clear(claim, timeout, std::move(done));
    }
  });
  if (!written.ok()) return marks.AddTo(written.status());
  if (Status in_time = CheckMirroredInTime(activation, *written); !in_time.ok()) return in_time;
  return written;
}

}  // namespace quern::internal
