// A feed is an actor without a name. Its one handler receives each value and asks the target with it;
// the reply is the back-pressure.

#include "quern/channel/feed.h"

#include <atomic>

#include "quern/channel/limits.h"
#include "quern/runtime/death_watch.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/system.h"
#include "system/feed_gate.h"
#include "wait/event_count.h"

namespace quern {
namespace channel {
namespace {

struct RunFeed {};
struct FeedApi : Protocol<void(RunFeed)> {};

}  // namespace

struct FeedState {
  // An actor that has not begun ends by itself; stopping it would make its message a dead letter.
  // Both sides store their flag and then load the other, so at least one of them sees both.
  void Stop(internal::Cell& feed) {
    stopping.store(true, std::memory_order_seq_cst);
    if (begun.load(std::memory_order_seq_cst)) feed.RequestStop();
  }

  internal::CellPtr<internal::Cell> actor;
  std::atomic<bool> begun{false};
  std::atomic<bool> stopping{false};
  std::atomic<bool> ended{false};
  bool completed = false;  // read after `ended`
  EventCount on_end;
};

namespace {

// The work of one feed. It ends at the latest when it is destroyed, which also covers an actor that
// is stopped before it has started.
class FeedLoop {
 public:
  FeedLoop(std::unique_ptr<Courier> courier, internal::CellPtr<internal::Cell> target,
           std::shared_ptr<FeedState> state, FeedGate& gate, Redelivery redelivery)
      : courier_(std::move(courier)),
        redelivery_(std::move(redelivery)),
        target_(std::move(target)),
        state_(std::move(state)),
        gate_(gate) {}
  ~FeedLoop() { End(); }
  FeedLoop(const FeedLoop&) = delete;
  FeedLoop& operator=(const FeedLoop&) = delete;

  // Returns the target with any Api, which is enough for a watch.
  Ref<FeedApi> target() const { return Ref<FeedApi>::FromCell(target_); }
  FeedState& state() const { return *state_; }

  void Run() {
    state_->begun.store(true, std::memory_order_seq_cst);
    while (!state_->stopping.load(std::memory_order_seq_cst)) {
      if (const Status taken = courier_->Take(); !taken.ok()) {
        if (absl::IsOutOfRange(taken)) Complete();
        break;
      }
      if (!Forward()) break;
    }
    End();
  }

 private:
  // Passes on the value that was taken. This and the next two return false if the feed must end.
  bool Forward() {
    if (redelivery_ != nullptr) return DeliverUntilSettled();
    return courier_->handle().owes_confirmation() ? DeliverAndConfirm() : MayGoOn(Deliver());
  }

  // The source does not repeat a single value, so the feed does. It pauses outside the gate, so that
  // a stop does not wait for it; the value then counts as unread.
  bool DeliverUntilSettled() {
    const ReceiveHandle& handle = courier_->handle();
    const bool gated = handle.owes_confirmation();
    for (uint64_t tries = 1; !gated || gate_.Enter(); ++tries) {
      const Status status = DeliverOnce();
      const bool ending =
          state_->stopping.load(std::memory_order_seq_cst) || (gated && gate_.closed());
      std::optional<Duration> pause;
      if (!status.ok() && !ending) {
        pause = redelivery_({status, courier_->sequence(), tries, courier_->CanRepeat()});
      }
      const bool settled = status.ok() || (!ending && !pause.has_value());
      if (gated) {
        gate_.Leave([&] {
          if (settled) handle.Confirm(status);
        });
      }
      if (ending || (gated && gate_.closed())) break;
      if (settled) return true;
      if (!Pause(*pause)) break;
    }
    handle.Disown();
    return false;
  }

  bool DeliverAndConfirm() {
    const ReceiveHandle& handle = courier_->handle();
    Status status;
    if (gate_.Enter()) {
      status = Deliver();
      gate_.Leave([&] { handle.Confirm(status); });
    }
    if (!gate_.closed()) return MayGoOn(status);
    handle.Disown();
    return false;
  }

  // A stop must not take the value out of a local mailbox, nor wait for another node.
  Status DeliverOnce() {
    return courier_->Deliver({.timeout = Duration::max(), .uninterruptible = !target_->is_proxy()});
  }

