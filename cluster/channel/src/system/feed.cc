// A feed is an actor without a name. Its one handler receives each value and asks the target with it;
// the reply is the back-pressure. It returns when the buffer is empty, so an idle feed has no fiber.

#include "quern/channel/feed.h"

#include <algorithm>
#include <atomic>
#include <memory>

#include <absl/strings/str_cat.h>

#include "local/channel_core.h"
#include "local/loss_log.h"
#include "local/passing_errors.h"
#include "local/value_ring.h"
#include "quern/channel/internal/parking.h"
#include "quern/channel/limits.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/helper_actor.h"
#include "quern/runtime/internal/restarts.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/system.h"
#include "quern/support/backoff.h"
#include "system/feed_gate.h"
#include "system/feed_restart.h"
#include "system/feed_state.h"
#include "system/feed_watch.h"

namespace quern {
namespace channel {
namespace {

struct RunFeed {};
struct FeedApi : Protocol<void(RunFeed)> {};

// A feed warns once when a value has failed this often.
constexpr int64_t kTriesQuiet = 10;

// The failures of one value. The feed counts as blocked once they have lasted long.
class Retries {
 public:
  void NoteFailure(System& system) {
    const Time now = system.clock().Now();
    first_ = std::min(first_, now);
    blockage_.Set(system, now - first_ >= kStalledWarningAfter);
  }

 private:
  Time first_ = kNever;
  durable::Blockage blockage_;
};

// Replaces a value by the one in `bytes`. Returns false if they do not parse.
bool DecodeOver(const ValueType& type, std::string_view bytes, void* value) {
  const ValueMemory memory(type, 1);
  void* const decoded = memory.get();
  if (!type.decode(bytes, decoded).ok()) return false;
  type.destroy(value);
  type.move(value, decoded);
  type.destroy(decoded);
  return true;
}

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
        gate_(gate) {
    const absl::MutexLock lock(&state_->mutex);
    state_->handle = &courier_->handle();
  }
  ~FeedLoop() { End(); }
  FeedLoop(const FeedLoop&) = delete;
  FeedLoop& operator=(const FeedLoop&) = delete;

  const internal::CellPtr<internal::Cell>& target() const { return target_; }
  const std::shared_ptr<FeedState>& state() const { return state_; }

  void Open(System& system, Ref<FeedApi> feed, Ref<WatchApi> watch) {
    system_ = &system;
    logger_ = &system.logger();
    watch_ = std::move(watch);
    losses_.Open(state_->channel, *logger_, system.clock());
    // Tell() would give the message the headers and the trace of the sender of a value.
    wake_ = std::make_shared<const std::function<void()>>([state = state_, feed = std::move(feed)] {
      if (!state->phase.Call()) return;
      feed.cell()->Post(internal::MakeEnvelope<void(RunFeed)>(0, /*ask=*/false, RunFeed{}));
    });
  }

  // Delivers values. Returns true if the feed rests until the next RunFeed, and false if it must end.
  bool Run() {
    FeedPhase& phase = state_->phase;
    if (!phase.Run() || !AwaitPredecessors()) return false;
    while (!phase.stopped()) {
      if (courier_->handle().size() == 0) {
        courier_->NoteIdle();
        if (!phase.Rest()) return false;
        if (core().WakeOnChange(courier_->handle(), wake_)) return true;
        if (!phase.Call() || !phase.Run()) return false;
      }
      if (const Status taken = courier_->Take(); !taken.ok()) {
        if (absl::IsOutOfRange(taken)) Complete();
        return false;
      }
      if (!Forward()) return false;
    }
    return false;
  }

  void End() {
    state_->phase.Stop();
    if (courier_ != nullptr && wake_ != nullptr) core().ForgetWake(courier_->handle(), wake_);
    wake_ = nullptr;
    state_->WithdrawHandle();
    courier_.reset();
    watch_ = {};
    losses_.Close();
    state_->ended.store(true, std::memory_order_release);
    state_->on_end.NotifyAll();
  }

