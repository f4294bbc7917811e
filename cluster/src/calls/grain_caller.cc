#include "quern/cluster/grain_caller.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "calls/ask_groups.h"
#include "calls/call_sender.h"
#include "calls/caller_shards.h"
#include "calls/grain_call.h"
#include "calls/line_driver.h"
#include "calls/process_marks.h"
#include "calls/search_gate.h"
#include "calls/waiting_budget.h"
#include "calls/waiting_line.h"
#include "quern/runtime/dead_letter_hold.h"
#include "quern/runtime/internal/grain_key.h"
#include "quern/runtime/internal/returned_messages.h"
#include "quern/runtime/internal/starvation.h"
#include "quern/runtime/internal/unfinished_work.h"

namespace quern::cluster {

using quern::internal::GrainKey;
using quern::internal::KnownGrain;

// Sends each new message at once, or puts it into the line of its grain.
class GrainCaller::Impl {
 public:
  Impl(Options options, Locator& locator, remoting::Network& network, NetworkPort* local,
       Executor& executor, Clock& clock)
      : options_(options),
        network_(network),
        local_(local),
        clock_(clock),
        searches_(std::make_shared<SearchGate>(executor, clock)),
        lines_(std::make_shared<LineDriver>(options, locator, network, local, executor, clock)) {}

  TellResult Route(const GrainId& id, RemoteMessage message) {
    KnownGrain* const known = quern::internal::KnownGrainOf(message, id);
    const Target target{known != nullptr ? known->key() : GrainKey(id), known};
    locations_.Prefetch(target.key);
    Rest rest;
    std::optional<TellResult> told = Offer(target, message, rest);
    if (rest.first_ask == FirstAsk::kPossible) [[unlikely]] {
      if (TryAsFirstAsk(target, message)) return TellResult::kAccepted;
      rest.first_ask = FirstAsk::kImpossible;
      told = Offer(target, message, rest);
    }
    if (rest.first != nullptr) lines_->ActivateOrLocate(rest.first->id, rest.first->given_up);
    return told.value_or(TellResult::kUnreachable);
  }

  TellResult RouteIfActive(const GrainId& id, RemoteMessage message, const Inspect* inspect) {
    EncodeInAdvance(message);
    Shard& shard = shards_.Of(id);
    DeadLetterHold hold;
    const ShortLock::Holder lock(shard.mutex);
    if (shard.stopped) return FailStopped(id, std::move(message));
    const GrainCallPtr call = NewCall(shard, id, std::move(message));
    call->if_active = inspect;
    call->encoded = true;
    if (const auto line = shard.waiting.find(id); line == shard.waiting.end()) {
      if (const std::optional<TellResult> told = sender_->TryIfActive(call)) return *told;
    } else if (auto room = line->second.CheckRoom(id, options_.waiting_per_grain_max); !room.ok()) {
      std::move(call->message).Fail(std::move(room));
      return TellResult::kFull;
    }
    if (CanBeOvertaken(call->message)) shards_.NoteTell(shard, call->message.sender().grain, id);
    lines_->Wait(shard, call);
    return TellResult::kAccepted;
  }

  void Forward(const GrainId& id, const Epoch& addressed, RemoteMessage message,
               const remoting::ProcessId& from) {
    Shard& shard = shards_.Of(id);
    DeadLetterHold hold;
    const ShortLock::Holder lock(shard.mutex);
    if (shard.stopped) return (void)FailStopped(id, std::move(message));
    GrainCallPtr call = NewCall(shard, id, std::move(message));
    call->forwarded = true;
    call->from = from;
    PassOn(shard, std::move(call), {.addressed = addressed});
  }

  void RouteBatch(std::vector<GrainAsk> asks) {
    AskGroups groups(*sender_, network_);
    for (GrainAsk& ask : asks) {
      Location location;
      if (GrainCallPtr call = CallIfElsewhere(ask, &location)) {
        groups.Add(std::move(call), location);
      } else {
        Route(ask.target, std::move(ask.message));
      }
    }
    groups.SendRest();
  }

  void NoteTellToActor(const GrainId& sender, const GrainId& target) {
    Shard& shard = shards_.Of(target);
    const ShortLock::Holder lock(shard.mutex);
    shards_.NoteTell(shard, sender, target);
  }

  LineDriver& lines() { return *lines_; }
  remoting::Network& network() { return network_; }
  ProcessMarks& stopping() { return stopping_; }
  const CallSender& sender() const { return *sender_; }
  CallerShards& shards() { return shards_; }
  LocationCache& locations() { return locations_; }

 private:
  using Shard = CallerShards::Shard;

