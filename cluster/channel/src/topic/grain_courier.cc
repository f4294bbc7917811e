#include "topic/grain_courier.h"

#include "local/channel_core.h"
#include "local/passing_errors.h"

namespace quern::topic {

GrainCourier::GrainCourier(std::unique_ptr<Courier> inner,
                           std::shared_ptr<std::atomic<uint64_t>> handled,
                           std::shared_ptr<PlainRun> run)
    : inner_(std::move(inner)), handled_(std::move(handled)), run_(std::move(run)) {
  if (run_ != nullptr) run_->reader = inner_;
}

GrainCourier::~GrainCourier() {
  if (run_ == nullptr) return;
  run_->has_ended = true;
  run_->changes.NotifyAll();
}

// An error ends the feed.
Status GrainCourier::Take() {
  if (run_ == nullptr) return inner_->Take();
  if (run_->halts) return absl::AbortedError("the subscription moves");
  Status taken = inner_->Take();
  run_->spool->Refill();
  return taken;
}

// The replay of a parked message has no sequence.
Status GrainCourier::Deliver(const AskOptions& options) {
  if (run_ == nullptr) {
    Status delivered = inner_->Deliver(options);
    if (delivered.ok() && origin().sequence != 0) *handled_ = origin().sequence;
    return delivered;
  }
  run_->delivers = true;
  Status delivered = DeliverUnlessHalted(options);
  run_->delivers = false;
  if (run_->halts) run_->changes.NotifyAll();
  return delivered;
}

// A value that the feed would repeat returns to the buffer, so the next host repeats it.
Status GrainCourier::DeliverUnlessHalted(const AskOptions& options) {
  if (!run_->halts) {
    Status delivered = inner_->Deliver(options);
    if (!run_->halts) return delivered;
    run_->was_cancelled = absl::IsCancelled(delivered);
    const bool is_refused =
        absl::IsResourceExhausted(delivered) ||
        (absl::IsUnavailable(delivered) && channel::HasNotStarted(delivered, run_->target));
    if (!is_refused || !CanRepeat()) return delivered;
  }
  handle().end()->core->PutBack(handle(), value(), origin());
  return absl::OkStatus();
}

}  // namespace quern::topic
