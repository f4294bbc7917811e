#include "node/line_driver.h"

#include <tuple>
#include <utility>
#include <vector>

#include "node/sender_flush.h"
#include "quern/runtime/activation_outcome.h"
#include "quern/runtime/check.h"
#include "quern/runtime/dead_letter_hold.h"
#include "quern/runtime/internal/cause.h"

namespace quern::cluster {
namespace {

// A search that fails so close to its deadline has run out of time.
constexpr Duration kLateWithin = std::chrono::milliseconds(400);

// Other errors concern the grain itself, and would have ended its tells without a stop, too.
bool FoundNoHost(const Status& why) {
  return absl::IsUnavailable(why) || absl::IsAborted(why) || absl::IsDeadlineExceeded(why) ||
         absl::IsResourceExhausted(why);
}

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
  absl::MutexLock lock(&shard.mutex);
  WaitingLine::Marker marker{.addressed = addressed, .done = std::move(done)};
  if (const auto waiting = shard.waiting.find(id); waiting != shard.waiting.end()) {
    waiting->second.AddMarker(std::move(marker));
    return flushes_.ReleaseMarkers(id, waiting->second);
  }
  const std::optional<Location> route = locations_.LastRoute(id);
  flushes_.SendOn(id, std::move(marker), route ? &*route : nullptr);
}

void LineDriver::FlushTellsOf(const GrainId& sender, const Epoch& epoch,
                              std::function<void()> done) {
  const std::vector<GrainId> receivers = shards_.TakeReceivers(sender);
  if (receivers.empty()) return done();
  const std::shared_ptr<CallerShards> shards(shared_from_this(), &shards_);
  const SenderFlush::Parts parts{executor_, clock_, *flusher_, options_, shards};
  const auto flush = std::make_shared<SenderFlush>(parts, receivers, std::move(done));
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
  absl::MutexLock lock(&shard.mutex);
  if (!shard.stopped) return Wait(shard, call);
  std::move(call->message)
      .Fail(absl::UnavailableError("call " + call->id.ToString() + ": stopped"));
}

void LineDriver::Wait(Shard& shard, GrainCallPtr call, GrainCallPtr* first) {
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
  if (parked_.Room() <= 0) return ResolveAfter(Duration::zero(), id);
  const Time deadline = SearchDeadline(until, clock_.Now());
  if (locator_.TryActivateHere(id, deadline, OnLocated(id, until, /*is_attempt=*/true))) return;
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
    self->WithLine(
        id, [&](WaitingLine& line) { line.SetLocation(*location); },
        /*on_executor=*/!is_attempt || is_remote);
  };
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
    absl::MutexLock lock(&shard.mutex);
    const auto waiting = shard.waiting.find(id);
    if (waiting == shard.waiting.end()) return;
    std::tie(until, stale) = waiting->second.Search();
    inspect = waiting->second.BeginInspection(&until);
  }
  const Time deadline = SearchDeadline(until, clock_.Now());
  if (inspect == nullptr)
    return sender_->keys().Locate(id, stale, deadline, OnLocated(id, until, /*is_attempt=*/false));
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
  absl::MutexLock lock(&shard.mutex);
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
  shard.waiting.erase(waiting);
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

// If the store is unavailable, or the search has ended with the time of earlier calls, asks fail.
// But the senders of tells cannot try again, so those that have time left stay in the line.
void LineDriver::OnNotLocated(const GrainId& id, const Status& why, Time until) {
  if (parked_.Park(id, why)) return;
  const bool lacks_store = ReasonOf(why) == Reason::kStorageUnavailable;
  const bool is_late = absl::IsUnavailable(why) && until < clock_.Now() + kLateWithin;
  const Time kept_after = lacks_store ? Time::min() : is_late ? until : kNever;
  WaitingLine::Calls failing;
  {
    Shard& shard = shards_.Of(id);
    absl::MutexLock lock(&shard.mutex);
    const auto waiting = shard.waiting.find(id);
    if (waiting == shard.waiting.end()) return;
    WaitingLine& line = waiting->second;
    if (line.is_encoding()) {
      return Later(options_.retry_first,
                   [=](LineDriver& self) { self.OnNotLocated(id, why, until); });
    }
    if (is_late || lacks_store) parked_.RenewAfterOverload(line);
    for (GrainCallPtr& call : line.TakeAll()) {
      const std::optional<Duration> pause = sender_->NextPause(*call);
      const bool fails = call->message.expects_reply() || call->given_up <= kept_after;
      if (!pause || (fails && call->if_active == nullptr)) {
        failing.push_back(std::move(call));
        continue;
      }
      if (line.size() == 0) LocateAfter(*pause, id, line);
      line.Add(std::move(call));
    }
    if (flushes_.CloseIfEmpty(id, line)) shard.waiting.erase(waiting);
  }
  if (FoundNoHost(why)) shards_.CountDropped(id, failing);
  FailAll(failing,
          quern::internal::WithCause(WithoutOutcomeMark(why),
                                     quern::internal::ErrorCause::kNotStarted, id.ToString()));
}

}  // namespace quern::cluster
