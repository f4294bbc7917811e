#include "delivery/stored_window.h"

#include <algorithm>
#include <utility>

#include "delivery/retry.h"
#include "quern/runtime/codec.h"

namespace quern::delivery {

// The stored form of a queue: a protobuf message. Its format is the schema version of the record.
struct QueueRecord {
  std::string type;
  Parcel window;
  std::vector<std::string> consumers;
};

namespace {

constexpr uint32_t kQueueVersion = 1;
constexpr uint64_t kSequenceMax = uint64_t{1} << 63;

}  // namespace

StateSnapshot EncodeQueue(Parcel window, std::string_view type,
                          std::vector<std::string> consumers) {
  StateSnapshot snapshot;
  snapshot.schema_version = kQueueVersion;
  DerivedCodec<QueueRecord>::Encode({std::string(type), std::move(window), std::move(consumers)},
                                    &snapshot.data);
  return snapshot;
}

StatusOr<Parcel> DecodeQueue(const StateSnapshot& snapshot, std::string_view type,
                             const std::string& consumer) {
  if (snapshot.schema_version > kQueueVersion) {
    return absl::FailedPreconditionError("its queue has format " +
                                         std::to_string(snapshot.schema_version) +
                                         ", which needs a newer version of Quern");
  }
  QueueRecord record;
  if (const Status read = DerivedCodec<QueueRecord>::Decode(snapshot.data, &record); !read.ok()) {
    return Prefixed("its queue does not parse", read);
  }
  if (record.window.first == 0 || record.window.first > kSequenceMax) {
    return absl::DataLossError("the numbers of its queue are out of range");
  }
  if (!record.window.messages.empty()) {
    const QueueUse use{std::move(record.type), std::move(record.consumers)};
    if (Status admitted = use.Admit(type, consumer); !admitted.ok()) return admitted;
  }
  return std::move(record.window);
}

Status QueueUse::Admit(std::string_view next_type, const std::string& consumer) const {
  if (type != next_type) {
    return absl::FailedPreconditionError("its queue holds messages of type \"" + type +
                                         "\", not \"" + std::string(next_type) +
                                         "\": give this producer another name");
  }
  if (!consumer.empty() && !consumers.empty() && std::ranges::count(consumers, consumer) == 0) {
    return absl::FailedPreconditionError(
        "its queue holds messages for " + consumers.back() +
        ": give this producer another name, or open it with that consumer and call Redirect()");
  }
  return absl::OkStatus();
}

StoredWindow::StoredWindow(StateClaim claim, const SendWindow& window)
    : claim_(std::move(claim)), stored_first_(window.first()), written_refused_(window.refused()) {}

bool StoredWindow::Holds(const SendWindow& window) const {
  return !saving_ && !outdated_ && stored_first_ == window.first() &&
         window.released() == window.last() && !window.awaits_store() &&
         written_refused_ == window.refused() && failures_ == 0;
}

std::optional<Parcel> StoredWindow::Next(const SendWindow& window, Time now, bool hurry) {
  if (saving_ || Holds(window)) return std::nullopt;
  if (failures_ == 0) {
    const bool urgent =
        hurry || outdated_ || window.released() < window.last() || window.awaits_store();
    due_ = std::min(due_, urgent ? now : TimeAfter(now, kDurableTrimDelay));
  }
  if (now < due_) return std::nullopt;
  saving_ = true;
  outdated_ = false;
  saving_first_ = window.first();
  saving_last_ = window.last();
  saving_parks_ = window.parks();
  written_refused_ = window.refused();
  return window.Record();
}

// A save with an unknown outcome is repeated under the same claim. If it had been applied, the store
// refuses the repetition. A new claim instead might take the queue from a later owner.
Status StoredWindow::OnSaved(StatusOr<StateClaim> saved, SendWindow& window, Time now) {
  saving_ = false;
  last_error_ = saved.status();
  if (saved.ok()) {
    claim_ = *std::move(saved);
    stored_first_ = saving_first_;
    window.Release(saving_last_);
    window.NoteStored(saving_parks_);
    failures_ = 0;
    due_ = kNever;
    return absl::OkStatus();
  }
  if (absl::IsAborted(last_error_) || !MayPass(last_error_)) return last_error_;
  due_ = TimeAfter(now, PauseAfter(++failures_, claim_.revision));
  return absl::OkStatus();
}

}  // namespace quern::delivery
