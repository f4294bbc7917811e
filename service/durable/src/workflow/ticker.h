// A Ticker is a helper actor that calls a function at intervals, until that returns false. The function must stay
// valid until the actors of the System have stopped. Thread-safe.

#ifndef QUERN_DURABLE_SRC_WORKFLOW_TICKER_H_
#define QUERN_DURABLE_SRC_WORKFLOW_TICKER_H_

#include <functional>
#include <utility>

#include "quern/runtime/actor.h"
#include "quern/runtime/internal/grain_access.h"
#include "quern/runtime/internal/helper_actor.h"
#include "quern/runtime/system.h"
#include "quern/workflow/internal/record.h"

namespace quern::workflow {

class Ticker final : public Actor<Protocol<void(Resume)>> {
 public:
  // Returns false if the System has stopped.
  static bool Start(System& system, Duration period, std::function<bool()> tick) {
    const internal::HarmlessCalls harmless;
    return system.SpawnUnnamed<Ticker>(internal::HelperOptions(), period, std::move(tick)).ok();
  }

  Ticker(Duration period, std::function<bool()> tick) : tick_(std::move(tick)) {
    Every(period, Resume{});
  }

  void On(const Resume&) {
    if (tick_ != nullptr && !tick_()) {
      tick_ = nullptr;
      Self().Stop();
    }
  }

 private:
  std::function<bool()> tick_;
};

}  // namespace quern::workflow

#endif  // QUERN_DURABLE_SRC_WORKFLOW_TICKER_H_