  Status Deliver() {
    Status status = DeliverOnce();
    while (absl::IsResourceExhausted(status) && courier_->CanRepeat() && Pause()) {
      status = DeliverOnce();
    }
    return status;
  }

  // If the target has stopped, the watch ends this pause before another value is taken.
  static bool MayGoOn(const Status& delivered) {
    return (!absl::IsUnavailable(delivered) && !absl::IsResourceExhausted(delivered)) || Pause();
  }

  static bool Pause(Duration pause = kFeedPause) {
    const WaitContext context;
    return Parker(context).Park(context.DeadlineAfter(pause)) != WaitEnd::kCancelled;
  }

  void Complete() {
    const ReceiveHandle& handle = courier_->handle();
    const CloseReason reason = handle.close_reason().value_or(CloseReason{CloseCause::kSenders});
    courier_->Announce({std::string(handle.name()), reason.ToString(), !reason.status.ok()});
    state_->completed = true;
  }

  void End() {
    courier_.reset();
    state_->ended.store(true, std::memory_order_release);
    state_->on_end.NotifyAll();
  }

  std::unique_ptr<Courier> courier_;
  const Redelivery redelivery_;  // may be null
  const internal::CellPtr<internal::Cell> target_;
  const std::shared_ptr<FeedState> state_;
  FeedGate& gate_;
};

// Ends the feed when its target has stopped. The actor of the feed cannot watch the target itself,
// because it never leaves its handler.
class FeedWatch : public Actor<Protocol<>> {
 public:
  FeedWatch(std::shared_ptr<FeedLoop> loop, Ref<FeedApi> feed)
      : loop_(std::move(loop)), feed_(std::move(feed)) {}

  void OnStart(Context& context) {
    context.Watch(*this, loop_->target()).IgnoreError();  // grains and routers never end
  }
  void On(const Terminated& /*terminated*/) { loop_->state().Stop(*feed_.cell()); }

 private:
  const std::shared_ptr<FeedLoop> loop_;
  const Ref<FeedApi> feed_;
};

class ChannelFeed : public Actor<FeedApi> {
 public:
  explicit ChannelFeed(std::shared_ptr<FeedLoop> loop) : loop_(std::move(loop)) {}

  void OnStart(Context& context) {
    if (!context.SpawnUnnamed<FeedWatch>(loop_, Self()).ok()) return context.Stop();
    Self().Tell(RunFeed{});
  }
  void On(const RunFeed& /*run*/, Context& context) {
    loop_->Run();
    context.Stop();
  }

 private:
  const std::shared_ptr<FeedLoop> loop_;
};

}  // namespace
}  // namespace channel

StatusOr<Feed> Feed::Start(std::unique_ptr<channel::Courier> courier,
                           const internal::CellPtr<internal::Cell>& target,
                           channel::Redelivery redelivery) {
  if (!target) return absl::NotFoundError("receive into an actor: the Ref is empty");
  System* const system = internal::SystemOf(*target);
  if (system == nullptr) {
    return absl::UnavailableError("receive into " + target->Path() + ": its system has stopped");
  }
  auto& gate = system->Service<channel::FeedGate>();
  gate.CloseWithTheSystem();
  auto state = std::make_shared<channel::FeedState>();
  const auto actor = system->SpawnUnnamed<channel::ChannelFeed>(std::make_shared<channel::FeedLoop>(
      std::move(courier), target, state, gate, std::move(redelivery)));
  if (!actor.ok()) return actor.status();
  state->actor = actor->cell();
  return Feed(std::move(state));
}

void Feed::Stop() const {
  if (state_ != nullptr) state_->Stop(*state_->actor);
}

bool Feed::ended() const {
  return state_ == nullptr || state_->ended.load(std::memory_order_acquire);
}

Status Feed::Wait(Duration timeout) const {
  if (state_ != nullptr) {
    const channel::WaitContext context;
    const channel::WaitEnd end = state_->on_end.Await(context, context.DeadlineAfter(timeout), [&] {
      return state_->ended.load(std::memory_order_acquire);
    });
    if (end == channel::WaitEnd::kCancelled) return channel::CancelledWait();
    if (end == channel::WaitEnd::kTimedOut)
      return absl::DeadlineExceededError("the feed still runs");
    if (state_->completed) return absl::OkStatus();
  }
  return absl::AbortedError("the feed was stopped before its channel was closed");
}

}  // namespace quern