 private:
  // The feed from before a restart may still return its value. Returns false if this one must end.
  bool AwaitPredecessors() const {
    return std::ranges::all_of(state_->predecessors, [](const std::weak_ptr<FeedState>& weak) {
      const std::shared_ptr<FeedState> earlier = weak.lock();
      const auto ended = [&] { return earlier->ended.load(std::memory_order_acquire); };
      return earlier == nullptr || earlier->on_end.Await({}, kNever, ended) == WaitEnd::kWoken;
    });
  }

  // Passes on the value that was taken. This and the three ways to do it return false if the feed must end.
  bool Forward() {
    if (redelivery_ != nullptr) return DeliverUntilSettled();
    if (NeedsEncodedCopy() && core().identity().type.encode == nullptr) return RefuseUnrepeatable();
    return courier_->handle().owes_confirmation() ? DeliverAndConfirm() : DeliverOrLose();
  }

  // A delivery consumes a value that cannot be copied, so only its bytes can repeat it.
  bool NeedsEncodedCopy() const {
    return !courier_->CanRepeat() && core().repeats() && redelivery_ == nullptr &&
           !courier_->handle().owes_confirmation();
  }

  bool RefuseUnrepeatable() {
    logger_->Log(
        LogLevel::kError,
        "a feed ends, because it cannot deliver at least once a type that has no Codec and "
        "cannot be copied; send a std::shared_ptr, or use kAtMostOnce",
        {{"channel", state_->channel}, {"actor", state_->target}});
    core().PutBack(courier_->handle(), courier_->value(), courier_->origin());
    return false;
  }

  // The sender has its receipt already, so only the feed can repeat the value or report its loss.
  bool DeliverOrLose() {
    std::optional<Status> status = Deliver();
    if (HasStopped(*status) && PutBack()) return false;
    if (MayRepeat(*status)) status = Repeat(*status);
    if (!status.has_value()) return false;
    if (!status->ok()) {
      core().CountLost(1);
      losses_.Add(1, absl::StrCat(state_->target, " has not handled it: ",
                                  internal::WithoutReceiverCauses(*status).ToString()));
    }
    return MayGoOn(*status);
  }

  // A value that no handler has seen may be repeated even if it is sent at most once.
  bool MayRepeat(const Status& delivered) const {
    return !delivered.ok() && is_intact_ &&
           (core().repeats() ||
            (absl::IsUnavailable(delivered) && HasNotStarted(delivered, state_->target)));
  }

  // Repeats a value that has failed, with exponential backoff, and returns the last result. An error
  // that may pass has no limit of tries. If the feed ends first, the value returns to the buffer, and
  // there is no result. It keeps its count of tries, or it could stop one successor after the other.
  std::optional<Status> Repeat(Status status) {
    const ReceiveOptions& options = courier_->handle().end()->options;
    support::Backoff backoff(kFeedPause, std::max(options.retry_delay, kFeedPause));
    Retries retries;
    for (int64_t tries = core().TriesOf(courier_->origin()) + 1; !status.ok(); ++tries) {
      if (!core().repeats() && !MayRepeat(status)) break;
      if (tries >= options.tries_max && !MayPass(status)) break;
      if (tries == kTriesQuiet) WarnOfRepeats(status);
      retries.NoteFailure(*system_);
      const bool ending = !Pause(backoff.Next()) || state_->phase.stopped();
      if (!ending) status = Deliver();
      if (ending || HasStopped(status)) {
        core().NoteTries(courier_->origin(), tries);
        PutBack();
        return std::nullopt;
      }
    }
    return status;
  }

  void WarnOfRepeats(const Status& why) const {
    logger_->Log(LogLevel::kWarn, "a feed repeats a value that keeps failing",
                 {{"channel", state_->channel},
                  {"actor", state_->target},
                  {"why", internal::WithoutReceiverCauses(why)}});
  }

  // Returns true if the target has stopped for good before its handler saw the value.
  bool HasStopped(const Status& delivered) const {
    return absl::IsUnavailable(delivered) &&
           internal::HasCause(delivered, internal::ErrorCause::kStopped, state_->target);
  }

  // Makes the value unread again. Returns false if the delivery has consumed it.
  bool PutBack() {
    if (!is_intact_) return false;
    core().PutBack(courier_->handle(), courier_->value(), courier_->origin());
    return true;
  }

