#include "grain/store_window.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace quern::internal {
namespace {

constexpr int kLateCallsEndARound = 4;
constexpr double kWindowStepMax = 8;
constexpr double kNearGrowthMin = 1.25;
constexpr double kWindowAtHalfTheTimeout = 32;
// Other nodes that share the store need this time to shorten their queues.
constexpr Duration kFarAfterLateFor = std::chrono::milliseconds(1500);
constexpr Duration kStaysFarFor = std::chrono::minutes(1);
// A distant store takes longer to regain its window.
constexpr Duration kNearWindowLasts = std::chrono::seconds(1);
constexpr Duration kFarWindowLasts = std::chrono::seconds(10);

}  // namespace

// A smaller window tolerates more latency, so nodes that share a store converge on equal windows.
Duration StoreWindow::FarTarget(Duration timeout) const {
  const double share = std::sqrt(kWindowAtHalfTheTimeout / static_cast<double>(size_));
  const auto queue = (timeout - distance_) / 2 * std::min(share, 1.0);
  return std::max(distance_ + std::chrono::duration_cast<Duration>(queue), Duration(1));
}

void StoreWindow::Add(const StoreSample& sample) {
  if (sample.answered && sample.latency() < kQuick) {
    quick_sent_ = sample.sent;
    is_near_ = sample.ended >= far_until_;
  }
  if (sample.answered && sample.latency() < distance_ / 2) distance_ = Duration::zero();
  if (sample.sent < round_.began) return;
  // A call that later ones have overtaken has not waited in a common queue.
  const bool as_near = is_near_ && quick_sent_ <= sample.sent + kQuick;
  const Duration far_target = FarTarget(sample.timeout);
  const Duration target = as_near ? std::min(kNearTarget, far_target) : far_target;
  const double load = std::chrono::duration<double>(sample.latency()) / target;
  const bool was_full = full_at_ >= sample.sent;
  round_.late_in_a_row = load > 1 ? round_.late_in_a_row + 1 : 0;
  if (load <= 1 && !(was_full && sample.answered)) return;
  round_.loads += load;
  if (++round_.calls < size_ && round_.late_in_a_row < kLateCallsEndARound) return;

  // The last call of a burst has met the whole queue, and the average one only half of it.
  const double worst = std::max(load, round_.loads / static_cast<double>(round_.calls));
  double factor = 1 / std::clamp(worst, 1 / kWindowStepMax, kWindowStepMax);
  if (as_near) factor = worst > 1 ? std::min(factor, 0.5) : std::max(factor, kNearGrowthMin);
  const bool all_late = std::cmp_equal(round_.late_in_a_row, round_.calls);
  if (as_near && all_late && size_ == kStoreWindowMin && sample.answered) {
    if (sample.ended < TimeAfter(round_.began, kFarAfterLateFor)) return;
    factor = std::min(std::chrono::duration<double>(far_target) / sample.latency(), kWindowStepMax);
    is_near_ = false;  // the latency remains without a queue
    far_until_ = TimeAfter(sample.ended, kStaysFarFor);
  } else if (all_late && size_ == kStoreWindowMin && sample.answered &&
             distance_ == Duration::zero()) {
    distance_ = std::min(sample.latency(), sample.timeout / 4 * 3);
  }
  Resize(factor, was_full ? kStoreWindowMin : std::min(size_, kStoreWindowFirst), sample.ended);
}

void StoreWindow::Resize(double factor, size_t least, Time now) {
  const auto wanted = static_cast<size_t>(std::lround(static_cast<double>(size_) * factor));
  size_ = std::clamp(wanted, least, kStoreWindowMax);
  round_ = {.began = now};
}

Time StoreWindow::valid_until() const {
  if (size_ <= kStoreWindowFirst && round_.calls == 0) return kNever;
  return TimeAfter(used_at_, is_near_ ? kNearWindowLasts : kFarWindowLasts);
}

void StoreWindow::Revalidate(Time now, size_t in_flight, Time used_at) {
  used_at_ = std::max(used_at_, used_at);
  if (now < valid_until()) return;
  size_ = std::min(size_, std::max(2 * in_flight, kStoreWindowFirst));
  round_ = {.began = round_.began};
  used_at_ = now;
}

}  // namespace quern::internal
