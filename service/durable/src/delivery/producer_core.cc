#include "quern/delivery/internal/producer_core.h"

#include <algorithm>
#include <utility>

#include <absl/strings/str_cat.h>

#include "delivery/consumer_check.h"
#include "delivery/producer_actor.h"
#include "delivery/producer_queue.h"
#include "delivery/retry.h"
#include "quern/runtime/internal/grain_access.h"
#include "quern/runtime/internal/router_access.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/system.h"
#include "wait/parker.h"

namespace quern::delivery {
namespace {

Status Validate(const ProducerOptions& options, const ConsumerLink& consumer) {
  const auto wrong = [](const std::string& what) {
    return absl::InvalidArgumentError("open producer: " + what);
  };
  if (consumer.path.empty()) return wrong("the Ref of the consumer is empty");
  if (options.name.empty() && options.durable) return wrong("a durable producer needs a name");
  if (!options.name.empty() && !GrainId(kQueueKind, options.name).Validate().ok()) {
    return wrong("the name must be at most 255 bytes of UTF-8 without control characters");
  }
  if (!options.durable && (options.store != nullptr || !options.epoch.IsZero())) {
    return wrong("a store or an epoch has no effect unless durable is true");
  }
  if (options.window == 0 || options.window > kWindowMax) {
    return wrong(absl::StrCat("window must be 1 to ", kWindowMax));
  }
  if (options.window_bytes == 0) return wrong("window_bytes must be above zero");
  if (options.confirm_timeout <= Duration::zero())
    return wrong("confirm_timeout must be above zero");
  if (options.tries < 0) return wrong("tries must not be negative; 0 means no limit");
  if (std::min({options.give_up_after, options.linger, options.park_after}) < Duration::zero()) {
    return wrong("give_up_after, linger and park_after must not be negative");
  }
  if (options.park_after == Duration::max()) return absl::OkStatus();
  if (options.tries != 0 && options.tries != kTriesAutomatic) {
    return wrong("tries discards a message, and park_after keeps it; set only one of them");
  }
  if (consumer.type.empty()) return wrong("park_after needs messages with a name (kQuernName)");
  return absl::OkStatus();
}

// A consumer that only another process knows refuses the batches instead.
Status CheckConsumer(const ConsumerLink& consumer) {
  const internal::Cell& cell = *consumer.ref.cell();
  const std::optional<GrainId> grain = internal::GrainIdOf(cell);
  System* const system = grain.has_value() ? internal::SystemOf(cell) : nullptr;
  return system != nullptr ? CheckIsNotStateless(*system, *grain)
                           : internal::CheckTakesBatches(cell);
}

// The handle of a producer: it appends to the queue, and waits by asking the actor.
class ProducerHandle final : public ProducerCore {
 public:
  ProducerHandle(const Clock& clock, std::shared_ptr<ProducerQueue> queue, Ref<ProducerApi> actor)
      : clock_(clock), queue_(std::move(queue)), actor_(std::move(actor)) {}

  ~ProducerHandle() override {
    queue_->gate().Close();
    if (queue_->Close()) actor_.Tell(Linger{});
  }

  StatusOr<uint64_t> Send(std::string bytes, Duration timeout) override {
    StatusOr<uint64_t> sequence = Push(std::move(bytes), &timeout);
    if (!sequence.ok() || !queue_->options().durable) return sequence;
    const Status stored = Wait({Await::Event::kStored, *sequence}, timeout);
    if (stored.ok()) return sequence;
    return absl::DeadlineExceededError(absl::StrCat("it is unknown whether message ", *sequence,
                                                    " is stored: ", stored.message()));
  }

  StatusOr<uint64_t> TrySend(std::string bytes) override {
    Duration timeout{};
    return Push(std::move(bytes), &timeout);
  }

  Status Flush(Duration timeout) override {
    return Wait({Await::Event::kSettled, queue_->last()}, timeout);
  }

  Status Close(Duration timeout) override {
    if (queue_->Close()) actor_.Tell(Wake{});
    return Wait({Await::Event::kEnded, queue_->last()}, timeout);
  }