  struct Target {
    bool WasRemote() const {
      return known != nullptr && known->was_remote.load(std::memory_order_relaxed);
    }
    void NotePlace(bool is_remote) const {
      if (known != nullptr && WasRemote() != is_remote)
        known->was_remote.store(is_remote, std::memory_order_relaxed);
    }

    GrainKey key;
    KnownGrain* known;  // null unless the message comes straight from a Ref
  };

  enum class FirstAsk : uint8_t { kUnknown, kPossible, kImpossible };

  // The work that SendOrQueue() leaves to be done without the lock.
  struct Rest {
    GrainCallPtr first;  // begins a line, whose grain must be located
    FirstAsk first_ask = FirstAsk::kUnknown;
  };

  // The executor takes the locks of the shards, too, so no codec runs under one. A message for a grain that was on
  // another node is encoded before the look-up, whose memory loads meanwhile.
  std::optional<TellResult> Offer(const Target& target, RemoteMessage& message, Rest& rest) {
    if (local_ != nullptr && !target.WasRemote()) {
      const std::optional<TellResult> told = SendOrQueue(target, message, nullptr, rest);
      if (told.has_value() || rest.first_ask == FirstAsk::kPossible) return told;
    }
    OutgoingMessage out(network_, message);
    return SendOrQueue(target, message, &out, rest);
  }

  // Returns nothing, and leaves the message untouched, if that goes to another node and `out` is null, or if it
  // may be a first ask.
  std::optional<TellResult> SendOrQueue(const Target& target, RemoteMessage& message,
                                        OutgoingMessage* out, Rest& rest) {
    const GrainId& id = *target.key.id;
    Shard& shard = shards_.Of(target.key);
    DeadLetterHold hold;
    const ShortLock::Holder lock(shard.mutex);
    if (shard.stopped) return FailStopped(id, std::move(message));
    if (const Epoch returned_by = quern::internal::ReturnedMessages::From(id);
        !returned_by.IsZero()) {
      if (out == nullptr && sender_->HasMovedAway(id, returned_by)) return std::nullopt;
      if (out != nullptr) out->KeepIn(message);
      PassOn(shard, NewCall(shard, id, std::move(message)), {returned_by, /*returned=*/true});
      return TellResult::kAccepted;
    }
    const bool can_be_overtaken = CanBeOvertaken(message);
    Epoch ended;
    size_t calls_ahead = 0;
    if (const auto waiting = shard.waiting.empty() ? shard.waiting.end() : shard.waiting.find(id);
        waiting != shard.waiting.end()) {
      if (Status room = waiting->second.CheckRoom(id, options_.waiting_per_grain_max);
          !room.ok() && !lines_->SkipsLine(message)) {
        std::move(message).Fail(std::move(room));
        return TellResult::kFull;
      }
      // Otherwise a line with a busy sender would always have calls to encode.
      const Location* const location = waiting->second.location();
      if (out == nullptr && location != nullptr && !location->is_local) return std::nullopt;
      calls_ahead = waiting->second.size();
    } else if (const quern::internal::Scratch<Location> location;
               locations_.Find(target.key, &*location, /*tells=*/can_be_overtaken)) {
      target.NotePlace(!location->is_local);
      if (!location->is_local && out == nullptr) return std::nullopt;
      // No message is waiting, so one that goes straight to the activation cannot overtake another.
      if (!location->is_local) {
        if (can_be_overtaken) shards_.NoteTell(shard, message.sender().grain, id);
        if (!message.expects_reply()) return sender_->TellThere(*out, id, message, *location);
        sender_->AskThere(*out, NewCall(shard, id, std::move(message)), *location);
        return TellResult::kAccepted;
      }
      if (auto told = sender_->DeliverHere(id, *location, message, DirectDelivery::kAllowed)) {
        return told;
      }
      ended = location->epoch;
    } else if (rest.first_ask == FirstAsk::kUnknown) {
      if (Status time = CheckTimeForSearch(id, message); !time.ok()) {
        std::move(message).Fail(std::move(time));
        return TellResult::kFull;
      }
      if (MayBeFirstAsk(message)) {
        if (out != nullptr) out->KeepIn(message);
        rest.first_ask = FirstAsk::kPossible;
        return std::nullopt;
      }
    }
    const bool is_far_tell = !message.expects_reply() && sender_->IsElsewhere(id);
    if (is_far_tell) {
      if (out == nullptr) return std::nullopt;
      if (const auto refused = RefuseFarTell(id, message, *out, calls_ahead)) return refused;
    }
    if (can_be_overtaken) shards_.NoteTell(shard, message.sender().grain, id);
    GrainCallPtr call = NewCall(shard, id, std::move(message));
    call->known = call->rank.addressed = ended;
    call->encoded = out != nullptr;
    if (out != nullptr) out->KeepIn(call->message);
    if (is_far_tell) call->share.emplace(budget_, out->wire().body.size());
    lines_->Wait(shard, std::move(call), &rest.first);
    return TellResult::kAccepted;
  }