  // The source does not repeat a single value, so the feed does. It pauses outside the gate, so that
  // a stop does not wait for it; the value then counts as unread.
  bool DeliverUntilSettled() {
    const ReceiveHandle& handle = courier_->handle();
    const bool gated = handle.owes_confirmation();
    // A delivery consumes a value that cannot be copied, so the next try decodes it again.
    std::string bytes;
    const bool has_bytes = !courier_->CanRepeat() && courier_->Encode(&bytes);
    Retries retries;
    for (uint64_t tries = 1; !gated || gate_.Enter(); ++tries) {
      const Status status = Watched([this] { return DeliverOnce(); });
      const bool ending = state_->phase.stopped() || (gated && gate_.closed());
      NextTry next;
      if (!status.ok() && !ending) {
        retries.NoteFailure(*system_);
        const bool intact = has_bytes ? courier_->Decode(bytes).ok() : courier_->CanRepeat();
        next = redelivery_(
            {status, courier_->origin().sequence, tries, intact ? courier_.get() : nullptr});
      }
      const bool settled = status.ok() || (!ending && !next.pause.has_value());
      if (gated) {
        gate_.Leave([&] {
          if (settled)
            handle.Confirm(next.parked ? Status() : internal::WithoutReceiverCauses(status));
        });
      }
      if (ending || (gated && gate_.closed())) break;
      if (settled) return true;
      if (!next.pause.has_value() || !Pause(*next.pause)) break;
    }
    handle.Disown();
    return false;
  }

  bool DeliverAndConfirm() {
    const ReceiveHandle& handle = courier_->handle();
    Status status;
    if (gate_.Enter()) {
      status = Deliver();
      const bool unread = HasStopped(status) && PutBack();  // then there is nothing to confirm
      gate_.Leave([&] { handle.Confirm(VerdictOf(status)); });
      if (unread) return false;
    }
    if (!gate_.closed()) return MayGoOn(status);
    handle.Disown();
    return false;
  }

  // A receiver that has not started says nothing against a durable job, whatever the code is.
  Status VerdictOf(const Status& delivered) const {
    const Status verdict = internal::WithoutReceiverCauses(delivered);
    const bool waits = !verdict.ok() && !MayPass(verdict) &&
                       courier_->handle().end()->options.delivery == DeliveryMode::kDurable &&
                       HasNotStarted(delivered, state_->target);
    return waits ? absl::UnavailableError(verdict.ToString()) : verdict;
  }

  // A stop must not take the value out of a local mailbox, nor wait for another node.
  Status DeliverOnce() {
    const ValueType& type = core().identity().type;
    std::string bytes;
    const bool has_bytes =
        NeedsEncodedCopy() && type.encode != nullptr && type.encode(courier_->value(), &bytes);
    Status status =
        courier_->Deliver({.timeout = Duration::max(), .uninterruptible = !target_->is_proxy()});
    is_intact_ = courier_->CanRepeat() ||
                 (has_bytes && !status.ok() && DecodeOver(type, bytes, courier_->value()));
    return status;
  }

  Status Deliver() {
    return Watched([this] {
      Status status = DeliverOnce();
      if (!absl::IsResourceExhausted(status) || !is_intact_) return status;
      const WaitContext context;
      const Time until = context.DeadlineAfter(PatienceWhileFull());
      for (int64_t tries = 1; absl::IsResourceExhausted(status) && context.Now() < until && Pause();
           ++tries) {
        if (tries == kFeedPatienceMin / kFeedPause) WarnOfRepeats(status);
        status = DeliverOnce();
      }
      return status;
    });
  }

  // A durable job must fail before it goes to another worker, or it would hold up one after the other.
  Duration PatienceWhileFull() const {
    const ReceiveOptions& options = courier_->handle().end()->options;
    if (options.delivery != DeliveryMode::kDurable) return Duration::max();
    const bool is_free = options.tries_max == kTriesAutomatic;  // the failure costs no try
    return std::min(options.visibility / 2, is_free ? options.retry_delay : Duration::max());
  }

