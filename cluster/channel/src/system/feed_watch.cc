#include "system/feed_watch.h"

#include <atomic>
#include <cstdint>
#include <utility>

#include "quern/runtime/actor.h"
#include "quern/runtime/death_watch.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/system.h"
#include "quern/support/backoff.h"

namespace quern::channel {
namespace {

constexpr Duration kFeedPatienceMax = std::chrono::hours(1);

class FeedWatch : public Actor<WatchApi> {
 public:
  FeedWatch(std::shared_ptr<FeedState> state, Ref<WatchApi> target,
            internal::CellPtr<internal::Cell> feed)
      : state_(std::move(state)), target_(std::move(target)), feed_(std::move(feed)) {}

  void OnStart(Context& context) {
    context.Watch(*this, target_).IgnoreError();  // grains and routers never end
  }
  void On(const Terminated& /*terminated*/) { state_->Stop(*feed_); }

  void On(const CheckProgress& /*check*/, Context& context) {
    FeedState& state = *state_;
    const uint64_t step = state.step.load(std::memory_order_seq_cst);
    if (std::exchange(seen_, step) == step) {
      if (FeedState::IsDelivery(step)) {
        Warn(context.system().logger(), state);
      } else if (EndTiming(state)) {
        return;
      }
    }
    After(support::Backoff(kFeedPatienceMin, kFeedPatienceMax).At(warnings_), CheckProgress{});
  }

 private:
  void Warn(Logger& logger, const FeedState& state) {
    logger.Log(LogLevel::kWarn, "a feed stands still until its actor answers a value",
               {{"channel", state.channel},
                {"actor", state.target},
                {"advice",
                 "If the handler is only slow, nothing is wrong. A value that is stashed or "
                 "deferred holds back all later ones: send what it waits for outside the channel. "
                 "Keeping it in a member and returning works too, but acknowledges it."}});
    ++warnings_;
  }

  // Returns false if the feed has moved meanwhile and relies on this timer.
  bool EndTiming(FeedState& state) const {
    state.timed.store(false, std::memory_order_seq_cst);
    return state.step.load(std::memory_order_seq_cst) == seen_ ||
           state.timed.exchange(true, std::memory_order_seq_cst);
  }

  const std::shared_ptr<FeedState> state_;
  const Ref<WatchApi> target_;  // any Api is enough for a watch
  const internal::CellPtr<internal::Cell> feed_;
  uint64_t seen_ = 0;  // FeedState::step at the previous check
  int64_t warnings_ = 0;
};

}  // namespace

StatusOr<Ref<WatchApi>> SpawnFeedWatch(Context& context, std::shared_ptr<FeedState> state,
                                       internal::CellPtr<internal::Cell> target,
                                       internal::CellPtr<internal::Cell> feed) {
  return context.SpawnUnnamed<FeedWatch>(
      std::move(state), Ref<WatchApi>::FromCell(std::move(target)), std::move(feed));
}

}  // namespace quern::channel