  // Fails a tell that must not wait for a grain whose kind only other nodes host. Otherwise returns nothing.
  std::optional<TellResult> RefuseFarTell(const GrainId& id, RemoteMessage& message,
                                          OutgoingMessage& out, size_t calls_ahead) const {
    if (Status fits = sender_->CheckSize(id, out); !fits.ok()) {
      std::move(message).Fail(std::move(fits));
      return TellResult::kUnreachable;
    }
    if (budget_.HasRoom(out.wire().body.size(), calls_ahead) ||
        !quern::internal::IsTellOfProgram(message)) {
      return std::nullopt;
    }
    std::move(message).Fail(absl::ResourceExhaustedError(
        "tell " + id.ToString() +
        ": too many tells of this node wait until their grains are located; slow down"));
    return TellResult::kFull;
  }

  bool MayBeFirstAsk(const RemoteMessage& message) const {
    return options_.placer != nullptr && options_.placer->knows_other_hosts() &&
           quern::internal::AskerStandsStill(message) && !lines_->SkipsLine(message) &&
           !lines_->IsCrowded();
  }

  // Takes the message if it can carry a step to the host. A plan needs a lock that comes before those of the shards.
  bool TryAsFirstAsk(const Target& target, RemoteMessage& message) {
    auto plan = options_.placer->PlanForAsk(*target.key.id, message.deadline());
    if (!plan.has_value()) return false;
    GrainCallPtr call;
    {
      Shard& shard = shards_.Of(target.key);
      const ShortLock::Holder lock(shard.mutex);
      // A route with tells needs a flush by the executor, which would have to take the grant back.
      if (shard.stopped || locations_.LastRoute(target.key).has_value()) return false;
      call = NewCall(shard, *target.key.id, std::move(message));
    }
    target.NotePlace(/*is_remote=*/true);
    lines_->first_asks().Send(std::move(call), *std::move(plan), lines_);
    return true;
  }

  // Returns UNAVAILABLE for an ask that this node is too busy to bring to its grain in time.
  Status CheckTimeForSearch(const GrainId& id, const RemoteMessage& message) {
    if (!quern::internal::MayBeRefusedEarly(message)) return absl::OkStatus();
    Status workers = quern::internal::CheckWorkersHaveTime(id, message);
    if (!workers.ok() || searches_->Admits(message.deadline())) return workers;
    return WithCause(absl::UnavailableError("locate " + id.ToString() +
                                            ": this node is overloaded; the call was not sent, so "
                                            "try again later"),
                     quern::internal::ErrorCause::kOverloaded);
  }

  GrainCallPtr NewCall(Shard& shard, const GrainId& id, RemoteMessage message)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(shard.mutex) {
    auto call = quern::internal::SharedInBlock<GrainCall>(id, std::move(message));
    call->era = shard.era;
    call->given_up =
        std::min(call->message.deadline(), TimeAfter(clock_.Now(), options_.tell_patience));
    return call;
  }

  // Takes the message if it can be sent to another node now. Otherwise returns null.
  GrainCallPtr CallIfElsewhere(GrainAsk& ask, Location* location) {
    Shard& shard = shards_.Of(ask.target);
    const ShortLock::Holder lock(shard.mutex);
    if (shard.stopped || shard.waiting.contains(ask.target) ||
        !locations_.Find(ask.target, location) || location->is_local) {
      return nullptr;
    }
    return NewCall(shard, ask.target, std::move(ask.message));
  }

  // Sends a message after the activation that it was meant for. It was accepted before, so no limit
  // applies. Forgetting older locations as well prevents two nodes from sending it back and forth.
  void PassOn(Shard& shard, GrainCallPtr call, const GrainCall::Rank& rank)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(shard.mutex) {
    call->returned = rank.returned;
    call->rank = rank;
    call->accepted_in = rank.addressed.home_term;
    call->stale = rank.addressed;
    locations_.Erase(call->id, rank.addressed);
    Location location;
    const bool is_known =
        !shard.waiting.contains(call->id) && locations_.Find(call->id, &location, /*tells=*/true);
    if (!is_known || !sender_->TryToForward(call, location)) lines_->Wait(shard, std::move(call));
  }