  // Calls `deliver`, and lets the watch warn if that takes long.
  Status Watched(absl::FunctionRef<Status()> deliver) {
    state_->step.fetch_add(1, std::memory_order_seq_cst);
    if (!state_->timed.exchange(true, std::memory_order_seq_cst)) {
      // A tell would become a dead letter if the feed ended first.
      watch_.Ask(CheckProgress{}, {.uninterruptible = true}).IgnoreError();
    }
    Status status = deliver();
    state_->step.fetch_add(1, std::memory_order_seq_cst);
    return status;
  }

  // If the target has stopped, or has thrown and destroys its Feed, that ends this pause before
  // another value is taken.
  static bool MayGoOn(const Status& delivered) {
    const bool may_have_ended = absl::IsUnavailable(delivered) || absl::IsUnknown(delivered);
    return (!may_have_ended && !absl::IsResourceExhausted(delivered)) || Pause();
  }

  ChannelCore& core() const { return *courier_->handle().end()->core; }

  static bool Pause(Duration pause = kFeedPause) {
    const WaitContext context;
    return Parker(context).Park(context.DeadlineAfter(pause)) != WaitEnd::kCancelled;
  }

  void Complete() {
    if (!state_->WithdrawHandle()) return;
    const ReceiveHandle& handle = courier_->handle();
    const CloseReason reason = handle.close_reason().value_or(CloseReason{CloseCause::kSenders});
    courier_->Announce({std::string(handle.name()), reason.ToString(), !reason.status.ok()});
    state_->completed = true;
  }

  std::unique_ptr<Courier> courier_;
  const Redelivery redelivery_;  // may be null
  const internal::CellPtr<internal::Cell> target_;
  const std::shared_ptr<FeedState> state_;
  FeedGate& gate_;
  bool is_intact_ = false;    // the last delivery has left the value in the courier
  System* system_ = nullptr;  // these five are set by Open()
  Logger* logger_ = nullptr;
  NetworkWake wake_;
  Ref<WatchApi> watch_;
  LossLog losses_;
};

class ChannelFeed : public Actor<FeedApi> {
 public:
  explicit ChannelFeed(std::shared_ptr<FeedLoop> loop) : loop_(std::move(loop)) {}

  void OnStart(Context& context) {
    const auto watch = SpawnFeedWatch(context, loop_->state(), loop_->target(), Self().cell());
    if (!watch.ok() || loop_->state()->ended.load(std::memory_order_acquire)) return context.Stop();
    loop_->Open(context.system(), Self(), *watch);
    Self().Tell(RunFeed{});
  }
  void On(const RunFeed& /*run*/, Context& context) {
    if (loop_->Run()) return;
    loop_->End();
    context.Stop();
  }
  void OnStop() { loop_->End(); }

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
    return internal::StopError("receive into " + target->Path() + ": its system has stopped");
  }
  auto& gate = system->Service<channel::FeedGate>();
  gate.CloseWithTheSystem();
  const channel::ReceiveEnd* const end = courier->handle().end();
  if (redelivery != nullptr ||
      (end != nullptr && end->options.delivery != DeliveryMode::kAtMostOnce)) {
    internal::KeepRunning(*target);
  }
  auto state = std::make_shared<channel::FeedState>();
  state->channel = courier->handle().name();
  state->target = target->Path();
  state->predecessors = channel::PredecessorsAt(end);
  const auto actor = system->SpawnUnnamed<channel::ChannelFeed>(
      quern::internal::CauseReaderOptions(),
      std::make_shared<channel::FeedLoop>(std::move(courier), target, state, gate,
                                          std::move(redelivery)));
  if (!actor.ok()) return actor.status();
  state->actor = actor->cell();
  return Feed(std::move(state));
}

void Feed::Stop() const {
  if (state_ == nullptr) return;
  channel::KeepOverRestart(state_);
  state_->Stop(*state_->actor);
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
    if (end == channel::WaitEnd::kTimedOut) {
      return absl::DeadlineExceededError(
          channel::FeedState::IsDelivery(state_->step.load(std::memory_order_relaxed))
              ? absl::StrCat("the feed still runs: it waits for ", state_->target,
                             " to answer a value")
              : "the feed still runs");
    }
    if (state_->completed) return absl::OkStatus();
  }
  return absl::AbortedError("the feed was stopped before the end of its channel");
}

}  // namespace quern
