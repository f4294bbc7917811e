#include "flow/receive_window.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/short_lock.h"
#include "quern/runtime/check.h"

namespace quern::remoting {

// Collects the returned credits. Instead of a count per message, the bytes that are still out keep
// it alive.
class ReceiveWindow::Account final : public CreditAccount {
 public:
  Account(std::shared_ptr<ReceiveBudget> budget, const CreditTerms& terms,
          std::function<void()> report_now, std::function<void()> on_first)
      : budget_(std::move(budget)),
        report_messages_(Within(terms.report_messages, limits::kReportMessagesMax)),
        report_bytes_(std::min(Within(terms.report_bytes, limits::kReportBytesMax),
                               budget_->WindowFor(0, 0) / 4)),
        report_now_(std::move(report_now)),
        on_first_(std::move(on_first)) {}

  [[gnu::flatten]] void Return(uint64_t flow, uint32_t cost) override {
    {
      const ShortLock::Holder lock(lock_);
      if (!closed_) return Add(flow, cost);
      QUERN_DCHECK(cost <= owed_ && cost <= budget_->used);
      budget_->used -= cost;
      owed_ -= cost;
      if (owed_ > 0) return;
    }
    delete this;
  }

  // Moves the returned credits into `handled`, and returns their bytes.
  uint64_t Take(std::vector<FlowAmount>* handled) {
    const ShortLock::Holder lock(lock_);
    handled->assign(handled_.begin(), handled_.end());
    handled_.clear();
    messages_ = 0;
    return std::exchange(bytes_, 0);
  }

  // `unhandled` are the bytes that Take() has not returned. The budget contains them.
  void Close(uint64_t unhandled) {
    {
      const ShortLock::Holder lock(lock_);
      QUERN_DCHECK(bytes_ <= unhandled && unhandled <= budget_->used);
      closed_ = true;
      budget_->used -= bytes_;
      owed_ = unhandled - bytes_;
      if (owed_ > 0) return;
    }
    delete this;
  }

  void ReportNow() const { report_now_(); }

 private:
  static uint64_t Within(uint32_t wish, uint32_t most) {
    return wish == 0 ? most : std::min(wish, most);
  }

  bool IsUrgent() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(lock_) {
    return messages_ >= report_messages_ || bytes_ >= report_bytes_;
  }

  void Add(uint64_t flow, uint32_t cost) ABSL_EXCLUSIVE_LOCKS_REQUIRED(lock_) {
    const bool was_urgent = IsUrgent();
    Accumulate({flow, 1, cost}, &handled_);
    if (++messages_ == 1 && on_first_) on_first_();
    bytes_ += cost;
    // Called under the lock, because Close() may delete this object as soon as that is released.
    if (!was_urgent && IsUrgent()) ReportNow();
  }

  const std::shared_ptr<ReceiveBudget> budget_;
  const uint64_t report_messages_;
  const uint64_t report_bytes_;
  const std::function<void()> report_now_;
  const std::function<void()> on_first_;

  ShortLock lock_;
  std::vector<FlowAmount> handled_ ABSL_GUARDED_BY(lock_);
  uint64_t messages_ ABSL_GUARDED_BY(lock_) = 0;  // the sums of handled_
  uint64_t bytes_ ABSL_GUARDED_BY(lock_) = 0;
  bool closed_ ABSL_GUARDED_BY(lock_) = false;
  uint64_t owed_ ABSL_GUARDED_BY(lock_) = 0;  // once closed
};

uint64_t ReceiveBudget::WindowFor(uint64_t unhandled, uint64_t of_node) const {
  const uint64_t free = node_bytes_max - std::min(of_node, node_bytes_max);
  return std::clamp<uint64_t>(unhandled + free / 2, limits::kWindowBytesMin, connection_bytes_max);
}

ReceiveWindow::ReceiveWindow(std::shared_ptr<ReceiveBudget> budget, const CreditTerms& terms,
                             std::function<void()> report_now, std::function<void()> on_first)
    : budget_(std::move(budget)),
      account_(new Account(budget_, terms, std::move(report_now), std::move(on_first))),
      window_(terms.window_bytes) {}

ReceiveWindow::~ReceiveWindow() {
  budget_->used += fresh_;
  account_->Close(unhandled_);
}

Credit ReceiveWindow::Charge(uint64_t flow, uint32_t cost) {
  ++received_;
  if (flow == 0) return {};
  // The node's budget learns of a burst early, so that the windows of all senders shrink in time.
  if (fresh_ < limits::kReportBytesMax && fresh_ + cost >= limits::kReportBytesMax) {
    account_->ReportNow();
  }
  fresh_ += cost;
  unhandled_ += cost;
  return {account_, flow, cost};
}

bool ReceiveWindow::overdrawn() const {
  constexpr uint64_t kCostMax = limits::kLargeBytesMax + limits::kChunkBytes;
  return unhandled_ > kCostMax && unhandled_ - kCostMax > budget_->connection_bytes_max;
}

bool ReceiveWindow::Collect(Credits* out) {
  const uint64_t returned = account_->Take(&out->handled);
  QUERN_DCHECK(returned <= unhandled_);
  budget_->used += std::exchange(fresh_, 0) - returned;
  unhandled_ -= returned;
  out->received = received_;
  out->window_bytes = budget_->WindowFor(unhandled_);
  const bool news = returned > 0 || reported_ != received_ || window_ != out->window_bytes;
  reported_ = received_;
  window_ = out->window_bytes;
  return news;
}

}  // namespace quern::remoting