  const Options options_;
  remoting::Network& network_;
  NetworkPort* const local_;
  Clock& clock_;
  const std::shared_ptr<SearchGate> searches_;  // its probes hold it weakly
  const std::shared_ptr<LineDriver> lines_;     // its replies and timers hold it weakly
  CallSender* const sender_ = &lines_->sender();
  CallerShards& shards_ = lines_->shards();
  LocationCache& locations_ = sender_->locations();
  ProcessMarks stopping_;
  WaitingBudget budget_;
};

GrainCaller::GrainCaller(Options options, Locator& locator, remoting::Network& network,
                         NetworkPort* local, Executor& executor, Clock& clock)
    : impl_(std::make_shared<Impl>(options, locator, network, local, executor, clock)) {}

GrainCaller::~GrainCaller() { impl_->lines().Stop(); }

TellResult GrainCaller::Route(const GrainId& id, RemoteMessage message) {
  return impl_->Route(id, std::move(message));
}
TellResult GrainCaller::RouteIfActive(const GrainId& id, RemoteMessage message,
                                      const Inspect* inspect) {
  return impl_->RouteIfActive(id, std::move(message), inspect);
}
void GrainCaller::RouteBatch(std::vector<GrainAsk> asks) { impl_->RouteBatch(std::move(asks)); }
void GrainCaller::Forward(const GrainId& id, const Epoch& addressed, RemoteMessage message,
                          const remoting::ProcessId& from) {
  impl_->Forward(id, addressed, std::move(message), from);
}
bool GrainCaller::HoldsFrom(const GrainId& id, const remoting::ProcessId& from) {
  return impl_->shards().HoldsFrom(id, from);
}
void GrainCaller::Flush(const GrainId& id, const Epoch& addressed, Flushed done) {
  impl_->lines().Flush(id, addressed, std::move(done));
}
void GrainCaller::NoteTellToActor(const GrainId& sender, const GrainId& target) {
  impl_->NoteTellToActor(sender, target);
}
void GrainCaller::FlushTellsOf(const GrainId& sender, const Epoch& epoch,
                               std::function<void()> done, OnStuck on_stuck) {
  impl_->lines().FlushTellsOf(sender, epoch, std::move(done), std::move(on_stuck));
}
void GrainCaller::NoteMovingHome(const GrainId& id, uint64_t term) {
  impl_->shards().NoteMovingHome(id, term);
}
std::set<std::pair<GrainId, Epoch>> GrainCaller::ForwardAfter(
    const std::function<bool(uint64_t term)>& has_ended) {
  return impl_->shards().ForwardAfter(has_ended, NumberOf(impl_->network().identity().process_id));
}
bool GrainCaller::HasWaiting(const GrainId& id) { return impl_->shards().HasWaiting(id); }
bool GrainCaller::HoldsUpTerm(const GrainId& id, uint64_t term) {
  return impl_->shards().HoldsUpTerm(id, term);
}
std::set<std::string> GrainCaller::AskersOf(const GrainId& id) {
  return impl_->shards().AskersOf(id);
}
std::vector<quern::internal::UnfinishedWork> GrainCaller::WaitingTells() {
  auto tells = impl_->shards().WaitingTells();
  tells.front().dropped += impl_->sender().dropped_tells();
  return tells;
}
void GrainCaller::Forget(const GrainId& id, const Epoch& epoch) {
  impl_->locations().Erase(id, epoch);
}
void GrainCaller::ForgetProcess(const remoting::ProcessId& process) {
  impl_->locations().EraseProcess(process);
}
void GrainCaller::OnRemoved(const remoting::ProcessId& process) {
  impl_->locations().RetireProcess(process);
}
void GrainCaller::OnGrainsGone(const remoting::ProcessId& process) {
  impl_->locations().RetireProcess(process);
}
void GrainCaller::OnActorsStop(const remoting::ProcessId& process) {
  impl_->stopping().Add(process);
}
bool GrainCaller::StopsActors(const remoting::ProcessId& process) const {
  return impl_->stopping().Contains(process);
}
void GrainCaller::OnTermEnded(uint64_t term) { impl_->locations().RetireTerm(term); }
std::function<bool()> GrainCaller::EarlierCallsHaveEnded() {
  return impl_->shards().EarlierCallsHaveEnded();
}
void GrainCaller::HandBackAsks() { impl_->lines().sender().relayed().HandBack(); }
void GrainCaller::SetClaimHere(ClaimHere claim) {
  impl_->lines().sender().relayed().SetClaimHere(std::move(claim));
}
void GrainCaller::Stop() { impl_->lines().Stop(); }

}  // namespace quern::cluster
