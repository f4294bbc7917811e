#include "calls/line_driver.h"

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "calls/sender_flush.h"
#include "quern/runtime/activation_outcome.h"
#include "quern/runtime/check.h"
#include "quern/runtime/dead_letter_hold.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/memory_pressure.h"
#include "quern/runtime/internal/shrinking.h"

namespace quern::cluster {
namespace {

// A search that fails so close to its deadline has run out of time.
constexpr Duration kLateWithin = std::chrono::milliseconds(400);

// Other errors concern the grain itself, and would have ended its tells without a stop, too.
bool FoundNoHost(const Status& why) {
  return absl::IsUnavailable(why) || absl::IsAborted(why) || absl::IsDeadlineExceeded(why) ||
         absl::IsResourceExhausted(why);
}

bool HasCall(const WaitingLine& line, bool (*is_wanted)(const RemoteMessage&)) {
  return std::ranges::any_of(line.calls_by_rank(), [&](const auto& ranked) {
    return std::ranges::any_of(ranked.second,
                               [&](const GrainCallPtr& call) { return is_wanted(call->message); });
  });
}

bool IsTell(const RemoteMessage& message) { return !message.expects_reply(); }

}  // namespace

LineDriver::LineDriver(const GrainCaller::Options& options, Locator& locator,
                       remoting::Network& network, NetworkPort* local, Executor& executor,
                       Clock& clock)
    : options_(options),
      locator_(locator),
      network_(network),
      local_(local),
      executor_(executor),
      clock_(clock),
      sender_(std::make_shared<CallSender>(
          options, CallSender::Parts{locator, network, local, executor, clock,
                                     [this](const GrainCallPtr& call) { GetInLine(call); }})),
      flusher_(std::make_shared<RouteFlusher>(locator, network, executor, clock)) {}

void LineDriver::Flush(const GrainId& id, const Epoch& addressed, Flushed done) {
  QUERN_DCHECK(executor_.IsCallerSerialized());
  Shard& shard = shards_.Of(id);
  const ShortLock::Holder lock(shard.mutex);
  WaitingLine::Marker marker{.addressed = addressed, .done = std::move(done)};
  if (const auto waiting = shard.waiting.find(id); waiting != shard.waiting.end()) {
    waiting->second.AddMarker(std::move(marker));
    return flushes_.ReleaseMarkers(id, waiting->second);
  }
  const std::optional<Location> route = locations_.LastRoute(id);
  flushes_.SendOn(id, std::move(marker), route ? &*route : nullptr);
}

void LineDriver::FlushTellsOf(const GrainId& sender, const Epoch& epoch, std::function<void()> done,
                              GrainCaller::OnStuck on_stuck) {
  const std::vector<GrainId> receivers = shards_.TakeReceivers(sender);
  if (receivers.empty()) return done();
  const std::shared_ptr<CallerShards> shards(shared_from_this(), &shards_);
  const auto send_line = [this](const GrainId& id, const Location& location) {
    WithLine(id, [&](WaitingLine& line) { line.SetLocation(location); });
  };
  const SenderFlush::Parts parts{executor_, clock_, *flusher_, options_, shards, send_line};
  const auto once = [open = std::make_shared<decltype(done)>(std::move(done))] {
    if (*open) std::exchange(*open, nullptr)();
  };
  const auto offer = [sender, epoch, once, weak = parts.shards,
                      on_stuck = std::move(on_stuck)](const std::set<GrainId>& stuck) {
    const auto inherit = [=](const Epoch& successor) {
      if (const auto alive = weak.lock()) alive->Inherit(stuck, sender, epoch, successor);
    };
    on_stuck({sender, epoch, once, inherit});
  };
  const auto flush = std::make_shared<SenderFlush>(parts, receivers, once, offer);
  flush->Limit();
  for (const GrainId& receiver : receivers) {
    const Flushed count = [flush, receiver, sender, epoch, weak = parts.shards](const Location&) {
      const auto alive = weak.lock();
      if (alive != nullptr && flush->Awaits(receiver)) alive->NoteEnded(receiver, sender, epoch);
      flush->OnFlushed(receiver);
    };
    receiver.kind.starts_with(kActorTargetMark) ? flusher_->FlushActor(receiver, count)
                                                : Flush(receiver, Epoch(), count);
  }
}

void LineDriver::Stop() {
  encoder_.Stop();
  flusher_->Stop();
  shards_.Stop();
}

// Runs `work` on the executor after `pause`, unless this object is gone.
void LineDriver::Later(Duration pause, std::function<void(LineDriver&)> work) {
  auto guarded = [weak = weak_from_this(), work = std::move(work)] {
    if (const auto self = weak.lock()) work(*self);
  };
  if (pause == Duration::zero()) return executor_.Post(std::move(guarded));
  executor_.PostAfter(pause, std::move(guarded));
}

void LineDriver::GetInLine(const GrainCallPtr& call) {
  Shard& shard = shards_.Of(call->id);
  DeadLetterHold hold;
  const ShortLock::Holder lock(shard.mutex);
  if (!shard.stopped) return Wait(shard, call);
  std::move(call->message)
      .Fail(absl::UnavailableError("call " + call->id.ToString() + ": stopped"));
}

bool LineDriver::HasStopped(const GrainId& id) {
  Shard& shard = shards_.Of(id);
  const ShortLock::Holder lock(shard.mutex);
  return shard.stopped;
}

// The flush of a lost route takes seconds, in which the host of the line may have left, too.
bool LineDriver::MayHaveLostItsHost(const WaitingLine& line) const {
  const Location* const location = line.location();
  return location != nullptr && !location->is_local && location->epoch.home_term == 0 &&
         line.OldestRoute() == nullptr && !locator_.IsMember(location->peer.process_id);
}

// After a stop, GetInLine() fails the call.
void LineDriver::SendToLockHolder(const GrainCallPtr& call) {
  if (HasStopped(call->id)) return GetInLine(call);
  lock_routes_.Inspect(*call, [weak = weak_from_this(), call](const StatusOr<Location>& found) {
    const auto self = weak.lock();
    if (self == nullptr) return;
    self->HasStopped(call->id) ? self->GetInLine(call) : self->lock_routes_.Send(call, found);
  });
}

void LineDriver::Wait(Shard& shard, GrainCallPtr call, GrainCallPtr* first) {
  if (SkipsLine(call->message) && !call->needs_line) [[unlikely]]
    return Later(Duration::zero(), [call](LineDriver& self) { self.SendToLockHolder(call); });
  const GrainId id = call->id;
  const Epoch stale = call->stale;
  auto waiting = shard.waiting.find(id);
  const bool is_first = waiting == shard.waiting.end();
  if (is_first) waiting = shard.waiting.emplace(id, locations_.TakeTold(id)).first;
  WaitingLine& line = waiting->second;
  const bool was_held = line.Next() == nullptr;
  const bool ends_pause = (line.is_paused() && !call->rank.addressed.IsZero()) ||
                          (call->message.expects_reply() && parked_.Unpark(line));
  line.Add(std::move(call));
  if (is_first && local_ != nullptr) local_->RevokeDirect(id);
  if (is_first && first != nullptr && line.OldestRoute() == nullptr) {
    *first = line.Next();
  } else if (is_first || ends_pause ||
             (line.location() != nullptr && stale >= line.location()->epoch)) {
    LocateAfter(Duration::zero(), id, line);
  } else if (line.location() != nullptr && was_held && line.Next() != nullptr) {
    SendLater(id);
  }
}

void LineDriver::SendLater(const GrainId& id) {
  Later(Duration::zero(), [id](LineDriver& self) { self.WithLine(id, [](WaitingLine&) {}); });
}

void LineDriver::LocateAfter(Duration pause, const GrainId& id, WaitingLine& line) {
  line.Dislocate();
  ResolveAfter(pause, id);
}

void LineDriver::ResolveAfter(Duration pause, const GrainId& id) {
  Later(pause, [id](LineDriver& self) {
    if (!self.parked_.Defer(id)) self.Resolve(id);
  });
}

void LineDriver::ActivateOrLocate(const GrainId& id, Time until) {
  if (options_.placer == nullptr || IsCrowded()) return ResolveAfter(Duration::zero(), id);
  const Time deadline = SearchDeadline(until, clock_.Now());
  if (options_.placer->TryPlace(id, deadline, OnLocated(id, until, /*is_attempt=*/true))) return;
  parked_.EndSearch();
  ResolveAfter(Duration::zero(), id);
}

// Counts a search until the function that it returns is called.
std::function<void(StatusOr<Location>)> LineDriver::OnLocated(const GrainId& id, Time until,
                                                              bool is_attempt) {
  parked_.BeginSearch();
  return [weak = weak_from_this(), id, until, is_attempt](const StatusOr<Location>& location) {
    const auto self = weak.lock();
    if (self == nullptr) return;
    if (is_attempt && absl::IsCancelled(location.status())) {
      return self->Later(Duration::zero(), [id](LineDriver& same) {
        same.parked_.EndSearch();
        same.Resolve(id);
      });
    }
    self->parked_.EndSearch();
    if (!location.ok()) return self->OnNotLocated(id, location.status(), until);
    const bool is_remote = !location->is_local;
    if (is_attempt && is_remote && !self->executor_.IsCallerSerialized())
      return self->EncodeAndSend(id, *location);
    if (!is_attempt) self->parked_.OnLocated();
    if (!is_attempt && is_remote && self->AwaitsHost(id, *location, until)) return;
    self->WithLine(
        id, [&](WaitingLine& line) { line.SetLocation(*location); },
        /*on_executor=*/!is_attempt || is_remote);
  };
}

// The directory names a dead host until its eviction, and a tell would be lost with the dial. So the search of a line
// with tells continues until a host outside the view has answered. Asks come back by themselves, but not in order.
bool LineDriver::AwaitsHost(const GrainId& id, const Location& location, Time until) {
  using enum OutsideHosts::State;
  if (HasStopped(id)) return false;
  const OutsideHosts::State state = outside_->Follow(location.peer.process_id);
  if (state == kReached) return false;
  bool awaits = false;
  {
    Shard& shard = shards_.Of(id);
    const ShortLock::Holder lock(shard.mutex);
    const auto waiting = shard.waiting.find(id);
    awaits = waiting != shard.waiting.end() &&
             HasCall(waiting->second, state == kLost ? CanBeOvertaken : IsTell);
  }
  if (!awaits) {
    if (state == kLost) outside_->Probe(id, location, nullptr);
    return false;
  }
  const auto has_ended = std::make_shared<bool>(false);
  const auto end = [weak = weak_from_this(), id, location, has_ended](const Status& probed) {
    const auto self = weak.lock();
    if (self == nullptr || std::exchange(*has_ended, true)) return;
    if (!probed.ok()) return self->OnNotLocated(id, probed, /*until=*/Time::min());
    self->WithLine(id, [&](WaitingLine& line) { line.SetLocation(location); });
  };
  const Time now = clock_.Now();
  const Executor::TimerId timer =
      executor_.PostAfter(std::max(SearchDeadline(until, now), now) - now,
                          std::bind_front(end, OutsideHosts::Silence()));
  outside_->Probe(id, location, [&executor = executor_, timer, end](const Status& probed) {
    executor.Cancel(timer);
    end(probed);
  });
  return true;
}

// Once the line has a location on another node, later calls arrive encoded.
void LineDriver::EncodeAndSend(const GrainId& id, const Location& location) {
  std::function<void()> encode;
  const auto take = [&](WaitingLine& line) {
    line.SetLocation(location);
    if (!line.is_encoding()) encode = encoder_.Take(line, [] {});
  };
  WithLine(id, take, /*on_executor=*/false);
  if (!encode) return;
  encode();
  WithLine(id, [](WaitingLine& line) { line.SetEncoding(false); }, /*on_executor=*/false);
}

void LineDriver::Resolve(const GrainId& id) {
  QUERN_DCHECK(executor_.IsCallerSerialized());
  Time until;
  Epoch stale;
  const GrainCaller::Inspect* inspect = nullptr;
  {
    Shard& shard = shards_.Of(id);
    const ShortLock::Holder lock(shard.mutex);
    const auto waiting = shard.waiting.find(id);
    if (waiting == shard.waiting.end()) return;
    std::tie(until, stale) = waiting->second.Search();
    inspect = waiting->second.BeginInspection(&until);
  }
  const Time deadline = SearchDeadline(until, clock_.Now());
  if (inspect == nullptr)
    return locator_.Locate(id, stale, deadline, OnLocated(id, until, /*is_attempt=*/false));
  (*inspect)(id, deadline, [weak = weak_from_this(), id](const StatusOr<Location>& found) {
    if (const auto self = weak.lock()) self->OnInspected(id, found);
  });
}

void LineDriver::OnInspected(const GrainId& id, const StatusOr<Location>& found) {
  WithLine(id, [&](WaitingLine& line) {
    if (line.IsConfirmedBy(found)) return line.SetLocation(*found);
    flushes_.Begin(id, line.BeginFlushesBefore(found), found.ok() ? &*found : nullptr);
    sender_->SendInspected(line, found);
    if (line.size() != 0 && !line.is_paused()) LocateAfter(Duration::zero(), id, line);
  });
}

// Changes the line of a grain, if it has one, and then sends what need not wait. Another thread
// leaves markers and the flushes of routes to the executor.
void LineDriver::WithLine(const GrainId& id, absl::FunctionRef<void(WaitingLine&)> change,
                          bool on_executor) {
  Shard& shard = shards_.Of(id);
  DeadLetterHold hold;
  const ShortLock::Holder lock(shard.mutex);
  const auto waiting = shard.waiting.find(id);
  if (waiting == shard.waiting.end()) return;
  WaitingLine& line = waiting->second;
  change(line);
  if (!on_executor && (line.has_markers() || line.OldestRoute() != nullptr)) return SendLater(id);
  if (line.location() != nullptr) {
    flushes_.Begin(id, line.BeginFlushes(), line.location());
    SendLine(id, line);
  } else if (flushes_.CloseIfEmpty(id, line)) {
    return (void)shard.waiting.erase(waiting);
  }
  flushes_.ReleaseMarkers(id, line);
  if (line.location() == nullptr || line.OldestRoute() != nullptr || line.is_encoding()) return;
  locations_.Put(id, *line.location(), line.told());
  expiry_.OnPut();
  // The next tell must find no location of a host that is lost. Other threads locate only members.
  if (const Location& put = *line.location();
      on_executor && !put.is_local &&
      outside_->Follow(put.peer.process_id) == OutsideHosts::State::kLost) {
    locations_.Erase(id, put.epoch);
  }
  shard.waiting.erase(waiting);
  quern::internal::ShrinkIfSparse(shard.waiting);
}

void LineDriver::SendLine(const GrainId& id, WaitingLine& line) {
  if (line.is_encoding()) return;
  const auto resume = [id](LineDriver& self) {
    self.WithLine(id, [](WaitingLine& same) { same.SetEncoding(false); });
  };
  if (!line.location()->is_local &&
      encoder_.Begin(line, [this, resume] { Later(Duration::zero(), resume); })) {
    return;
  }
  if (const auto pause = sender_->SendLine(line)) LocateAfter(*pause, id, line);
}

// If the search has ended with the time of earlier calls, those that have more time stay in the line. If the store is
// unavailable or the activation has failed, asks fail. But tells outlast the store, and whatever else OnActivate() finds
// UNAVAILABLE, because their senders cannot try again.
void LineDriver::OnNotLocated(const GrainId& id, const Status& why, Time until) {
  if (local_ != nullptr && HasCause(why, quern::internal::ErrorCause::kNoMemory) &&
      shards_.HasWaitingTells(id))
    quern::internal::NoteTellsWaitForMemory(*local_);
  if (parked_.Park(id, why)) return;
  const bool lacks_store = ReasonOf(why) == Reason::kStorageUnavailable;
  const bool is_late = absl::IsUnavailable(why) && until < clock_.Now() + kLateWithin;
  const bool may_pass = lacks_store || (absl::IsUnavailable(why) && IsActivationOutcome(why));
  const Time kept_after = may_pass ? Time::min() : is_late ? until : kNever;
  const Time asks_kept_after = is_late && !IsActivationOutcome(why) ? until : kNever;
  WaitingLine::Calls failing;
  {
    Shard& shard = shards_.Of(id);
    const ShortLock::Holder lock(shard.mutex);
    const auto waiting = shard.waiting.find(id);
    if (waiting == shard.waiting.end()) return;
    WaitingLine& line = waiting->second;
    if (line.is_encoding()) {
      return Later(options_.retry_first,
                   [=](LineDriver& self) { self.OnNotLocated(id, why, until); });
    }
    if (is_late || lacks_store) parked_.RenewAfterOverload(line);
    std::optional<Duration> line_pause;
    for (GrainCallPtr& call : line.TakeAll()) {
      const std::optional<Duration> pause = sender_->NextPause(*call);
      const bool is_ask = call->message.expects_reply();
      const bool fails = call->given_up <= (is_ask ? asks_kept_after : kept_after);
      if (!pause || (fails && call->if_active == nullptr)) {
        failing.push_back(std::move(call));
        continue;
      }
      if (!line_pause || (is_ask && *pause < *line_pause)) line_pause = pause;
      line.Add(std::move(call));
    }
    if (line_pause) LocateAfter(*line_pause, id, line);
    if (flushes_.CloseIfEmpty(id, line)) shard.waiting.erase(waiting);
  }
  if (FoundNoHost(why)) shards_.CountDropped(id, failing);
  FailAll(failing,
          quern::internal::WithCause(WithoutOutcomeMark(why),
                                     quern::internal::ErrorCause::kNotStarted, id.ToString()));
}

}  // namespace quern::cluster
