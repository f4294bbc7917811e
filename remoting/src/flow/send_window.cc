#include "flow/send_window.h"

#include <algorithm>

#include "quern/runtime/check.h"

namespace quern::remoting {

void SendWindow::Charge(MessageSource& source, uint64_t flow, uint32_t cost) {
  QUERN_DCHECK(has_room());
  flows_.Count(flow, {{1, cost}, &source});
  used_ += cost;
}

[[gnu::noinline]] void SendWindow::Refund(FlowAmount amount) {
  Flow* const found = flows_.Find(amount.flow);
  if (found == nullptr) return;
  Flow& flow = *found;
  amount.messages = std::min(amount.messages, flow.messages);
  flow.messages -= amount.messages;
  amount.bytes = flow.messages == 0 ? flow.bytes : std::min(amount.bytes, flow.bytes);
  flow.bytes -= amount.bytes;
  used_ -= amount.bytes;
  flow.source->Release(amount);
  if (flow.messages == 0) flows_.Erase(found);
  QUERN_DCHECK(used_ == 0 || !flows_.empty());
}

void SendWindow::OnWritten(MessageSource& source, uint64_t number, bool is_tell) {
  ++written_;
  if (!has_credits_) {  // nothing is ever confirmed, so one run per source covers all
    for (Run& run : unconfirmed_) {
      if (run.source != &source) continue;
      run.count = number - run.first + 1;
      return;
    }
  } else if (!unconfirmed_.empty()) {
    Run& last = unconfirmed_.back();
    if (last.source == &source && last.first + last.count == number && last.are_tells == is_tell) {
      ++last.count;
      return;
    }
  }
  unconfirmed_.Push({&source, number, 1, is_tell});
}

uint64_t SendWindow::CountTells() {
  uint64_t tells = 0;
  for (const Run& run : unconfirmed_) tells += run.are_tells ? run.count : 0;
  return has_credits_ ? tells : 0;
}

bool SendWindow::OnCredits(const Credits& credits) {
  if (!has_credits_ || credits.received < received_ || credits.received > written_) return false;
  while (received_ < credits.received) {
    Run& run = unconfirmed_.front();
    const uint64_t confirmed = std::min(run.count, credits.received - received_);
    received_ += confirmed;
    run.first += confirmed;
    run.count -= confirmed;
    if (run.count == 0) unconfirmed_.Pop();
  }
  QUERN_DCHECK(unconfirmed_.empty() == (received_ == written_));
  window_ = credits.window_bytes;
  if (!is_shut_) limit_ = window_;
  ForEachAmount(
      credits.handled, [this](uint64_t flow) { flows_.Prefetch(flow); },
      [this](const FlowAmount& amount) { Refund(amount); });
  return true;
}

void SendWindow::End(const std::string& why) {
  flows_.ForEach(
      [](uint64_t id, const Flow& flow) { flow.source->Release({id, flow.messages, flow.bytes}); });
  flows_.Clear();
  while (!unconfirmed_.empty()) {
    const Run run = unconfirmed_.Pop();
    run.source->Lose(run.first, run.first + run.count - 1, why);
  }
}

}  // namespace quern::remoting
