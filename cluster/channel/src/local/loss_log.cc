#include "local/loss_log.h"

#include <chrono>
#include <utility>

#include "quern/runtime/logger.h"

namespace quern::channel {
namespace {

constexpr Duration kLineEvery = std::chrono::seconds(1);

}  // namespace

void LossLog::Open(std::string_view channel, Logger& logger, const Clock& clock) {
  const absl::MutexLock lock(&mutex_);
  channel_ = channel;
  logger_ = &logger;
  clock_ = &clock;
}

void LossLog::Close() {
  const absl::MutexLock lock(&mutex_);
  if (unlogged_ > 0) Write();
  logger_ = nullptr;
}

void LossLog::Add(uint64_t values, std::string_view why) {
  if (values == 0) return;
  const absl::MutexLock lock(&mutex_);
  if (logger_ == nullptr) return;
  unlogged_ += values;
  total_ += values;
  why_ = why;
  const Time now = clock_->Now();
  if (now < quiet_until_) return;
  quiet_until_ = TimeAfter(now, kLineEvery);
  Write();
}

void LossLog::Write() {
  logger_->Log(LogLevel::kWarn, "a channel loses accepted values",
               {{"channel", channel_},
                {"values", std::exchange(unlogged_, 0)},
                {"total", total_},
                {"why", why_}});
}

}  // namespace quern::channel
