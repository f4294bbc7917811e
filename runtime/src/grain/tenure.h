// A Tenure says whether one activation owns its grain: its phase, since when it is active, and the leases that
// it needs to serve. It publishes the events of that life cycle.
//
// NoteActive(), NoteEnding() and NoteEnded() may be called only on the activation's turn. The rest is thread-safe.

#ifndef QUERN_RUNTIME_SRC_GRAIN_TENURE_H_
#define QUERN_RUNTIME_SRC_GRAIN_TENURE_H_

#include <atomic>
#include <cstdint>
#include <string>
#include <utility>

#include "grain/services.h"
#include "quern/runtime/grain_info.h"

namespace quern::internal {

class Tenure {
 public:
  Tenure(GrainServices& services, GrainId id, const Epoch& epoch)
      : services_(services),
        id_(std::move(id)),
        epoch_(epoch),
        home_lease_(services.home_leases().Of(epoch.home_term)) {}

  const GrainId& id() const { return id_; }
  const Epoch& epoch() const { return epoch_; }
  ActivationState state() const { return state_.load(std::memory_order_acquire); }
  // Returns true once OnActivate has returned OK.
  bool was_active() const { return active_since_.load(std::memory_order_relaxed) != kNotYet; }
  bool abandoned() const { return abandoned_.load(std::memory_order_relaxed); }
  // Leaves the count of messages at zero.
  GrainInfo Info(Time last_active) const;

  // Returns true while the lease of the node is valid, and that of the grain's home if it has one,
  // unless the activation is abandoned.
  [[gnu::always_inline]] bool MayServe() const {
    return services_.lease().valid() && (home_lease_ == nullptr || home_lease_->valid()) &&
           !abandoned();
  }
  // Returns the error for `operation` after MayServe() was false.
  Status FencedError(const std::string& operation) const;

  void NoteActive(Time since);
  void NoteEnding() { state_.store(ActivationState::kDeactivating, std::memory_order_release); }
  void NoteEnded(const Status& why) const;
  // Ends the tenure at once, while a handler may still run.
  void Abandon();

 private:
  static constexpr int64_t kNotYet = INT64_MIN;

  GrainServices& services_;
  const GrainId id_;
  const Epoch epoch_;
  const NodeLease* const home_lease_;  // null unless the home can fail over
  std::atomic<int64_t> active_since_{kNotYet};
  std::atomic<ActivationState> state_{ActivationState::kActivating};
  std::atomic<bool> abandoned_{false};
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_TENURE_H_
