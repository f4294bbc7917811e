#include "wire/outcomes.h"

#include <algorithm>
#include <string>
#include <utility>

#include "quern/runtime/check.h"
#include "wait/parker.h"

namespace quern::channel {
namespace {

bool operator==(const Verdict& a, const Verdict& b) {
  return a.outcome == b.outcome && a.copies == b.copies && a.node == b.node && a.status == b.status;
}

// The outcomes are declared from the best to the worst.
void Merge(const Verdict& copy, Verdict& whole) {
  const uint32_t copies = whole.copies + (copy.outcome == SendOutcome::kAccepted ? 1 : 0);
  if (copy.outcome >= whole.outcome) whole = copy;
  whole.copies = copies;
}

}  // namespace

Outcomes::Outcomes(Outlet& outlet)
    : outlet_(outlet),
      keeps_sequences_(outlet.options().delivery == DeliveryMode::kEffectivelyOnce) {}

void Outcomes::Begin(const Outgoing& value) {
  ++unfinished_;
  if (keeps_sequences_) sequences_.insert(value.sequence);
}

void Outcomes::End(const Outgoing& value) {
  QUERN_DCHECK(unfinished_ > 0);
  --unfinished_;
  if (keeps_sequences_) sequences_.erase(value.sequence);
}

Shipments Outcomes::Copy(Shipment original, size_t count) {
  const Outgoing head{.deadline = original.value.deadline, .sequence = original.value.sequence};
  const auto shared =
      std::make_shared<BroadcastValue>(BroadcastValue{std::move(original.value), count, count});
  return Shipments(count, Shipment{.value = head, .broadcast = shared});
}

void Outcomes::Depart(Shipment& shipment) {
  departed_ = std::max(departed_, shipment.value.sequence);
  Free(shipment);
}

void Outcomes::Free(Shipment& shipment) {
  if (std::exchange(shipment.freed, true)) return;
  if (shipment.broadcast == nullptr || --shipment.broadcast->unfreed == 0) ++freed_;
}

void Outcomes::Accept(Shipment& shipment, const NodeName& node) {
  // Most values continue the current batch, and need no verdict of their own.
  if (verdict_.outcome == SendOutcome::kAccepted && verdict_.node == node && !shipment.broadcast) {
    return Finish(shipment, &verdict_);
  }
  const Verdict verdict{.node = node};
  Finish(shipment, &verdict);
}

void Outcomes::Fail(Shipment& shipment, SendOutcome outcome, const NodeName& node,
                    const Status& why) {
  Verdict verdict{.outcome = outcome, .node = node, .status = why};
  if (shipment.uncertain || outcome == SendOutcome::kUnknown) {
    verdict = {.outcome = SendOutcome::kUnknown,
               .status = absl::DeadlineExceededError("a receiver may have the value: " +
                                                     std::string(why.message()))};
  }
  Finish(shipment, &verdict);
}

void Outcomes::Drop(Shipment& copy, const NodeName& node) {
  if (!copy.uncertain) return Finish(copy, nullptr);
  Fail(copy, SendOutcome::kUnknown, node, absl::UnavailableError(*node + " is gone"));
}

void Outcomes::EndIfWithdrawn(Shipment& shipment) {
  const Outgoing& value = shipment.broadcast ? shipment.broadcast->value : shipment.value;
  if (shipment.freed || !outlet_.IsWithdrawn(value)) return;
  Fail(shipment, SendOutcome::kExpired, nullptr, CancelledWait());
}

void Outcomes::Finish(Shipment& shipment, const Verdict* verdict) {
  if (std::exchange(shipment.finished, true)) return;
  Free(shipment);
  if (shipment.broadcast == nullptr) return Report(shipment.value, *verdict);

  BroadcastValue& whole = *shipment.broadcast;
  if (verdict != nullptr) Merge(*verdict, whole.verdict);
  if (--whole.unfinished > 0) return;
  if (whole.verdict.outcome == SendOutcome::kAccepted && whole.verdict.copies == 0) {
    whole.verdict = {
        .outcome = SendOutcome::kRejected,
        .status = absl::FailedPreconditionError(
            "all receivers of the broadcast have closed or failed before they got it")};
  }
  Report(whole.value, whole.verdict);
}

void Outcomes::Report(Outgoing& value, const Verdict& verdict) {
  if (&verdict != &verdict_ && verdict != verdict_) {
    FlushFinished();
    verdict_ = verdict;
  }
  End(value);
  finished_.push_back({.deadline = value.deadline,
                       .key_hash = value.key_hash,
                       .sequence = value.sequence,
                       .receipt = std::move(value.receipt)});
}

void Outcomes::GiveBack(Shipments& shipments) {
  std::vector<Outgoing> values;
  for (Shipment& shipment : shipments) {
    if (shipment.value.sequence <= departed_ || shipment.broadcast) {
      shipment.rerouted = true;  // the outlet may deliver later values before it
      continue;
    }
    End(shipment.value);
    values.push_back(std::move(shipment.value));
    shipment.finished = true;
  }
  std::erase_if(shipments, [](const Shipment& shipment) { return shipment.finished; });
  if (!values.empty()) outlet_.GiveBack(values);
}

void Outcomes::FlushFinished() {
  if (!finished_.empty()) outlet_.Finish(finished_, verdict_);
  finished_.clear();
}

// A Send() that waits for its slot returns with the outcome if that is known, so Finish() is first.
void Outcomes::Flush(size_t window) {
  FlushFinished();
  if (freed_ == 0 && window == window_) return;
  window_ = window;
  outlet_.Free(std::exchange(freed_, 0), window);
}

}  // namespace quern::channel
