#include "outbox/relay.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "delivery/batch_slots.h"
#include "delivery/parked.h"
#include "outbox/waiting_closes.h"
#include "quern/runtime/header_scope.h"
#include "quern/runtime/internal/helper_actor.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/placement.h"
#include "quern/schedule/limits.h"
#include "quern/support/lifetime.h"
#include "schedule/counters.h"

namespace quern::outbox {
namespace {

using delivery::BatchSlots;

// Forked processes, and the systems of a test, draw the same random numbers, so the grain and the time
// take part.
uint64_t NewStream(System& system, const GrainId& grain) {
  const auto now = static_cast<uint64_t>(system.clock().WallNow().time_since_epoch().count());
  return internal::RandomOf(system).Next() ^ StableHash(grain, now);
}

// Other grains lose no save when their home moves, so they keep their streams, and their receivers need
// no further marks.
std::optional<Era> EraOf(const System& system, const GrainId& grain, const Epoch& epoch) {
  const GrainPlacement* const placement = internal::PlacementOf(system, grain.kind);
  const bool mirrored =
      epoch.home_term != 0 && placement != nullptr && placement->home_state == HomeState::kMirrored;
  if (!mirrored) return std::nullopt;
  return Era{.home_term = epoch.home_term, .incarnation = epoch.incarnation};
}

struct Replied {
  Address to;
  uint64_t lane = 0;
  StatusOr<Confirmation> answer;
};
struct LaneParked {
  Address to;
  uint64_t lane = 0;
  Status result;
};
struct SlotTaken {
  uint64_t lane = 0;
  StatusOr<BatchSlots::Slot> slot;
};
struct BatchOverdue {
  uint64_t lane = 0;
};
struct Alarm {};
// A close has waited for a batch in vain, or that batch has not delivered it.
struct CloseAlone {
  uint64_t lane = 0;
  bool was_taken = false;
};

constexpr Duration kCloseWaitsForBatch = std::chrono::milliseconds(50);

// A letter names its receiver, so all outboxes share the route of a type.
std::string OutboxRoute(const std::string& type) { return "outbox\n" + type; }

class RelayActor : public Actor<RelayApi, void(Replied), void(LaneParked), void(SlotTaken),
                                void(BatchOverdue), void(Alarm), void(CloseAlone)> {
 public:
  RelayActor(System* system, GrainId grain, std::vector<MessageType> types,
             std::shared_ptr<SharedLanes> shared)
      : system_(*system),
        grain_(std::move(grain)),
        types_(std::move(types)),
        shared_(std::move(shared)),
        closes_(system->Service<WaitingCloses>()),
        unconfirmed_(system->Service<schedule::Counters>().outbox_unconfirmed),
        stalled_(system->Service<schedule::Counters>().outboxes_stalled) {}

  ~RelayActor() {
    lifetime_.End();
    stalled_.OnEnd(grain_);
    for (const auto& [lane, batch] : batches_) {
      batch.ask.Cancel();
      closes_.Withdraw(batch.send.to, &batch);
      for (const WaitingCloses::Close& close : batch.closes) close.done(false);
    }
  }

  void OnStart(Context& context) { context.PausePassivation(); }

  void On(const Advance&) { SendWhatIsDue(); }

  void On(const Alarm&) {
    alarm_at_ = kNever;
    SendWhatIsDue();
  }

  void On(const AwaitAnswer& await, Deferred<void> reply) {
    waiter_ = std::move(reply);
    absl::ReleasableMutexLock lock(&shared_->mutex);
    if (shared_->answers == await.seen) return;
    lock.Release();
    waiter_.Answer(absl::OkStatus());
  }

  void On(const Replied& replied) {
    const bool has_closed = replied.answer.ok() && replied.answer->has_closed.value_or(false);
    if (const auto batch = batches_.extract(replied.lane)) {
      if (batch.mapped().timer != 0) Cancel(batch.mapped().timer);
      if (const auto found = senders_.find(replied.lane); found != senders_.end()) {
        found->second.turns.End(batch.mapped().messages, replied.answer, system_.clock().Now());
      }
      for (const WaitingCloses::Close& close : batch.mapped().closes) close.done(has_closed);
    }
    absl::ReleasableMutexLock lock(&shared_->mutex);
    const Lanes::Event event =
        shared_->lanes.OnAnswer(replied.to, replied.lane, replied.answer, system_.clock().Now());
    ++shared_->answers;
    lock.Release();
    waiter_.Answer(absl::OkStatus());
    Report(event, replied);
    SendWhatIsDue();
  }

  void On(const LaneParked& parked) {
    absl::ReleasableMutexLock lock(&shared_->mutex);
    shared_->lanes.OnParked(parked.to, parked.lane, parked.result, system_.clock().Now());
    ++shared_->answers;
    lock.Release();
    waiter_.Answer(absl::OkStatus());
    SendWhatIsDue();
  }

  void On(SlotTaken taken) {
    const HeaderScope no_headers{Headers()};
    Shipment& batch = batches_.at(taken.lane);
    if (!taken.slot.ok()) return On(Replied{batch.send.to, taken.lane, taken.slot.status()});
    AskInSlot(batch, *std::move(taken.slot));
  }

  void On(const BatchOverdue& overdue) {
    const auto batch = batches_.find(overdue.lane);
    if (batch == batches_.end()) return;
    senders_.at(overdue.lane).turns.NoteOverdue(batch->second.messages, system_.clock().Now());
  }

  void On(const CloseAlone& alone) {
    const HeaderScope no_headers{Headers()};
    const auto found = batches_.find(alone.lane);
    if (found == batches_.end()) return;
    Shipment& close = found->second;
    if (alone.was_taken || closes_.Withdraw(close.send.to, &close)) Ask(close);
  }

 private:
  // A batch that waits for a slot, or is under way.
  struct Shipment {
    Lanes::Send send;
    size_t messages = 0;
    PendingAsk ask = {};                            // it would delay the leave of the node
    std::vector<WaitingCloses::Close> closes = {};  // of other grains, which it carries
    TimerId timer = 0;                              // until it is overdue, or a close is sent alone
  };
  struct LaneSender {
    Address to;
    BatchSlots::Sender turns;
  };

  void SendWhatIsDue() {
    // A batch belongs to many requests, so it does not carry the headers of one of them.
    const HeaderScope no_headers{Headers()};
    const Time now = system_.clock().Now();
    absl::ReleasableMutexLock lock(&shared_->mutex);
    std::vector<Lanes::Send> sends = shared_->lanes.Next(now, /*messages_max=*/1);
    std::vector<Lanes::Park> parks = shared_->lanes.NextToPark(now);
    const bool trim = shared_->lanes.TakeTrim(now);
    const std::vector<Address> slow = shared_->lanes.TakeSlow(now);
    const Time next = shared_->lanes.NextEvent();
    unconfirmed_.Set(shared_->lanes.stats().unconfirmed);
    stalled_.Set(grain_, shared_->lanes.stalled(now));
    const std::vector<uint64_t> ended = EndedLanes(shared_->lanes);
    lock.Release();
    for (const uint64_t lane : ended) senders_.erase(lane);
    for (Lanes::Send& send : sends) Enqueue(std::move(send));
    for (Lanes::Park& park : parks) Park(std::move(park));
    for (const Address& to : slow) {
      system_.logger().Log(LogLevel::kWarn,
                           "a receiver is slow to confirm; the outbox waits for it",
                           {{"grain", grain_}, {"receiver", to.receiver()}});
    }
    // If this message is lost, the wake-up entry causes the write.
    if (trim && !internal::IsStopping(system_)) {
      system_.Grain<internal::WakeStateApi>(grain_.key, grain_.kind).Tell(internal::WakeState{});
    }
    if (next >= alarm_at_) return;
    Cancel(alarm_);
    alarm_ = After(std::max(next, now) - now, Alarm{});
    alarm_at_ = next;
  }

  std::vector<uint64_t> EndedLanes(const Lanes& lanes) const {
    std::vector<uint64_t> ended;
    for (const auto& [lane, sender] : senders_) {
      if (!batches_.contains(lane) && !lanes.Has(sender.to, lane)) ended.push_back(lane);
    }
    return ended;
  }

  BatchSlots::Sender& SenderOf(const Lanes::Send& send) {
    auto found = senders_.find(send.lane);
    if (found == senders_.end()) {
      BatchSlots::Sender turns = system_.Service<BatchSlots>().Join(
          send.to.receiver().ToString(), kConfirmTimeoutDefault, kOutboxBatchesPerReceiverMax);
      found = senders_.emplace(send.lane, LaneSender{send.to, std::move(turns)}).first;
    }
    return found->second.turns;
  }

  void Enqueue(Lanes::Send send) {
    const uint64_t lane = send.lane;
    Shipment& batch = batches_[lane] = {std::move(send)};
    if (batch.send.parcel.first == 0) {
      if (!WaitForBatch(batch)) Ask(batch);
      return;
    }
    const auto later = lifetime_.Guard([self = Self(), lane](StatusOr<BatchSlots::Slot> slot) {
      self.Tell(SlotTaken{lane, std::move(slot)});
    });
    BatchSlots::Sender& sender = SenderOf(batch.send);
    BatchSlots::Slot slot = batch.send.urgent ? sender.TakeAtOnce() : sender.Take(later);
    if (slot != nullptr) AskInSlot(batch, std::move(slot));
  }

  void AskInSlot(Shipment& batch, BatchSlots::Slot slot) {
    const size_t messages_max = SenderOf(batch.send).Begin(std::move(slot), system_.clock().Now());
    absl::ReleasableMutexLock lock(&shared_->mutex);
    shared_->lanes.Extend(batch.send, messages_max);
    lock.Release();
    batch.messages = batch.send.parcel.messages.size();
    batch.timer = After(kConfirmTimeoutDefault, BatchOverdue{batch.send.lane});
    Ask(batch);
  }

  // Returns false if the close has to be sent now.
  bool WaitForBatch(Shipment& close) {
    const Lanes::Send& send = close.send;
    const auto done =
        lifetime_.Guard([self = Self(), to = send.to, lane = send.lane](bool arrived) {
          if (arrived) {
            self.Tell(Replied{to, lane, Confirmation()});
          } else {
            self.Tell(CloseAlone{lane, /*was_taken=*/true});
          }
        });
    if (!closes_.Add(send.to, {&close, send.parcel.stream, *send.parcel.ticket, done}))
      return false;
    close.timer = After(kCloseWaitsForBatch, CloseAlone{send.lane});
    return true;
  }

  void Ask(Shipment& batch) {
    Lanes::Send& send = batch.send;
    const bool is_probe = send.parcel.first != 0 && send.parcel.messages.empty();
    if (!is_probe) batch.closes = closes_.Take(send.to);
    for (const WaitingCloses::Close& close : batch.closes) {
      send.parcel.closes.insert(send.parcel.closes.end(), {close.stream, close.ticket});
    }
    // It may run on any thread, since it uses no member. The guard only avoids dead letters.
    const auto done = lifetime_.Guard(
        [self = Self(), to = send.to, lane = send.lane](StatusOr<Confirmation> answer) {
          self.Tell(Replied{to, lane, std::move(answer)});
        });
    batch.ask = std::ranges::find(types_, send.to.type, &MessageType::name)
                    ->ask(system_, send.to.receiver(), std::move(send.parcel), done);
  }

  void Park(Lanes::Park park) {
    const std::string receiver = park.to.kind + "/" + park.to.key;
    const auto done =
        lifetime_.Guard([self = Self(), to = park.to, lane = park.lane](Status result) {
          self.Tell(LaneParked{to, lane, std::move(result)});
        });
    delivery::ParkMessage(
        system_,
        {.route = OutboxRoute(park.to.type),
         .source = std::string(durable::kOutboxSource) + grain_.ToString() + " to " + receiver,
         .receiver = receiver,
         .type = park.to.type},
        std::move(park.message), done);
  }

  void Report(Lanes::Event event, const Replied& replied) const {
    if (event == Lanes::Event::kNone) return;
    const bool stalled = event == Lanes::Event::kStalled;
    const std::string why = !stalled              ? "it has later messages of this grain"
                            : replied.answer.ok() ? replied.answer->refusal
                                                  : replied.answer.status().ToString();
    system_.logger().Log(LogLevel::kWarn,
                         stalled ? "a receiver does not confirm; the outbox keeps trying"
                                 : "an outbox is stale, or its store has lost writes",
                         {{"grain", grain_}, {"receiver", replied.to.receiver()}, {"why", why}});
  }

  System& system_;
  const GrainId grain_;
  const std::vector<MessageType> types_;
  const std::shared_ptr<SharedLanes> shared_;
  WaitingCloses& closes_;
  schedule::GaugeShare unconfirmed_;
  schedule::StalledGrains& stalled_;
  Deferred<void> waiter_;                   // the grain has one write at a time
  std::map<uint64_t, Shipment> batches_;    // by lane
  std::map<uint64_t, LaneSender> senders_;  // likewise
  support::Lifetime lifetime_;
  TimerId alarm_ = 0;
  Time alarm_at_ = kNever;
};

}  // namespace

Relay::Relay(System& system, GrainId grain, const Epoch& epoch, std::vector<MessageType> types)
    : system_(system),
      grain_(std::move(grain)),
      types_(std::move(types)),
      shared_(std::make_shared<SharedLanes>(NewStream(system, grain_), EraOf(system, grain_, epoch),
                                            system.clock())) {}

bool Relay::Start() {
  if (!actor_) {
    const auto spawned = system_.SpawnUnnamed<RelayActor>(quern::internal::HelperOptions(),
                                                          &system_, grain_, types_, shared_);
    if (!spawned.ok()) return false;
    actor_ = *spawned;
  }
  return true;
}

bool Relay::Notify() { return Start() && actor_.Tell(Advance{}) == TellResult::kAccepted; }

std::function<void()> Relay::ReleaseOf(uint64_t write) {
  Start();
  return [shared = shared_, actor = actor_, write] {
    absl::ReleasableMutexLock lock(&shared->mutex);
    shared->lanes.OnWritten(write);
    lock.Release();
    if (actor) actor.Tell(Advance{});
  };
}

Status Relay::AwaitRoom(const std::vector<Outgoing>& messages,
                        const std::function<Status()>& write) {
  const Time deadline = TimeAfter(system_.clock().Now(), kOutboxRoomTimeout);
  for (bool may_wait = true;;) {
    absl::ReleasableMutexLock lock(&shared_->mutex);
    Status fits = shared_->lanes.Fits(messages);
    shared_->lanes.SetSaveWaits(absl::IsResourceExhausted(fits));
    const AwaitAnswer await{shared_->answers};
    const bool awaits_write = shared_->lanes.awaits_write();
    lock.Release();
    const Duration left = deadline - system_.clock().Now();
    if (!absl::IsResourceExhausted(fits)) return fits;
    if (!may_wait || left <= Duration::zero()) {
      const Time now = system_.clock().Now();
      if (WithLanes([now](Lanes& lanes) { return lanes.NoteFull(now); })) write().IgnoreError();
      return fits;
    }
    if (awaits_write) {
      if (Status written = write(); !written.ok()) return written;
    }
    may_wait = actor_.Ask(await, {.timeout = left, .reentrancy = Reentrancy::kStash}).ok();
  }
}

void Relay::ParkAfter(Duration time) {
  WithLanes([time](Lanes& lanes) { lanes.SetParkAfter(time); });
  for (const MessageType& type : types_) {
    const auto ask = [&system = system_, send = type.ask](const durable::ParkedLetter& letter,
                                                          delivery::Parcel parcel, Duration,
                                                          MessageType::Done done) {
      const size_t slash = letter.receiver.find('/');
      const GrainId receiver(letter.receiver.substr(0, slash), letter.receiver.substr(slash + 1));
      send(system, receiver, std::move(parcel), std::move(done));
    };
    system_.Service<durable::Parking>().Keep(delivery::BatchRoute(OutboxRoute(type.name), ask));
  }
}

bool Relay::Sends(const std::string& type) const {
  return std::ranges::find(types_, type, &MessageType::name) != types_.end();
}

}  // namespace quern::outbox
