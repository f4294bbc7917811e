#include "delivery/producer_actor.h"

#include <chrono>
#include <utility>

#include "delivery/batch_slots.h"
#include "delivery/census.h"
#include "delivery/owner_wake_up.h"
#include "delivery/parked.h"
#include "delivery/retry.h"
#include "quern/runtime/header_scope.h"
#include "quern/runtime/internal/grain_access.h"
#include "quern/runtime/internal/helper_actor.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/random.h"
#include "quern/runtime/state_catalog.h"
#include "quern/runtime/state_store.h"
#include "quern/runtime/system.h"
#include "quern/schedule/internal/wake_ups.h"
#include "quern/support/lifetime.h"

namespace quern::delivery {
namespace {

constexpr int kTimeoutDoublingsMax = 3;

// A consumer drops the messages of a producer that has the number of another. Forked processes, and
// the systems of a test, draw the same random numbers, so the name and the time take part.
Parcel NewStream(const System& system) {
  Random& random = internal::RandomOf(system);
  const std::string now = std::to_string(system.clock().Now().time_since_epoch().count());
  return {.stream = random.Next() ^ random.Fork(system.name() + "@" + now)->Next(), .first = 1};
}

// Returns "" for an actor, whose successor has another address anyway.
std::string GrainOf(const ConsumerLink& consumer) {
  const std::optional<GrainId> grain = internal::GrainIdOf(*consumer.ref.cell());
  return grain.has_value() ? grain->kind + "/" + grain->key : "";
}

struct QueueFound {
  StatusOr<StoredState> state;
};
struct Claimed {
  StatusOr<ClaimedState> state;
};
struct Saved {
  StatusOr<StateClaim> claim;
};
struct Replied {
  StatusOr<Confirmation> answer;
};
struct TurnCame {
  uint64_t redirects = 0;  // before the wait
  StatusOr<BatchSlots::Slot> slot;
};
struct MessageParked {
  Status result;
};
struct Tick {};
struct LingerOver {};
struct WakeUpSet {
  Status result;
};
struct RetryWakeUp {};

class ProducerActor : public Actor<ProducerApi, void(QueueFound), void(Claimed), void(Saved),
                                   void(TurnCame), void(Replied), void(MessageParked), void(Tick),
                                   void(LingerOver), void(WakeUpSet), void(RetryWakeUp)> {
 public:
  ProducerActor(std::shared_ptr<ProducerQueue> queue, ConsumerLink consumer,
                EncodedCallbacks callbacks, std::optional<GrainId> owner)
      : queue_(std::move(queue)),
        consumer_(std::move(consumer)),
        callbacks_(std::move(callbacks)),
        owner_(std::move(owner)) {}

  void OnStart(Context& context) {
    context.PausePassivation();
    if (!queue_->ended().ok()) return context.Stop();  // it was restarted
    JoinLine(context);
    OfferRoute(context);
    if (!options().durable) return;
    if (owner_.has_value()) {
      wake_up_.emplace(context.system().Service<internal::WakeUpUsers>(), Owner(context).path());
    }
    Inspect(context);
  }

  void OnStop(Context& context) {
    End(absl::CancelledError("it was stopped, alone or with its system"), context);
  }

  void On(const Wake&, Context& context) { Advance(context); }

  void On(const Tick&, Context& context) {
    tick_at_ = kNever;
    Advance(context);
  }

  void On(const Await& await, Deferred<void> reply) {
    waiters_.Add(await, std::move(reply));
    AnswerWaiters();
  }

  void On(ConsumerLink consumer, Context& context) {
    consumer_ = std::move(consumer);
    queue_->Redirect(consumer_.path);
    OfferRoute(context);
    ask_.Cancel();
    JoinLine(context);
    ++redirects_;
    if (awaits_slot_) TakeSlot(context);
    Advance(context);
  }

  void On(const Linger&, Context& context) {
    After(has_own_linger() ? options().linger : kProducerLingerDefault, LingerOver{});
    Advance(context);
  }

  // A grain cannot be watched, and never ends for good.
  void On(const LingerOver&, Context& context) {
    if (has_own_linger() || options().durable) return GiveUpLingering(context);
    if (!context.Watch(*this, consumer_.ref).ok()) After(kProducerLingerDefault, LingerOver{});
  }

  void On(const Terminated&, Context& context) { GiveUpLingering(context); }

  // If the read has failed, the claim decides.
  void On(const QueueFound& found, Context& context) {
    if (found.state.ok() && found.state->exists) {
      const Status read = DecodeQueue(found.state->snapshot, consumer_.type, opened_for_).status();
      if (absl::IsFailedPrecondition(read)) return End(read, context);
    }
    Claim(context);
  }

  void On(Claimed claimed, Context& context) {
    if (!claimed.state.ok()) return End(claimed.state.status(), context);
    StatusOr<Parcel> record =
        claimed.state->exists ? DecodeQueue(claimed.state->snapshot, consumer_.type, opened_for_)
                              : NewStream(context.system());
    if (!record.ok()) return End(record.status(), context);
    NoteRecord(*record, context);
    queue_->Begin(*std::move(record), std::move(claimed.state->claim), WallOffset(context.clock()));
    Advance(context);
  }

  void On(Saved saved, Context& context) {
    const Status lost = queue_->OnSaved(std::move(saved.claim), context.clock().Now());
    if (absl::IsAborted(lost)) {  // the text of the store is about grains
      // The queue may still have messages, which only the next activation's producer can send.
      if (owner_.has_value() && queue_->gate().Enter().ok()) {
        context.system().Deactivate(Owner(context)).IgnoreError();
      }
      return End(absl::AbortedError("it has lost its queue to another producer with its name, or "
                                    "after a write with an unknown outcome"),
                 context);
    }
    if (!lost.ok()) return End(Prefixed("its store refuses the queue", lost), context);
    Advance(context);
  }

  void On(TurnCame turn, Context& context) {
    if (turn.redirects != redirects_) return;
    awaits_slot_ = false;
    if (!turn.slot.ok()) return On(Replied{turn.slot.status()}, context);
    SendBatch(*std::move(turn.slot), context);
  }

  void On(const Replied& replied, Context& context) {
    ask_ = {};
    timeouts_in_a_row_ =
        absl::IsDeadlineExceeded(replied.answer.status()) ? timeouts_in_a_row_ + 1 : 0;
    sender_->End(asked_messages_, replied.answer, context.clock().Now());
    const ProducerQueue::Answered answered =
        queue_->OnAnswer(replied.answer, context.clock().Now());
    const SendWindow::Outcome& outcome = answered.outcome;
    if (outcome.superseded) {
      return End(absl::AbortedError("its consumer has later messages than it has sent: another "
                                    "producer has its queue, or the store has lost writes"),
                 context);
    }
    if (outcome.confirmed != 0 && callbacks_.on_confirmed != nullptr) {
      Call(context, [&] { callbacks_.on_confirmed(outcome.confirmed); });
    }
    if (outcome.given_up.has_value()) {
      context.logger().Log(LogLevel::kError, "a reliable message is lost",
                           {{"of", queue_->label()},
                            {"sequence", outcome.given_up->sequence},
                            {"why", outcome.given_up->why.ToString()}});
      Report(*outcome.given_up, context);
    }
    Continue(answered, context);
  }

  void On(const MessageParked& parked, Context& context) {
    Continue(queue_->OnParked(parked.result, context.clock().Now()), context);
  }

  void On(const WakeUpSet& set, Context& context) {
    wake_up_->OnSet(set.result.ok());
    wake_up_failures_ = set.result.ok() ? 0 : wake_up_failures_ + 1;
    awaits_retry_ = !set.result.ok() && After(kResendPauseMax, RetryWakeUp{}) != 0;
    if (wake_up_failures_ == kStalledWarningAfter / kResendPauseMax) {
      context.logger().Log(
          LogLevel::kWarn,
          "after a crash, the messages of a producer would wait for a call of its grain",
          {{"of", queue_->label()}, {"why", set.result.ToString()}});
    }
    const bool is_awaited =
        awaits_retry_ && MayPass(set.result) && !internal::IsStopping(context.system());
    queue_->SetWakeUpError(is_awaited ? set.result : absl::OkStatus());
    WriteIfReady(context);
    AnswerWaiters();
  }

  void On(const RetryWakeUp&, Context& context) {
    awaits_retry_ = false;
    if (SetWakeUp(context)) return;
    wake_up_failures_ = 0;
    queue_->SetWakeUpError(absl::OkStatus());
  }

 private:
  const ProducerOptions& options() const { return queue_->options(); }

  bool has_own_linger() const { return options().linger != Duration::max(); }

  void GiveUpLingering(Context& context) {
    End(absl::DeadlineExceededError("its handle was destroyed with " + queue_->Backlog()), context);
  }

  static BusyQueues& BusyQueuesOf(Context& context) {
    return context.system().Service<Census>().busy_queues();
  }

  BusyQueues::Key KeyOfQueue(Context& context) const { return {&store(context), options().name}; }

  // Looks for a reason to refuse this producer before its claim fences the former one.
  void Inspect(Context& context) {
    const Status admitted =
        BusyQueuesOf(context).Admit(KeyOfQueue(context), consumer_.type, opened_for_);
    if (!admitted.ok()) return End(admitted, context);
    auto* const catalog = dynamic_cast<StateCatalog*>(&store(context));
    if (catalog == nullptr) return Claim(context);
    catalog->Find(GrainId(kQueueKind, options().name), Duration(kStateTimeoutDefault) / 2,
                  [self = Self()](auto state) { self.Tell(QueueFound{std::move(state)}); });
  }

  void Claim(Context& context) {
    store(context).Claim(GrainId(kQueueKind, options().name), options().epoch, kStateTimeoutDefault,
                         [self = Self()](auto state) { self.Tell(Claimed{std::move(state)}); });
  }

  // A producer without a name is known by its consumer. One without `park_after` parks a message only
  // if its predecessor had begun to.
  void OfferRoute(Context& context, bool parks_now = false) {
    if (options().park_after == Duration::max() && !parks_now) return;
    const std::string name = options().name.empty()
                                 ? "consumer\n" + consumer_.type + "\n" + consumer_.path
                                 : "producer\n" + consumer_.type + "\n" + options().name;
    route_ = context.system().Service<durable::Parking>().Offer(
        BatchRoute(name, [ask = consumer_.ask](const durable::ParkedLetter&, Parcel parcel,
                                               Duration timeout, ConsumerLink::Done done) {
          ask(std::move(parcel), timeout, std::move(done));
        }));
  }

  void Park(Overdue message, Context& context) {
    if (route_ == nullptr) OfferRoute(context, /*parks_now=*/true);
    context.system().Service<durable::Parking>().Keep(*route_);
    ParkMessage(context.system(),
                {.route = route_->name,
                 .source = queue_->label(),
                 .receiver = consumer_.path,
                 .type = consumer_.type},
                std::move(message),
                [self = Self()](Status result) { self.Tell(MessageParked{std::move(result)}); });
  }

  Ref<internal::WakeStateApi> Owner(Context& context) const {
    return context.system().Grain<internal::WakeStateApi>(owner_->key, owner_->kind);
  }

  void NoteRecord(const Parcel& record, Context& context) {
    if (record.messages.empty()) {
      BusyQueuesOf(context).Remove(KeyOfQueue(context), queue_.get());
    } else {
      BusyQueuesOf(context).Add(KeyOfQueue(context), queue_.get(), {consumer_.type, Consumers()});
    }
    if (!wake_up_.has_value()) return;
    wake_up_->NoteRecord(!record.messages.empty());
    if (!awaits_retry_) SetWakeUp(context);
  }

  // Returns false if there is no need.
  bool SetWakeUp(Context& context) {
    if (!wake_up_->BeginSet()) return false;
    const HeaderScope no_headers{Headers()};
    const Duration timeout = wake_up_failures_ == 0 ? kProducerWakeUpTimeout : kAskTimeoutDefault;
    schedule::SetWakeUpThen(context.system(), *owner_, timeout,
                            [self = Self()](Status set) { self.Tell(WakeUpSet{std::move(set)}); });
    return true;
  }

  // A write waits only for the first try to store the entry, because producers also work without schedules.
  void WriteIfReady(Context& context) {
    if (!write_.has_value()) return;
    if (wake_up_.has_value() && wake_up_->is_being_set() && wake_up_failures_ == 0) return;
    store(context).Save(write_->first, std::move(write_->second), kStateTimeoutDefault,
                        [self = Self()](auto claim) { self.Tell(Saved{std::move(claim)}); });
    write_.reset();
  }

  // A program that has called Redirect() may begin with either consumer after a crash.
  std::vector<std::string> Consumers() const {
    const std::string present = GrainOf(consumer_);
    if (present.empty()) return {};
    if (present == opened_for_) return {present};
    return {opened_for_, present};
  }

  StateStore& store(Context& context) const {
    if (options().store != nullptr) return *options().store;
    return internal::StateStoreOf(context.system());
  }

  void Continue(const ProducerQueue::Answered& answered, Context& context) {
    if (!answered.last_error.ok() && answered.stalled_for >= options().give_up_after) {
      return End(absl::DeadlineExceededError("no progress within give_up_after: " +
                                             answered.last_error.ToString()),
                 context);
    }
    WarnIfStalled(answered, context);
    Advance(context);
  }

  void JoinLine(Context& context) {
    sender_ = context.system().Service<BatchSlots>().Join(
        consumer_.type + "\n" + consumer_.path, options().confirm_timeout, kBatchSlotsMax);
  }

  void TakeSlot(Context& context) {
    BatchSlots::Slot slot = sender_->Take(
        lifetime_.Guard([self = Self(), redirects = redirects_](StatusOr<BatchSlots::Slot> given) {
          self.Tell(TurnCame{redirects, std::move(given)});
        }));
    awaits_slot_ = slot == nullptr;
    if (!awaits_slot_) SendBatch(std::move(slot), context);
  }

  void SendBatch(BatchSlots::Slot slot, Context& context) {
    // A batch belongs to many senders, so it does not carry the headers of the one that woke it.
    const HeaderScope no_headers{Headers()};
    std::optional<Parcel> batch =
        queue_->TakeBatch(sender_->Begin(std::move(slot), context.clock().Now()));
    if (!batch.has_value()) return;
    asked_messages_ = batch->messages.size();
    // A consumer that other nodes keep busy would otherwise begin each batch too late to finish it.
    const int factor = 1 << std::min(timeouts_in_a_row_, kTimeoutDoublingsMax);
    const Duration longest = std::max(options().confirm_timeout, options().give_up_after / 4);
    ask_ = consumer_.ask(*std::move(batch),
                         std::min(SaturatingMultiply(options().confirm_timeout, factor), longest),
                         [self = Self()](auto answer) { self.Tell(Replied{std::move(answer)}); });
  }

  void Advance(Context& context) {
    const HeaderScope no_headers{Headers()};
    const Time now = context.clock().Now();
    ProducerQueue::Step step = queue_->Next(now, context.clock().WallNow());
    if (step.finished) return End(absl::OkStatus(), context);
    if (step.send) TakeSlot(context);
    if (step.park.has_value()) Park(*std::move(step.park), context);
    if (step.save.has_value()) {
      NoteRecord(*step.save, context);
      write_.emplace(step.claim, EncodeQueue(*std::move(step.save), consumer_.type, Consumers()));
      WriteIfReady(context);
    }
    if (step.due < tick_at_) {
      Cancel(tick_);
      tick_ = After(step.due - now, Tick{});
      tick_at_ = step.due;
    }
    AnswerWaiters();
  }

  void End(const Status& why, Context& context) {
    const size_t unconfirmed = queue_->stats().unconfirmed;
    if (const std::optional<std::vector<GivenUp>> lost = queue_->End(why)) {
      if (unconfirmed != 0) {
        context.logger().Log(lost->empty() ? LogLevel::kInfo : LogLevel::kError,
                             "a producer has ended with unconfirmed messages",
                             {{"of", queue_->label()},
                              {"lost", lost->size()},
                              {"stored", unconfirmed - std::min(unconfirmed, lost->size())},
                              {"why", why.ToString()},
                              {"advice", "Call Flush() before a stop."}});
      }
      for (const GivenUp& message : *lost) Report(message, context);
      if (std::optional<Parcel> close = queue_->Farewell()) {
        const HeaderScope no_headers{Headers()};
        consumer_.ask(*std::move(close), options().confirm_timeout, [](const auto&) {});
      }
    }
    ask_.Cancel();
    if (options().durable) BusyQueuesOf(context).Remove(KeyOfQueue(context), queue_.get());
    context.system().Service<Census>().Remove(queue_);
    AnswerWaiters();
    context.Stop();
  }

  void WarnIfStalled(const ProducerQueue::Answered& answered, Context& context) {
    if (blockage_.Set(context.system(), answered.stalled_for >= kStalledWarningAfter)) {
      context.logger().Log(LogLevel::kWarn,
                           "a consumer does not confirm; its producer keeps trying",
                           {{"of", queue_->label()}, {"why", answered.last_error.ToString()}});
    }
  }

  void Report(const GivenUp& message, Context& context) {
    if (callbacks_.on_given_up == nullptr) return;
    // The callback gets a default value for a message that this program cannot read.
    const Status fits = internal::CheckSign(message.sign, consumer_.sign, message.bytes);
    const std::string_view bytes = fits.ok() ? std::string_view(message.bytes) : "";
    Call(context,
         [&] { callbacks_.on_given_up(message.sequence, bytes, fits.ok() ? message.why : fits); });
  }

  void Call(Context& context, absl::FunctionRef<void()> callback) {
    RunCallback(queue_->gate(), context.logger(), consumer_.path, callback);
  }

  void AnswerWaiters() {
    waiters_.Answer([&](const Await& await) { return queue_->Result(await); });
  }

  const std::shared_ptr<ProducerQueue> queue_;
  ConsumerLink consumer_;
  const std::string opened_for_ = GrainOf(consumer_);
  const EncodedCallbacks callbacks_;
  const std::optional<GrainId> owner_;  // the grain that has opened a durable producer
  std::optional<OwnerWakeUp> wake_up_;
  int64_t wake_up_failures_ = 0;  // in a row
  bool awaits_retry_ = false;
  std::optional<std::pair<StateClaim, StateSnapshot>> write_;  // waits for the wake-up entry
  Waiters waiters_;
  std::optional<BatchSlots::Sender> sender_;
  bool awaits_slot_ = false;
  uint64_t redirects_ = 0;
  PendingAsk ask_;
  size_t asked_messages_ = 0;
  int timeouts_in_a_row_ = 0;
  TimerId tick_ = 0;
  Time tick_at_ = kNever;
  durable::RoutePtr route_;  // null unless the producer parks
  durable::Blockage blockage_;
  support::Lifetime lifetime_;  // it only avoids dead letters
};

}  // namespace

StatusOr<Ref<ProducerApi>> SpawnProducer(System& system, std::shared_ptr<ProducerQueue> queue,
                                         ConsumerLink consumer, EncodedCallbacks callbacks) {
  if (!queue->options().durable) queue->Begin(NewStream(system), std::nullopt);
  std::optional<GrainId> owner;
  if (const auto grain = internal::OwnActivation::Get();
      grain.has_value() && &grain->system() == &system && queue->options().durable) {
    owner = grain->id();
  }
  auto& census = system.Service<Census>();
  census.Add(queue);
  auto actor = system.SpawnUnnamed<ProducerActor>(quern::internal::HelperOptions(), queue,
                                                  std::move(consumer), std::move(callbacks),
                                                  std::move(owner));
  if (!actor.ok()) census.Remove(queue);
  return actor;
}

}  // namespace quern::delivery
