#include <atomic>
#include <cstdint>

#include "quern/runtime/internal/wake_batch.h"
#include "quern/runtime/poller.h"
#include "quern/support/futex.h"

namespace quern {
namespace {

using internal::WakeBatch;

void WakeAt(void* word) { support::FutexWake(static_cast<std::atomic<uint32_t>*>(word)); }

class FutexPollerImpl : public Poller {
 public:
  void Wait(std::optional<Duration> timeout) override {
    // A Wake() that came before the sleep left a 1.
    if (word_.exchange(0, std::memory_order_acquire) != 0) return;
    support::FutexWait(word_, 0, timeout);
    // May erase a Wake() that comes at this moment. The caller looks for work after every Wait(),
    // so nothing is lost.
    word_.store(0, std::memory_order_relaxed);
  }

  void Wake() override {
    if (word_.exchange(1, std::memory_order_release) != 0) return;
    WakeBatch* const batch = WakeBatch::OfThread(WakeBatch::Lasts::kBriefly);
    if (batch == nullptr) return WakeAt(&word_);
    batch->Add(&WakeAt, &word_);
  }

 private:
  std::atomic<uint32_t> word_{0};
};

}  // namespace

std::unique_ptr<Poller> FutexPoller() { return std::make_unique<FutexPollerImpl>(); }

}  // namespace quern