  Status Redirect(ConsumerLink consumer) override {
    if (consumer.path.empty()) {
      return absl::InvalidArgumentError("redirect " + queue_->label() + ": the Ref is empty");
    }
    if (Status ended = queue_->ended(); !ended.ok()) return ended;
    if (Status fit = CheckConsumer(consumer); !fit.ok()) return fit;
    actor_.Tell(std::move(consumer));
    return absl::OkStatus();
  }

  ProducerStats stats() const override { return queue_->stats(); }

 private:
  // Takes the time that it has waited for room off `*timeout`.
  StatusOr<uint64_t> Push(std::string bytes, Duration* timeout) {
    const size_t limit =
        queue_->options().durable ? kDurableMessageBytesMax : kReliableMessageBytesMax;
    if (bytes.size() > limit) {
      const std::string text = absl::StrCat(queue_->label(), ": the message has ", bytes.size(),
                                            " bytes, and at most ", limit, " are allowed");
      return WithReason(absl::InvalidArgumentError(text), Reason::kMessageTooLarge);
    }
    if (Status saved = channel::BeginSend(); !saved.ok()) return saved;
    const StatusOr<ProducerQueue::Pushed> pushed =
        queue_->Push(std::move(bytes), *timeout > Duration::zero());
    if (!pushed.ok()) return pushed.status();
    if (pushed->wake) actor_.Tell(Wake{});
    if (pushed->sequence != 0) return pushed->sequence;
    if (pushed->place == 0) return Full();
    return AwaitRoom(pushed->place, timeout);
  }

  StatusOr<uint64_t> AwaitRoom(uint64_t place, Duration* timeout) {
    const Time deadline = TimeAfter(clock_.Now(), *timeout);
    const Status waited = Wait({Await::Event::kRoom, place}, *timeout);
    if (const uint64_t sequence = queue_->Leave(place); sequence != 0) {
      if (deadline != kNever && queue_->ended().ok()) *timeout = deadline - clock_.Now();
      return sequence;
    }
    if (absl::IsDeadlineExceeded(waited)) return Full();
    if (!waited.ok()) return waited;
    return queue_->Push({}, /*may_wait=*/false).status();  // the producer is closed
  }

  Status Full() const {
    return absl::ResourceExhaustedError(queue_->label() + ": the window is full with " +
                                        queue_->Backlog());
  }

  // The queue has the answer, too, if the ask fails because the actor has stopped.
  Status Wait(const Await& await, Duration timeout) {
    Status waited = absl::DeadlineExceededError("");
    if (timeout > Duration::zero() && queue_->ended().ok()) waited = actor_.Ask(await, timeout);
    const bool late = absl::IsDeadlineExceeded(waited);
    if (!late && !absl::IsUnavailable(waited)) return waited;
    if (std::optional<Status> result = queue_->Result(await)) return *std::move(result);
    if (!late) return absl::FailedPreconditionError(queue_->label() + " has been stopped");
    return absl::DeadlineExceededError(queue_->label() + ": the time is over with " +
                                       queue_->Backlog());
  }

  const Clock& clock_;  // read only while the producer has not ended
  const std::shared_ptr<ProducerQueue> queue_;
  const Ref<ProducerApi> actor_;
};

}  // namespace

StatusOr<std::unique_ptr<ProducerCore>> ProducerCore::Open(System& system, ConsumerLink consumer,
                                                           ProducerOptions options,
                                                           EncodedCallbacks callbacks) {
  if (Status valid = Validate(options, consumer); !valid.ok()) return valid;
  if (Status fit = CheckConsumer(consumer); !fit.ok()) return Prefixed("open producer", fit);
  auto queue = std::make_shared<ProducerQueue>(std::move(options), consumer.path, consumer.sign);
  auto actor = SpawnProducer(system, queue, std::move(consumer), std::move(callbacks));
  if (!actor.ok()) return Prefixed("open " + queue->label(), actor.status());
  if (queue->options().durable) {
    const Await opened{Await::Event::kOpened};
    const Status status = actor->Ask(opened, 2 * kStateTimeoutDefault);
    if (!status.ok()) {
      queue->gate().Close();
      // The actor may have stopped before the ask arrived. Then the queue has the reason.
      const Status why = queue->Result(opened).value_or(status);
      actor->Stop();
      return why.ok() ? status : why;
    }
  }
  return std::make_unique<ProducerHandle>(system.clock(), std::move(queue), *std::move(actor));
}

}  // namespace quern::delivery
